import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Signal } from '../../../../../node/base/lib/signal.ts';
import { EphemeralTracker } from '../../../../../node/worker/exec/ephemeral/tracker.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

function watched(path: string) {
  const clock = new FakeClock();
  const state = { scans: 0, logs: 0, isIdle: false, paths: [path], disk: Promise.resolve() };
  const scan = async () => {
    state.scans++;
    await state.disk;
    return state.paths.map((each) => ({ path: each, directory: null }));
  };
  const tracker = new EphemeralTracker({ clock, scan });
  tracker.onFound = () => void state.logs++;
  const woken = new Signal();
  const target = {
    directory: '',
    deployed: '',
    imageDirectory: null,
    hasLayers: true,
    mounts: [],
    startedAtMs: 0,
  };
  const end = tracker.watch({
    taskId: 't',
    writer: 'instance',
    target,
    resident: { isIdle: () => state.isIdle, woken },
  });
  async function pass(rounds: number) {
    for (let round = 0; round < rounds; round++) {
      clock.advance(5000);
      await settled();
    }
  }
  const existence = async () => (await tracker.list(['t', 'other'])).map(({ exists }) => exists);
  return { state, woken, end, pass, existence };
}

test('an idle process is not scanned again until it wakes, and its data is logged once', async () => {
  const { state, woken, pass } = watched('a.db');
  state.isIdle = true;
  await pass(5);
  assert.equal(state.scans, 1);
  woken.raise();
  await pass(5);
  assert.deepEqual([state.scans, state.logs], [2, 1]);
});

test('a file that a call deletes again is not reported', async () => {
  const { state, pass, existence } = watched('a.png');
  await pass(1);
  state.paths = [];
  assert.deepEqual([await existence(), state.logs], [[], 0]);
});

test('the data of an ended process is still reported', async () => {
  const { state, end, pass, existence } = watched('a.db');
  await end(true);
  await pass(2);
  assert.deepEqual([await existence(), state.scans], [[false], 1]);
});

test('a request does not wait for a slow scan', async () => {
  const { state, pass, existence } = watched('a.db');
  await pass(1);
  state.disk = new Promise(() => {});
  const listed = existence();
  await pass(1);
  assert.deepEqual(await listed, [true]);
});
