import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { link, mkdir, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { cachegrindProfiler } from '../../../../node/worker/profilers/one-pass.ts';
import {
  ProfilerSet,
  resctrlProfiler,
  wallclockProfiler,
} from '../../../../node/worker/profilers/profiler-set.ts';
import { callStopwatch } from '../../../../node/worker/profilers/warm-calls.ts';
import { censusOf, estimate } from '../../../../predictor/cachegrind.ts';
import { directoryWith } from '../../../support/builders/directories.ts';
import { missingTools } from '../../../support/c-programs.ts';
import { silentLogger } from '../../../support/silent-logger.ts';

describe('the cost of a simulated program', () => {
  test("cycles follow callgrind's model at 1 GHz: 1 per instruction, 10 per L1 miss, 100 per LLC miss", () => {
    const process = { command: 'a', iRefs: 1000, l1Misses: 20, llMisses: 3 };
    assert.deepEqual(estimate([process]), {
      seconds: 1500e-9,
      counts: { cycles: 1500, iRefs: 1000, l1Misses: 20, llMisses: 3 },
    });
    assert.equal(censusOf([process]), null);
    const shim = { ...process, command: 'bash shim', iRefs: 4000 };
    assert.deepEqual(estimate([process, shim]), {
      seconds: 6000e-9,
      counts: { cycles: 6000, iRefs: 5000, l1Misses: 40, llMisses: 6 },
    });
    assert.deepEqual(censusOf([process, shim]), { count: 2, mostly: 'bash shim', share: 0.75 });
  });
});

test('the durations of warm calls are not read through a link, and a FIFO does not block', async (t) => {
  const secondsAfter = async (put: (path: string) => unknown) => {
    const directory = directoryWith(t);
    await put(join(directory, '.fsched-calls'));
    const stopwatch = callStopwatch();
    await stopwatch.collect(directory);
    return Object(stopwatch.reading(9e9)).value.seconds;
  };
  const secret = join(directoryWith(t, { secret: '2 2 2' }), 'secret');
  assert.equal(await secondsAfter((path) => writeFile(path, '2 2 2')), 2);
  assert.equal(await secondsAfter((path) => symlink(secret, path)), 9);
  assert.equal(await secondsAfter((path) => link(secret, path)), 9);
  assert.equal(await secondsAfter((path) => execFileSync('mkfifo', [path])), 9);
});

describe('the one-pass curve tool', { skip: missingTools() }, () => {
  test('the one-pass curve tool is built again after a failed build', async (t) => {
    const directory = directoryWith(t);
    const toolFolder = join(directory, 'tool');
    await writeFile(toolFolder, 'a file in its place');
    const profiler = cachegrindProfiler(process.env.PATH ?? '', toolFolder);
    assert.ok((await profiler.available()).ok);
    const toolFor = async (name: string): Promise<string | undefined> => {
      const measure = { profiler: 'cachegrind', ways: 3, wayBytes: 131_072, wantsCurve: true } as const;
      const place = join(directory, name);
      await mkdir(place);
      const words = await profiler.instrument(measure).wrap(['true'], place, null);
      return words.find((word) => word.startsWith('--tool='));
    };
    await assert.rejects(toolFor('first'), /valgrind tool is missing: it can't be built here/);
    await rm(toolFolder);
    assert.equal(await toolFor('second'), '--tool=onepass');
  });
});

describe('the profilers of a node', () => {
  const nowhere = cachegrindProfiler('/nonexistent', '/nonexistent');
  const measure = { profiler: 'cachegrind', ways: 1, wayBytes: 64 } as const;

  test('without Valgrind and partitions, every profiler but wallclock explains why it is unavailable', async () => {
    const set = new ProfilerSet([resctrlProfiler({ enforces: () => false }), nowhere, wallclockProfiler], {
      logger: silentLogger,
    });
    await set.start();
    assert.deepEqual(set.names(), ['wallclock']);
    const refused = set.instrument(measure);
    assert.match(
      refused.ok ? '' : refused.error,
      /can't measure with cachegrind: .*install the package valgrind/,
    );
    const partition = set.instrument({ ...measure, profiler: 'resctrl' });
    assert.match(partition.ok ? '' : partition.error, /does not enforce cache partitions/);
  });

  test('the resctrl profiler comes and goes with the enforcement of partitions', async () => {
    let enforces = false;
    const set = new ProfilerSet([resctrlProfiler({ enforces: () => enforces })], { logger: silentLogger });
    await set.start();
    for (enforces of [true, false]) {
      assert.deepEqual(set.names(), enforces ? ['resctrl'] : []);
      assert.equal(set.instrument({ ...measure, profiler: 'resctrl' }).ok, enforces);
    }
  });

  test('the resctrl profiler comes first if cache ways are enforced, and wallclock reports run time', async () => {
    const set = new ProfilerSet([wallclockProfiler, resctrlProfiler({ enforces: () => true })], {
      logger: silentLogger,
    });
    await set.start();
    assert.deepEqual(set.names(), ['resctrl', 'wallclock']);
    const instrument = set.instrument({ ...measure, profiler: 'wallclock' });
    assert.ok(instrument.ok);
    assert.deepEqual(await instrument.value.wrap(['/bin/true', 'x'], '/', null), ['/bin/true', 'x']);
    const reading = instrument.value.reading(1_500_000);
    assert.deepEqual(reading.ok && reading.value, { seconds: 0.0015, counts: null, processes: null });
  });
});
