import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EventLoopMonitor } from '../../../../../node/api/service/status/event-loop-monitor.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

/** `lags` gives the lag of each successive second, in milliseconds. Later seconds have no lag. */
function watchOf(lags: readonly number[], leads = true) {
  const clock = new FakeClock();
  const left = [900, ...lags];
  const told: string[] = [];
  const did: number[] = [];
  const watch = new EventLoopMonitor(
    { electionTimeoutMs: 600 },
    {
      readLag: () => left.shift() ?? 0,
      transferLeadership: () => {
        if (leads) did.push(clock.monotonicMs());
        return leads;
      },
      clock,
      logger: { ...silentLogger, warn: (_, message) => told.push(message) },
    },
  );
  watch.start();
  return { clock, watch, told, did };
}

test('event loop lag is logged once a minute, and its health warning expires after a minute', async () => {
  const { clock, watch, told, did } = watchOf([10, 299, 350, 20, 420]);
  await clock.pass(2_000);
  assert.deepEqual([watch.healthWarning, told.length], [null, 0], 'neither its start nor what is usual');
  await clock.pass(3_000);
  assert.match(watch.healthWarning ?? '', /420 ms/);
  assert.equal(told.length, 1);
  await clock.pass(60_000);
  assert.ok(watch.healthWarning !== null);
  await clock.pass(1_000);
  assert.deepEqual([watch.healthWarning, did.length], [null, 0]);
});

test('a master whose event loop lags repeatedly transfers leadership, at most once in five minutes', async () => {
  const { clock, did } = watchOf(Array(400).fill(400));
  await clock.pass(2_000);
  assert.equal(did.length, 0);
  await clock.pass(300_000);
  assert.deepEqual(did.length, 1);
  await clock.pass(5_000);
  assert.deepEqual(did.length, 2);
});

test('isolated event loop lag causes no leadership transfer, and a follower only reports its lag', async () => {
  const apart = watchOf(Array.from({ length: 60 }, (_, second) => (second % 6 === 0 ? 500 : 1)));
  await apart.clock.pass(60_000);
  assert.equal(apart.did.length, 0);
  const follower = watchOf(Array(20).fill(400), false);
  await follower.clock.pass(20_000);
  assert.match(follower.watch.healthWarning ?? '', /blocked/);
});
