import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SimulatedCluster } from '../cluster.ts';
import { untilHas, untilWarns, warningsOf } from './steps.ts';

/** Appends the event's note and its version to the volume. As a command, it notes the release. */
const TILL = `const fs = require('node:fs');
const read = () => (fs.existsSync('/db/rows') ? JSON.parse(fs.readFileSync('/db/rows')) : []);
const add = (note) => fs.writeFileSync('/db/rows', JSON.stringify([...read(), note + ' ' + process.env.V]));
if (process.argv.at(-1).endsWith('release')) add('release');
exports.handler = async ({ note, holdMs = 0 }) => {
  await new Promise((resolve) => setTimeout(resolve, holdMs));
  if (note) add(note);
  return read();
};`;
const SETTINGS = { volumes: ['books:/db'], environment: { V: '1' } };

test('no queued work runs old code after the release command', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first: node, time } = cluster;
  const { api } = node;
  await api.deploy('till', TILL, SETTINGS);
  await api.ok('PUT', '/functions/till/aliases/live', { version: 'latest' });
  await api.ok('PUT', '/functions/till/aliases/pinned', { version: 1 });
  const submit = async (note: string, parameters: object = { note }) =>
    (await api.ok('POST', '/submit', { function_name: note, parameters })).run_id;
  const held = await submit('till', { holdMs: 20_000 });
  await untilHas(node, `/runs/${held}`, { state: 'running' });
  for (const name of ['till', 'till', 'till@live', 'till@pinned']) await submit(name);
  const exact = await submit('till@1');
  for (const function_name of ['till', 'till@1'])
    await api.ok('POST', '/arrays', { function_name, items: [{ note: 'item' }] });
  const updated = api.ok('PATCH', '/functions/till', {
    environment: { V: '2' },
    release: 'node main.js release',
  });
  // The first event ends once the release command waits for the volume, so the second waits on the node.
  await untilHas(node, '/runs', { runs: [{ purpose: 'release' }] });
  await api.ok('DELETE', `/runs/${held}`);
  await updated;
  const rows = async (): Promise<string[]> => {
    await time.pass(10_000);
    return api.ok('POST', '/functions/till/invoke', {});
  };
  assert.deepEqual((await rows()).sort(), ['item 2', 'release 2', 'till 2', 'till 2', 'till@live 2']);
  assert.equal((await api.ok('GET', `/runs/${exact}`)).state, 'failed');
  await api.ok('PUT', '/functions/till/aliases/pinned', { version: 'latest' });
  assert.equal((await rows()).at(-1), 'till@pinned 2');
  await api.ok('POST', '/failed-events/replay', { run_ids: [exact] });
  assert.equal((await rows()).at(-1), 'till@1 2');
  assert.equal((await api.request('POST', '/submit', { function_name: 'till@1' })).status, 503);
  const { run_id } = await api.ok('POST', '/functions/till@1/exec', {
    command: ['node', 'main.js', 'release'],
  });
  await untilHas(node, `/runs/${run_id}`, { state: 'succeeded' });
  assert.equal((await rows()).at(-1), 'release 1', 'a command may still use the old version');
});

test('a replaced version takes no calls, even if the newest has another volume and leaves it running', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  const call = async () => (await api.request('POST', '/functions/till@pinned/invoke', {})).status;
  await api.deploy('till', TILL, SETTINGS);
  await api.ok('PUT', '/functions/till/aliases/pinned', { version: 1 });
  for (let count = 0; count < 3; count++) assert.equal(await call(), 200);
  await api.ok('PATCH', '/functions/till', { volumes: ['other:/data:16M'] });
  await cluster.time.pass(3000);
  for (let count = 0; count < 10; count++) {
    assert.equal(await call(), 503);
    await cluster.time.pass(100);
  }
});

test('a pinned alias follows a rollback to its version, and otherwise health has the remedy', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  const call = () => api.request('POST', '/functions/till@pinned/invoke', {});
  await api.deploy('till', TILL, SETTINGS);
  await api.ok('PUT', '/functions/till/aliases/pinned', { version: 1 });
  await api.ok('PATCH', '/functions/till', { environment: { V: '2' } });
  await api.ok('POST', '/functions/till/rollback', { version: 1 });
  assert.equal((await call()).status, 200);
  await api.ok('POST', '/functions/till/rollback', { version: 2 });
  const remedy = /"fsched alias set till@pinned latest"/;
  const refusal = await call();
  assert.equal(refusal.status, 503);
  assert.match(refusal.json.message, remedy);
  await untilWarns(cluster.first, remedy);
  assert.match((await api.ok('GET', '/functions')).functions[0].problems.join(), /till@pinned/);
  await api.ok('PUT', '/functions/till/aliases/pinned', { version: 'latest' });
  assert.equal((await call()).status, 200);
  await cluster.time.until('health', async () => !remedy.test(await warningsOf(cluster.first)));
});
