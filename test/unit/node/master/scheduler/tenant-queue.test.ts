import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TenantQueue, type Waiting } from '../../../../../node/master/scheduler/queue/tenant-queue.ts';
import { runOf } from '../../../../support/builders/scheduling.ts';

test("a queue's pace is the mean interval of its last 64 starts, from the fourth on", () => {
  const queue = new TenantQueue('a', []);
  for (const atMs of [100, 200, 300]) queue.noteStart(atMs);
  assert.equal(queue.paceMs(300), null);
  queue.noteStart(400);
  assert.deepEqual([queue.paceMs(400), queue.paceMs(700)], [100, 200]);
  for (let count = 0; count < 63; count++) queue.noteStart(1030);
  assert.equal(queue.paceMs(1030), 10);
  queue.noteStart(1030);
  assert.equal(queue.paceMs(1030), 0);
});

test('a run that is set apart no longer hides the runs behind it, and is set apart only once', () => {
  const queue = new TenantQueue('a', []);
  const requirement = { ways: 2, demand: 'two', limited: null };
  const waiting = (number: number): Waiting => ({
    number,
    requirement,
    priority: 0,
    startByMs: 0,
    run: runOf(),
    known: { number, waiting: null },
    party: queue,
    isGuaranteed: false,
    ahead: undefined,
    behind: undefined,
    place: -1,
  });
  const first = waiting(1);
  for (const each of [first, waiting(2)]) queue.add(each);
  const apart = queue.setApart(first, 'python');
  assert.deepEqual(apart, { ways: null, demand: 'two by python', limited: null, isApart: true });
  assert.equal(queue.setApart(first, 'python'), apart);
  assert.deepEqual(
    [queue.first(2, () => true)?.number, queue.first(2, ({ isApart }) => !isApart)?.number],
    [1, 2],
  );
  queue.remove(first);
  assert.deepEqual([queue.size, queue.first(2, () => true)?.number], [1, 2]);
});
