import assert from 'node:assert/strict';
import { test } from 'node:test';
import { emptyStatus } from '../../../../../node/cluster/consensus/status-view.ts';
import type { ConsensusStatus, NodeId } from '../../../../../node/cluster/consensus/types.ts';
import { NodeStatusCache } from '../../../../../node/cluster/membership/node-status-cache.ts';
import { LeaderTransfer } from '../../../../../node/master/cluster/leader-transfer.ts';
import { fail } from '../../../../../protocols/schema/outcome.ts';
import { memberOf, noticeOf, peerId } from '../../../../support/builders/entities.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { stateWithTask } from '../../cluster/state/fixtures.ts';

const [A, B, C, L] = ['a', 'b', 'c', 'l'].map(peerId) as [string, string, string, string];

/** A leads the voters B and C. C has more of the log than B, and L is a learner. */
function setUp() {
  const clock = new FakeClock();
  const { stateStore, apply } = stateWithTask();
  for (const id of [A, B, C, L]) apply({ type: 'member-put', member: memberOf(id) });
  const statusCache = new NodeStatusCache({
    commitIndex: () => 9,
    stallLimitMs: 0,
    clock,
    logger: silentLogger,
  });
  const peer = (matchIndex: number, active = true) => ({
    matchIndex,
    nextIndex: matchIndex + 1,
    active,
    caughtUp: true,
  });
  const progress = new Map([
    [B, peer(8)],
    [C, peer(9)],
    [L, peer(9)],
  ]);
  const status: ConsensusStatus = {
    ...emptyStatus(A),
    role: 'leader',
    leader: A,
    ready: true,
    lastIndex: 9,
    progress,
    configuration: { voters: [A, B, C], learners: [L] },
  };
  const asked: NodeId[] = [];
  const transfer = async (to: NodeId = '') => {
    asked.push(to);
    return fail({ code: 'TIMED_OUT' } as const);
  };
  const consensus = { status: () => status, transfer };
  const leaderTransfer = new LeaderTransfer({
    consensus,
    stateStore,
    statusCache,
    clock,
    logger: silentLogger,
  });
  const drain = (id: string, drained = true) => apply({ type: 'member-drain', id, drained, atMs: 1 });
  return { clock, statusCache, leaderTransfer, asked, drain, progress, peer };
}

test('a drained master transfers leadership to an undrained voter, and backs off after failures', async () => {
  const { clock, leaderTransfer, asked, drain } = setUp();
  leaderTransfer.start();
  await clock.pass(1_000);
  assert.deepEqual(asked, []);
  drain(A);
  drain(C);
  await clock.pass(500);
  assert.deepEqual(asked, [B]);
  await clock.pass(60_000);
  assert.ok(asked.length > 3 && asked.length < 10, String(asked.length));
  asked.length = 0;
  drain(B);
  await clock.pass(120_000);
  assert.deepEqual(asked, [], 'no undrained voter is left');
  leaderTransfer.stop();
});

test('leadership goes to the requested voter, or else to the most up-to-date one that is not stopping', async () => {
  const { statusCache, leaderTransfer, asked, progress, peer } = setUp();
  const begin = async (to: string | null): Promise<string> => {
    const answer = leaderTransfer.begin(to);
    await settled();
    return answer.ok ? answer.value.id : answer.error.code;
  };
  assert.equal(await begin(null), C);
  statusCache.receive({ ...noticeOf(C), takesRuns: false });
  assert.equal(await begin(null), B);
  assert.equal(await begin(C), C);
  assert.deepEqual(asked, [C, B, C]);
  progress.set(B, peer(8, false));
  for (const wrong of [A, B, L]) assert.equal(await begin(wrong), 'CONFLICT');
  assert.equal(await begin('somebody'), 'NOT_FOUND');
  assert.equal(asked.length, 3);
});

test('leadership is not offered to a stalled voter', async () => {
  const { clock, statusCache, leaderTransfer, asked, drain } = setUp();
  statusCache.receive(noticeOf(B, { logProgress: { index: 8, chunks: 0 } }));
  assert.partialDeepStrictEqual(leaderTransfer.begin(B), fail({ code: 'CONFLICT' }));
  drain(A);
  drain(C);
  leaderTransfer.start();
  await clock.pass(1_000);
  assert.deepEqual(asked, []);
  leaderTransfer.stop();
});
