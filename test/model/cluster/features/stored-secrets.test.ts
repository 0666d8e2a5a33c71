import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Caller, RAW } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';
import { addTenant } from './steps.ts';

const TELLER = 'exports.handler = () => ({ A: process.env.A, B: process.env.B })';
const USES = { use_secrets: ['A'] };
const set = (api: Caller, secrets: object) => api.request('PATCH', '/secrets', { secrets });
const tell = (api: Caller, name: string) => api.ok('POST', `/functions/${name}/invoke`, {});
async function tryDeploy(api: Caller, name: string, settings: object) {
  const { sha256 } = await api.ok('POST', '/files', TELLER, RAW);
  return api.request('POST', '/functions', { name, sha256, file_name: 'main.js', ...settings });
}

test('a function gets only the secrets that it names, and a missing one stops its deploy', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  const missing = await tryDeploy(api, 'f', { use_secrets: ['A', 'B'] });
  assert.equal(missing.status, 409);
  assert.match(missing.json.message, /not set: A, B; .*"fsched secret set A"/);
  await set(api, { A: 'hunter2', B: 'other' });
  await api.deploy('f', TELLER, { ...USES, environment: { A: 'placeholder' } });
  await api.deploy('g', TELLER);
  assert.deepEqual(await tell(api, 'f'), { A: 'hunter2' });
  assert.deepEqual(await tell(api, 'g'), {});
  const { secrets } = await api.ok('GET', '/secrets');
  assert.partialDeepStrictEqual(secrets, [{ name: 'A', used_by: ['f'] }, { name: 'B' }]);
  for (const path of ['/secrets', '/functions/f', '/audit'])
    assert.doesNotMatch((await api.request('GET', path)).text, /hunter2|placeholder/);
  assert.partialDeepStrictEqual((await api.ok('GET', '/audit')).entries, [
    { action: 'PATCH /secrets', subject: 'A, B' },
  ]);
  assert.equal((await tryDeploy(await addTenant(cluster.first, 'acme'), 'f', USES)).status, 409);
});

test('a rotation reaches every version and worker without a failed call, and outlasts a rollback and a failover', async () => {
  using cluster = await SimulatedCluster.of(3);
  const { first, time, world } = cluster;
  const { api } = first;
  await set(api, { A: 'old' });
  await api.deploy('f', TELLER, USES);
  await api.deploy('f', `${TELLER} // 2`);
  const workers: unknown[] = [];
  world.onExecution = ({ launch, variables }) => launch.job.kind === 'worker' && workers.push(variables.A);
  const server = { serve: 'node main.js', processes: { jobs: 'node main.js' }, scale: { jobs: 1 } };
  await api.deploy('w', 'setTimeout(() => {}, 1e9); exports.handler = () => ({ body: "" })', {
    ...USES,
    ...server,
  });
  await time.until('the worker', () => workers.length === 1);
  assert.deepEqual([await tell(api, 'f'), await tell(api, 'f@1')], [{ A: 'old' }, { A: 'old' }]);
  const calls = Promise.all(
    Array.from({ length: 40 }, (_, at) => time.pass(5 * at).then(() => tell(api, 'f'))),
  );
  await set(api, { A: 'new' });
  assert.deepEqual((await calls).at(-1), { A: 'new' });
  assert.deepEqual(await tell(api, 'f@1'), { A: 'new' });
  await time.until('the restart of the worker', () => workers.length === 2);
  await set(api, { B: 'unused' });
  await time.pass(20_000);
  assert.deepEqual(workers, ['old', 'new']);
  assert.deepEqual((await api.ok('GET', '/cluster')).health.reasons, []);

  (await cluster.master()).crash();
  const next = (await cluster.master()).api;
  await next.ok('POST', '/functions/f/rollback', { version: 1 });
  assert.deepEqual(await tell(next, 'f'), { A: 'new' });
  assert.equal(
    (await next.ok('POST', '/submit?wait=60', { function_name: 'f', parameters: {} })).result.value.A,
    'new',
  );
});

test("a stored secret replaces a function's own, also in a rollback", async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  await api.deploy('f', TELLER, { secret_environment: { A: 'own', B: 'kept' } });
  await set(api, { A: 'stored' });
  assert.equal((await tryDeploy(api, 'f', { ...USES, secret_environment: { A: 'both' } })).status, 400);
  assert.deepEqual((await api.deploy('f', TELLER, USES)).secret_environment, ['B']);
  assert.deepEqual(await tell(api, 'f'), { A: 'stored', B: 'kept' });
  assert.equal((await api.request('PATCH', '/functions/f', { environment: { A: 'plain' } })).status, 400);
  await api.ok('POST', '/functions/f/rollback', { version: 1 });
  assert.deepEqual(await tell(api, 'f'), { A: 'stored', B: 'kept' });
});

