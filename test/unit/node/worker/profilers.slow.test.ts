import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { appendFile, link, mkdir, mkdtemp, rm, symlink, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, test } from 'node:test';
import { CachegrindProfiler } from '../../../../node/worker/profilers/cachegrind.ts';
import {
  ProfilerSet,
  resctrlProfiler,
  wallclockProfiler,
} from '../../../../node/worker/profilers/profiler-set.ts';
import { censusOf, estimate, parseSummary } from '../../../../predictor/cachegrind.ts';
import { directoryWith } from '../../../support/builders/directories.ts';
import { missingTools } from '../../../support/c-programs.ts';
import { silentLogger } from '../../../support/silent-logger.ts';

const HEAD = `desc: I1 cache:         32768 B, 64 B, 8-way associative
desc: D1 cache:         32768 B, 64 B, 8-way associative
desc: LL cache:         393216 B, 64 B, 3-way associative
cmd: ./a 100000
`;
const TAIL = '7 8 9\nsummary: 730317 1258 1239 129557 1226 1008 110700 382 351\n';

describe("cachegrind's output", () => {
  test("cachegrind's instruction, read and write misses are summed", () => {
    assert.deepEqual(parseSummary({ head: HEAD, tail: TAIL }), {
      llBytes: 393216,
      llWays: 3,
      command: './a 100000',
      iRefs: 730317,
      l1Misses: 1258 + 1226 + 382,
      llMisses: 1239 + 1008 + 351,
    });
  });

  test("a direct-mapped cache in cachegrind's output is read as having one cache way", () => {
    const head = HEAD.replace('393216 B, 64 B, 3-way associative', '131072 B, 64 B, direct-mapped');
    assert.equal(parseSummary({ head, tail: TAIL })?.llWays, 1);
  });

  test('a cachegrind file that is truncated or has unexpected columns is rejected', () => {
    assert.equal(parseSummary({ head: HEAD, tail: 'fn=main\n0 1 2' }), null);
    assert.equal(parseSummary({ head: '', tail: TAIL }), null);
    assert.equal(parseSummary({ head: HEAD, tail: 'summary: 730317\n' }), null);
  });

  test("cycles follow callgrind's model at 1 GHz: 1 per instruction, 10 per L1 miss, 100 per LLC miss", () => {
    const process = { llBytes: 1, llWays: 1, command: 'a', iRefs: 1000, l1Misses: 20, llMisses: 3 };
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

describe("collecting cachegrind's files", () => {
  const measure = { profiler: 'cachegrind', ways: 3, wayBytes: 131_072 } as const;
  let directory = '';
  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 'fsched-profiler-'));
  });
  afterEach(() => rm(directory, { recursive: true }));

  /** Returns the reading after `work` has changed the directory of the counts, as a program could. */
  async function readingAfter(work: (folder: string) => Promise<unknown>) {
    const instrument = new CachegrindProfiler({ searchPath: '' }).instrument(measure);
    await instrument.wrap(['true'], directory, null);
    await work(join(directory, '.fsched-cachegrind'));
    await instrument.collect(directory);
    const reading = instrument.reading(1);
    return reading.ok ? reading.value : reading.error;
  }

  test('a percent sign in the directory name is escaped for cachegrind', async () => {
    const place = join(directory, '50%in');
    await mkdir(place);
    const words = await new CachegrindProfiler({ searchPath: '' })
      .instrument(measure)
      .wrap(['true'], place, null);
    for (const option of ['--log-file=', '--cachegrind-out-file='])
      assert.match(words.find((word) => word.startsWith(option)) ?? '', /\/50%%in\/.*\/%p\.\w+$/);
  });

  test("cachegrind's counts are read from its output file", async () => {
    const reading = await readingAfter((folder) => writeFile(join(folder, '1.out'), HEAD + TAIL));
    assert.ok(typeof reading === 'object' && reading.counts?.iRefs === 730317, JSON.stringify(reading));
  });

  test("collecting cachegrind's files neither follows a link to a file of the node nor blocks on a FIFO", async () => {
    const secret = join(directory, 'secret');
    await writeFile(secret, 'TOP SECRET\n');
    for (const name of ['a.log', 'a.out']) {
      for (const put of [symlink, link]) {
        const reading = await readingAfter(async (folder) => {
          await put(secret, join(folder, name));
        });
        assert.ok(typeof reading === 'string' && !reading.includes('SECRET'), JSON.stringify(reading));
        await rm(join(directory, '.fsched-cachegrind'), { recursive: true });
      }
      const waited = await readingAfter(async (folder) => {
        execFileSync('mkfifo', [join(folder, name)]);
      });
      assert.equal(typeof waited, 'string');
      await rm(join(directory, '.fsched-cachegrind'), { recursive: true });
    }
  });

  test("collecting cachegrind's files does not follow a link that replaces their directory", async () => {
    const elsewhere = join(directory, 'elsewhere');
    await mkdir(elsewhere);
    await writeFile(join(elsewhere, '1.log'), '==1== TOP SECRET\n');
    const reading = await readingAfter(async (folder) => {
      await rm(folder, { recursive: true });
      await symlink(elsewhere, folder);
    });
    assert.ok(typeof reading === 'string' && !reading.includes('SECRET'), JSON.stringify(reading));
  });

  test('only the end of a Valgrind log is read, and terminal escapes are removed', async () => {
    const reading = await readingAfter(async (folder) => {
      await truncate(await emptyFile(join(folder, '1.log')), 2 ** 33);
      await appendFile(join(folder, '1.log'), '\n==1== no \u001b[2J memory\n');
    });
    assert.equal(reading, 'valgrind left no counts (no \ufffd[2J memory)');
  });

  test('out-of-range cachegrind counts are rejected', async () => {
    const reading = await readingAfter((folder) =>
      writeFile(join(folder, '1.out'), `${HEAD}summary: 99999999999999999999 0 0 0 0 0 0 0 0\n`),
    );
    assert.equal(reading, 'its counts are invalid');
  });
});

async function emptyFile(path: string): Promise<string> {
  await writeFile(path, '');
  return path;
}

describe('the one-pass curve tool', { skip: missingTools() }, () => {
  test('the one-pass curve tool is built again after a failed build', async (t) => {
    const directory = directoryWith(t);
    const toolFolder = join(directory, 'tool');
    await writeFile(toolFolder, 'a file in its place');
    const profiler = new CachegrindProfiler({ searchPath: process.env.PATH ?? '', toolFolder });
    assert.ok((await profiler.available()).ok);
    const toolFor = async (name: string): Promise<string | undefined> => {
      const measure = { profiler: 'cachegrind', ways: 3, wayBytes: 131_072, wantsCurve: true } as const;
      const place = join(directory, name);
      await mkdir(place);
      const words = await profiler.instrument(measure).wrap(['true'], place, null);
      return words.find((word) => word.startsWith('--tool='));
    };
    assert.equal(await toolFor('first'), '--tool=cachegrind');
    await rm(toolFolder);
    assert.equal(await toolFor('second'), '--tool=onepass');
  });
});

describe('the profilers of a node', () => {
  const nowhere = new CachegrindProfiler({ searchPath: '/nonexistent' });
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
