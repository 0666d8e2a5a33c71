import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MAX_VERSIONS, RefusalLog } from '../../../../../node/calls/routing/refusal-log.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';

const refusal = (cause: string, count: number, lastAtMs: number) => ({ status: 401, cause, count, lastAtMs });

test('refusals are summed by cause over the wanted versions and times, for 15 minutes', () => {
  const log = new RefusalLog();
  log.record('v1', refusal('expired', 1, 0), 'default');
  log.record('v1', refusal('expired', 2, 5), 'default');
  log.record('v1', refusal('expired', 4, 60_000), 'default');
  log.record('v2', refusal('expired', 8, 10), 'default');
  log.record('v2', refusal('missing', 16, 20), 'default');
  assert.deepEqual(log.read(['v1', 'v2', 'v3'], 60_000), [
    refusal('missing', 16, 20),
    refusal('expired', 15, 60_000),
  ]);
  assert.deepEqual(log.read(['v1'], 60_000, { untilMs: 60_000 }), [refusal('expired', 3, 5)]);
  assert.deepEqual(log.read(['v1'], 60_000, { sinceMs: 60_000 }), [refusal('expired', 4, 60_000)]);
  assert.deepEqual(log.read(['v1', 'v2'], 930_000), [refusal('expired', 4, 60_000)]);
});

test('the number and length of causes are limited, but not their counts', () => {
  const log = new RefusalLog();
  for (let index = 0; index < 200; index++) {
    log.record(`v${index % 2}`, refusal(`rare ${index}`, 1, index), 'default');
    log.record('v0', refusal('x'.repeat(1000), 1, index), 'default');
  }
  const all = log.read(['v0', 'v1'], 200);
  assert.deepEqual([all.length, all[0]], [16, refusal('x'.repeat(512), 200, 199)]);
});

test('the overview counts recent refusals of the versions that exist within a tenant', () => {
  const log = new RefusalLog();
  const tasks = new Map([
    ['v1', { ...handlerTask('shop'), tenant: 'red.web' }],
    ['v2', { ...handlerTask('blog'), tenant: 'blue' }],
  ]);
  for (const id of ['v1', 'v2', 'deleted'])
    for (const cause of ['expired', 'missing']) log.record(id, refusal(cause, 2, 0), 'default');
  const state = { task: (id: string) => tasks.get(id) };
  assert.deepEqual(log.overview('red', 0, state), [{ tenant: 'red.web', name: 'shop', count: 4 }]);
  assert.equal(log.overview(null, 0, state).length, 2);
  assert.deepEqual(log.overview(null, 930_000, state), []);
});

test("a tenant's many versions do not displace the refusals of another", () => {
  const log = new RefusalLog();
  const refused = { status: 403, cause: 'c', count: 1, lastAtMs: 1 };
  log.record('quiet', refused, 'b');
  for (let at = 0; at < MAX_VERSIONS; at++) log.record(`t${at}`, refused, `a.s${at}`);
  assert.deepEqual([log.read(['quiet'], 1), log.read(['t0'], 1)], [[refused], []]);
});
