/** Tenants' shares of the objects of a cluster. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { limitRefusal } from '../../../../../node/master/access/cluster-limits.ts';
import { scheduleOf } from '../../../../support/builders/entities.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { stateWithTask, TASK } from '../../cluster/state/fixtures.ts';
import { REQUEST, setUp } from '../triggers/queue-fixture.ts';

test('shares begin with a second tenant, and a tenant above its share can still replace its objects', () => {
  const { stateStore, apply } = stateWithTask();
  const fits = (tenant: string, added: number) =>
    limitRefusal(stateStore, 'schedules', tenant, added) === null;
  for (let at = 0; at < 900; at++) apply({ type: 'schedule-put', schedule: scheduleOf(`s${at}`) });
  apply(putTenant('default'));
  assert.deepEqual([fits('default', 100), fits('default', 101)], [true, false]);
  apply(putTenant('acme'));
  assert.deepEqual([fits('default', 0), fits('default', 1), fits('acme', 75)], [true, false, true]);
  assert.doesNotMatch(limitRefusal(stateStore, 'schedules', 'acme', 76) ?? assert.fail(), /default|900/);
});

test("one tenant leaves a share of the cluster's triggers to another", async (t) => {
  const { service, stateStore, apply } = await setUp();
  t.after(() => service.stop());
  apply(putTenant('acme'));
  apply({ type: 'task-create', task: { ...TASK, id: 'of-acme', tenant: 'acme' } });
  const create = (tenant: string, name: string) =>
    service.create({ ...REQUEST, settings: { ...REQUEST.settings, tenant, name } });
  for (let at = 0; at < 100; at++) await create('default', `t${at}`);
  assert.deepEqual([stateStore.triggers.all().length, (await create('acme', 't')).ok], [75, true]);
});
