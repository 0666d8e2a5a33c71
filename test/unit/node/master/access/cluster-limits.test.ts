/** Tenants' shares of the objects of a cluster. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withReserve } from '../../../../../node/base/lib/tenant-shares.ts';
import { limitRefusal } from '../../../../../node/master/access/cluster-limits.ts';
import { MAX_CONSUMERS, MAX_EVENT_SOURCES } from '../../../../../protocols/schema/event-source.ts';
import { scheduleOf } from '../../../../support/builders/entities.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { stateAtLevel, stateWithTask, TASK } from '../../cluster/state/fixtures.ts';
import { REQUEST, setUp } from '../triggers/queue-fixture.ts';

test('a tenant can reach the limit and replace its objects, and others keep a reserve', () => {
  const { stateStore, apply } = stateWithTask();
  const fits = (tenant: string, added: number) =>
    limitRefusal(stateStore, 'schedules', tenant, added) === null;
  apply(putTenant('acme'));
  assert.ok(fits('default', 1000));
  for (let at = 0; at < 1000; at++) apply({ type: 'schedule-put', schedule: scheduleOf(`s${at}`) });
  assert.deepEqual([fits('default', 1), fits('acme', 250)], [false, true]);
  assert.doesNotMatch(limitRefusal(stateStore, 'schedules', 'acme', 251) ?? assert.fail(), /default/);
  apply({ type: 'schedule-put', schedule: scheduleOf('excess') });
  assert.ok(fits('default', 0));
});

test('a node can report every event source while it replaces them all', () => {
  assert.ok(MAX_CONSUMERS >= 2 * Math.ceil(withReserve(MAX_EVENT_SOURCES)));
});

test("one tenant leaves a share of the cluster's triggers to another", async (t) => {
  const { service, stateStore, apply } = await setUp();
  t.after(() => service.stop());
  apply(putTenant('acme'));
  apply({ type: 'task-create', task: { ...TASK, id: 'of-acme', tenant: 'acme' } });
  const create = (tenant: string, name: string) =>
    service.create({ ...REQUEST, settings: { ...REQUEST.settings, tenant, name } });
  for (let at = 0; at < 110; at++) await create('default', `t${at}`);
  assert.deepEqual([stateStore.triggers.all().length, (await create('acme', 't')).ok], [100, true]);
});

test('two sub-tenants leave schedules to a third, and to another tenant', () => {
  const { stateStore, apply } = stateAtLevel(7);
  apply(putTenant('a'));
  const counts = ['a.x', 'a.y', 'a.z', 'b'].map((tenant) => {
    apply(putTenant(tenant));
    let count = 0;
    while (limitRefusal(stateStore, 'schedules', tenant) === null && count < 1001)
      apply({ type: 'schedule-put', schedule: { ...scheduleOf(`${tenant.at(-1)}${count++}`), tenant } });
    return count;
  });
  assert.deepEqual(counts, [1000, 125, 31, 133]);
});
