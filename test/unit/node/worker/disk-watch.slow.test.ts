/** Tests when the disk use of runs is scanned, and which run is killed. */
import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { describe, test } from 'node:test';
import { Signal } from '../../../../node/base/lib/signal.ts';
import { DiskWatch, type DiskWatchDependencies } from '../../../../node/worker/quota/disk-watch.ts';
import type { RunUsage } from '../../../../node/worker/quota/run-usage.ts';
import { FakeClock, settled } from '../../../support/fake-clock.ts';
import { MAPPER, NO_MAPPINGS } from '../../../support/mapped-file.ts';
import { silentLogger } from '../../../support/silent-logger.ts';
import { LaunchBench } from './launch-bench.ts';

const MIB = 1024 ** 2;
const GIB = 1024 ** 3;

const RUN_DEFAULTS = { pid: 1, uid: null, reachesShared: true, readWrittenBytes: () => 0, startBytes: 0 };

/** A fake disk and runs on it, controlled by the test. */
class Bench {
  readonly clock = new FakeClock();
  free = 100 * GIB;
  isLow = false;
  /** The free space of the fullest disk, if that is not the disk of the runs. */
  otherFree: number | null = null;
  counts = 0;
  readonly counted: string[] = [];
  /** The disk usage of each run. Null means that the run's scan never finishes. */
  readonly usages = new Map<string, RunUsage | null>();
  readonly ended: string[] = [];
  readonly #cancels = new Map<string, () => void>();
  readonly watch = new DiskWatch(
    { bytes: GIB, files: 1000 },
    {
      clock: this.clock,
      logger: silentLogger,
      readSpace: async () => ({ sizeBytes: 1000 * GIB, freeBytes: this.free, files: 0, freeFiles: 0 }),
      reserve: reserveOf(
        () => this.isLow,
        () => this.otherFree ?? this.free,
      ),
      measure: async (_root, runs, onCounted) => {
        this.counts += 1;
        this.counted.push(...runs.map(({ name }) => name));
        await Promise.all(
          runs.map(async ({ name }) => {
            const usage = this.usages.get(name) ?? (await new Promise<never>(() => undefined));
            onCounted(name, usage);
          }),
        );
      },
    },
  );

  run(name: string): void {
    const end = (why: string) => this.ended.push(`${name}: ${why}`);
    this.#cancels.set(name, this.watch.watch({ ...RUN_DEFAULTS, directory: `/work/${name}`, end }));
    this.setUsage(name, 0);
  }

  setUsage(name: string, bytes: number, more: Partial<RunUsage> = {}): void {
    this.usages.set(name, { bytes, files: 1, writtenBytes: 0, isComplete: true, ...more });
  }

  get endedRuns(): string[] {
    return this.ended.map((line) => line.split(':')[0] ?? '');
  }

  finish(name: string): void {
    this.#cancels.get(name)?.();
  }
}

function reserveOf(isLow: () => boolean, free: () => number): DiskWatchDependencies['reserve'] {
  return {
    check: async () => undefined,
    get status() {
      return { directory: '/work', freeBytes: free(), reserveBytes: 10 * GIB, isLow: isLow() };
    },
  };
}

