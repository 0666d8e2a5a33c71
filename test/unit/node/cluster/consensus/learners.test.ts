/** Tests how much replication work learners cause for a leader. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { memberToPlan } from '../../../../../node/cluster/consensus/membership.ts';
import { Bench, type BenchNode } from './bench.ts';

function threeVotersAndALearner(): { readonly bench: Bench; readonly a: BenchNode; readonly d: BenchNode } {
  const bench = new Bench(['a', 'b', 'c', 'd'], { voters: ['a', 'b', 'c'], learners: ['d'] });
  bench.campaign('a');
  bench.node('a').tick();
  bench.deliver();
  return { bench, a: bench.node('a'), d: bench.node('d') };
}

test('a learner gets new entries in one batch per heartbeat, and a voter gets them immediately', () => {
  const { bench, a, d } = threeVotersAndALearner();
  for (let count = 0; count < 20; count += 1) {
    a.propose(`x${count}`);
    bench.deliver(({ to, message }) => {
      assert.ok(to !== 'd' || message.type !== 'append', 'an append to the learner');
      return false;
    });
  }
  assert.equal(bench.node('b').core.log.lastIndex, a.core.log.lastIndex);
  let appends = 0;
  a.tick();
  bench.deliver(({ to, message }) => {
    if (to === 'd' && message.type === 'append') appends += 1;
    return false;
  });
  assert.equal(appends, 1);
  assert.deepEqual(d.applied, a.applied);
});

test('a learner counts as caught up under heavy writes, and catches up in one heartbeat after being offline', () => {
  const { bench, a, d } = threeVotersAndALearner();
  const isCaughtUp = (): boolean => memberToPlan(a.core.status(), 'd').caughtUp;
  for (let heartbeat = 0; heartbeat < 3; heartbeat += 1) {
    for (let count = 0; count < 50; count += 1) a.propose(`x${heartbeat} ${count}`);
    bench.deliver();
    assert.ok(isCaughtUp());
    a.tick();
    bench.deliver();
  }
  for (let heartbeat = 0; heartbeat < 3; heartbeat += 1) {
    a.propose('while d is away');
    a.tick();
    bench.deliverWithout('d');
  }
  assert.ok(!isCaughtUp());
  a.tick();
  bench.deliver();
  assert.ok(isCaughtUp());
  assert.deepEqual(d.applied, a.applied);
});
