/** Each kind of work passes through the simulated ports, so that a test of it proves something. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SimulatedCluster } from '../cluster.ts';

const COUNTER = `const fs = require('node:fs');
exports.handler = () => {
  const count = Number(fs.existsSync('/data/count') ? fs.readFileSync('/data/count') : 0) + 1;
  fs.writeFileSync('/data/count', String(count));
  return { count, secret: process.env.KEY };
};`;
const REPOSITORY = { repository: 's3:https://s3.test/backups', password: 'a long enough password' };

test('a program, a web server and its worker run, also after every node has crashed', async () => {
  using cluster = await SimulatedCluster.of(3);
  const { api } = await cluster.follower();
  const task = await api.upload('size', 'setTimeout(() => console.log(process.argv[2]), 500)');
  const server = 'exports.handler = ({ target }) => ({ status: 201, body: target })';
  const settings = { serve: 'node main.js', url: 'public', processes: { jobs: 'node main.js' } };
  const { function_url: url } = await api.deploy('site', server, { ...settings, scale: { jobs: 1 } });
  for (const node of cluster.nodes) node.crash();
  await Promise.all(cluster.nodes.map((node) => node.start()));
  await cluster.master();

  const run = await api.ok('POST', '/controller/task/run', {
    task_id: task,
    command: 'node',
    input_size: 7,
    unmeasured: true,
  });
  assert.equal(run.result.stdout, '7\n');
  for (const node of cluster.nodes) {
    const { status, text } = await node.api.request('GET', `${url}/page`);
    assert.deepEqual({ status, text }, { status: 201, text: '/page' });
  }
  await cluster.time.until('the worker', async () => {
    const { process_types: types } = await api.ok('GET', '/process-types');
    return types[0].running === 1;
  });
});

test('a restore from the repository brings back a volume and a secret', async () => {
  using cluster = await SimulatedCluster.of(3);
  const { api } = cluster.first;
  await api.deploy('counter', COUNTER, { volumes: ['data:/data'], secret_environment: { KEY: 'hidden' } });
  await api.ok('POST', '/functions/counter/invoke', {});
  await api.ok('PUT', '/backups/plan', { ...REPOSITORY, access_key_id: 'id', secret_access_key: 'key' });
  await cluster.time.until('a backup', async () => (await api.ok('GET', '/backups/plan')).complete_at);

  const [copy] = await cluster.restore({ ...REPOSITORY, address: REPOSITORY.repository });
  const invoke = () => copy.first.api.ok('POST', '/functions/counter/invoke', {});
  assert.deepEqual(await cluster.time.until('the volume', invoke), { count: 2, secret: 'hidden' });
});

test('the same seed gives the same state', async () => {
  const play = async (): Promise<string> => {
    using cluster = await SimulatedCluster.of(3, {}, 5);
    await cluster.first.api.deploy('counter', COUNTER, { volumes: ['data:/data'] });
    await cluster.first.api.ok('POST', '/functions/counter/invoke?durable=true', {});
    cluster.first.crash();
    return (await cluster.master()).parts.stateStore.fingerprint();
  };
  assert.equal(await play(), await play());
});
