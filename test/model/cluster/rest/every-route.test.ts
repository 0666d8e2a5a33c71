/** What holds for all routes: scopes, the reach of a tenant's token, and the documented responses. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Check } from 'typebox/schema';
import { SCOPES, type Scope } from '../../../../protocols/schema/token.ts';
import { SCOPE_OF } from '../../../unit/node/api/rest/routes.ts';
import type { Caller, Reply } from '../caller.ts';
import { runOf, WAIT } from '../features/steps.ts';
import { RUN, shareScene, withScope } from './scene.ts';

const shared = shareScene();

/** Requests a route with `x` for each parameter. An event stream is closed at once. */
async function visit(
  caller: Caller,
  route: string,
  body?: object,
): Promise<Pick<Reply, 'status' | 'headers' | 'text'>> {
  const [method = '', path = ''] = route.replaceAll(/\{\w+\}/g, 'x').split(' ');
  if (route !== 'GET /events') return caller.request(method, path, body);
  const response = await caller.open(method, path);
  const { statusCode: status = 0, headers } = response;
  if (status !== 200) return caller.request(method, path);
  response.destroy();
  return { status, headers, text: '' };
}

test('every route exists and enforces its scope, and a 403 names the missing scope', async () => {
  const { node } = await shared();
  for (const [rank, scope] of SCOPES.entries()) {
    const caller = await withScope(node, scope);
    for (const [named, needed] of Object.entries(SCOPE_OF))
      for (const route of new Set([named, named.replace('GET', 'HEAD')])) {
        const { status, headers, text } = await visit(
          caller,
          route,
          route.startsWith('POST') ? {} : undefined,
        );
        const isOpen = needed === 'anyone' || needed === 'probe';
        const fits =
          isOpen || (needed === 'invoke' ? scope !== 'read' : rank >= SCOPES.indexOf(needed as Scope));
        if (fits) {
          assert.ok(![0, 401, 403, 405, 500].includes(status), `${route} with ${scope}: ${status}`);
          assert.doesNotMatch(text, /no route for/, route);
          continue;
        }
        assert.equal(status, 403, `${route} with ${scope}`);
        assert.match(String(headers['www-authenticate']), /error="insufficient_scope"/);
        if (!route.startsWith('HEAD'))
          assert.match(
            text,
            new RegExp(`needs the scope \\\\"${needed}\\\\".*has \\\\"${scope}\\\\"`),
            route,
          );
      }
  }
});

test("a tenant's token reaches exactly the operate and admin routes that are scoped to a tenant", async () => {
  const { node, api } = await shared();
  await api.ok('PUT', '/tenants/acme', {});
  const acme = await withScope(node, 'admin', 'acme');
  const reached = [];
  for (const [route, scope] of Object.entries(SCOPE_OF))
    if ((scope === 'operate' || scope === 'admin') && (await visit(acme, route)).status !== 403)
      reached.push(route);
  assert.deepEqual(reached, [
    'DELETE /domains/{name}',
    'DELETE /event-sources/{name}',
    'DELETE /functions/{name}',
    'DELETE /functions/{name}/aliases/{alias}',
    'DELETE /instances/{instance_id}',
    'DELETE /registries/{registry}',
    'DELETE /tasks/{task_id}',
    'DELETE /volumes/{name}',
    'POST /event-sources/{name}/pause',
    'POST /functions/{name}/exec',
    'POST /volumes/{name}/accept',
    'POST /volumes/{name}/export',
    'POST /volumes/{name}/restore',
    'PUT /domains/{name}',
    'PUT /event-sources/{name}',
    'PUT /functions/{name}/aliases/{alias}',
    'PUT /registries/{registry}',
    'PUT /tasks/{task_id}/limits',
    'PUT /volumes/{name}',
  ]);
  const refused = await acme.request('DELETE', '/tenants/acme');
  assert.equal(refused.json.code, 'FORBIDDEN');
  assert.match(refused.json.message, /cluster-wide.*tenant acme/);
});

