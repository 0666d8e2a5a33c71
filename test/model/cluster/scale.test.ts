/** No list or periodic task may cost the square of what a cluster has. The work is counted, and not timed. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import pMap from 'p-map';
import { callsDuring } from '../../support/work-counter.ts';
import { SimulatedCluster } from './cluster.ts';

const HANDLER = 'exports.handler = () => 1';
const FEW = 100;
const MANY = 1000;
/** A sort grows a little faster than its input, and a square grows ten times as fast. */
const MOST_GROWTH = (4 * MANY) / FEW;
/** Below this, the growth of a count says nothing. */
const LEAST_CALLS = 20 * MANY;
const PAGED = ['/functions', '/tasks', '/runs'].map((path) => `${path}?limit=${MANY}`);
const LISTS =
  `/aliases /calls /cluster /cluster/workers /deployments/failed /domains /failed-events /instances /metrics
  /process-types /projects /routes /schedules /tenants /volumes /webhooks`.split(/\s+/);

const forEach = (from: number, to: number, step: (at: number) => Promise<unknown>) =>
  pMap(Array.from({ length: to - from }), (_, at) => step(from + at), { concurrency: 16 });

/** Adds one of each. Every other function has a tenant of its own, and the rest share the default tenant. */
async function addOne({ first }: SimulatedCluster, at: number): Promise<void> {
  const name = `n${at}`;
  const tenant = at % 2 === 0 ? name : 'default';
  const owner = first.as({ actsFor: tenant });
  await first.api.ok('PUT', `/tenants/${name}`, {});
  await owner.deploy(name, HANDLER, { url: 'public', verify: false });
  // This one is not loaded, because the volumes in use are real directories, which the node polls.
  if (tenant === name)
    await owner.deploy('store', HANDLER, { volumes: ['a:/a:16M', 'b:/b:16M'], verify: false });
  await owner.ok('POST', '/schedules', { name, function_name: name, cron: '@yearly' });
  await first.api.ok('PUT', `/domain-grants/${name}.test`, { tenant });
  await owner.ok('PUT', `/domains/${name}.test`, { target: name });
  await first.api.deploy('versioned', HANDLER, { environment: { AT: name }, verify: false });
}

async function countWork({ first, time }: SimulatedCluster, size: number) {
  const load = (at: number) =>
    first.as({ actsFor: at % 2 === 0 ? `n${at}` : 'default' }).ok('POST', `/functions/n${at}/invoke`, {});
  await forEach(0, size, load);
  // Each second, a node stops a few instances beyond half of its memory. That can happen once during the last loads.
  const { instances } = await first.api.ok('GET', '/instances');
  const loaded = new Set(instances.map(({ function_name }: { function_name: string }) => function_name));
  await forEach(0, size, async (at) => loaded.has(`n${at}`) || load(at));
  assert.ok((await first.api.ok('GET', '/instances')).instances.length >= size, 'all functions are loaded');
  const lists = await callsDuring(() => pMap([...PAGED, ...LISTS], (path) => first.api.ok('GET', path)));
  // The node stops the excess.
  await time.pass(10_000);
  return new Map([
    ['the lists', lists],
    ['an idle minute', await callsDuring(() => time.pass(61_000))],
  ]);
}

test('work grows linearly with functions, versions, tenants, schedules, domains and volumes', async () => {
  using cluster = await SimulatedCluster.of(1, { rateLimit: 'none' });
  await cluster.first.api.ok('POST', '/webhooks', {
    name: 'own',
    url: 'https://ops.test/',
    events: 'problems',
  });
  await forEach(0, FEW, (at) => addOne(cluster, at));
  const few = await countWork(cluster, FEW);
  await forEach(FEW, MANY, (at) => addOne(cluster, at));
  const many = await countWork(cluster, MANY);
  const steep = [...many].flatMap(([work, counts]) =>
    [...counts].flatMap(([place, count]) => {
      const earlier = few.get(work)?.get(place) ?? 0;
      const isSteep = count > LEAST_CALLS && count > MOST_GROWTH * earlier;
      return isSteep ? `${work}: ${place} ran ${earlier} and ${count} times` : [];
    }),
  );
  assert.ok((many.get('the lists')?.size ?? 0) > 10, 'calls are counted');
  assert.deepEqual(steep, []);
});
