import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FEATURES } from '../../../../protocols/schema/features.ts';
import { signedHeaders } from '../../../support/lambda/sign.ts';
import { API_PORT, type Caller, formOf, RAW, type Reply } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';
import type { SimulatedNode } from '../node.ts';
import { addTenant, runOf, untilHas, WAIT } from './steps.ts';

const HANDLER = 'exports.handler = () => 7;';
const PROGRAM = 'console.log(process.env.NODE_NAME)';
const SERVER = `${HANDLER} setTimeout(() => {}, 1e9);`;
const PRELOAD = { environment: { NODE_OPTIONS: '--require ./own.js' } };

async function loseSandbox(cluster: SimulatedCluster, node: SimulatedNode): Promise<void> {
  await node.stop();
  node.faults.lacksSandbox = true;
  await node.start();
  await cluster.master();
  await cluster.time.until('the news on all nodes', () =>
    cluster.up.every(({ parts }) => parts.statusCache.get(node.id)?.notice.trustedOnly),
  );
}

const withScope = async (node: SimulatedNode, scope: string): Promise<Caller> =>
  node.as(await node.api.ok('POST', '/tokens', { kind: 'api', scope }));

const codeOf = async (caller: Caller, content = HANDLER) => ({
  sha256: (await caller.ok('POST', '/files', content, RAW)).sha256,
  file_name: 'main.js',
});

function assertRefused({ status, text }: Reply, what: string, expected = 409): void {
  assert.equal(status, expected, `${what}: ${text}`);
  assert.match(text, /--sandbox off/, what);
}

test('without a sandbox, only an administrator creates versions, and only in the default tenant', async () => {
  using cluster = await SimulatedCluster.of(1);
  const node = cluster.first;
  const { api } = node;
  await loseSandbox(cluster, node);
  const operator = await withScope(node, 'operate');
  const acme = await addTenant(node, 'acme');
  await api.deploy('f', HANDLER);
  await api.ok('PATCH', '/functions/f', { environment: { A: '1' } });

  const upload = formOf({ name: 'g' }, { name: 'main.js', content: PROGRAM });
  for (const [who, caller] of Object.entries({ operator, acme, admin: node.as({ actsFor: 'acme' }) })) {
    const code = { name: 'g', ...(await codeOf(caller)) };
    assertRefused(await caller.request('POST', '/functions', code), `deploy by ${who}`);
    assertRefused(
      await caller.request('POST', '/functions', { ...code, verify: false }),
      `unverified, ${who}`,
    );
    assertRefused(await caller.request('PUT', '/projects/p', { functions: [code] }), `project of ${who}`);
    assertRefused(await caller.request('POST', '/controller/task/new', ...upload), `upload by ${who}`);
  }
  assertRefused(await operator.request('PATCH', '/functions/f', PRELOAD), 'update');
  assertRefused(await operator.request('POST', '/functions/f/rollback', { version: 1 }), 'rollback');

  const key = await api.ok('POST', '/tokens', { kind: 'api', scope: 'operate', aws: true });
  const url = '/2015-03-31/functions/f/configuration';
  const body = JSON.stringify({ Environment: { Variables: PRELOAD.environment } });
  const signer = { id: key.aws_access_key_id, secret: key.aws_secret_access_key, atMs: cluster.time.nowMs() };
  const signed = signedHeaders(signer, {
    method: 'PUT',
    url,
    headers: { host: `${node.address}:${API_PORT}` },
    body,
  });
  assertRefused(await api.request('PUT', url, body, signed), "Lambda's API");

  assert.equal(node.parts.stateStore.tasks().length, 2);
  assert.equal(await operator.ok('POST', '/functions/f/invoke', {}), 7);
});

test("without a sandbox, another caller passes data to an administrator's code, and nothing else", async () => {
  using cluster = await SimulatedCluster.of(1);
  const node = cluster.first;
  const { api } = node;
  await loseSandbox(cluster, node);
  const operator = await withScope(node, 'operate');
  const task_id = await api.upload('plain', PROGRAM);
  await api.upload('keyed', PROGRAM, { secrets: JSON.stringify({ KEY: btoa('a') }) });
  await api.deploy('f', HANDLER);
  await api.deploy('reader', HANDLER, { inputs: ['data.csv'] });
  const { sha256 } = await codeOf(operator, 'planted');
  const planted = { ...runOf('plain'), inputs: [{ name: 'json.py', sha256 }] };
  const command = ['node', 'main.js'];
  const own = { task_id, command: 'node --inspect', input_size: 1 };
  const requests = {
    '/controller/task/run': { ...own, unmeasured: true },
    '/controller/task/benchmark': own,
    '/submit': planted,
    '/submit?wait=1': { ...runOf('keyed'), secrets: { KEY: btoa('b') } },
    '/arrays': { function_name: 'plain', inputs: planted.inputs, items: [{}] },
    '/functions/f/exec': { command },
    '/schedules': { name: 'nightly', function_name: 'f', cron: '@daily', command },
  };
  for (const [path, body] of Object.entries(requests))
    assertRefused(await operator.request('POST', path, body), path);
  const batch = await operator.ok('POST', '/runs/batch', { runs: [planted] });
  assert.equal(batch.runs[0].code, 'CONFLICT');
  assert.equal((await api.ok('GET', '/runs')).total, 0);

  for (const body of [runOf('plain'), { function_name: 'reader', inputs: [{ name: 'data.csv', sha256 }] }])
    assert.equal((await operator.ok('POST', WAIT, body)).state, 'succeeded');
  for (const [path, body] of Object.entries(requests)) await api.ok('POST', path, body);
});

