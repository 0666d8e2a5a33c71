/** Authorizers on two daemons, one of which runs its gateway itself, against a real OpenID provider on loopback. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { requestUrl } from '../../support/lambda/url-request.ts';
import { AUDIENCE, CLIENT_ID, startProvider } from '../../support/openid-provider.ts';

const APP = `import json
def echo(event, context):
    return {"statusCode": 200, "body": json.dumps(event)}
def check(event, context):
    if event["authorizationToken"] != "alice":
        raise Exception("Unauthorized")
    statement = {"Effect": "Allow", "Action": "execute-api:Invoke", "Resource": event["methodArn"]}
    return {"principalId": "alice", "policyDocument": {"Statement": [statement]}}
`;

/** WSGI gives headers with dashes and with underscores the same name. */
const SERVER = `import os
from wsgiref.simple_server import make_server
def app(environ, start):
    start("200 OK", [])
    return [environ.get("HTTP_X_FSCHED_AUTHORIZER", "null").encode()]
make_server("127.0.0.1", int(os.environ["PORT"]), app).serve_forever()
`;

const NODE_SERVER = `require('node:http').createServer(({ headers }, response) => response.end(headers['x-fsched-authorizer']))
  .listen(process.env.PORT);`;

const project = (issuer: string) => ({
  name: 'shop',
  cors: { allow_origins: ['*'], allow_headers: ['*'] },
  authorizers: {
    login: { type: 'jwt', issuers: [issuer], audiences: [AUDIENCE, CLIENT_ID] },
    own: { type: 'token', function_name: 'check', ttl_seconds: 600 },
  },
  functions: {
    check: { handler: 'app.check' },
    echo: {
      handler: 'app.echo',
      routes: [
        { path: '/me', authorizer: 'login' },
        { path: '/write', authorizer: 'login', scopes: ['write'], payload: '1.0' },
        { path: '/own/{page}', authorizer: 'own', payload: '1.0' },
      ],
    },
    web: {
      serve: 'exec python3 server.py',
      routes: [
        { path: '/web', authorizer: 'login' },
        { path: '/open', access: 'public' },
      ],
    },
  },
});