describe('runs on a disk with free space', () => {
  test('the disk is polled rarely only while every process is frozen and much space is spare', async () => {
    const bench = new Bench();
    const woken = new Signal();
    let isIdle = true;
    const periodMs = async (): Promise<number> => {
      for (let polls = 0; polls < 2; polls++) await bench.clock.pass(bench.clock.pending()[0] ?? 0);
      return bench.clock.pending()[0] ?? 0;
    };
    bench.setUsage('a', 0);
    bench.watch.watch({
      ...RUN_DEFAULTS,
      directory: '/work/a',
      isIdle: () => isIdle,
      woken,
      end: assert.fail,
    });
    assert.equal(await periodMs(), 2000);
    isIdle = false;
    woken.raise();
    assert.deepEqual(bench.clock.pending(), [250]);
    assert.equal(await periodMs(), 250);
    isIdle = true;
    assert.equal(await periodMs(), 2000);
    bench.otherFree = 15 * GIB;
    assert.equal(await periodMs(), 250);
  });

  test('the disk usage of idle pre-warmed processes is scanned rarely, unless the disk is filling up', async () => {
    const bench = new Bench();
    let isIdle = true;
    bench.setUsage('a', 0);
    bench.watch.watch({ ...RUN_DEFAULTS, directory: '/work/a', isIdle: () => isIdle, end: assert.fail });
    await bench.clock.pass(320_000);
    assert.equal(bench.counts, 1);
    bench.free -= 600 * MIB;
    await bench.clock.pass(250);
    assert.equal(bench.counts, 2);
    isIdle = false;
    await bench.clock.pass(11_000);
    assert.equal(bench.counts, 3);
  });

  test('runs are scanned periodically and when free space drops, and killed above their disk limit', async () => {
    const bench = new Bench();
    bench.run('a');
    bench.run('b');
    await bench.clock.pass(300);
    assert.equal(bench.counts, 1);
    await bench.clock.pass(9_000);
    assert.equal(bench.counts, 1, 'nothing has changed');
    await bench.clock.pass(1_000);
    assert.equal(bench.counts, 2);
    bench.free -= 600 * MIB;
    bench.setUsage('a', 600 * MIB);
    await bench.clock.pass(250);
    assert.equal(bench.counts, 3);
    // The closer a run is to its limit, the sooner its disk usage is scanned.
    bench.free -= 250 * MIB;
    bench.setUsage('a', 850 * MIB);
    await bench.clock.pass(250);
    assert.equal(bench.counts, 4);
    assert.deepEqual(bench.ended, []);
    bench.free -= 200 * MIB;
    bench.setUsage('a', 1050 * MIB);
    await bench.clock.pass(250);
    assert.equal(bench.ended.length, 1);
    assert.match(bench.ended[0] ?? '', /^a: .*1024 MiB.*\(1050 MiB\).*--disk-limit/);
    await bench.clock.pass(30_000);
    assert.equal(bench.ended.length, 1, 'once');
  });

  test('a large number of runs are scanned a few at a time, but all at once after free disk space drops', async () => {
    const bench = new Bench();
    for (let index = 0; index < 48; index++) bench.run(`r${index}`);
    await bench.clock.pass(300);
    bench.counted.length = 0;
    bench.free -= 300 * MIB;
    await bench.clock.pass(30_500);
    assert.deepEqual([bench.counted.length, new Set(bench.counted).size], [48, 48]);
    bench.free -= 300 * MIB;
    await bench.clock.pass(250);
    assert.equal(bench.counted.length, 96);
  });

  test('runs are killed for having too many files', async () => {
    const bench = new Bench();
    bench.run('a');
    bench.setUsage('a', 0, { files: 1001 });
    await bench.clock.pass(300);
    assert.match(bench.ended[0] ?? '', /^a: .*1000 files.*\(1001\).*--file-limit/);
  });

  test('the disk watch stops polling once all runs have finished', async () => {
    const bench = new Bench();
    bench.run('a');
    await bench.clock.pass(300);
    bench.finish('a');
    assert.deepEqual(bench.clock.pending(), []);
    await bench.watch.poll();
    assert.equal(bench.counts, 1);
  });
});

describe('a run whose count is slow', () => {
  test('a slow disk usage scan of one run does not delay the scans of other runs', async () => {
    const bench = new Bench();
    bench.run('endless');
    bench.run('a');
    bench.usages.set('endless', null);
    await bench.clock.pass(300);
    bench.setUsage('a', 1100 * MIB);
    bench.free -= 1100 * MIB;
    await bench.clock.pass(300);
    assert.deepEqual(bench.endedRuns, ['a']);
  });

  test("while one run's scan is slow, another run can still be killed when the disk is nearly full", async () => {
    const bench = new Bench();
    bench.run('endless');
    bench.run('a');
    await bench.clock.pass(300);
    bench.usages.set('endless', null);
    bench.isLow = true;
    bench.setUsage('a', 20 * MIB);
    await bench.clock.pass(600);
    assert.deepEqual(bench.endedRuns, ['a']);
  });

  test('a run is killed after two consecutive incomplete disk usage scans, but not after one', async () => {
    const bench = new Bench();
    bench.run('a');
    bench.setUsage('a', 10 * MIB, { isComplete: false });
    await bench.clock.pass(300);
    bench.setUsage('a', 10 * MIB);
    await bench.clock.pass(10_000);
    bench.setUsage('a', 10 * MIB, { isComplete: false });
    await bench.clock.pass(10_000);
    assert.deepEqual(bench.ended, []);
    await bench.clock.pass(10_000);
    assert.match(bench.ended.join(), /^a: .*counted.*at least 10 MiB/);
  });
});

