/** A server in debug mode is refused on every way to public access. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { signedHeaders } from '../../../support/lambda/sign.ts';
import { API_PORT, type Caller, RAW, type Reply } from '../caller.ts';
import { SimulatedCluster } from '../cluster.ts';
import type { SimulatedNode } from '../node.ts';

const DJANGO = `if (process.env.BROKEN) throw new Error('broken');
exports.handler = ({ target }) => target === '/'
  ? { body: process.env.DEBUG ? 'debug' : 'safe' }
  : { status: 400, body: process.env.DEBUG ? 'Django Version: 6.1\\nPython Executable: python' : '' };`;
/** Simulated nodes have no Python, but the file's name makes the server one that may start it. */
const SERVER = { serve: 'node main.py', file_name: 'main.py' };
const DEBUG = { environment: { DEBUG: '1' } };
const SHOP = '/functions/shop';
const LIVE = `${SHOP}/aliases/live`;

const routeTo = (function_name: string, access = 'public') => ({
  routes: [{ method: 'ANY', path: '$default', function_name, access }],
});
const codeOf = async (api: Caller, settings: object): Promise<object> => ({
  name: 'shop',
  sha256: (await api.ok('POST', '/files', DJANGO, RAW)).sha256,
  ...SERVER,
  ...settings,
});
const deploy = async (api: Caller, settings: object): Promise<Reply> =>
  api.request('POST', '/functions', await codeOf(api, settings));
const pageOf = async (api: Caller, label = 'shop'): Promise<string | number> => {
  const { status, text } = await api.request('GET', `http://${label}.localhost/`);
  return status === 200 ? text : status;
};

function assertRefused({ status, text }: Reply, problem = /DEBUG on/): void {
  assert.equal(status, 400, text);
  assert.match(text, problem);
}

/** Version 1 has DEBUG, and version 2 has not. Both need a token. */
async function withTwoVersions(api: Caller): Promise<void> {
  await api.deploy('shop', DJANGO, { ...SERVER, ...DEBUG, url: 'token' });
  await api.deploy('shop', DJANGO, { ...SERVER, url: 'token', keep_settings: false });
}

test('a deploy or an update cannot make debug mode public, with or without verification', async () => {
  using cluster = await SimulatedCluster.of(2);
  const { api } = await cluster.follower();
  assertRefused(await deploy(api, { ...DEBUG, url: 'public' }));
  assertRefused(await deploy(api, { ...DEBUG, url: 'public', verify: false }));
  assert.equal(await pageOf(api), 404);
  await api.deploy('shop', DJANGO, { ...SERVER, ...DEBUG, url: 'token' });
  assertRefused(await api.request('PATCH', SHOP, { url: 'public' }));
  assert.equal(await pageOf(api), 401);
  await api.ok('PATCH', SHOP, { url: 'public', environment: { DEBUG: null } });
  assertRefused(await api.request('PATCH', SHOP, DEBUG));
  assertRefused(await api.request('PATCH', SHOP, { ...DEBUG, verify: false }));
  assert.equal(await pageOf(api), 'safe');
  assert.equal((await api.ok('GET', '/tasks')).tasks.length, 2);
});

test('an alias cannot lead visitors to debug mode, also under a new master', async () => {
  using cluster = await SimulatedCluster.of(3);
  await withTwoVersions(cluster.first.api);
  (await cluster.master()).crash();
  const { api } = await cluster.master();
  assertRefused(await api.request('PUT', LIVE, { version: 1, url: 'public' }));
  await api.ok('PUT', LIVE, { version: 1 });
  assertRefused(await api.request('PUT', LIVE, { url: 'public' }));
  assertRefused(await api.request('PATCH', SHOP, { url: 'public', url_alias: 'live' }), /shop@1.*DEBUG on/);
  await api.ok('PUT', LIVE, { version: 2, url: 'public' });
  assertRefused(await api.request('PUT', LIVE, { version: 1 }));
  assertRefused(await api.request('PUT', LIVE, { canary: { version: 1, weight: 0.01 } }));
  await api.ok('PUT', LIVE, { version: 'latest' });
  assertRefused(await deploy(api, DEBUG), /the URL of shop@live/);
  assertRefused(await api.request('POST', `${SHOP}/rollback`, { version: 1 }));
  assert.equal(await pageOf(api, 'shop--live'), 'safe');

  await api.ok('PUT', LIVE, { version: 2, url: 'none' });
  await api.ok('PATCH', SHOP, { url: 'public', url_alias: 'live' });
  assertRefused(await api.request('PUT', LIVE, { version: 1 }), /the URL of shop /);
  assert.equal(await pageOf(api), 'safe');
});

test('a route cannot lead visitors to debug mode, whether it is set before or after the deploy', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  await withTwoVersions(api);
  assertRefused(await api.request('PUT', '/routes/web', routeTo('shop@1')));
  await api.ok('PUT', '/routes/web', routeTo('shop@1', 'token'));
  await api.ok('PUT', '/routes/web', routeTo('shop'));
  assertRefused(await deploy(api, DEBUG), /the route \$default of web/);
  const { task_id: newest } = await api.ok('GET', SHOP);
  assertRefused(await api.request('DELETE', `/tasks/${newest}`));
  assert.equal(await pageOf(api, 'web'), 'safe');
  await api.ok('DELETE', '/routes/web');
  await api.ok('DELETE', `/tasks/${newest}`);
});

