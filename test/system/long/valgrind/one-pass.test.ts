/** Compares the valgrind tool that measures a whole curve in one execution with one cachegrind execution per point. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { promisify } from 'node:util';
import { findValgrind } from '../../../../node/worker/profilers/valgrind.ts';
import { estimate } from '../../../../predictor/cachegrind.ts';
import { missesOfSize, type ProcessCounts } from '../../../../predictor/onepass/counts.ts';
import { executeOnce } from '../../../../predictor/onepass/execute.ts';
import { findOnePass, type OnePassTool } from '../../../../predictor/onepass/tool.ts';
import { L1_CACHE } from '../../../bench/research/dataset/curve-files.ts';
import { simulatedMisses } from '../../../bench/research/simulated-misses.ts';
import { sharedDirectory } from '../../../support/builders/directories.ts';
import { compile, missingTools, PROGRAMS } from '../../../support/c-programs.ts';

const GEOMETRY = { ways: 16, wayBytes: 128 * 1024 };
const run = promisify(execFile);
const environment = { PATH: '/usr/bin:/bin', LC_ALL: 'C', PYTHONHASHSEED: '0' };
const KIB = 1024;

describe('one pass of valgrind', { skip: missingTools() }, () => {
  const folder = sharedDirectory();
  let tool: OnePassTool;
  before(async () => {
    // valgrind is found through a symbolic link on PATH, and its files are beside the link's target.
    const { stdout } = await run('which', ['valgrind']);
    await symlink(stdout.trim(), join(folder, 'valgrind'));
    const valgrind = await findValgrind(folder);
    assert.ok(valgrind);
    const found = await findOnePass(valgrind, folder);
    assert.ok(found.ok, found.ok ? '' : found.error);
    tool = found.value;
  });

  async function execute(words: readonly string[], stacks = [GEOMETRY]) {
    const signal = new AbortController().signal;
    const outcome = await executeOnce(tool, words, { stacks, environment, signal });
    assert.ok(outcome.processes.ok, outcome.processes.ok ? '' : outcome.processes.error);
    return { ...outcome, processes: outcome.processes.value };
  }

  const secondsOf = (all: readonly ProcessCounts[], ways: number): number =>
    estimate(
      all.map((counts) => ({
        iRefs: counts.instructions,
        l1Misses: counts.codeMisses + counts.dataMisses,
        llMisses: simulatedMisses(counts, { ...GEOMETRY, ways }) ?? Number.NaN,
      })),
    ).seconds;

  async function byCachegrind(words: readonly string[], ways: number): Promise<number> {
    const file = join(folder, 'cachegrind.out');
    const ll = `--LL=${ways * GEOMETRY.wayBytes},${ways},64`;
    const caches = ['--cache-sim=yes', `--I1=${L1_CACHE}`, `--D1=${L1_CACHE}`, ll];
    const args = ['--tool=cachegrind', ...caches, `--cachegrind-out-file=${file}`, ...words];
    await run('valgrind', args, { env: environment });
    const { stdout } = await run('cat', [file], { maxBuffer: 64 * KIB ** 2 });
    // The columns are the references, the L1 misses and the LLC misses of instructions, reads and writes.
    const totals = /^summary: (.*)$/m.exec(stdout)?.[1]?.split(' ').map(Number) ?? assert.fail('no summary');
    const sumOf = (first: number) =>
      totals.reduce((sum, count, at) => sum + (at % 3 === first ? count : 0), 0);
    return estimate([{ iRefs: totals[0] ?? 0, l1Misses: sumOf(1), llMisses: sumOf(2) }]).seconds;
  }

  test('the one-pass tool matches a separate cachegrind run for every number of cache ways', async () => {
    const script = join(folder, 'script.py');
    await writeFile(
      script,
      'import sys\nx = [i * 7 % 1000 for i in range(int(sys.argv[1]))]\nprint(sum(sorted(x)))\n',
    );
    for (const words of [
      [compile(PROGRAMS.sweep, folder), '700'],
      [compile(PROGRAMS.matrix, folder), '120'],
      [compile(PROGRAMS.random, folder), '1024'],
      ['/usr/bin/python3', '-S', script, '20000'],
    ]) {
      const { processes, ending } = await execute(words);
      assert.deepEqual([processes.length, ending], [1, 0]);
      for (const ways of [1, 3, 6, 16]) {
        const ours = secondsOf(processes, ways);
        const theirs = await byCachegrind(words, ways);
        assert.ok(
          Math.abs(ours / theirs - 1) < 0.01,
          `${words[0]} with ${ways} ways: ${ours}, not ${theirs}`,
        );
      }
    }
  });

  test('the one-pass tool finds that a loop over an array needs a cache as large as the array', async () => {
    const { processes } = await execute([compile(PROGRAMS.sweep, folder), '700']);
    const [counts] = processes;
    assert.ok(counts);
    const none = missesOfSize(counts, 600 * KIB);
    const fits = missesOfSize(counts, 900 * KIB);
    assert.ok(none > 5 * fits, `${none} misses with 600 KiB, ${fits} with 900 KiB`);
    assert.ok(counts.lines * 64 > 700 * KIB && counts.lines * 64 < 1200 * KIB, `${counts.lines} lines`);
  });

  test('the one-pass tool measures the same reuse distances with and without simulating cache sets', async () => {
    const words = [compile(PROGRAMS.sweep, folder), '300'];
    const [withSets, without] = [await execute(words), await execute(words, [])].map(
      ({ processes }) => processes[0],
    );
    assert.deepEqual(without?.stacks, []);
    assert.ok(without && withSets?.stacks.length === 1);
    const [less, more] = [without, withSets].map((counts) => missesOfSize(counts, 400 * KIB));
    assert.ok(Math.abs((less ?? 0) / (more ?? 0) - 1) < 0.01, `${less}, not ${more}`);
  });

  test('the one-pass tool counts each forked or exec-ed program once, even if the program is killed', async () => {
    const binary = compile(PROGRAMS.arithmetic, folder);
    const work = (all: readonly ProcessCounts[]): number =>
      all.reduce((sum, { instructions }) => sum + instructions, 0);
    const alone = work((await execute([binary, '3000000'])).processes);
    const shell = work((await execute(['/bin/sh', '-c', 'true'])).processes);
    for (const [script, times] of [
      [`exec ${binary} 3000000`, 1],
      [`${binary} 3000000; ${binary} 3000000 & wait`, 2],
      [`${binary} 3000000; kill -SEGV $$`, 1],
    ] as const) {
      const { processes, ending } = await execute(['/bin/sh', '-c', script]);
      const counted = (work(processes) - shell) / alone;
      assert.ok(Math.abs(counted - times) < 0.05, `${script}: ${counted} times`);
      assert.equal(ending, script.includes('SEGV') ? 'SIGSEGV' : 0);
    }
  });

  test('the one-pass tool does not let the program write to or close the file of counts', async () => {
    const script = 'for fd in 3 4 5 6 7 8 9; do echo x >&$fd; eval "exec $fd>&-"; done 2>/dev/null; true';
    const { processes } = await execute(['/bin/bash', '-c', script]);
    assert.ok(processes.length > 0);
  });
});
