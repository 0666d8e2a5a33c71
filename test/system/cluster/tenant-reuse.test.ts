/** What a tenant can read of its neighbours, and of a deleted tenant with its name, on real daemons. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import {
  backedUpState,
  createTenant,
  deleteTenant,
  deployWeb,
  leaveTraces,
  MARK,
  ONCE,
  routesWithTraces,
} from '../../support/tenant-traces.ts';

test("no route shows a tenant's data to a neighbour or to a later tenant with its name", async (t) => {
  await using cluster = await TestCluster.of(2, ['--runs-in-memory', '1']);
  const { first } = cluster;
  const absent = await cluster.follower();
  // The node that will miss the deletion gets logs and statistics on its disk.
  await first.post(`/cluster/workers/${first.peer}/drain`, { drained: true });
  const old = await createTenant(first, 'acme');
  await deployWeb(first, 'acme');
  await old.ok('POST', '/functions/web/invoke', { MARK });
  await eventually(
    'a log entry',
    async () => (await old.ok('GET', '/functions/web/logs')).entries[0].node === absent.name,
  );
  await first.post(`/cluster/workers/${first.peer}/drain`, { drained: false });
  const neighbour = await createTenant(first, 'acme-2');
  const traces = await leaveTraces(first, 'acme');
  await old.upload('sleeper', 'sleep 300');
  const { run_id } = await old.ok('POST', '/submit', { function_name: 'sleeper' });

  await t.test('a neighbour finds nothing of what the owner finds', async () => {
    await eventually('the run in the cluster view', async () =>
      JSON.stringify(await old.ok('GET', '/cluster')).includes(run_id),
    );
    const all = { ...traces, id: [...traces.id, run_id] };
    assert.partialDeepStrictEqual(
      new Set(await routesWithTraces(first, old, all)),
      new Set(['/events', '/runs', '/runs/{run_id}/files/{name}', '/functions/{name}/logs', '/arrays']),
    );
    for (const node of cluster.nodes) assert.deepEqual(await routesWithTraces(node, neighbour, all), []);
  });

  await t.test('a new tenant starts empty, also on a node that missed the deletion', async () => {
    await old.ok('DELETE', `/runs/${run_id}`);
    await absent.kill('SIGTERM');
    await deleteTenant(first, 'acme');
    const next = await createTenant(first, 'acme');
    await deployWeb(first, 'acme');
    await absent.start();
    await cluster.untilStatesAreEqual();
    for (const node of [first, absent]) assert.deepEqual(await routesWithTraces(node, next, traces), []);
    const backedUp = await backedUpState(first);
    assert.deepEqual([[...backedUp.runs()], backedUp.archive.segments], [[], []]);
    assert.equal((await next.ok('GET', '/functions/web/stats')).total.calls, 0);
    const [usage] = (await next.ok('GET', '/tenants')).tenants;
    assert.deepEqual([usage.ended_runs, usage.calls], [0, undefined]);
    assert.equal((await old.request('GET', '/runs')).status, 401);
    await next.upload(MARK, 'echo new');
    const { result } = await next.ok('POST', '/submit?wait=300', { function_name: MARK }, ONCE);
    assert.equal(result.stdout, 'new\n');
  });
});
