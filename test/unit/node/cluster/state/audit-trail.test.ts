/** Tenants' shares of the audit trail. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AuditTrail, KEPT_AUDIT_ENTRIES } from '../../../../../node/cluster/state/audit-trail.ts';

const ENTRY = { atMs: 0, who: 'ops', tokenId: null, node: 'n', action: 'a', subject: 's' };

test('a tenant displaces only its own audit entries, also after a snapshot', () => {
  const trail = new AuditTrail();
  const others = [ENTRY, { ...ENTRY, tenant: 'acme' }];
  for (const entry of others) trail.put(entry);
  for (let atMs = 0; atMs < KEPT_AUDIT_ENTRIES; atMs++)
    trail.put({ ...ENTRY, atMs, tenant: `default.s${atMs}` });
  const restored = new AuditTrail();
  for (const row of trail.rows()) restored.restore(row);
  for (const each of [trail, restored]) each.put(ENTRY);
  assert.deepEqual([trail.all().slice(0, 2), trail.all()[2]?.atMs], [others, 3]);
  assert.deepEqual(restored.all(), trail.all());
  trail.clear();
  assert.deepEqual(trail.all(), []);
});
