/** Builds beside other work. A simulated build only takes time, so its deploy never succeeds. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Caller } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';
import { World } from '../world.ts';
import { addTenant } from './steps.ts';

const APP = 'exports.handler = () => null;';
const BUILD_MS = 300_000;

async function setUp(cpus: number) {
  const cluster = new SimulatedCluster(new World(1));
  cluster.add().cpus = cpus;
  const node = await cluster.first.start();
  await cluster.grow(1);
  const { time } = node;
  /** The tenants of the builds in progress. */
  const building: string[] = [];
  node.faults.intercept = (process, { job, policy }) => {
    if (job.kind !== 'build') return false;
    const tenant = policy.tenant?.name ?? '';
    building.push(tenant);
    void process.ended.then(() => building.splice(building.indexOf(tenant), 1));
    process.run(`spin(); setTimeout(() => process.exit(1), ${BUILD_MS});`, {}, []);
    return true;
  };
  async function build(api: Caller, names: readonly string[]): Promise<void> {
    for (const name of names)
      api.deploy(name, APP, { build: `make ${name}`, serve: './server' }).catch(() => {});
    await time.pass(3000);
  }
  /** Fails unless each kind of work of the function `shop` ends within seconds. */
  async function expectRoom(api: Caller): Promise<void> {
    const succeeded = async (): Promise<number> => (await api.ok('GET', '/runs?state=succeeded')).total;
    const before = await succeeded();
    await api.ok('POST', '/functions/shop/exec', { command: ['node', 'main.js'] });
    await api.ok('POST', '/submit', { function_name: 'shop' });
    await time.pass(5000);
    assert.equal((await succeeded()) - before, 2, 'a command and an event');
    await api.ok('POST', '/schedules', { name: 'often', function_name: 'shop', cron: '* * * * *' });
    await time.pass(65_000);
    assert.ok((await succeeded()) - before > 2, 'a scheduled run');
  }
  return { node, time, building, build, expectRoom, [Symbol.dispose]: () => cluster[Symbol.dispose]() };
}

for (const cpus of [1, 2])
  test(`on ${cpus} CPUs, the builds of many tenants leave room for all other work`, async () => {
    using scene = await setUp(cpus);
    const { node, time, building, build, expectRoom } = scene;
    await node.api.deploy('shop', APP);
    for (const tenant of ['a', 'b', 'c', 'd']) await build(await addTenant(node, tenant), ['f', 'g']);
    const beganMs = time.nowMs();
    await node.api.deploy('shop', `${APP} // 2`, { release: 'node main.js' });
    assert.ok(time.nowMs() - beganMs < 5000, `the release took ${time.nowMs() - beganMs} ms`);
    await expectRoom(node.api);
    assert.equal(building.length, cpus + 1);
  });

for (const cpus of [1, 2])
  test(`on ${cpus} CPUs, a second tenant builds at once, and a third after the next build has ended`, async () => {
    using scene = await setUp(cpus);
    const { node, time, building, build } = scene;
    await build(await addTenant(node, 'a'), [...'fghijklm']);
    assert.deepEqual(building, Array(cpus).fill('a'));
    await build(await addTenant(node, 'b'), [...'fghijklm']);
    assert.deepEqual(building.slice(cpus), ['b']);
    await build(await addTenant(node, 'c'), ['f']);
    assert.ok(!building.includes('c'));
    await time.pass(BUILD_MS);
    assert.ok(building.includes('c'), building.join());
  });

test('a build starts although a backlog of runs keeps the only CPU busy', async () => {
  using scene = await setUp(1);
  const { node, time, building, build } = scene;
  await node.api.upload('busy', 'spin(); setTimeout(() => process.exit(0), 5000)');
  for (let count = 0; count < 20; count++) await node.api.ok('POST', '/submit', { function_name: 'busy' });
  await build(await addTenant(node, 'a'), ['f']);
  await time.pass(5000);
  assert.deepEqual(building, ['a']);
});

test("the builds of sub-tenants leave the last slot of their parent's quota", async () => {
  using scene = await setUp(4);
  const { node, building, build, expectRoom } = scene;
  await addTenant(node, 'acme', { limits: { runs: 2 } });
  const production = await addTenant(node, 'acme.live');
  await production.deploy('shop', APP);
  for (const tenant of ['acme.a', 'acme.b']) await build(await addTenant(node, tenant), ['f', 'g']);
  await expectRoom(production);
  assert.deepEqual(building, ['acme.a']);
});
