/** The order in which the deploys of several tenants are committed. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Prepared } from '../../../../../node/master/functions/deploy-types.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { setUp } from './deploy-fixture.ts';

test('tenants take turns at committing deploys', async (t) => {
  const { functions, apply, store } = setUp(t);
  const versions: Prepared[] = [];
  for (const tenant of ['a', 'a.x', 'a.y', 'b']) {
    apply(putTenant(tenant));
    const sha256 = store({ 'app.py': 'def handler(event):\n    pass\n' });
    apply({ type: 'file-put', file: { tenant, sha256, size: 1, uploadedAtMs: 0 } });
    const request = { tenant, sha256, upgrade: false, fileName: 'f.zip', config: {}, secrets: [] };
    const prepared = await functions.service.prepare(request);
    assert.ok(prepared.ok);
    versions.push(prepared.value);
  }
  const order: unknown[] = [];
  await Promise.all(
    versions.map((version) =>
      functions.service.commit([version], async () => {
        await settled();
        return succeed(order.push(version.task.tenant));
      }),
    ),
  );
  assert.deepEqual(order, ['a', 'b', 'a.x', 'a.y']);
});
