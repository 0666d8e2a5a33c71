/** The routes about the cluster's members and its model. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { succeed } from '../../../../protocols/schema/outcome.ts';
import { untilHas } from '../features/steps.ts';
import { column, shareScene, watchAudit } from './scene.ts';

const shared = shareScene(3);

test('workers are listed as in the original API, and an invitation needs a host that answers', async () => {
  const { cluster, api } = await shared();
  const workers = cluster.nodes.map(({ id, address }) => ({ id, host: address }));
  assert.equal((await api.request('GET', '/cluster/workers')).text, JSON.stringify({ workers }));
  assert.deepEqual(Object.keys(await api.ok('GET', '/cluster/worker/list')), column(workers, 'id'));
  for (const body of [undefined, {}, { host: '' }, { host: 5 }, { host: 'a b' }, { host: 'a\nb' }]) {
    const reply = await api.request('POST', '/cluster/worker/add', body);
    assert.equal(reply.status, 400, JSON.stringify(body));
    assert.match(String(reply.json.message), /host/);
  }
  const silent = await api.request('POST', '/cluster/worker/add', { host: cluster.add().meshTarget });
  assert.partialDeepStrictEqual(silent, { status: 500, json: { code: 'WORKER_UNRESPONSIVE' } });
});

test('an invited worker is added, and any member but the master can be removed', async () => {
  const { cluster, node, api } = await shared();
  const guest = await cluster.add({ tokenFile: node.tokenFile }).start();
  const added = await api.request('POST', '/cluster/worker/add', { host: guest.meshTarget });
  assert.partialDeepStrictEqual(added, { status: 200, text: '{"message":"worker node successfully added"}' });
  const remove = async (id: string) => (await api.request('DELETE', `/cluster/workers/${id}`)).status;
  assert.equal(await remove(guest.id), 200);
  guest.crash();
  assert.equal(await remove('unknown'), 404);
  assert.equal(await remove(node.id), 409);
});

test('workers can be drained and undrained', async () => {
  const { cluster, node, api } = await shared();
  const { id } = await cluster.follower();
  for (const drained of [true, false]) {
    assert.deepEqual(await api.ok('POST', `/cluster/workers/${id}/drain`, { drained }), { id, drained });
    assert.equal(node.parts.stateStore.isDrained(id), drained);
  }
  assert.equal((await api.request('POST', '/cluster/workers/x/drain', { drained: true })).status, 404);
  assert.equal((await api.request('POST', `/cluster/workers/${id}/drain`, {})).status, 400);
});

test("a change of a member's log level reaches that member and is audited", async () => {
  const { cluster, node, api } = await shared();
  const { id, name } = await cluster.follower();
  const path = `/cluster/workers/${id}/log-level`;
  const audited = watchAudit(node);
  const verbose = new Set<string>();
  cluster.world.onLog = (line) => line.level === 'debug' && verbose.add(line.node);
  assert.deepEqual(await api.ok('PUT', path, { level: 'debug' }), { id, level: 'debug' });
  for (const each of cluster.up) await each.api.ok('GET', '/healthz');
  await node.time.pass(100);
  assert.deepEqual([...verbose], [name]);
  assert.equal((await api.request('PUT', path, { level: 'loud' })).status, 400);
  assert.deepEqual(
    audited().map(({ action, subject }) => [action, subject]),
    [['PUT /cluster/workers/:id/log-level', `${id}: debug`]],
  );
  assert.equal((await api.request('PUT', '/cluster/workers/x/log-level', { level: 'info' })).status, 404);
});

test('a change of tokens or tenants is acknowledged only after every member has applied it', async (t) => {
  const { cluster, node, api } = await shared();
  const { mesh } = node.parts;
  const call = mesh.call.bind(mesh);
  const confirmed: string[] = [];
  t.mock.method(mesh, 'call', async (...[to, request, options]: Parameters<typeof call>) => {
    const answer = await call(to, request, options);
    if (request.type !== 'await-applied') return answer;
    await node.time.pass(to === node.id ? 1 : 500);
    confirmed.push(to);
    return answer;
  });
  const change = async (method: string, path: string, body?: object) => {
    const reply = await api.ok(method, path, body);
    assert.deepEqual(confirmed.splice(0).sort(), column(cluster.up, 'id').sort(), path);
    return reply;
  };
  const created = await change('POST', '/tokens', { kind: 'api' });
  await change('POST', `/tokens/${created.id}/confirm`);
  const rotated = await change('POST', `/tokens/${created.id}/rotate`);
  await change('DELETE', `/tokens/${rotated.id}`);
  await api.ok('PUT', '/tenants/acme', {});
  await change('DELETE', '/tenants/acme');
});

test('the audit trail attributes a forwarded request to the node that first received it', async () => {
  const { cluster, node } = await shared();
  const follower = await cluster.follower();
  const audited = watchAudit(node);
  await follower.api.ok('POST', '/predictor/model/select', { version: 0 });
  assert.deepEqual(
    audited().map((entry) => [entry.who, entry.node]),
    [[`node ${follower.name}`, follower.id]],
  );
});

test("the API reports the predictor's generosity", async (t) => {
  const { api, master } = await shared();
  t.mock.method(master, 'generosity', () => -0.1);
  assert.equal((await api.request('GET', '/scheduler/generosity')).text, '{"generosity":-0.1}');
  assert.equal((await api.ok('GET', '/predictor/model')).generosity, -0.1);
});

test('selecting a model accepts a known version, and returns 404 or 400 otherwise', async () => {
  const { api } = await shared();
  const reply = await api.request('POST', '/predictor/model/select', { version: 0 });
  assert.deepEqual(
    [reply.status, reply.json],
    [200, { message: 'version 0 is now current; the nodes are loading it', current: 0 }],
  );

  assert.equal((await api.request('POST', '/predictor/model/select', { version: 9 })).status, 404);
  for (const body of [
    undefined,
    {},
    { version: -1 },
    { version: 1.5 },
    { version: '1' },
    { version: null },
  ]) {
    const refused = await api.request('POST', '/predictor/model/select', body);
    assert.equal(refused.status, 400, JSON.stringify(body));
    assert.match(String(refused.json.message), /version/);
  }
});

test('a request to train the model returns 202 with a summary of the training data, or 409 with the reason', async (t) => {
  const { api, master } = await shared();
  const { mock } = t.mock.method(master.trainer, 'train');
  mock.mockImplementationOnce(async () => succeed({ tasks: 4, points: 30 }));
  const reply = await api.request('POST', '/predictor/model/train');
  assert.equal(reply.status, 202);
  assert.deepEqual([reply.json.tasks, reply.json.points], [4, 30]);
  assert.match(String(reply.json.message), /30 points of 4 tasks/);

  const refused = await api.request('POST', '/predictor/model/train');
  assert.partialDeepStrictEqual(refused, { status: 409, json: { code: 'CONFLICT' } });
  assert.match(refused.json.message, /no weights that could be trained/);
});

test('an explanation is for a task or a function, at the requested size and slowdown', async () => {
  const { api, task_id } = await shared();
  const explain = (query: string) => api.ok('GET', `/predictor/explain?${query}`);
  assert.partialDeepStrictEqual(await explain(`task_id=${task_id}&input_size=1024&max_slowdown=1.2`), {
    function: 'f',
    input_size: 1024,
    max_slowdown: 1.2,
  });
  assert.partialDeepStrictEqual(await explain('function=f&input_size=7'), { task_id, input_size: 7 });
  assert.partialDeepStrictEqual(await explain('function=f'), { task_id, input_size: 0 });
});

test("a prediction's explanation is available as SVG, also through a follower", async () => {
  const { cluster } = await shared();
  for (const each of cluster.up) {
    const reply = await each.api.request('GET', '/predictor/explain?function=f&input_size=1024&format=svg');
    assert.equal(reply.status, 200);
    assert.equal(reply.headers['content-type'], 'image/svg+xml; charset=utf-8');
    assert.match(String(reply.headers['content-security-policy']), /default-src 'none'/);
    assert.match(reply.text, /^<svg [\s\S]*<\/svg>\n$/);
  }
});

test('the endpoint that explains predictions refuses missing or invalid parameters', async () => {
  const { api } = await shared();
  for (const query of [
    'input_size=1',
    'task_id=t1&function=f&input_size=1',
    'task_id=t1&input_size=-1',
    'task_id=t1&input_size=1.5',
    'task_id=t1&input_size=x',
    'task_id=t1&input_size=1&max_slowdown=0.5',
    'task_id=t1&input_size=1&max_slowdown=NaN',
    'task_id=t1&input_size=1&format=png',
    'task_id=&input_size=1',
    'task_id=a%00&input_size=1',
    'function=&input_size=1',
  ]) {
    const reply = await api.request('GET', `/predictor/explain?${query}`);
    assert.deepEqual([reply.status, reply.json.code], [400, 'BAD_REQUEST'], query);
  }

  assert.equal((await api.request('GET', '/predictor/explain?task_id=x&input_size=1')).status, 404);
});

test('the leadership can be transferred, but not to the master itself', async () => {
  const { cluster, node, api } = await shared();
  const { id: to } = await cluster.follower();
  const { term } = node.parts.consensus.status();
  assert.equal((await api.request('POST', '/cluster/master/transfer', { to: node.id })).status, 409);
  const begun = await api.request('POST', '/cluster/master/transfer', { to });
  assert.equal(begun.status, 202);
  assert.deepEqual(begun.json, { to, term });
  await untilHas(node, '/cluster', { master: to });
});

test('without a master, a node answers its own routes at once, and reports no metrics of the cluster', async () => {
  const { cluster, node, api } = await shared();
  for (const each of cluster.up) if (each !== node) each.crash();
  await untilHas(node, '/healthz', { status: 'no_master', master: null });
  await node.time.pass(60_000);
  const get = (path: string, method = 'GET') => node.time.during(path, api.request(method, path), 100);
  assert.equal((await get('/healthz', 'HEAD')).status, 200);
  assert.equal((await get('/openapi.json')).status, 200);
  assert.equal((await get('/')).status, 200);
  const refused = await get('/tasks');
  assert.partialDeepStrictEqual(refused, {
    status: 503,
    headers: { 'retry-after': '1' },
    json: { code: 'NO_MASTER' },
  });
  assert.match(refused.json.message, /an election is in progress/);
  const { text } = await get('/metrics');
  assert.match(text, /^fsched_master_known 0$/m);
  assert.doesNotMatch(text, /^fsched_(queued_runs|free_ways\S*) \d/m);
});