test('untrusted work goes to the nodes with a sandbox', async () => {
  using cluster = await SimulatedCluster.of(3);
  const { first: safe, time } = cluster;
  const started: string[] = [];
  const open = cluster.nodes.slice(1);
  for (const node of open) await loseSandbox(cluster, node);
  for (const { faults, name } of cluster.nodes)
    faults.intercept = (_, { job }) => {
      started.push(`${job.kind} on ${name}`);
      return false;
    };
  const operator = await withScope(safe, 'operate');
  const acme = await addTenant(safe, 'acme');
  await safe.api.upload('plain', PROGRAM);
  await acme.upload('plain', PROGRAM);
  const { sha256 } = await codeOf(operator, 'planted');
  const planted = { ...runOf('plain'), inputs: [{ name: 'json.py', sha256 }] };
  const runs = await Promise.all([
    ...Array.from({ length: 6 }, () => acme.ok('POST', WAIT, runOf('plain'))),
    ...Array.from({ length: 6 }, () => operator.ok('POST', WAIT, planted)),
  ]);
  assert.deepEqual(
    new Set(runs.map(({ state, attempts }) => `${state} ${attempts}`)),
    new Set(['succeeded 1']),
  );
  const shop = { serve: 'node main.js', processes: { worker: 'node main.js' }, scale: { worker: 3 } };
  await operator.deploy('shop', SERVER, { ...shop, min_instances: 2 });
  await acme.deploy('store', HANDLER, { volumes: ['data:/data:16M'] });
  await time.until('three workers', () => started.filter((each) => each.startsWith('worker')).length === 3);
  assert.deepEqual(
    new Set(started),
    new Set(['run', 'instance', 'worker'].map((kind) => `${kind} on ${safe.name}`)),
  );

  await safe.api.ok('POST', `/cluster/workers/${safe.id}/drain`, { drained: true });
  const { run_id } = await acme.ok('POST', '/submit', runOf('plain'));
  assert.match(JSON.stringify(await untilHas(safe, `/runs/${run_id}`, { state: 'queued' })), /--sandbox off/);
});

test('a node that has lost its sandbox stops untrusted functions until an administrator deploys them afresh', async () => {
  using cluster = await SimulatedCluster.of(1);
  const node = cluster.first;
  const { api } = node;
  const operator = await withScope(node, 'operate');
  const acme = await addTenant(node, 'acme');
  await api.deploy('own', HANDLER);
  await operator.deploy('ci', HANDLER);
  await api.deploy('tuned', HANDLER);
  await operator.ok('PATCH', '/functions/tuned', PRELOAD);
  await acme.deploy('theirs', HANDLER, { min_instances: 1 });
  const command = ['node', 'main.js'];
  await operator.ok('POST', '/schedules', { name: 'job', function_name: 'own', cron: '* * * * *', command });
  await loseSandbox(cluster, node);

  assert.equal(await api.ok('POST', '/functions/own/invoke', {}), 7);
  assertRefused(await acme.request('POST', '/functions/theirs/invoke', {}), 'call', 503);
  assertRefused(await acme.request('POST', '/submit', { function_name: 'theirs' }), 'run', 503);
  assertRefused(await api.request('POST', '/functions/ci/invoke', {}), 'call by an administrator', 503);
  const stopped = async (): Promise<string[]> =>
    (await api.ok('GET', '/cluster')).health.problems
      .filter(({ code }: { code: string }) => code === 'sandbox-missing')
      .map(({ name }: { name: string }) => name)
      .sort();
  await cluster.time.until('the problems', async () => (await stopped()).length > 0, 120_000);
  assert.deepEqual(await stopped(), ['ci', 'theirs', 'tuned']);
  await cluster.time.until(
    "the schedule's refusal",
    async () => /--sandbox off/.test(JSON.stringify(await api.ok('GET', '/schedules/job'))),
    120_000,
  );
  assert.equal((await api.ok('GET', '/runs')).total, 0);

  assertRefused(await api.request('PATCH', '/functions/ci', { environment: { A: '1' } }), 'update');
  assertRefused(await api.request('POST', '/functions/tuned/rollback', { version: 2 }), 'rollback');
  const keeping = { name: 'tuned', ...(await codeOf(api)), keep_settings: true };
  assertRefused(await api.request('POST', '/functions', keeping), 'deploy that keeps the variable');
  await api.ok('POST', '/functions/tuned/rollback', { version: 1 });
  assert.equal((await api.ok('GET', '/functions/ci')).untrusted, true);
  await api.deploy('ci', HANDLER, { keep_settings: false });
  for (const name of ['ci', 'tuned']) assert.equal(await api.ok('POST', `/functions/${name}/invoke`, {}), 7);
});

test('during an upgrade nothing is marked, so a node without a sandbox makes other callers wait for its end', async (t) => {
  using cluster = await SimulatedCluster.of(2);
  const { first: master, nodes } = cluster;
  const operator = await withScope(master, 'operate');
  t.mock.getter(
    Object.getPrototypeOf(master.parts.stateStore),
    'featureLevel',
    () => FEATURES.trustedCode.level - 1,
  );
  assert.equal((await operator.deploy('early', HANDLER)).untrusted, undefined);
  await loseSandbox(cluster, nodes[1] ?? assert.fail());
  const late = await operator.request('POST', '/functions', { name: 'late', ...(await codeOf(operator)) });
  assert.equal(late.status, 409);
  assert.match(late.text, /feature level 11/);
  await master.api.deploy('late', HANDLER);
});
