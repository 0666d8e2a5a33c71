/** Faults that need two features, in their shortest form. The swarm finds such faults only by chance. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RAW } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';

const HANDLER = 'if (process.argv[2]) process.exit(1); exports.handler = () => 1';

test('a deploy that fails names the volumes that it has created', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  const code = { sha256: (await api.ok('POST', '/files', HANDLER, RAW)).sha256, file_name: 'main.js' };
  const functions = ['a', 'b'].map((name) => ({ ...code, name, volumes: ['shared:/data'] }));
  const project = await api.request('PUT', '/projects/shop', { functions });
  assert.match(project.json.message, /^nothing was deployed .* created the volume shared /);
  const broken = ['d', 'e'].map((name) => ({
    ...code,
    name,
    release: 'node main.js fail',
    volumes: [`${name}:/data`],
  }));
  const both = await api.request('PUT', '/projects/mall', { functions: broken });
  assert.deepEqual(both.json.message.match(/(?<=created the volume )\w+/g).sort(), ['d', 'e']);
  const single = await api.request('POST', '/functions', {
    ...code,
    name: 'c',
    volumes: ['small:/a', 'huge:/b:1T'],
  });
  assert.match(single.json.message, /^no node can hold .* created the volume small /);
});

test('a version that goes live counts against its function’s limit, and no longer against the next deploy', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  await api.deploy('a', HANDLER, { max_running: 1, serve: 'node main.js', url: 'public' });
  await api.deploy('a', 'exports.handler = () => ({ body: "" })', {});
  let isLive = false;
  void api.deploy('a', 'exports.handler = () => ({ body: "3" })', { release: 'node main.js' }).then(() => {
    isLive = true;
  });
  await cluster.time.pass(30_000);
  assert.ok(isLive, 'the release command still waits');
});

test('a deploy that fails to load names its new volume first, and so does the refused deletion of its tenant', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first } = cluster;
  await first.api.ok('PUT', '/tenants/acme', {});
  const acme = first.as({ actsFor: 'acme' });
  await acme.deploy('shop', HANDLER);
  await acme
    .deploy('shop', `${HANDLER}; throw new Error('no');`, { volumes: ['data:/data:16M'] })
    .catch(() => {});
  const [{ summary }] = (await acme.ok('GET', '/deployments/failed')).failed_deployments;
  assert.match(summary, /created the volume data /);
  const { json } = await first.api.request('DELETE', '/tenants/acme');
  assert.match(json.message, /^acme has functions such as shop, and volumes such as data: save /);
});

test('a deploy fails if a route set has taken its host name meanwhile', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api, time } = cluster.first;
  await api.deploy('other', HANDLER);
  const slow = 'if (process.argv[2]) setTimeout(() => {}, 5000); exports.handler = () => 1';
  const deploy = assert.rejects(
    api.deploy('shop', slow, { url: 'public', release: 'node main.js slowly' }),
    /belongs to the route set/,
  );
  await time.pass(1000);
  await api.ok('PUT', '/routes/shop', {
    routes: [{ method: 'GET', path: '/a', function_name: 'other' }],
  });
  await deploy;
});