test('routes admit the users of an OpenID provider and of an authorizer function', async (t) => {
  using provider = await startProvider();
  await using cluster = await TestCluster.of(1, [
    '--function-urls',
    '127.0.0.1:0',
    '--allow-dial',
    '127.0.0.1',
    '--gateways',
    '0',
  ]);
  using user = new FunctionUser(await cluster.join(['--gateways', '1']));
  await cluster.master();
  const file = JSON.stringify(project(provider.issuer));
  user.write({ 'shop/fsched.json': file, 'shop/app.py': APP, 'shop/server.py': SERVER });
  await user.ok('deploy', 'shop');
  const url = user.node.functionUrls?.replace('*', 'shop');
  const get = (path: string, token?: string, more = {}) =>
    requestUrl(`${url}${path}`, { ...(token && { authorization: `Bearer ${token}` }), ...more });
  const statusOf = async (path: string, token?: string) => (await get(path, token)).status;
  const alice = await provider.logIn('alice');

  await t.test('a browser login reaches a handler with its claims and its token', async () => {
    const { requestContext, headers } = (await get('/me', alice)).json();
    assert.partialDeepStrictEqual(requestContext.authorizer, {
      jwt: { claims: { sub: 'alice', iss: provider.issuer }, scopes: null },
    });
    assert.equal(headers.authorization, `Bearer ${alice}`);
    const origin = 'https://app.test';
    const asking = { origin, 'access-control-request-method': 'GET' };
    assert.equal((await requestUrl(`${url}/me`, asking, undefined, 'OPTIONS')).status, 204);
    const refused = await get('/me', undefined, { origin });
    assert.deepEqual([refused.status, refused.headers['access-control-allow-origin']], [401, '*']);
  });

  await t.test('access tokens need the audience and a scope', async () => {
    const writer = await provider.accessToken('read write');
    assert.deepEqual((await get('/write', writer)).json().requestContext.authorizer.scopes, [
      'read',
      'write',
    ]);
    assert.equal(await statusOf('/write', await provider.accessToken('read')), 403);
    assert.equal(await statusOf('/write', await provider.accessToken('write', 'https://other.test')), 401);
    // The master has checked the provider at the deploy, and the entry node has fetched the keys.
    assert.equal(provider.fetches.length, 4);
  });

  await t.test('a server gets the claims in a header that no client can send', async () => {
    const forged = { 'X-Fsched-Authorizer': '1', X_Fsched_Authorizer: '2' };
    assert.equal((await get('/web', alice, forged)).json().claims.sub, 'alice');
    assert.equal((await get('/open', undefined, forged)).json(), null);
  });

  await t.test("a function's policy or exception decides", async () => {
    const ask = (authorization: string) => requestUrl(`${url}/own/a`, { authorization });
    assert.equal((await ask('alice')).json().requestContext.authorizer.principalId, 'alice');
    assert.equal((await ask('bob')).status, 401);
  });

  await t.test('the routes can be listed and stored again', async () => {
    const listed = (await user.node.get('/routes/shop')).json;
    user.write({ 'routes.json': JSON.stringify(listed) });
    assert.match(
      await user.ok('routes', 'set', 'copy', 'routes.json'),
      /Authorizer own: token, decided by check/,
    );
    assert.partialDeepStrictEqual((await user.node.get('/routes/copy')).json, {
      routes: listed.routes,
      authorizers: listed.authorizers,
    });
  });

  const setRoutes = (name: string, functionName: string, settings: object) => {
    const authorizers = [
      { name: 'a', type: 'jwt', issuers: [provider.issuer], audiences: [AUDIENCE], ...settings },
    ];
    const routes = [
      { method: 'ANY', path: '$default', function_name: functionName, authorizer: 'a' },
      { method: 'ANY', path: '/assets/{file+}', function_name: functionName, access: 'public' },
    ];
    user.write({ 'routes.json': JSON.stringify({ routes, authorizers }) });
    return user.run('routes', 'set', name, 'routes.json');
  };
  const at = (name: string) => String(user.node.functionUrls).replace('*', name);

  await t.test(
    'a Node server takes a large JWT with all its claims, and no path leaves a public prefix',
    async () => {
      user.write({ 'large.js': NODE_SERVER });
      await user.ok('deploy', 'large.js', '--serve', 'node large.js');
      assert.equal((await setRoutes('big', 'large', { jwks_uri: `${provider.issuer}/jwks` })).stderr, '');
      provider.extraClaims.groups = 'g'.repeat(10_000);
      const authorization = await provider.accessToken('read');
      provider.extraClaims.groups = undefined;
      assert.equal((await requestUrl(at('big'), { authorization })).json().claims.groups.length, 10_000);
      assert.equal((await requestUrl(`${at('big')}/assets/..%2freport`)).status, 400);
      assert.equal((await requestUrl(`${at('big')}/assets/a%2fb`)).status, 200);
      assert.equal((await requestUrl(`${at('big')}/assets/..%252fb`)).status, 200);
    },
  );

  await t.test('the owner, and not the caller, learns why keys cannot be fetched', async () => {
    user.write({ 'shop/fsched.json': JSON.stringify(project(`${provider.issuer}/`)) });
    assert.match((await user.run('deploy', 'shop')).stderr, /warning: the authorizer login .* calls itself/);
    user.write({ 'shop/fsched.json': file });
    await user.ok('deploy', 'shop');
    const { exitCode, stderr } = await setRoutes('broken', 'large', { jwks_uri: `${provider.issuer}/typo` });
    assert.deepEqual([exitCode, /warning: .*typo.*404/.test(stderr)], [0, true]);
    for (const node of cluster.nodes) {
      const { status, bytes } = await requestUrl(String(node.functionUrls).replace('*', 'broken'), {
        authorization: alice,
        connection: 'close',
      });
      assert.deepEqual([status, bytes.includes('typo')], [503, false]);
    }
    await eventually('the refusals of both nodes', async () =>
      /2 with status 503: .*typo/s.test(await user.ok('stats', 'large')),
    );
    assert.deepEqual((await user.json('stats', 'check')).refusals, []);
  });
});
