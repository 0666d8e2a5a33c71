/** One tenant takes all that it can of deliveries and failed events, and another still gets its share. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Sent } from '../../../../../node/calls/sources/types.ts';
import { DeliveryTable } from '../../../../../node/cluster/state/deliveries.ts';
import { outletOf } from '../../../../../node/cluster/state/event-settings.ts';
import { Archiver } from '../../../../../node/master/archive/archiver.ts';
import { TENANT_SLOTS } from '../../../../../node/master/async-events/delivery-loop.ts';
import {
  backlogRefusal,
  MAX_PENDING_DELIVERIES,
  STALLED_MS,
} from '../../../../../node/master/runs/event-backlog.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { QUEUE, rig } from './rig.ts';

const SETTINGS = { deadLetterQueue: QUEUE };

function withTenants(...names: string[]) {
  const all = rig(SETTINGS);
  for (const name of names) {
    all.apply({ type: 'tenant-put', tenant: { name, weight: 1, limits: NO_LIMITS, createdAtMs: 0 } });
    all.deploy('mail', SETTINGS, { tenant: name });
  }
  const answer = Promise.withResolvers<Sent>();
  all.world.queue = () => answer.promise;
  all.deliveries.start();
  /** Fails 80 events of ten functions whose queues hang, and returns how many deliveries start. */
  const flood = async (tenant: string): Promise<number> => {
    const before = all.world.sent.length;
    for (const functionName of 'abcdefghij') {
      all.deploy(functionName, SETTINGS, { tenant });
      for (let event = 0; event < 8; event++) await all.failure('1', { tenant, functionName });
    }
    await all.clock.pass(50);
    return all.world.sent.length - before;
  };
  return { ...all, flood, recover: () => answer.resolve(succeed(undefined)) };
}

test("destinations that hang take only their own tenant's slots", async () => {
  const tenants = ['red.a', 'red.b', 'red.c', 'blue'];
  const all = withTenants('red', ...tenants);
  const started = [];
  for (const tenant of tenants) started.push(await all.flood(tenant));
  assert.deepEqual(started, [TENANT_SLOTS / 2, TENANT_SLOTS / 4, TENANT_SLOTS / 8, TENANT_SLOTS]);
  all.recover();
  await all.clock.pass(50);
  assert.deepEqual([all.world.sent.length, all.stateStore.deliveries.isEmpty], [320, true]);
  assert.equal(await withTenants().flood('default'), 80);
});

test("a tenant's full backlog refuses only events for its own stalled destinations", async () => {
  const all = withTenants('red', 'red.a', 'blue');
  all.deliveries.stop();
  const { deliveries } = all.stateStore;
  assert.ok(deliveries instanceof DeliveryTable);
  await all.failure('1', { tenant: 'blue' });
  const { spec } = await all.failure('1', { tenant: 'red.a' });
  const outlet = outletOf(spec, 'deadLetterQueue');
  for (let at = 2; at < MAX_PENDING_DELIVERIES; at++) deliveries.add(outlet, `r${at}`, all.clock.nowMs());
  all.clock.advance(STALLED_MS + 1);
  const outcome = async (tenant: string, isAsync = true) => {
    const answer = await all.ask('1', { tenant }, isAsync);
    return answer.ok || answer.error.code;
  };
  assert.equal(await outcome('red.a'), true);
  await all.failure('1', { tenant: 'red' });
  assert.deepEqual(
    [await outcome('red.a'), await outcome('red.a', false), await outcome('red'), await outcome('blue')],
    ['QUEUE_FULL', true, true, true],
  );
  const withoutTenants = { deliveries, tenants: rig().stateStore.tenants };
  assert.equal(backlogRefusal({ ...spec, createdAtMs: all.clock.nowMs() }, withoutTenants), null);
});

test("a tenant's failed events expire none of another's", async () => {
  const all = withTenants('red', 'blue');
  const options = { keepRuns: 2, keepRunsFor: null, keepRunsBytes: null, runsInMemory: 1000 };
  const archiver = new Archiver(options, { ...all, logger: silentLogger });
  all.recover();
  await all.failure('1', { tenant: 'blue' });
  await all.flood('red');
  all.clock.advance(10_000);
  await archiver.work();
  assert.deepEqual(
    [...all.stateStore.finishedRuns()].map(({ spec, isFailedEvent }) => isFailedEvent && spec.tenant),
    ['blue', 'red', 'red'],
  );
});