test('unknown paths get 404 and wrong methods get 405', async () => {
  const { api } = await shared();
  const unknown = await api.request('GET', '/nope?x=1');
  assert.equal(unknown.status, 404);
  assert.match(String(unknown.json.message), /GET \/nope; GET \/openapi\.json/);
  const wrong = await api.request('PUT', '/runs/r1', { a: 1 });
  assert.equal(wrong.status, 405);
  assert.equal(wrong.headers.allow, 'DELETE, GET, HEAD');
  assert.equal((await api.request('GET', '/controller/task/run')).status, 405);
  assert.equal((await api.request('POST', '/nope', '<x/>', { 'content-type': 'text/xml' })).status, 404);
});

test('responses match their documented schemas', async () => {
  const { cluster, node, api, task_id } = await shared();
  const check = async (method: string, route: string, url = route, body?: object): Promise<Reply['json']> => {
    const reply = await api.request(method, url, body);
    const { responses } = document.paths[route][method.toLowerCase()];
    const schema = responses[reply.status]?.content?.['application/json']?.schema;
    assert.ok(schema, `${method} ${url}: ${reply.status} is not documented`);
    assert.ok(
      Check({ ...schema, components: document.components }, reply.json),
      `${method} ${url}: ${reply.text}`,
    );
    return reply.json;
  };
  const post = (route: string, body?: object) => check('POST', route, route, body);
  const document = await api.ok('GET', '/openapi.json');
  const run = { command: 'node', task_id, input_size: 1 };
  await post('/controller/task/benchmark', { ...run, profiler: 'wallclock' });
  for (const body of [run, {}]) await post(RUN, body);
  const done = await check('POST', '/submit', WAIT, runOf('f'));
  const busy = await post('/submit', runOf('f', 600_000));
  await post('/schedules', { name: 'a', function_name: 'f', cron: '@daily' });
  await post('/webhooks', { name: 'a', url: 'https://x.test', secret: 'a'.repeat(32) });
  await post('/cluster/worker/add', { host: 'x' });
  await post('/cluster/master/transfer', {});
  await post('/predictor/model/select', { version: 0 });
  await post('/predictor/model/train');
  const { id } = await post('/tokens', { kind: 'api' });
  const joining = await post('/tokens', { kind: 'join', uses: null, ttl_seconds: null });
  for (const route of [
    '/',
    '/healthz',
    '/livez',
    '/readyz',
    '/readyz/calls',
    '/cluster',
    '/cluster/workers',
    '/cluster/worker/list',
    '/tasks',
    '/runs',
    '/schedules',
    '/webhooks',
    '/predictor/model',
    '/scheduler/generosity',
    '/tokens',
    '/audit',
  ])
    await check('GET', route);
  await check('GET', '/predictor/explain', `/predictor/explain?task_id=${task_id}&input_size=5`);
  for (const [method, route, name, body] of [
    ['GET', '/functions/{name}', 'f'],
    ['GET', '/tasks/{task_id}', task_id],
    ['DELETE', '/tasks/{task_id}', task_id],
    ...[busy, done].flatMap(({ run_id }) =>
      ['GET', 'DELETE'].map((verb) => [verb, '/runs/{run_id}', run_id]),
    ),
    ['GET', '/schedules/{name}', 'a'],
    ['POST', '/schedules/{name}/pause', 'a', { paused: true }],
    ['DELETE', '/schedules/{name}', 'a'],
    ['DELETE', '/webhooks/{name}', 'a'],
    ['DELETE', '/tasks/{task_id}', await api.upload('idle', '//')],
    ['POST', '/tokens/{id}/confirm', id],
    ['POST', '/tokens/{id}/rotate', id],
    ['DELETE', '/tokens/{id}', joining.id],
    ['DELETE', '/cluster/workers/{id}', (await cluster.join()).id],
    ['POST', '/cluster/workers/{id}/drain', node.id, { drained: true }],
  ])
    for (const each of [name, 'none']) await check(method, route, route.replace(/\{\w+\}/, each), body);
});
