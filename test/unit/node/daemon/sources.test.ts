import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EXCLUSIVE_MS } from '../../../../node/calls/routing/lease.ts';
import { TICK_MS } from '../../../../node/calls/routing/policy.ts';
import { exclusiveInvoker } from '../../../../node/daemon/sources.ts';
import { DEFAULT_TENANT } from '../../../../protocols/schema/tenant.ts';
import { handlerTask } from '../../../support/builders/handler-task.ts';
import { cluster } from '../calls/routing/fixture.ts';

test('event sources stop 30 s after the last contact with a master, while other calls go on', async () => {
  const { nodes, state, pass } = cluster([handlerTask('f')], {
    leases: { serveStaleFor: null, trustTokensFor: null },
  });
  const node = nodes[0] ?? assert.fail();
  const resolves = () =>
    Promise.all(
      [exclusiveInvoker(node), node].map(async (each) => (await each.resolve('f', DEFAULT_TENANT)).ok),
    );
  await pass(TICK_MS);
  state.hasMaster = false;
  await pass(EXCLUSIVE_MS - TICK_MS);
  assert.deepEqual(await resolves(), [true, true]);
  await pass(TICK_MS);
  assert.deepEqual(await resolves(), [false, true]);
  state.hasMaster = true;
  assert.deepEqual(await resolves(), [true, true]);
});