describe('runs on a disk that keeps filling although none is seen to grow', () => {
  test('runs are killed one at a time, newest first, while the disk fills from an unknown cause', async () => {
    const bench = new Bench();
    for (const name of ['old', 'middle', 'young']) bench.run(name);
    await bench.clock.pass(300);
    bench.isLow = true;
    bench.free = GIB;
    await bench.clock.pass(60_000);
    assert.deepEqual(bench.ended, [], 'no run is killed while the free space is constant');
    const fillUntil = async (ended: number) => {
      for (let polls = 0; bench.ended.length < ended && polls < 40; polls += 1) {
        bench.free -= 4 * MIB;
        await bench.clock.pass(250);
      }
    };
    await fillUntil(1);
    assert.deepEqual(bench.endedRuns, ['young']);
    assert.match(bench.ended[0] ?? '', /no run was seen to write/);
    bench.finish('young');
    await fillUntil(2);
    assert.deepEqual(bench.endedRuns, ['young', 'middle']);
    bench.finish('middle');
    await bench.clock.pass(60_000);
    assert.equal(bench.ended.length, 2, 'the disk has stopped filling');
  });

  test('resident processes are spared, and idle ones are scanned only once, until the space is critical', async () => {
    const bench = new Bench();
    for (const name of ['idle', 'serving']) {
      bench.setUsage(name, 0);
      const isIdle = () => name === 'idle';
      const end = () => bench.ended.push(name);
      bench.watch.watch({ ...RUN_DEFAULTS, directory: `/work/${name}`, isResident: true, isIdle, end });
    }
    bench.free = GIB + 200 * MIB;
    bench.isLow = true;
    const fill = async (polls: number) => {
      for (let poll = 0; poll < polls; poll += 1) {
        bench.free -= 4 * MIB;
        await bench.clock.pass(250);
      }
    };
    await fill(40);
    assert.deepEqual([bench.ended, bench.counted], [[], ['idle', ...Array(4).fill('serving')]]);
    await fill(12);
    assert.deepEqual(bench.ended, ['serving']);
  });

  test('runs are killed if the disk is completely full, even if no run is seen to grow', async () => {
    const bench = new Bench();
    bench.run('a');
    await bench.clock.pass(300);
    bench.isLow = true;
    bench.free = 0;
    await bench.clock.pass(3_000);
    assert.deepEqual(bench.endedRuns, ['a']);
  });

  test('if the disk keeps filling and no run is seen to grow, a run with a slow scan is killed first', async () => {
    const bench = new Bench();
    for (const name of ['old', 'endless', 'young']) bench.run(name);
    await bench.clock.pass(300);
    bench.usages.set('endless', null);
    bench.isLow = true;
    bench.free = 0;
    await bench.clock.pass(3_000);
    assert.deepEqual(bench.endedRuns, ['endless']);
  });

  test('runs are not killed when the full disk is not the one that they use', async () => {
    const bench = new Bench();
    bench.run('a');
    bench.otherFree = 0;
    bench.isLow = true;
    for (let i = 0; i < 40; i += 1) {
      bench.free -= 8 * MIB;
      await bench.clock.pass(250);
    }
    assert.deepEqual(bench.ended, []);
  });
});

describe('runs on a disk that is nearly full', () => {
  test('on a nearly full disk, runs count as growing if they create many files', async () => {
    const bench = new Bench();
    bench.run('a');
    await bench.clock.pass(300);
    bench.isLow = true;
    bench.setUsage('a', 0, { files: 500 });
    await bench.clock.pass(600);
    assert.deepEqual(bench.endedRuns, ['a']);
  });

  test('on a nearly full disk, growing runs are killed one at a time, largest first', async () => {
    const bench = new Bench();
    for (const name of ['small', 'large', 'idle']) bench.run(name);
    bench.setUsage('idle', 900 * MIB);
    await bench.clock.pass(300);
    bench.isLow = true;
    bench.setUsage('small', 10 * MIB);
    bench.setUsage('large', 20 * MIB);
    await bench.clock.pass(300);
    assert.deepEqual(
      bench.ended.map((line) => line.split(':')[0]),
      ['large'],
    );
    assert.match(bench.ended[0] ?? '', /nearly full.*20 MiB/);
    await bench.clock.pass(1_000);
    assert.equal(bench.ended.length, 1, 'killing one run may free enough space');
    bench.finish('large');
    await bench.clock.pass(300);
    assert.deepEqual(
      bench.ended.map((line) => line.split(':')[0]),
      ['large', 'small'],
    );
    bench.finish('small');
    await bench.clock.pass(60_000);
    assert.equal(bench.ended.length, 2, 'a run that does not grow is not killed');
  });

  test('on a nearly full disk, a run that writes a lot counts as growing even if no files are found', async () => {
    const bench = new Bench();
    bench.run('writer');
    bench.run('other');
    await bench.clock.pass(300);
    bench.isLow = true;
    bench.setUsage('writer', 0, { writtenBytes: 100 * MIB });
    await bench.clock.pass(300);
    assert.deepEqual(
      bench.ended.map((line) => line.split(':')[0]),
      ['writer'],
    );
    await settled();
  });
});

