/** Planned moves and restarts, which load a function before its next call. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SimulatedCluster } from '../cluster.ts';
import type { SimulatedNode } from '../node.ts';
import { SimulatedResident } from '../ports/resident.ts';
import { underLoad } from './load.ts';

const HANDLER =
  'exports.handler = () => new Promise((done) => setTimeout(() => done(process.env.NODE_NAME), 20));';
const LOAD_MS = 3000;
/** A call that takes longer has waited for a load. */
const WARM_MS = 500;

/** From now on, each function takes this long to load. */
function slowDown({ nodes }: SimulatedCluster, loadMsOf: (name?: string) => number = () => LOAD_MS): void {
  for (const { faults } of nodes)
    faults.intercept = (process, launch) => {
      assert.ok(process instanceof SimulatedResident);
      process.clock.after(loadMsOf(launch.process.function?.name), () => process.start(HANDLER));
      return true;
    };
}

/** Returns the name of the node that served the call. */
async function callWarm({ api, time }: SimulatedNode, name = 'f'): Promise<string> {
  const startedAtMs = time.monotonicMs();
  const host = await api.ok('POST', `/functions/${name}/invoke`, {});
  const tookMs = time.monotonicMs() - startedAtMs;
  assert.ok(tookMs < WARM_MS, `a call of ${name} took ${tookMs} ms`);
  return host;
}

/** Deploys a function on three nodes, and lets it become quiet. */
async function setUp(cluster: SimulatedCluster, { settings = {}, isOnMaster = false } = {}) {
  await cluster.first.api.deploy('f', HANDLER, settings);
  const name = await callWarm(cluster.first);
  const host = cluster.nodes.find((node) => node.name === name) ?? assert.fail();
  const [other = assert.fail(), last = assert.fail()] = cluster.nodes.filter((node) => node !== host);
  const master = isOnMaster ? host : other;
  if ((await cluster.master()) !== master)
    await other.api.ok('POST', '/cluster/master/transfer', { to: master.id });
  await cluster.time.pass(5000);
  slowDown(cluster);
  const drain = () => other.api.ok('POST', `/cluster/workers/${host.id}/drain`, { drained: true });
  const untilEmpty = () => cluster.time.until('no instance on the old node', () => host.processes.size === 0);
  return { host, other, last, drain, untilEmpty };
}

const countProcesses = ({ up }: SimulatedCluster): number =>
  up.reduce((sum, { processes }) => sum + processes.size, 0);

test('after a drain, the next call of a quiet function is warm', async () => {
  using cluster = await SimulatedCluster.of(3);
  const { host, other, drain, untilEmpty } = await setUp(cluster);
  await drain();
  await untilEmpty();
  assert.notEqual(await callWarm(other), host.name);
  assert.equal(countProcesses(cluster), 1);
});

for (const [limit, settings] of Object.entries({ 'no limit': {}, 'a concurrency limit': { max_running: 2 } }))
  for (const [reason, isOnMaster] of [
    ['drain', false],
    ['stop', false],
    ['stop', true],
  ] as const)
    test(`with ${limit}, no call waits for a load in a ${reason} of ${isOnMaster ? 'the master' : 'a follower'}`, async () => {
      using cluster = await SimulatedCluster.of(3, { drainTimeout: '30s' });
      const { host, other, last, drain, untilEmpty } = await setUp(cluster, { settings, isOnMaster });
      const entries = [other, last];
      let turn = 0;
      const call = () => cluster.time.pass(50).then(() => callWarm(entries[turn++ % 2] ?? other));
      await underLoad([other], call, async () => {
        await cluster.time.pass(2000);
        await (reason === 'stop' ? host.stop() : drain().then(untilEmpty));
        await cluster.time.pass(LOAD_MS);
      });
      assert.notEqual(await callWarm(other), host.name);
    });

test("a removed member's quiet function is loaded on another node", async () => {
  using cluster = await SimulatedCluster.of(3);
  const { host, other } = await setUp(cluster);
  await other.api.ok('DELETE', `/cluster/workers/${host.id}`);
  await cluster.time.pass(LOAD_MS + 1500);
  assert.notEqual(await callWarm(other), host.name);
});

test('a move survives the loss of the master, although the load ends during the election', async () => {
  using cluster = await SimulatedCluster.of(3);
  const { host, other, last, drain, untilEmpty } = await setUp(cluster);
  await drain();
  await cluster.time.until('the load', () => countProcesses(cluster) === 2);
  const [target, master] = other.processes.size > 0 ? [other, last] : [last, other];
  if ((await cluster.master()) !== master)
    await other.api.ok('POST', '/cluster/master/transfer', { to: master.id });
  await cluster.time.pass(LOAD_MS - 500);
  master.crash();
  const crashedAtMs = cluster.time.monotonicMs();
  await untilEmpty();
  assert.ok(cluster.time.monotonicMs() - crashedAtMs < 15_000, 'the move did not wait for its time limit');
  assert.equal(await callWarm(host), target.name);
  assert.equal(countProcesses(cluster), 1);
});

test('a function that is deleted during its move leaves no process', async () => {
  using cluster = await SimulatedCluster.of(3);
  const { other, drain } = await setUp(cluster);
  await drain();
  await cluster.time.until('the load', () => countProcesses(cluster) === 2);
  await other.api.ok('DELETE', '/functions/f');
  await cluster.time.pass(2 * LOAD_MS);
  assert.equal(countProcesses(cluster), 0);
  assert.deepEqual(other.parts.stateStore.blocks.all(), []);
});

for (const event of ['drain', 'restart'])
  test(`after a ${event}, one slow function holds up no others`, async () => {
    using cluster = await SimulatedCluster.of(1);
    const { first, time } = cluster;
    const quick = Array.from({ length: 7 }, (_, index) => `quick-${index}`);
    // A drain loads the oldest function first, and a restart the one with the latest call.
    for (const name of event === 'drain' ? ['slow', ...quick] : [...quick, 'slow']) {
      await first.api.deploy(name, HANDLER);
      await callWarm(first, name);
      await time.pass(1000);
    }
    const host = event === 'drain' ? await cluster.join() : first;
    await time.pass(15_000);
    slowDown(cluster, (name) => (name === 'slow' ? 20_000 : 600));
    if (event === 'drain')
      await first.api.ok('POST', `/cluster/workers/${first.id}/drain`, { drained: true });
    else await first.stop().then(() => first.start());
    await time.pass(4000);
    assert.equal(host.processes.size, 8);
    for (const name of quick) assert.equal(await callWarm(first, name), host.name);
  });

test('a busy function on a stopping master does not wait behind the quiet ones', async () => {
  using cluster = await SimulatedCluster.of(1, { drainTimeout: '30s' });
  const { first, time } = cluster;
  for (const name of [...Array.from({ length: 12 }, (_, at) => `quiet-${at}`), 'f']) {
    await first.api.deploy(name, HANDLER);
    await callWarm(first, name);
  }
  await cluster.join();
  const entry = await cluster.join();
  await time.pass(20_000);
  slowDown(cluster);
  const call = () => time.pass(50).then(() => callWarm(entry));
  await underLoad([entry], call, async () => {
    await time.pass(2000);
    await first.stop();
    await time.pass(5000);
  });
});