test('of a deploy and a route that would publish debug mode together, only one succeeds', async () => {
  for (let delayMs = 0; delayMs <= 400; delayMs += 100) {
    using cluster = await SimulatedCluster.of(3);
    const { api, time } = await cluster.master();
    await api.deploy('shop', DJANGO, SERVER);
    const deployed = api.request('POST', '/functions', await codeOf(api, DEBUG));
    await time.pass(delayMs);
    const replies = await Promise.all([deployed, api.request('PUT', '/routes/web', routeTo('shop'))]);
    assert.equal(replies.filter(({ status }) => status < 300).length, 1, `after ${delayMs} ms`);
    assert.notEqual(await pageOf(api, 'web'), 'debug');
  }
});

test("a project cannot publish debug mode, and a project's closed route frees its function", async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  const put = async (settings: object, access: string, verify = true) =>
    api.request('PUT', '/projects/web', {
      verify,
      functions: [await codeOf(api, { ...settings, alias: 'live' })],
      http: routeTo('shop@live', access),
    });
  assertRefused(await put(DEBUG, 'public'));
  assertRefused(await put(DEBUG, 'public', false));
  assert.equal((await put({}, 'public', false)).status, 200);
  assert.equal(await pageOf(api, 'web'), 'safe');
  assert.equal((await put(DEBUG, 'token')).status, 200);
  assertRefused(await put(DEBUG, 'public'));
  assert.equal(await pageOf(api, 'web'), 401);
});

test('a server that does not start can be deployed without verification, but gets no further way', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  const broken = await deploy(api, { environment: { BROKEN: '1' }, url: 'public', verify: false });
  assert.equal(broken.json.version, 1, broken.text);
  assertRefused(await api.request('PUT', '/routes/web', routeTo('shop')), /could not be checked/);
  assertRefused(await api.request('PUT', '/domains/shop.example.com', { target: 'shop' }), /not be checked/);
});

test('a project without verification can give its unchanged, broken server a route', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  const functions = [await codeOf(api, { environment: { BROKEN: '1' } })];
  await api.ok('PUT', '/projects/web', { verify: false, functions });
  const second = await api.ok('PUT', '/projects/web', { verify: false, functions, http: routeTo('shop') });
  assert.equal(second.functions[0].created, false);
});

test('an earlier version with a volume serves again only if it has passed', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  const settings = { ...SERVER, volumes: ['books:/db'] };
  await api.deploy('shop', DJANGO, { ...settings, ...DEBUG });
  const second = await api.deploy('shop', DJANGO, { ...settings, keep_settings: false });
  await api.ok('PUT', '/routes/web', routeTo('shop'));
  assertRefused(await deploy(api, { ...settings, ...DEBUG }));
  assert.equal(await pageOf(api, 'web'), 'safe');
  const third = await api.ok('PATCH', SHOP, { environment: { OTHER: '1' } });
  await api.ok('DELETE', `/tasks/${third.task_id}`);
  assertRefused(await api.request('DELETE', `/tasks/${second.task_id}`), /fsched rollback shop 1/);
  assert.equal(await pageOf(api, 'web'), 'safe');
});

test('neither a private server nor one in another language gets a request', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  const counter = 'let count = 0; exports.handler = () => ({ body: String(++count) });';
  const settings = { max_instances: 1, serve: 'node main.js' };
  await api.deploy('shop', counter, { ...settings, url: 'public' });
  assert.equal(await pageOf(api), '1');
  await api.deploy('staff', counter, { ...settings, ...SERVER, url: 'token' });
  assert.equal(
    (await cluster.first.as({ token: cluster.first.apiToken }).request('GET', 'http://staff.localhost/'))
      .text,
    '1',
  );
});

async function lambdaOf({ api, address, time }: SimulatedNode) {
  const key = await api.ok('POST', '/tokens', { kind: 'api', aws: true, scope: 'operate' });
  return (method: string, url: string, content: object): Promise<Reply> => {
    const body = JSON.stringify(content);
    const signer = { id: key.aws_access_key_id, secret: key.aws_secret_access_key, atMs: time.nowMs() };
    const headers = { host: `${address}:${API_PORT}` };
    return api.request(method, url, body, signedHeaders(signer, { method, url, headers, body }));
  };
}

test("Lambda's API cannot make debug mode public", async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  const lambda = await lambdaOf(cluster.first);
  const open = async (query: string): Promise<Reply> => {
    await lambda('POST', `/2021-10-31/functions/shop/url${query}`, { AuthType: 'NONE' });
    return lambda('POST', `/2015-03-31/functions/shop/policy${query}`, {
      StatementId: 'anyone',
      Action: 'lambda:InvokeFunctionUrl',
      Principal: '*',
      FunctionUrlAuthType: 'NONE',
    });
  };
  await api.deploy('shop', DJANGO, { ...SERVER, ...DEBUG });
  await api.ok('PUT', LIVE, { version: 1 });
  assertRefused(await open(''));
  assertRefused(await open('?Qualifier=live'));
  await api.deploy('shop', DJANGO, { ...SERVER, environment: { DEBUG: '' } });
  await api.ok('PUT', LIVE, { version: 2 });
  assert.equal((await open('')).status, 201);
  assert.equal((await open('?Qualifier=live')).status, 201);
  const variables = { Environment: { Variables: DEBUG.environment } };
  assertRefused(await lambda('PUT', '/2015-03-31/functions/shop/configuration', variables));
  assertRefused(await lambda('PUT', '/2015-03-31/functions/shop/aliases/live', { FunctionVersion: '1' }));
  assert.equal(await pageOf(api), 'safe');
  assert.equal(await pageOf(api, 'shop--live'), 'safe');
});