describe('a program that fills the disk', () => {
  const limits = { bytes: 8 * MIB, files: 500 };
  const script = (body: string): string => `
    const fs = require('node:fs');
    const step = Buffer.alloc(256 * 1024, 7);
    ${body}
    setInterval(() => {}, 1000);`;

  for (const [how, body] of [
    ['with many files', "for (let i = 0; i < 80; i++) fs.writeFileSync('f' + i, step);"],
    [
      'in deeply nested directories',
      "for (let i = 0; i < 60; i++) { const d = String(i).padStart(200, '0'); fs.mkdirSync(d); process.chdir(d); fs.writeFileSync('f', step); }",
    ],
    [
      'with deleted but open files',
      "for (let i = 0; i < 80; i++) { const fd = fs.openSync('f', 'w'); fs.unlinkSync('f'); fs.writeSync(fd, step); }",
    ],
    [
      'from a process that left its session',
      `
      const { spawn } = require('node:child_process');
      const write = "const fs = require('node:fs'); const fd = fs.openSync('f', 'w'); fs.unlinkSync('f'); for (let i = 0; i < 80; i++) fs.writeSync(fd, Buffer.alloc(256 * 1024, 7)); setInterval(() => {}, 1000);";
      spawn(process.execPath, ['-e', write], { detached: true, env: {} });`,
    ],
  ] as const) {
    test(`a program that fills the disk ${how} is killed, and its run fails`, async () => {
      await using bench = await LaunchBench.create({ disk: limits });
      const report = await bench.run(script(body));
      assert.equal(report.state, 'failed');
      assert.match(report.error ?? '', / 8 MiB on disk.*--disk-limit/);
    });
  }

  const skip = process.geteuid?.() === 0 ? false : 'only root can give runs users of their own';
  for (const [how, source] of [
    ['outside of its directory', 'head -c 20000000 /dev/zero > "$(mktemp -p /tmp)"; sleep 1000'],
    [
      'with a deleted file, from a process linked to it only by its user,',
      `cd /; (exec env -i setsid sh -c 'f=$(mktemp -p /tmp); exec 5> $f; rm $f; head -c 20000000 /dev/zero >&5; sleep 1000' &); sleep 1000`,
    ],
  ] as const) {
    test(`a program that fills the disk ${how} is killed if runs have their own users`, {
      skip,
    }, async () => {
      const first = 1_850_000_000 + randomInt(50_000_000);
      await using bench = await LaunchBench.create({
        disk: limits,
        isolation: { runAs: { first, last: first } },
      });
      const report = await bench.run(source, { command: 'sh' });
      assert.match(report.error ?? '', / 8 MiB on disk.*--disk-limit/);
    });
  }

  test('a program that fills the disk with empty files is killed', async () => {
    await using bench = await LaunchBench.create({ disk: limits });
    const report = await bench.run(script("for (let i = 0; i < 600; i++) fs.writeFileSync('f' + i, '');"));
    assert.match(report.error ?? '', / 500 files.*--file-limit/);
  });

  test('a program that fills the disk with hard links to one file is killed', async () => {
    await using bench = await LaunchBench.create({ disk: limits });
    const report = await bench.run(
      script("fs.writeFileSync('f', ''); for (let i = 0; i < 600; i++) fs.linkSync('f', 'f' + i);"),
    );
    assert.match(report.error ?? '', / 500 files.*--file-limit/);
  });

  test('a program that fills the disk with deleted files that a child process has mapped is killed', {
    skip: NO_MAPPINGS,
  }, async () => {
    await using bench = await LaunchBench.create({ disk: limits });
    const mapper = `require('node:child_process').spawn('python3', ['-c', ${JSON.stringify(MAPPER)}, 'f', '20']);`;
    const report = await bench.run(script(mapper));
    assert.match(report.error ?? '', / 8 MiB on disk.*--disk-limit/);
  });

  test('a program that fills the disk with one large file is stopped by the kernel', async () => {
    const isolation = {
      limits: { memoryBytes: null, cpus: null, processes: null, openFiles: null, fileBytes: 8 * MIB },
    };
    await using bench = await LaunchBench.create({ isolation });
    const report = await bench.run('head -c 20000000 /dev/zero > large', { command: 'sh' });
    assert.equal(report.state, 'failed');
    const size = await bench.run('head -c 20000000 /dev/zero > large; stat -c %s large', { command: 'sh' });
    assert.equal(size.stdout, `${8 * MIB}\n`);
    const itself = await bench.run('trap - XFSZ; exec head -c 20000000 /dev/zero > large', { command: 'sh' });
    assert.match(itself.error ?? '', /a file larger than/);
  });
});
