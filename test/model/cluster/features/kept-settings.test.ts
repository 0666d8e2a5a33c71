/** What deploys, projects, rollbacks and uploads keep, and which token may change it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Caller, formOf, RAW } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';

/** This handler checks its key only if that is set. */
const GUARDED = `exports.handler = ({ headers }) => ({
  statusCode: process.env.KEY && headers.key !== process.env.KEY ? 401 : 200,
});`;
const keyed = (KEY: string) => ({ secret_environment: { KEY } });

const codeOf = async (api: Caller, edit = ''): Promise<object> => ({
  name: 'web',
  sha256: (await api.ok('POST', '/files', `${GUARDED}//${edit}`, RAW)).sha256,
  file_name: 'main.js',
});
const visit = async (api: Caller, key = ''): Promise<number> =>
  (await api.request('GET', 'http://shop.example.com', undefined, { key })).status;

async function setUp() {
  const cluster = await SimulatedCluster.of(2);
  const follower = await cluster.follower();
  const as = async (scope: string): Promise<Caller> => {
    const { token } = await follower.api.ok('POST', '/tokens', { kind: 'api', scope, name: scope });
    return follower.as({ token });
  };
  return { api: follower.api, as, [Symbol.dispose]: () => cluster[Symbol.dispose]() };
}

test('a second deploy keeps the key, the URL and so the domain, for a token that may read secrets', async () => {
  using world = await setUp();
  const { api, as } = world;
  await api.deploy('web', GUARDED, { url: 'public', ...keyed('one') });
  await api.ok('PUT', '/domains/shop.example.com', { target: 'web' });
  const code = await codeOf(api, 'second');
  assert.equal((await (await as('submit')).request('POST', '/functions', code)).status, 403);
  const { kept, warnings } = await (await as('deploy')).ok('POST', '/functions', code);
  assert.deepEqual({ kept, warnings }, { kept: ['url', 'secret_environment.KEY'], warnings: [] });
  assert.equal(await visit(api), 401);
  assert.equal(await visit(api, 'one'), 200);

  const upload = formOf({ name: 'web' }, { name: 'main.js', content: 'console.log(1)' });
  assert.equal((await api.request('POST', '/controller/task/new', ...upload)).status, 409);
  assert.equal((await api.request('POST', '/functions', { ...code, unset: ['urk'] })).status, 400);
});

test('a project keeps its secrets and updates, and drops what its file has dropped', async () => {
  using world = await setUp();
  const { api, as } = world;
  const put = async (fields: object, caller = api) =>
    caller.request('PUT', '/projects/shop', { functions: [{ ...(await codeOf(api)), ...fields }] });
  const live = () => api.ok('GET', '/functions/web');
  await put({ url: 'public', environment: { FILE: '1' }, ...keyed('one') });
  await api.ok('PUT', '/domains/shop.example.com', { target: 'web' });
  await api.ok('PATCH', '/functions/web', { environment: { UPDATE: '1' } });
  assert.equal((await put({ url: 'public' }, await as('submit'))).status, 403);
  assert.equal((await put({ url: 'public' })).status, 200);
  assert.equal(await visit(api), 401);
  assert.deepEqual((await live()).environment, { UPDATE: '1' });

  await put({ secret_environment: { PARAMETER: '1' }, declared: ['secret_environment.PARAMETER'] });
  assert.equal(await visit(api), 404);
  await put({});
  assert.deepEqual((await live()).secret_environment, ['KEY']);
});

test('a URL that a project keeps reserves its host name', async () => {
  using world = await setUp();
  const { api } = world;
  await api.deploy('web', GUARDED, { url: 'token' });
  const http = { routes: [{ method: 'ANY', path: '$default', function_name: 'web', access: 'public' }] };
  const { status } = await api.request('PUT', '/projects/web', { functions: [await codeOf(api)], http });
  assert.equal(status, 400);
});