test('a secret in use cannot be deleted, and a version that lacks one does not serve again', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  await set(api, { A: 'a' });
  await api.deploy('f', TELLER, USES);
  const refused = await set(api, { A: null, B: 'b' });
  assert.match(refused.json.message, /f uses the secret A.*nothing was changed/);
  assert.equal((await set(api, { B: null })).status, 404);
  await api.ok('PUT', '/functions/f/aliases/live', { version: 1 });
  const { task_id: newest } = await api.ok('PATCH', '/functions/f', { use_secrets: null });
  assert.equal((await set(api, { A: null })).status, 409);
  await api.ok('DELETE', '/functions/f/aliases/live');
  await tell(api, 'f@1');
  assert.equal((await set(api, { A: null })).status, 200);
  for (const [method, path, body] of [
    ['POST', '/functions/f/rollback', { version: 1 }],
    ['PUT', '/functions/f/aliases/live', { version: 1 }],
    ['DELETE', `/tasks/${newest}`],
  ] as const)
    assert.match((await api.request(method, path, body)).json.message, /not set: A/, path);
  await cluster.time.pass(2000);
  assert.equal((await api.request('POST', '/functions/f@1/invoke', {})).status, 503);
});

test('a token without the scope deploy cannot reach a stored secret', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first } = cluster;
  const submitter = first.as(await first.api.ok('POST', '/tokens', { kind: 'api', scope: 'submit' }));
  await set(first.api, { A: 'a' });
  await first.api.deploy('f', TELLER, USES);
  const program = await first.api.deploy('p', 'console.log(1)', { ...USES, entry: 'main.js' });
  assert.equal((await set(submitter, { A: 'b' })).status, 403);
  assert.equal((await tryDeploy(submitter, 'g', USES)).status, 403);
  assert.equal((await tryDeploy(submitter, 'f', {})).status, 403);
  assert.equal((await submitter.request('PATCH', '/functions/f', { cpus: 1 })).status, 403);
  const other = { task_id: program.task_id, command: 'env', input_size: 1, unmeasured: true };
  assert.match((await submitter.request('POST', '/controller/task/run', other)).json.message, /has secrets/);
  const collected = { function_name: 'f', parameters: {}, outputs: ['x'] };
  assert.equal((await submitter.request('POST', '/submit', collected)).status, 400);
  await submitter.ok('POST', '/functions/f/rollback', { version: 1 });
});

test('the store and each user stay within their limits', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  const many = (count: number, value: string) =>
    Object.fromEntries(Array.from({ length: count }, (_, at) => [`K${at}`, value]));
  assert.match((await set(api, many(257, 'x'))).json.message, /may store 256 secrets/);
  assert.match((await set(api, many(33, 'x'.repeat(8192)))).json.message, /may store 256 secrets/);
  assert.equal((await set(api, { LD_PRELOAD: 'x' })).status, 400);
  assert.equal((await set(api, many(256, 'x'.repeat(1024)))).status, 200);
  assert.equal((await tryDeploy(api, 'f', { use_secrets: Object.keys(many(33, '')) })).status, 400);
  await api.deploy('f', TELLER, { use_secrets: Object.keys(many(32, '')) });
  assert.match((await set(api, { K0: 'x'.repeat(1025), K255: null })).json.message, /f would exceed a limit/);
});

test('a notification hides a stored secret, and leaves out what may quote the value before a rotation', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first, time, world } = cluster;
  const { api } = first;
  await set(api, { A: 'first-value' });
  await api.ok('POST', '/webhooks', {
    name: 'runs',
    url: 'https://hooks.test/',
    events: 'runs',
    secret: 'A'.repeat(32),
  });
  await api.deploy(
    'f',
    'exports.handler = async ({ ms }) => { await new Promise((go) => setTimeout(go, ms)); throw new Error("bad " + process.env.A + " key"); }',
    USES,
  );
  const submit = (ms: number) => api.ok('POST', '/submit', { function_name: 'f', parameters: { ms } });
  await submit(0);
  await time.until('the first message', () => world.outside.posts.length === 1);
  await submit(5000);
  await time.pass(1000);
  await set(api, { A: 'second-value' });
  await time.until('the second message', () => world.outside.posts.length === 2);
  const [hidden = '', leftOut = ''] = world.outside.posts.map((each) => JSON.stringify(each));
  assert.match(hidden, /bad .* key/);
  assert.match(leftOut, /could quote a secret/);
  assert.doesNotMatch(hidden + leftOut, /first-value/);
});
