/** A read from a leader returns the latest state or fails (Raft, section 8; thesis, section 6.4). */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ReadIndexQueue } from '../../../../../node/cluster/consensus/read-index-queue.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { ELECTION_TICKS, type Envelope, threeVoters } from './bench.ts';
import { Rig } from './rig.ts';

test('leadership is confirmed only by a majority of responses to the current round', () => {
  const bench = threeVoters();
  bench.campaign('a');
  const a = bench.node('a');
  a.step({ type: 'confirm' });
  assert.equal(a.core.isConfirmed, false);
  const late: Envelope[] = [];
  bench.deliver((letter) => letter.to === 'a' && late.push(letter) > 0);
  assert.equal(late.length, 2);
  a.step({ type: 'confirm' });
  for (const { from, message } of late) a.receive(from, message);
  assert.equal(a.core.isConfirmed, false, 'these were answers to the first');
  bench.deliverWithout('c');
  assert.equal(a.core.isConfirmed, true);
});

test('a lost ReadIndex probe is resent with the next heartbeat', () => {
  const bench = threeVoters();
  bench.campaign('a');
  bench.node('a').step({ type: 'confirm' });
  bench.deliver(() => true);
  assert.equal(bench.node('a').core.isConfirmed, false);
  bench.tick(1);
  assert.equal(bench.node('a').core.isConfirmed, true);
});

test('a leader cannot confirm a read until it has committed an entry in its term', () => {
  const bench = threeVoters();
  bench.campaign('a', ({ message }) => message.type === 'append-accepted');
  bench.node('a').step({ type: 'confirm' });
  bench.deliver(({ message }) => message.type === 'append-accepted');
  assert.deepEqual([bench.node('a').core.head().ready, bench.node('a').core.isConfirmed], [false, false]);
  bench.tick(2);
  assert.deepEqual([bench.node('a').core.head().ready, bench.node('a').core.isConfirmed], [true, true]);
});

test('a ReadIndex probe changes neither logs nor replication progress', () => {
  const bench = threeVoters();
  bench.campaign('a');
  bench.node('a').propose('x');
  bench.deliver();
  const before = [bench.node('b').log(), bench.node('a').core.status().progress.get('b')];
  bench.node('a').step({ type: 'confirm' });
  bench.deliver();
  assert.deepEqual([bench.node('b').log(), bench.node('a').core.status().progress.get('b')], before);
});

test('a leader that was deposed without knowing it cannot confirm a read', () => {
  const bench = threeVoters();
  bench.campaign('a');
  bench.node('b').step({ type: 'peer-unreachable', peer: 'a' });
  bench.node('c').step({ type: 'peer-unreachable', peer: 'a' });
  const isCut = ({ from, to }: Envelope): boolean => from === 'a' || to === 'a';
  for (let tick = 0; tick < ELECTION_TICKS && !bench.node('b').core.head().ready; tick += 1) {
    bench.node('b').tick();
    bench.deliver(isCut);
  }
  assert.ok(bench.node('b').core.head().ready);
  assert.equal(bench.node('a').core.head().role, 'leader', 'it believes so');
  bench.node('a').step({ type: 'confirm' });
  bench.deliver(isCut);
  assert.equal(bench.node('a').core.isConfirmed, false);
  bench.tick(1);
  assert.equal(bench.node('a').core.head().role, 'follower');
});

test('simultaneous reads share a ReadIndex round, and later reads wait for the next round', async () => {
  await using rig = new Rig();
  const [a] = await rig.cluster(['a', 'b', 'c']);
  assert.ok(a);
  await rig.clock.pass(200);
  const before = rig.frames;
  const outcomes = await Promise.all(Array.from({ length: 50 }, () => a.driver.confirmLeadership()));
  assert.ok(outcomes.every(({ ok }) => ok));
  assert.ok(rig.frames - before <= 4, `${rig.frames - before} frames`);

  const order: string[] = [];
  const first = a.driver.confirmLeadership().then(() => order.push('first'));
  await Promise.resolve();
  const second = a.driver.confirmLeadership().then(() => order.push('second'));
  await Promise.all([first, second]);
  assert.deepEqual(order, ['first', 'second']);
});

test('a single-node leader confirms reads at once, but a follower or partitioned leader never does', async () => {
  await using alone = new Rig();
  const [one] = await alone.cluster(['a']);
  assert.deepEqual(await one?.driver.confirmLeadership(), { ok: true, value: undefined });

  await using rig = new Rig();
  const [a, b] = await rig.cluster(['a', 'b', 'c']);
  assert.ok(a && b);
  await rig.clock.pass(200);
  assert.deepEqual(await b.driver.confirmLeadership(), {
    ok: false,
    error: { code: 'NOT_LEADER', leader: 'a' },
  });
  rig.away.add('a');
  let outcome: unknown = null;
  void a.driver.confirmLeadership().then((came) => {
    outcome = came;
  });
  await settled();
  assert.equal(outcome, null);
  await rig.clock.pass(2000);
  assert.deepEqual(outcome, { ok: false, error: { code: 'UNKNOWN' } });
});

test('a read that arrives just after all pending reads have failed is still answered', () => {
  const queue = new ReadIndexQueue();
  const settled: boolean[] = [];
  const read = (): boolean => queue.enqueue(({ ok }) => settled.push(ok));
  assert.ok(read());
  queue.failAll({ code: 'UNKNOWN' });
  assert.ok(read());
  // Both reads have scheduled a round.
  assert.deepEqual([queue.begin(), queue.begin()], [true, false]);
  queue.confirmed();
  assert.deepEqual(settled, [false, true]);
});
