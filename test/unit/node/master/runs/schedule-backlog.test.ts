import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ScheduleBacklog } from '../../../../../node/master/runs/schedule-backlog.ts';
import { occurrenceKey } from '../../../../../protocols/schema/schedule.ts';
import { spec } from '../../cluster/state/fixtures.ts';

const queued = (id: string, attempts = 0) =>
  ({ spec: spec(id, { idempotencyKey: occurrenceKey('s', 1) }), state: 'queued', attempts }) as const;

test('a retry neither waits for the backlog of its schedule nor delays it', () => {
  const backlog = new ScheduleBacklog();
  for (const run of [queued('retry', 1), queued('first'), queued('second')]) backlog.track(run);
  assert.equal(backlog.holds(queued('retry', 1)), null);
  assert.equal(backlog.holds(queued('first')), null);
  assert.notEqual(backlog.holds(queued('second')), null);
  assert.equal(backlog.lengthOf('s'), 2);
});

test('runs of no schedule form no backlog', () => {
  const backlog = new ScheduleBacklog();
  for (const id of ['first', 'second']) backlog.track({ ...queued(id), spec: spec(id) });
  assert.equal(backlog.holds({ ...queued('second'), spec: spec('second') }), null);
});
