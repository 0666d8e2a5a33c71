import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TenantService } from '../../../../node/master/access/tenant-service.ts';
import { succeed } from '../../../../protocols/schema/outcome.ts';
import { NO_LIMITS } from '../../../../protocols/schema/tenant.ts';
import { apiTokenOf, scheduleOf, webhookOf } from '../../../support/builders/entities.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { stateWithTask } from '../cluster/state/fixtures.ts';

test('deleting a tenant removes its tokens, schedules and webhooks, and no others', async () => {
  const { stateStore, apply } = stateWithTask();
  for (const tenant of ['red', 'blue']) {
    apply({ type: 'tenant-put', tenant: { name: tenant, weight: 1, limits: NO_LIMITS, createdAtMs: 0 } });
    apply({ type: 'api-token-put', token: apiTokenOf(tenant, { tenant }), replaces: null });
    apply({ type: 'schedule-put', schedule: scheduleOf(tenant, { tenant }) });
    apply({ type: 'webhook-put', webhook: webhookOf(tenant, { tenant }) });
  }
  const service = new TenantService({
    stateStore,
    statusCache: { get: () => undefined },
    clock: new FakeClock(),
    scheduler: { usageOf: () => assert.fail() },
    propose: async (command) => succeed(apply(command)),
  });
  assert.ok((await service.delete('red')).ok);
  const left = [
    ...stateStore.tokens.apiTokens().filter(({ revokedAtMs }) => revokedAtMs === null),
    ...stateStore.schedules.all().map(({ schedule }) => schedule),
    ...stateStore.webhooks.all().map(({ webhook }) => webhook),
  ];
  assert.deepEqual(
    left.map(({ tenant }) => tenant),
    ['blue', 'blue', 'blue'],
  );
});
