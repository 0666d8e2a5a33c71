import assert from 'node:assert/strict';
import { test } from 'node:test';
import { keyIdOf } from '../../../../../node/base/secrets/sealing.ts';
import { webhookOf } from '../../../../support/builders/entities.ts';
import { assignment, earliestState, finish, spec, TASK } from './fixtures.ts';

function setUp() {
  const { stateStore, apply } = earliestState();
  const before = stateStore.fingerprint();
  const put = (name: string, functionName: string | null = null) =>
    apply({ type: 'webhook-put', webhook: webhookOf(name, { functionName }) });
  const start = (id: string, purpose: 'run' | 'benchmark' = 'run') =>
    apply({ type: 'run-create', spec: spec(id, { purpose }), assignment: assignment() });
  const pending = () =>
    Object.fromEntries(
      stateStore.webhooks
        .all()
        .map((state) => [state.webhook.name, state.pending.map(({ runId }) => runId).join('')]),
    );
  return { stateStore, apply, before, put, start, pending };
}

test('a webhook gets an event for each run of its function, however the run ends', () => {
  const { apply, put, start, pending } = setUp();
  start('a');
  apply(finish('a'));
  put('all');
  put('sort', TASK.name);
  put('other', 'other');
  for (const id of 'bcd') start(id);
  apply(finish('b'));
  apply({ type: 'run-cancel', runId: 'c', atMs: 5 });
  start('m', 'benchmark');
  apply(finish('m'));
  assert.deepEqual(pending(), { all: 'bc', sort: 'bc', other: '' });
});

test('a webhook event is marked as done only once, and the last delivery and failure are recorded', () => {
  const { apply, put, start, pending, stateStore } = setUp();
  put('all');
  for (const id of 'ab') {
    start(id);
    apply(finish(id));
  }
  const settle = (runId: string, failure: string | null) =>
    apply({ type: 'webhook-settle', id: 'id-of-all', runId, atMs: 9, failure });
  assert.deepEqual(settle('a', null), { ok: true });
  assert.deepEqual(settle('a', null), { ok: false, code: 'STALE' });
  assert.deepEqual(settle('b', 'it answered 500'), { ok: true });
  assert.deepEqual(pending(), { all: '' });
  const [state] = stateStore.webhooks.all();
  assert.deepEqual(
    [state?.lastSentAtMs, state?.lastGivenUp],
    [9, { runId: 'b', atMs: 9, reason: 'it answered 500' }],
  );
});

test('webhook names are unique, and a state without webhooks has the same hash as in older releases', () => {
  const { apply, put, before, stateStore } = setUp();
  assert.deepEqual(put('all'), { ok: true });
  assert.deepEqual(put('all'), { ok: false, code: 'EXISTS' });
  assert.notEqual(stateStore.fingerprint(), before);
  assert.deepEqual(apply({ type: 'webhook-delete', id: 'id-of-all' }), { ok: true });
  assert.deepEqual(apply({ type: 'webhook-delete', id: 'id-of-all' }), { ok: false, code: 'NOT_FOUND' });
  // The fingerprint from the last version without schedules and webhooks.
  assert.equal(before, 'd9a0eb6659e696dd274fe5e179943c15e49800f2e921135ea6519677b9c3d875');
});

test('webhook secrets are refused unless they are sealed under the current key', () => {
  const { apply } = setUp();
  const keyId = keyIdOf(new Uint8Array(32));
  const secrets = [{ name: 'SIGNING', size: 1, sealed: { keyId, box: 'AAAA' } }];
  const put = () => apply({ type: 'webhook-put', webhook: webhookOf('ci', { secrets }) });
  assert.deepEqual(put(), { ok: false, code: 'STALE' });
  apply({ type: 'cluster-key-put', id: keyId, removals: 0 });
  assert.deepEqual(put(), { ok: true });
  const other = [{ name: 'SIGNING', size: 1, sealed: { keyId: '1'.repeat(32), box: 'AAAA' } }];
  const anew = (sealed: typeof secrets) =>
    apply({ type: 'webhook-secrets', id: 'id-of-ci', secrets: sealed });
  assert.deepEqual(anew(other), { ok: false, code: 'STALE' });
  assert.deepEqual(anew(secrets), { ok: true });
});

test("a webhook covers its tenant's runs, and a webhook stored without a tenant covers all runs", () => {
  const { apply, put, pending } = setUp();
  put('all');
  put('legacy', TASK.name);
  apply({ type: 'webhook-put', webhook: webhookOf('red', { tenant: 'red' }) });
  apply({ type: 'webhook-put', webhook: webhookOf('named', { tenant: 'red', functionName: TASK.name }) });
  for (const [id, tenant] of Object.entries({ a: 'red', b: 'red.web', c: 'redder' })) {
    apply({ type: 'task-create', task: { ...TASK, id, tenant } });
    apply({ type: 'run-create', spec: spec(id, { taskId: id, tenant }), assignment: assignment() });
    apply(finish(id));
  }
  assert.deepEqual(pending(), { all: 'abc', legacy: 'abc', red: 'ab', named: 'a' });
});
