import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  MARK_SPACING_MS,
  REPORT_WITHIN_MS,
  VolumeChecks,
} from '../../../../../node/worker/volumes/volume-checks.ts';
import { aVolume } from '../../../../support/builders/volumes.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

function setUp() {
  const clock = new FakeClock();
  const disk = { mark: 0, stamp: 1, usedShare: 0, failures: 0, isWritable: true, wait: Promise.resolve() };
  const lines: string[] = [];
  /** As after a restart of the node. */
  const start = () => {
    const checks = new VolumeChecks({
      clock,
      log: (_volume, text) => lines.push(text),
      store: {
        survey: async () => {
          await disk.wait;
          if (disk.failures-- > 0) throw new Error('broken');
          return disk;
        },
        readMark: async () => disk.mark,
        writeMark: async (_volume, mark) => {
          if (!disk.isWritable) throw new Error('full');
          disk.mark = mark;
        },
      },
    });
    return async (changes: Parameters<typeof aVolume>[0] = {}, accepts = false) =>
      (await checks.answer({ volumes: [aVolume({ mark: disk.mark, ...changes })], accepts }))[0];
  };
  return { clock, disk, lines, start, check: start() };
}

test('the mark rises after a change or a restart, and never while the volume is idle', async () => {
  const { clock, disk, check, start } = setUp();
  const first = (await check())?.mark;
  assert.equal(first, Math.max(1, clock.nowMs()));
  clock.advance(60_000);
  assert.equal((await check())?.mark, first);
  disk.stamp++;
  assert.equal((await check())?.mark, clock.nowMs());
  assert.equal((await start()())?.mark, clock.nowMs() + 1);
});

test('frequent checks of a busy volume do not each raise the mark', async () => {
  const { clock, disk, check } = setUp();
  const first = (await check())?.mark;
  disk.stamp++;
  clock.advance(MARK_SPACING_MS - 1);
  assert.equal((await check())?.mark, first);
  clock.advance(1);
  assert.equal((await check())?.mark, clock.nowMs());
});

test('an old disk stays behind through writes and restarts, until it is accepted', async () => {
  const { clock, disk, check, start } = setUp();
  const known = { mark: clock.nowMs() + 10 };
  disk.mark = 5;
  clock.advance(5);
  assert.equal((await check(known))?.wentBack, true);
  disk.stamp++;
  assert.deepEqual(await start()(known), { id: 'v1', mark: 5, wentBack: true, usedShare: 0 });
  assert.equal((await check(known, true))?.mark, known.mark + 1);
  assert.equal((await start()(known))?.wentBack, false);
});

test('a cluster that has an earlier mark or none, as after a restore or a lost commit, raises no alarm', async () => {
  const { disk, check } = setUp();
  disk.mark = 100;
  assert.equal((await check({ mark: 0 }))?.wentBack, false);
  assert.equal((await check({ mark: 99 }))?.wentBack, false);
});

test('a mark that could not be written is not reported, and is tried again', async () => {
  const { disk, check } = setUp();
  disk.isWritable = false;
  assert.deepEqual(await check(), { id: 'v1', mark: 0, wentBack: false, usedShare: 0 });
  disk.isWritable = true;
  assert.notEqual((await check())?.mark, 0);
});

test('only a repeated failure is damage', async () => {
  const { disk, check } = setUp();
  disk.failures = 1;
  assert.equal((await check())?.problem, undefined);
  disk.failures = 2;
  assert.deepEqual(await check(), { id: 'v1', mark: disk.mark, wentBack: false, problem: 'broken' });
});

test('a volume that is being created gets no mark', async () => {
  assert.deepEqual(await setUp().check({ state: 'creating' }), { id: 'v1', mark: 0, wentBack: false });
});

test('a slow check sends the previous report, and an acceptance waits its turn', async () => {
  const { clock, disk, check } = setUp();
  const known = { mark: 7 };
  const before = await check(known);
  const slow = Promise.withResolvers<void>();
  disk.wait = slow.promise;
  const during = check(known);
  await clock.pass(REPORT_WITHIN_MS);
  assert.equal(await during, before);
  const accepted = check(known, true);
  slow.resolve();
  assert.equal((await accepted)?.wentBack, false);
});

test('each threshold is logged once, and again after the volume had room', async () => {
  const { disk, check, lines } = setUp();
  for (const usedShare of [0.89, 0.9, 0.8, 0.95, 1, 0.92, 1.2, 0.79, 0.91]) {
    disk.usedShare = usedShare;
    await check();
  }
  assert.deepEqual(
    lines.map((line) => /is (.*full),/.exec(line)?.[1]),
    ['90% full', 'full', '91% full'],
  );
});
