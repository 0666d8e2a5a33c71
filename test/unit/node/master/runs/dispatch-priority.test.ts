import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { RunSpec } from '../../../../../protocols/schema/run.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { spec } from '../../cluster/state/fixtures.ts';
import { NODE_A, notice, setUp } from './scheduling-fixture.ts';

async function dispatchOf(fields: Partial<RunSpec>) {
  const { scheduler, apply, calls } = setUp({ nodes: [notice(NODE_A)] });
  for (const [name, weight] of Object.entries({ acme: 3, 'acme.web': 7 }))
    apply({ type: 'tenant-put', tenant: { name, weight, limits: NO_LIMITS, createdAtMs: 1 } });
  await scheduler.admit(spec('r1', fields));
  await settled();
  const [dispatch] = calls.flatMap(({ request }) => (request.type === 'dispatch' ? [request.dispatch] : []));
  assert.ok(dispatch);
  return dispatch;
}

test('only a best-effort run without CPUs of its own is dispatched with low priority', async () => {
  const isLow = async (fields: Partial<RunSpec>) => (await dispatchOf(fields)).lowPriority;
  assert.equal(await isLow({ yields: true }), true);
  assert.equal(await isLow({ sensitive: false, ways: 1 }), true);
  assert.equal(await isLow({ sensitive: true }), undefined);
  assert.equal(await isLow({ yields: true, needs: { cpus: 1 } }), undefined);
  assert.equal(await isLow({ yields: true, purpose: 'benchmark' }), undefined);
});

test("a dispatch carries the weights of its tenant and of the tenant's parents", async () => {
  assert.deepEqual((await dispatchOf({ tenant: 'acme.web' })).tenant, { name: 'acme.web', weights: [3, 7] });
  assert.deepEqual((await dispatchOf({})).tenant, { name: 'default', weights: [1] });
});
