/** Entries that a node acknowledged stay committed even after its log is damaged. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { saveLost } from '../../../../../node/cluster/consensus/lost-record.ts';
import { type BenchNode, ELECTION_TICKS, type Envelope, threeVoters } from './bench.ts';
import { Rig } from './rig.ts';

const without =
  (id: string) =>
  ({ from, to }: Envelope): boolean =>
    from === id || to === id;

test('a node that lost acknowledged entries abstains from elections until it has them again', () => {
  const bench = threeVoters();
  bench.campaign('a');
  const [a, b, c] = ['a', 'b', 'c'].map((id) => bench.node(id)) as [BenchNode, BenchNode, BenchNode];
  a.propose('x');
  bench.deliver(without('c'));
  assert.deepEqual(a.commands(), ['x'], 'acknowledged by a and b');
  b.disk.loseEnd(2);
  b.start();
  assert.equal(b.core.abstains, true);
  bench.tick(6 * ELECTION_TICKS, without('a'));
  assert.deepEqual([b.core.head().role, c.core.head().role].includes('leader'), false, 'only a has x');
  assert.equal(c.core.head().term, b.core.head().term, 'nobody is disturbed');

  a.start();
  bench.tick(6 * ELECTION_TICKS);
  assert.equal(b.core.abstains, false);
  assert.deepEqual(b.log(), a.log());
  bench.tick(6 * ELECTION_TICKS, without(a.core.head().role === 'leader' ? 'a' : 'c'));
  assert.ok([a, b, c].filter(({ core }) => core.head().ready).some((node) => node.commands().includes('x')));
});

test('a node that lost entries of the current term abstains from elections until all of them are restored', () => {
  const bench = threeVoters();
  bench.campaign('a');
  const a = bench.node('a');
  const b = bench.node('b');
  a.propose('x', 'y', 'z');
  bench.deliver();
  b.disk.loseEnd(2);
  b.start();
  a.step({ type: 'peer-unreachable', peer: 'b' });
  const whole = bench.sent.length;
  bench.tick(3, ({ to, message }) => to === 'b' && message.type === 'append' && message.entries.length > 1);
  assert.ok(bench.sent.length > whole && b.core.abstains);
  bench.tick(3);
  assert.deepEqual([b.core.abstains, b.commands()], [false, ['x', 'y', 'z']]);
});

test('a node that lost its whole log gets the log back from the voters that it knew before', async () => {
  await using rig = new Rig();
  const [a, b] = await rig.cluster(['a', 'b', 'c']);
  assert.ok(a && b);
  const proposed = a.propose('x');
  await rig.clock.pass(200);
  assert.ok((await proposed).ok);
  rig.crash('b');
  const store = rig.stores.get('b');
  assert.ok(store);
  const { term } = store.disk.hardState;
  store.disk.clear();
  store.disk.hardState = { term, votedFor: 'a', commitIndex: 0 };
  await saveLost(store, { term, index: 7, voters: ['a', 'c'] });
  const again = await rig.add('b');
  a.driver.peerLost('b');
  assert.match(again.driver.healthWarning ?? '', /its log was damaged/);
  await rig.clock.pass(1000);
  assert.deepEqual([again.machine.applied, again.driver.healthWarning], [['x'], null]);
});
