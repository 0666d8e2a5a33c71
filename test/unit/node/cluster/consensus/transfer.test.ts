/** Leadership transfer (Ongaro's thesis, section 3.10). Its messages are recorded in transcripts/transfer.txt. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { encodeMessage } from '../../../../../node/cluster/consensus/codec.ts';
import { CONSENSUS_DEFAULTS } from '../../../../../node/cluster/consensus/options.ts';
import { chooseSuccessor } from '../../../../../node/cluster/consensus/transfer.ts';
import type { Handover, TransferFailure } from '../../../../../node/cluster/consensus/types.ts';
import type { Outcome } from '../../../../../protocols/schema/outcome.ts';
import { Bench, threeVoters, voters } from './bench.ts';
import { Rig, type RigNode } from './rig.ts';

const SHORTEST_TIMEOUT_MS = CONSENSUS_DEFAULTS.electionTimeoutMs;
/** The highest message type number that a node without transfer support decodes in these tests. */
const LAST_OLD_MESSAGE = 8;

async function transferOf(rig: Rig, node: RigNode, to?: string): Promise<Outcome<Handover, TransferFailure>> {
  let outcome: Outcome<Handover, TransferFailure> | null = null;
  void node.driver.transfer(to).then((came) => {
    outcome = came;
  });
  await rig.clock.until(() => outcome !== null);
  return outcome as unknown as Outcome<Handover, TransferFailure>;
}

async function threeNodes(rig: Rig): Promise<readonly [RigNode, RigNode, RigNode]> {
  const [a, b, c] = await rig.cluster(['a', 'b', 'c']);
  assert.ok(a && b && c);
  await rig.clock.pass(200);
  return [a, b, c];
}

test('a leadership transfer completes within an election timeout, and earlier proposals commit', async () => {
  await using rig = new Rig();
  const [a, b] = await threeNodes(rig);
  const begunMs = rig.clock.monotonicMs();
  const proposed = a.propose('before');
  await Promise.resolve();
  const outcome = await transferOf(rig, a, 'b');
  assert.deepEqual(outcome, { ok: true, value: { leader: 'b', term: 2 + 1 } });
  assert.ok((await proposed).ok);
  await rig.clock.until(() => b.driver.status().ready);
  assert.ok(rig.clock.monotonicMs() - begunMs < SHORTEST_TIMEOUT_MS);
  const after = b.propose('after');
  await rig.clock.until(() => a.machine.applied.length === 2);
  assert.ok((await after).ok);
});

test('a leader tells an up-to-date transfer target to campaign only once every entry is committed', () => {
  const bench = threeVoters();
  bench.campaign('a');
  const a = bench.node('a');
  a.autoSync = false;
  a.propose('x');
  a.step({ type: 'transfer', to: 'b' });
  bench.deliverWithout('c');
  assert.equal(bench.node('b').core.log.lastIndex, a.core.log.lastIndex);
  assert.equal(bench.sentBy('a', 'timeout-now').length, 0, "the leader's own disk hasn't got it yet");
  a.sync();
  assert.equal(bench.sentBy('a', 'timeout-now').length, 1);
});

test('a leader redirects proposals to its transfer target, and accepts them if the transfer fails', async () => {
  await using rig = new Rig();
  const [a] = await threeNodes(rig);
  rig.away.add('b');
  const transfer = transferOf(rig, a, 'b');
  assert.deepEqual(await a.propose('x'), { ok: false, error: { code: 'NOT_LEADER', leader: 'b' } });
  assert.deepEqual(await transfer, { ok: false, error: { code: 'TIMED_OUT' } });
  assert.ok((await a.propose('x')).ok);
});

test('a leadership transfer fails immediately if the connection to its target breaks', async () => {
  await using rig = new Rig();
  const [a, b] = await threeNodes(rig);
  for (const isTold of [false, true]) {
    rig.away.add('b');
    const transfer = transferOf(rig, a, 'b');
    await Promise.resolve();
    // The target's vote request makes the leader step down, which leaves no leader.
    if (isTold)
      a.driver.receive(
        'b',
        encodeMessage({ type: 'transfer-vote-request', term: 9, lastIndex: 99, lastTerm: 8 }),
      );
    a.driver.peerLost('b');
    assert.deepEqual(await transfer, { ok: false, error: { code: isTold ? 'UNKNOWN' : 'TIMED_OUT' } });
    rig.away.delete('b');
  }
  assert.ok(b);
});

test('a leadership transfer fails on a follower, and on a leader that is the only voter', async () => {
  await using rig = new Rig();
  const alone = await rig.add('z');
  await alone.driver.bootstrap();
  await rig.clock.until(() => alone.driver.status().ready);
  const nobody = await alone.driver.transfer();
  assert.equal(!nobody.ok && nobody.error.code, 'INVALID_CHANGE');
  const [, b] = await threeNodes(rig);
  assert.deepEqual(await b.driver.transfer(), { ok: false, error: { code: 'NOT_LEADER', leader: 'a' } });
});

test('chooseSuccessor picks the responsive, eligible voter whose log is the most complete', async () => {
  await using rig = new Rig();
  const [a] = await threeNodes(rig);
  rig.away.add('b');
  assert.ok((await a.propose('b lacks it')).ok);
  const status = a.driver.status();
  assert.equal(chooseSuccessor(status), 'c');
  assert.equal(
    chooseSuccessor(status, (id) => id !== 'c'),
    'b',
  );
  await rig.clock.pass(SHORTEST_TIMEOUT_MS);
  assert.equal(
    chooseSuccessor(a.driver.status(), (id) => id !== 'c'),
    null,
  );
});

test('a leadership transfer to a node of an older release times out, and the leader keeps leading', async () => {
  await using rig = new Rig();
  rig.reads = (to, frame) => to !== 'b' || (frame[0] ?? 0) <= LAST_OLD_MESSAGE;
  const [a, b, c] = await threeNodes(rig);
  assert.deepEqual(await transferOf(rig, a, 'b'), { ok: false, error: { code: 'TIMED_OUT' } });
  assert.deepEqual([a, b, c].map(({ driver }) => driver.status().term).join(), '2,2,2');
  assert.ok((await a.propose('x')).ok);
  // The older node does not block a transfer to a different node.
  assert.ok((await transferOf(rig, a, 'c')).ok);
  await rig.clock.until(() => b.driver.status().leader === 'c');
});

test('a leadership transfer target that loses the election follows the winner and reports no violation', () => {
  const ids = ['a', 'b', 'c', 'd', 'e'];
  const bench = new Bench(ids, voters(...ids));
  bench.campaign('a');
  bench.node('a').step({ type: 'transfer', to: 'b' });
  bench.deliver(({ message }) => message.type === 'transfer-vote-request');
  const b = bench.node('b');
  assert.deepEqual([b.core.head().role, b.core.head().leader], ['candidate', null]);
  for (const id of ['c', 'd', 'e']) bench.node(id).step({ type: 'peer-unreachable', peer: 'a' });
  bench.campaign('c', ({ from, to }) => [from, to].some((id) => id === 'a' || id === 'b'));
  assert.equal(bench.node('c').core.head().role, 'leader');
  assert.equal(bench.node('c').core.head().term, b.core.head().term);
  bench.node('c').tick();
  bench.deliver();
  assert.deepEqual(b.refused, []);
  assert.equal(b.core.head().leader, 'c');
});
