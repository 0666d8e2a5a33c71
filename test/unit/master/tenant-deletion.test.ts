import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TenantService } from '../../../node/master/access/tenant-service.ts';
import { succeed } from '../../../protocols/schema/outcome.ts';
import { NO_LIMITS } from '../../../protocols/schema/tenant.ts';
import { apiTokenOf, scheduleOf, webhookOf } from '../../builders/nouns.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { tablesWithTask } from '../state/fixtures.ts';

test('deleting a tenant removes its tokens, schedules and webhooks, and no others', async () => {
  const { tables, apply } = tablesWithTask();
  for (const tenant of ['red', 'blue']) {
    apply({ type: 'tenant-put', tenant: { name: tenant, weight: 1, limits: NO_LIMITS, createdAtMs: 0 } });
    apply({ type: 'api-token-put', token: apiTokenOf(tenant, { tenant }), replaces: null });
    apply({ type: 'schedule-put', schedule: scheduleOf(tenant, { tenant }) });
    apply({ type: 'webhook-put', webhook: webhookOf(tenant, { tenant }) });
  }
  const service = new TenantService({
    tables,
    board: { get: () => undefined },
    clock: new FakeClock(),
    scheduler: { has: () => assert.fail() },
    propose: async (command) => succeed(apply(command)),
  });
  assert.ok((await service.delete('red')).ok);
  const left = [
    ...tables.tokens.apiTokens().filter(({ revokedAtMs }) => revokedAtMs === null),
    ...tables.schedules.all().map(({ schedule }) => schedule),
    ...tables.webhooks.all().map(({ webhook }) => webhook),
  ];
  assert.deepEqual(
    left.map(({ tenant }) => tenant),
    ['blue', 'blue', 'blue'],
  );
});
