import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type QuietState, quietTicks, reviewQuiet } from '../../../../../node/cluster/consensus/quiet.ts';

const stateOf = (changes: Partial<QuietState>): QuietState => ({
  id: 'a',
  role: 'leader',
  leader: 'a',
  now: 100,
  elapsed: 0,
  timeout: 40,
  heartbeatElapsed: 0,
  quietAtIndex: null,
  transfer: null,
  log: { lastIndex: 7 },
  progress: new Map(),
  options: { heartbeatTicks: 5, electionTicks: 30 },
  durability: { stalledTicks: () => 0 },
  configuration: { voters: ['a', 'b', 'c'] },
  ...changes,
});

function leaderTicks(changes: Partial<QuietState>, later: Partial<QuietState> = {}): number {
  const state = stateOf(changes);
  reviewQuiet(state);
  return quietTicks({ ...state, ...later });
}

const withFollower = (match: number, heardAt: number): Partial<QuietState> => ({
  progress: new Map([
    ['b', { match: 7, heardAt: 100 }],
    ['c', { match, heardAt }],
  ]),
});

test('a leader sleeps until its next heartbeat, unless the log grows or a transfer begins', () => {
  const ticks = [
    {},
    { heartbeatElapsed: 3 },
    { heartbeatElapsed: 5 },
    { log: { lastIndex: 8 } },
    { transfer: {} },
  ];
  assert.deepEqual(
    ticks.map((later) => leaderTicks(withFollower(7, 100), later)),
    [4, 1, 0, 0, 0],
  );
});

test('a leader stays awake if a follower lags, or if a follower or the disk would time out before the heartbeat', () => {
  const stalled = (ticks: number): Partial<QuietState> => ({ durability: { stalledTicks: () => ticks } });
  const states = [withFollower(6, 100), withFollower(7, 76), withFollower(7, 75), stalled(25), stalled(26)];
  assert.deepEqual(
    states.map((changes) => leaderTicks(changes)),
    [0, 4, 0, 4, 0],
  );
});

test('a follower sleeps for a third of the election timeout, but not without a leader or as the only voter', () => {
  const only = (voter: string): Partial<QuietState> => ({ configuration: { voters: [voter] } });
  const states = [
    {},
    { elapsed: 4 },
    { elapsed: 12 },
    { timeout: 3 },
    { leader: null },
    only('a'),
    only('b'),
  ];
  assert.deepEqual(
    states.map((changes) => quietTicks(stateOf({ role: 'follower', leader: 'b', ...changes }))),
    [9, 5, 0, 2, 0, 0, 9],
  );
});
