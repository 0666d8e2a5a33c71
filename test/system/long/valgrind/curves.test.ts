/** Curves of real programs in valgrind's simulated cache of 16 ways of 128 KiB. */

import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { open, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { countsFileOf } from '../../../../node/worker/isolation/work-directory.ts';
import { cachegrindProfiler } from '../../../../node/worker/profilers/one-pass.ts';
import { nextWays } from '../../../../predictor/adaptive-ways.ts';
import type { Measurement } from '../../../../protocols/schema/run.ts';
import type { Measure } from '../../../../protocols/schema/task.ts';
import { sharedDirectory } from '../../../support/builders/directories.ts';
import { compile, missingTools, PROGRAMS } from '../../../support/c-programs.ts';

const WAYS = 16;
const WAY_BYTES = 128 * 1024;

describe('curves by cachegrind', { skip: missingTools() }, () => {
  const folder = sharedDirectory();
  const profiler = cachegrindProfiler(process.env.PATH ?? '', join(folder, 'tool'));
  let count = 0;
  before(async () => {
    assert.ok((await profiler.available()).ok);
  });

  async function measure(
    command: readonly [string, ...string[]],
    ways: number,
    changes: Partial<Measure> = {},
  ): Promise<Measurement> {
    const directory = join(folder, `run-${String(++count).padStart(4, '0')}`);
    execFileSync('mkdir', [directory]);
    const instrument = profiler.instrument({ profiler: 'cachegrind', ways, wayBytes: WAY_BYTES, ...changes });
    const [program, ...args] = await instrument.wrap(command, directory, null);
    await using counts = await open(countsFileOf(directory), 'a');
    const stdio = ['ignore', 'ignore', 'pipe', 'ignore', counts.fd] as const;
    const { stderr } = spawnSync(program, args, { cwd: directory, stdio: [...stdio], encoding: 'utf8' });
    assert.equal(stderr, '', 'standard error stays the program’s');
    await instrument.collect(directory);
    const reading = instrument.reading(1);
    assert.ok(reading.ok, JSON.stringify(reading));
    return reading.value;
  }

  /** Returns the slowdown for each number of cache ways, as a benchmark would measure it. */
  async function curve(program: string, size: number): Promise<Map<number, number>> {
    const binary = compile(program, folder);
    const points: { ways: number; seconds: number[] }[] = [];
    for (;;) {
      const next = nextWays(points, WAYS, { deterministic: true });
      if (next === null) break;
      points.push({ ways: next, seconds: [(await measure([binary, String(size)], next)).seconds] });
    }
    const full = points.find((point) => point.ways === WAYS)?.seconds[0] ?? 0;
    return new Map(
      points
        .map(({ ways, seconds }) => [ways, (seconds[0] ?? 0) / full] as const)
        .sort((a, b) => a[0] - b[0]),
    );
  }

  const shown = (slowdown: ReadonlyMap<number, number>): string =>
    [...slowdown].map(([ways, value]) => `${ways}:${value.toFixed(2)}`).join(' ');

  test('a program that loops over an array misses as often as random page placement overfills a set', async (t) => {
    const slowdown = await curve(PROGRAMS.sweep, 700);
    t.diagnostic(shown(slowdown));
    const worst = slowdown.get(1) ?? 0;
    assert.ok(worst > 3);
    // The number of other lines in a line's set has a Poisson distribution.
    const mean = 700 / 128;
    const odds = (lines: number): number =>
      lines === 0 ? Math.exp(-mean) : (odds(lines - 1) * mean) / lines;
    const fits = (ways: number): number => (ways === 0 ? 0 : fits(ways - 1) + odds(ways - 1));
    for (const [ways, value] of slowdown)
      assert.ok(Math.abs((value - 1) / (worst - 1) - (1 - fits(ways))) < 0.05, `${ways} ways`);
  });

  test('a blocked matrix product needs no more cache than its three matrices', async (t) => {
    const slowdown = await curve(PROGRAMS.matrix, 160);
    t.diagnostic(shown(slowdown));
    assert.ok((slowdown.get(1) ?? 0) > 1.2);
    // They take 600 KiB, which is 5 ways.
    assert.ok((slowdown.get(5) ?? 9) < 1.05);
  });

  test('random access to more data than fits in the cache gives a smoothly declining curve', async (t) => {
    const slowdown = await curve(PROGRAMS.random, 2048);
    t.diagnostic(shown(slowdown));
    const values = [...slowdown.values()];
    assert.ok((values[0] ?? 0) > 1.5);
    assert.ok(values.every((value, index) => index === 0 || value <= (values[index - 1] ?? 0) + 1e-9));
    const drops = values.slice(1).map((value, index) => (values[index] ?? 0) - value);
    assert.ok(Math.max(...drops) < 0.6 * ((values[0] ?? 0) - 1), 'no cliff');
    assert.ok(slowdown.size <= 10);
  });

  test('a compute-bound program has a flat curve, which is measured in two executions', async (t) => {
    const slowdown = await curve(PROGRAMS.arithmetic, 300_000);
    t.diagnostic(shown(slowdown));
    assert.deepEqual([...slowdown.keys()], [1, 16]);
    assert.ok((slowdown.get(1) ?? 9) < 1.02);
  });

  test('the simulated cache capacity is the sum of its ways, plus the L2 cache if that is non-inclusive', async () => {
    const sweep = (inclusive: boolean) =>
      measure([compile(PROGRAMS.sweep, folder), '700'], 3, {
        wayBytes: 176 * 1024,
        hierarchy: { l2Bytes: 256 * 1024, inclusive },
      });
    // The odds that at least 3 lines enter a set, with Poisson means of 700 / 176 and (700 - 256) / 176.
    for (const [inclusive, odds] of [
      [true, 0.76],
      [false, 0.46],
    ] as const) {
      const { llMisses = 0, l1Misses = 1 } = (await sweep(inclusive)).counts ?? {};
      assert.ok(Math.abs(llMisses / l1Misses - odds) < 0.03, `${llMisses} of ${l1Misses}`);
    }
  });

  test('two executions under cachegrind give the same, complete instruction and miss counts', async () => {
    const binary = compile(PROGRAMS.random, folder);
    const first = await measure([binary, '256'], 4);
    assert.deepEqual(await measure([binary, '256'], 4), first);
    assert.ok(first.counts && first.counts.iRefs > 0 && first.counts.l1Misses >= first.counts.llMisses);
  });

  test('the profiler also measures programs that a script forks or execs', async () => {
    const binary = compile(PROGRAMS.arithmetic, folder);
    const alone = await measure([binary, '300000'], 2);
    const script = join(folder, 'script.sh');
    for (const line of [`${binary} $1; true`, `exec ${binary} $1`]) {
      await writeFile(script, `${line}\n`);
      const measured = await measure(['/bin/sh', script, '300000'], 2);
      assert.ok((measured.counts?.iRefs ?? 0) >= 0.95 * (alone.counts?.iRefs ?? Number.NaN), line);
    }
  });
});
