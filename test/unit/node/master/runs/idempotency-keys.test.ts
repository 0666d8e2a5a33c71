import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { storedKey } from '../../../../../node/master/runs/idempotency-keys.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { spec, stateWithTask } from '../../cluster/state/fixtures.ts';

const DEFAULT = { namespace: null, owns: (tenant: string) => tenant === 'default' };

test('idempotency keys keep the format that stored runs already use', () => {
  const { stateStore } = stateWithTask();
  assert.equal(storedKey(stateStore, 'k', DEFAULT), 'k');
  assert.equal(
    storedKey(stateStore, 'k', { namespace: 'red', owns: () => true }),
    createHash('sha256').update('red\nk').digest('hex'),
  );
});

test("an idempotency key that another tenant's run holds is replaced by a fallback key that stays valid", () => {
  const { stateStore, apply } = stateWithTask();
  apply(putTenant('red'));
  apply({
    type: 'run-create',
    spec: spec('theirs', { tenant: 'red', idempotencyKey: 'k' }),
    assignment: null,
  });
  const idempotencyKey = storedKey(stateStore, 'k', DEFAULT);
  assert.ok(apply({ type: 'run-create', spec: spec('ours', { idempotencyKey }), assignment: null }).ok);
  apply({ type: 'run-cancel', runId: 'theirs', atMs: 1 });
  apply({ type: 'runs-forget', endedBeforeMs: 2, keep: 0 });
  assert.equal(stateStore.runWithKey('k'), undefined);
  assert.equal(storedKey(stateStore, 'k', DEFAULT), idempotencyKey);
});
