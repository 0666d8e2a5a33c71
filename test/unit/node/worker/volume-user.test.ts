import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DRAIN_MS, ResidentVolumeUser } from '../../../../node/worker/handlers/volume-user.ts';
import { EVICTED, INSTANCE_STOPPED } from '../../../../node/worker/process/faults.ts';
import { FakeClock, settled } from '../../../support/fake-clock.ts';

function setUp() {
  const clock = new FakeClock();
  const events: unknown[] = [];
  const { promise: gone, resolve: end } = Promise.withResolvers<void>();
  const note = (event: unknown) => void events.push(event);
  const process = {
    runs: 0,
    startupMs: null as number | null,
    isUnused: false,
    gone,
    stop: note,
    holdAwake: note,
    retire: () => note('retire'),
  };
  return { clock, events, process, end, user: new ResidentVolumeUser(process, clock) };
}

test('a busy process gets time for its calls, and is then stopped', () => {
  const { clock, events, user } = setUp();
  user.giveWay();
  clock.advance(DRAIN_MS - 1);
  user.giveWay();
  assert.deepEqual(events, ['retire']);
  clock.advance(1);
  assert.deepEqual(events, ['retire', INSTANCE_STOPPED]);
});

test('an unused process is held awake while it shares the volume, and gives way at once', async () => {
  const { clock, events, user, process, end } = setUp();
  process.isUnused = true;
  user.setShared(true);
  user.giveWay();
  end();
  await settled();
  assert.deepEqual([events, clock.pending()], [[true, EVICTED], []]);
});

test('a turn lasts a second after loading, and a request for the volume expires', () => {
  const { clock, user, process } = setUp();
  const flags = () => [user.isStarting, user.isWanted, user.hasRun];
  clock.advance(5000);
  assert.deepEqual(flags(), [true, false, false]);
  Object.assign(process, { startupMs: 4250, runs: 1 });
  user.noteWanted();
  assert.deepEqual(flags(), [true, true, true]);
  clock.advance(250);
  assert.deepEqual(flags(), [false, false, true]);
});
