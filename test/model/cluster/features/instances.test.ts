/** Direct calls, and the instances that serve them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { InstanceList } from '../../../../client/index.ts';
import type { Caller } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';
import type { SimulatedNode } from '../node.ts';
import { underLoad } from './load.ts';
import { WAIT } from './steps.ts';

const HANDLER = `console.log('loaded');
exports.handler = async ({ sleepMs = 20, exit }) => {
  if (exit) process.exit(3);
  await new Promise((resolve) => setTimeout(resolve, sleepMs));
  return { process: process.env.NODE_NAME + process.pid, tag: process.env.TAG };
};`;
const STUCK = { sleepMs: 600_000 };

const invoke = (api: Caller, event: object = {}) => api.request('POST', '/functions/f/invoke', event);
const call = ({ api }: SimulatedNode) => api.ok('POST', '/functions/f/invoke', {});
const instancesOf = async (api: Caller): Promise<InstanceList['instances']> =>
  (await api.ok('GET', '/instances')).instances;
const logsOf = async (api: Caller) => (await api.request('GET', '/functions/f/logs')).text;

test('calls through every node reach the same process, create no runs, and outlast a crash and a timeout', async () => {
  using cluster = await SimulatedCluster.of(3);
  const { api } = await cluster.follower();
  await api.deploy('f', HANDLER, { max_instances: 1, time_limit_seconds: 4 });
  assert.equal(new Set((await Promise.all(cluster.nodes.map(call))).map(({ process }) => process)).size, 1);
  assert.equal((await api.ok('GET', '/runs')).total, 0);
  assert.partialDeepStrictEqual((await api.ok('GET', '/functions/f/stats')).total, {
    calls: 3,
    errors: 0,
    cold_starts: 0,
  });
  assert.match(
    (await api.request('GET', '/metrics')).text,
    /invocation_duration_seconds_count\{[^}]*"f",outcome="success"\} 1/,
  );
  const { cursor } = await api.ok('GET', '/functions/f/logs');
  assert.deepEqual((await api.ok('GET', `/functions/f/logs?cursor=${cursor}`)).entries, []);
  assert.equal((await api.request('GET', '/functions/f/logs?cursor=a%20b')).status, 400);
  for (const [failure, event] of Object.entries({ crash: { exit: true }, timeout: STUCK })) {
    assert.equal((await invoke(api, event)).json.failure, failure);
    assert.equal((await invoke(api)).status, 200);
  }
});

test('min_instances loads instances before any call, and a superseded version scales to zero', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api, time } = cluster.first;
  await api.deploy('f', HANDLER, { min_instances: 1, idle_timeout_seconds: 0, verify: false });
  await time.until('the instance', async () => (await logsOf(api)).includes('loaded'));
  assert.equal((await api.ok('GET', '/functions/f/stats')).instances[0].ways, 0);
  await api.deploy('f', `${HANDLER}\n`, { verify: false, keep_settings: false });
  await time.until('no instance', async () => (await instancesOf(api)).length === 0);
  await assert.rejects(api.deploy('f', HANDLER, { min_instances: 3, max_instances: 2 }), /min_instances/);
});

test('the deletion of a version stops its calls, and the idle process of its runs', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api, time } = cluster.first;
  const { task_id: id } = await api.deploy('f', HANDLER);
  const stuck = invoke(api, STUCK);
  await time.pass(1000);
  await api.ok('POST', WAIT, { function_name: 'f', parameters: {} });
  assert.equal(cluster.first.processes.size, 2);
  await api.ok('DELETE', `/tasks/${id}?force=true`);
  await time.until('no process', () => cluster.first.processes.size === 0, 5000);
  assert.equal((await stuck).json.exception.type, 'Sandbox.Stopped');
});

test('a tenant calls, sees and stops only its own instances, and its queue is bounded', async () => {
  using cluster = await SimulatedCluster.of(3);
  const node = await cluster.follower();
  const { api, time } = node;
  await api.ok('PUT', '/tenants/red', { limits: { runs: 1, queued: 1 } });
  const red = node.as(await api.ok('POST', '/tokens', { kind: 'api', scope: 'operate', tenant: 'red' }));
  await api.deploy('f', HANDLER);
  const stuck = invoke(api, STUCK);
  const { id } = await time.until('a busy instance', async () =>
    (await instancesOf(api)).find(({ calls }) => calls === 1),
  );
  assert.equal((await invoke(red)).status, 404);
  assert.equal((await red.request('GET', '/functions/f/logs')).status, 404);
  assert.deepEqual(await instancesOf(red), []);
  assert.deepEqual((await red.ok('GET', '/calls')).functions, []);
  assert.equal((await red.request('DELETE', `/instances/${id}`)).status, 404);
  await api.ok('DELETE', `/instances/${id}`);
  assert.partialDeepStrictEqual(await stuck, { status: 422, json: { failure: 'crash' } });
  assert.ok((await api.request('GET', '/audit')).text.includes(id));
  await call(node);
  assert.doesNotMatch((await red.request('GET', '/metrics')).text, /function="f"/);

  await red.deploy('f', HANDLER);
  const replies = await Promise.all(Array.from({ length: 8 }, () => invoke(red, { sleepMs: 1000 })));
  const outcomes = replies.map(({ status, headers }) => `${status} ${headers['retry-after']}`);
  assert.deepEqual(new Set(outcomes), new Set(['200 undefined', '429 1']));
  await time.until('the usage', async () => {
    const [usage] = (await red.ok('GET', '/tenants')).tenants;
    return usage.calls === replies.filter(({ status }) => status === 200).length && usage.way_seconds > 0;
  });
});

test('no call fails in a deploy, a rollback, a graceful stop, a drain or the loss of the master', async () => {
  using cluster = await SimulatedCluster.of(3, { drainTimeout: '1m' });
  const {
    nodes,
    first: { api },
  } = cluster;
  const deploy = (TAG: string) => api.deploy('f', HANDLER, { max_instances: 1, environment: { TAG } });
  const tags = async () => (await Promise.all(nodes.map(call))).map(({ tag }) => tag);
  const host = async () => {
    const { process } = await call(cluster.first);
    return nodes.find(({ name }) => process.startsWith(name)) ?? assert.fail();
  };
  const without = (node: SimulatedNode) => nodes.filter((each) => each !== node);
  await deploy('old');
  await underLoad(nodes, call, async () => {
    const { task_id: id } = await deploy('new');
    assert.deepEqual(await tags(), ['new', 'new', 'new']);
    await api.ok('DELETE', `/tasks/${id}`);
    assert.deepEqual(await tags(), ['old', 'old', 'old']);
  });

  const stopped = await host();
  await underLoad(without(stopped), call, () => stopped.stop());
  await stopped.start();
  await cluster.master();

  const drained = await host();
  await underLoad(nodes, call, async () => {
    await api.ok('POST', `/cluster/workers/${drained.id}/drain`, { drained: true });
    await cluster.time.until('another host', async () => (await host()) !== drained);
    await cluster.time.until('the end of the overlap', async () => (await instancesOf(api)).length === 1);
  });
  await api.ok('POST', `/cluster/workers/${drained.id}/drain`, { drained: false });

  await api.ok('POST', '/cluster/master/transfer', { to: drained.id });
  await cluster.time.until('the transfer', async () => (await cluster.master()) === drained);
  await underLoad(without(drained), call, async () => {
    drained.crash();
    await cluster.master();
  });
});

test('without a quorum, a public URL is served and tokens are refused, and logs and usage catch up', async () => {
  using cluster = await SimulatedCluster.of(3, { trustTokensFor: '3s' });
  const { first, time } = cluster;
  const web = `exports.handler = ({ rawPath }) => {
    console.log('visited', rawPath);
    return rawPath === '/exit' ? process.exit(3) : process.env.PASSWORD;
  };`;
  const settings = { url: 'public', max_instances: 1, secret_environment: { PASSWORD: 'hidden' } };
  const { function_url: url } = await first.api.deploy('f', web, settings);
  const [host] = await instancesOf(first.api);
  const last = cluster.nodes.findLast(({ name }) => name !== host?.node) ?? assert.fail();
  const visit = async (path: string) =>
    assert.equal((await last.api.request('GET', url + path)).text, 'hidden');
  await time.pass(5000);

  for (const node of cluster.nodes) if (node !== last) node.crash();
  await time.pass(5000);
  assert.equal((await invoke(last.api)).status, 503);
  await visit('/first');
  assert.equal((await last.api.request('GET', `${url}/exit`)).status, 502);
  for (let count = 0; count < 50; count++) await visit('/alone');
  for (const probe of ['', `http://${last.address}`]) await last.api.ok('GET', `${probe}/readyz/calls`);
  await underLoad(
    [last],
    () => time.pass(50).then(() => visit('/handover')),
    async () => {
      await first.start();
      await time.until(
        'the usage',
        async () => (await last.api.ok('GET', '/tenants')).tenants[0].calls >= 52,
      );
    },
  );
  assert.match((await last.api.request('GET', '/functions/f/logs?search=first')).text, /visited \/first/);
});

test('the process of a function that only has events is listed, and can be stopped', async () => {
  using cluster = await SimulatedCluster.of(2, { llc: 'emulated' });
  const { api, time } = await cluster.follower();
  await api.deploy('events', HANDLER, { verify: false });
  const { run_id: run } = await api.ok('POST', '/submit', { function_name: 'events', parameters: STUCK });
  const instance = await time.until('its memory', async () =>
    (await instancesOf(api)).find((each) => each.memory_bytes),
  );
  assert.partialDeepStrictEqual(instance, {
    state: 'active',
    calls: 1,
    finished_calls: 0,
    version: 1,
    cache: { enforcement: 'emulated' },
  });
  await api.ok('DELETE', `/instances/${instance.id}`);
  await time.pass(1000);
  assert.deepEqual(await instancesOf(api), []);
  assert.equal((await api.ok('GET', `/runs/${run}`)).state, 'failed');
});

for (const [limit, settings] of Object.entries({
  max_instances: { max_instances: 1 },
  max_running: { max_running: 1 },
  'a volume': { volumes: ['data:/data'] },
}))
  test(`under ${limit}, a request learns that the only instance is stopping, and a later one is served`, async () => {
    using cluster = await SimulatedCluster.of(1);
    const { api, time, faults } = cluster.first;
    faults.intercept = (process) => {
      process.terminate = () => true;
      return false;
    };
    const server = { serve: 'node main.js', url: 'public', idle_timeout_seconds: 5, grace_seconds: 60 };
    const { function_url: url } = await api.deploy('f', 'exports.handler = () => ({});', {
      ...server,
      ...settings,
    });
    assert.equal((await api.request('GET', url)).status, 200);
    await time.pass(15_000);
    const refused = await api.request('GET', url);
    assert.equal(refused.status, 429);
    assert.match(refused.text, /previous one has stopped.* 60 s of its --grace/);
    assert.equal((await api.request('GET', url)).status, 200);
  });