test('a rollback keeps the current secrets, and gives them to other code only for a deployer', async () => {
  using world = await setUp();
  const { api, as } = world;
  const submitter = await as('submit');
  const rollBack = async (version: number, caller = api) =>
    (await caller.request('POST', '/functions/web/rollback', { version })).status;
  await api.deploy('web', GUARDED, { url: 'public' });
  await api.ok('PUT', '/domains/shop.example.com', { target: 'web' });
  await api.ok('PATCH', '/functions/web', keyed('old'));
  await api.ok('PATCH', '/functions/web', keyed('new'));
  await api.ok('PATCH', '/functions/web', { cpus: 1 });
  assert.equal(await rollBack(1, submitter), 403, 'this code had no secret');
  assert.equal(await rollBack(2, submitter), 403, 'this code had another value');
  assert.equal(await rollBack(3, submitter), 200, 'this code had the same secrets');
  for (const version of [2, 1]) {
    assert.equal(await rollBack(version), 200);
    assert.equal(await visit(api, 'old'), 401);
    assert.equal(await visit(api, 'new'), 200);
  }
  await api.ok('POST', '/functions', await codeOf(api, 'later'));
  assert.equal(await visit(api), 401, 'a deploy after the rollback keeps the secret');
  await api.ok('PATCH', '/functions/web', { secret_environment: { KEY: null } });
  assert.equal(await rollBack(2), 409, 'a removed secret does not return');
});

test('deleting the newest version brings back neither an earlier secret nor a public URL', async () => {
  using world = await setUp();
  const { api } = world;
  const deleteAfter = async (changes: object) => {
    const { task_id: id } = await api.ok('PATCH', '/functions/web', changes);
    return (await api.request('DELETE', `/tasks/${id}`)).status;
  };
  await api.deploy('web', GUARDED, { url: 'public', ...keyed('old') });
  assert.equal(await deleteAfter({ cpus: 1 }), 200);
  assert.equal(await deleteAfter(keyed('new')), 409);
  assert.equal(await deleteAfter({ url: 'token' }), 409);
  await api.ok('DELETE', '/functions/web');
});

test("only an operator changes a function's concurrency limit, and that is audited", async () => {
  using world = await setUp();
  const { api, as } = world;
  const deployer = await as('deploy');
  const { task_id: id } = await deployer.deploy('web', GUARDED, { max_running: 5 });
  await api.ok('PUT', `/tasks/${id}/limits`, { max_running: 2 });
  const code = await codeOf(api, 'second');
  const upload = formOf({ name: 'web', max_running: '50' }, { name: 'main.js', content: '1' });
  for (const request of [
    ['PATCH', '/functions/web', { max_running: 50 }],
    ['PATCH', '/functions/web', { max_running: null }],
    ['POST', '/functions', { ...code, max_running: 50 }],
    ['POST', '/functions', { ...code, unset: ['max_running'] }],
    ['PUT', '/projects/shop', { functions: [{ ...code, max_running: 50 }] }],
    ['POST', '/controller/task/new', ...upload],
  ] as Parameters<Caller['request']>[])
    assert.equal((await deployer.request(...request)).status, 403, JSON.stringify(request));
  assert.equal((await deployer.ok('POST', '/functions', { ...code, max_running: 2 })).max_running, 2);
  assert.equal(
    (await (await as('operate')).ok('PATCH', '/functions/web', { max_running: 50 })).max_running,
    50,
  );
  const [entry] = (await api.ok('GET', '/audit')).entries;
  assert.equal(entry.subject, 'web: change max_running of web from 2 to 50');
});

test('a handler that was uploaded as a plain program becomes a handler when it is deployed', async () => {
  using world = await setUp();
  const { api } = world;
  await api.upload('web', GUARDED);
  await api.deploy('web', GUARDED, {});
  assert.deepEqual(await api.ok('POST', '/functions/web/invoke', { headers: {} }), { statusCode: 200 });
});
