import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startRest } from './harness.ts';

test('a tenant can be created with limits, listed and deleted', async () => {
  await using rest = await startRest();
  const body = { weight: 3, limits: { runs: 8, way_seconds_per_day: 100 } };
  const made = await rest.call('PUT', '/tenants/acme.web', body);
  assert.equal(made.status, 200);
  const limits = { runs: 8, ways: null, way_seconds_per_day: 100, queued: null, stored_bytes: null };
  assert.deepEqual([made.json.name, made.json.weight, made.json.limits], ['acme.web', 3, limits]);
  assert.deepEqual([made.json.way_seconds, made.json.way_seconds_today], [6, 7.5]);
  assert.deepEqual((await rest.call('GET', '/tenants')).json.tenants, [{ ...made.json, memory_bytes: 0 }]);
  assert.equal((await rest.call('DELETE', '/tenants/acme.web')).status, 200);
  assert.equal((await rest.call('DELETE', '/tenants/acme.web')).status, 404);
  for (const name of ['Acme', 'a..b', '-a', 'a.b.c.d.e'])
    assert.equal((await rest.call('PUT', `/tenants/${name}`, body)).status, 400, name);
});

test('a caller acting as a tenant sees only that tenant and creates objects in it', async () => {
  await using rest = await startRest();
  const { tasks, runs } = rest.backend.stateStore;
  const [task] = tasks;
  const [[runId = '', view] = []] = [...runs];
  assert.ok(task && view);
  const taskId = task.id;
  tasks[0] = { ...task, tenant: 'acme.web' };
  runs.set(runId, { ...view, run: { ...view.run, spec: { ...view.run.spec, tenant: 'acme.web' } } });
  const paths = [`/tasks/${taskId}`, `/runs/${runId}`, `/runs/${runId}/output`];
  for (const [tenant, status] of [
    ['acme', 200],
    ['acme.web', 200],
    ['acme.we', 404],
    ['default', 404],
  ] as const) {
    const headers = { 'fsched-tenant': tenant };
    for (const path of paths)
      assert.equal((await rest.call('GET', path, undefined, headers)).status, status, `${path} as ${tenant}`);
    if (status === 404)
      assert.equal((await rest.call('DELETE', `/runs/${runId}`, undefined, headers)).status, 404);
    const seen = (await rest.call('GET', '/tasks', undefined, headers)).json.tasks as { task_id: string }[];
    assert.equal(
      seen.some((each) => each.task_id === taskId),
      status === 200,
    );
  }
  const headers = { 'fsched-tenant': 'acme.web' };
  const body = { function_name: 'f', priority: 7, start_by: 60, time_limit_seconds: 2 };
  const sentAtMs = Date.now();
  await rest.call('POST', '/submit', body, headers);
  const { tenant, priority, startByMs = 0, timeLimitMs } = rest.backend.submissions.at(-1) ?? {};
  assert.deepEqual([tenant, priority, timeLimitMs], ['acme.web', 7, 2000]);
  assert.ok(startByMs >= sentAtMs + 60_000 && startByMs <= Date.now() + 60_000);
  assert.equal((await rest.call('GET', '/tasks', undefined, { 'fsched-tenant': 'A' })).status, 400);
  const late = { function_name: 'f', start_by: '2001-01-01T00:00:00Z' };
  const refused = await rest.call('POST', '/submit', late, headers);
  assert.match(String(refused.json.message), /"start_by"/);
});

test('a tenant token cannot access other tenants or cluster-wide operations', async () => {
  await using rest = await startRest();
  rest.backend.bound = 'acme';
  const bearer = rest.backend.addToken('a-token-of-acme-0001', 'admin');
  const call = (method: string, path: string, tenant?: string) =>
    rest.call(method, path, undefined, { ...bearer, ...(tenant && { 'fsched-tenant': tenant }) });
  assert.equal((await call('GET', '/tasks')).status, 200);
  assert.equal((await call('GET', '/tasks', 'acme.web')).status, 200);
  assert.equal((await call('GET', '/tasks', 'other')).status, 403);
  const refused = await call('DELETE', '/tenants/acme');
  assert.deepEqual([refused.status, refused.json.code], [403, 'FORBIDDEN']);
  assert.match(String(refused.json.message), /cluster-wide.*tenant acme/);
  assert.equal((await call('DELETE', '/tasks/nothing')).status, 404);
});

test("a run's retry, label and memory options reach the master if valid, and are refused otherwise", async () => {
  await using rest = await startRest();
  const submit = (body: object) => rest.call('POST', '/submit', { function_name: 'f', ...body });
  await submit({ retries: 3, retry_on: [75, 'timeout'], requires: ['gpu=a100'], memory_bytes: 2 ** 30 });
  const { retry, requires, needs } = rest.backend.submissions.at(-1) ?? {};
  assert.deepEqual(retry, { times: 3, backoffMs: 1000, exits: [75], timeouts: true });
  assert.deepEqual([requires, needs], [['gpu=a100'], { memoryBytes: 2 ** 30 }]);
  await submit({ retries: 1, backoff_seconds: 0.5 });
  const plain = { times: 1, backoffMs: 500, exits: null, timeouts: false };
  assert.deepEqual(rest.backend.submissions.at(-1)?.retry, plain);
  const wrong = [
    { retries: 99 },
    { backoff_seconds: 1 },
    { retries: 1, retry_on: [0] },
    { requires: ['a b'] },
    { memory_bytes: 1 },
    { cpus: 0.001 },
  ];
  for (const body of wrong) assert.equal((await submit(body)).status, 400, JSON.stringify(body));
});

test("a node's warnings are withheld from a tenant's token, but not from an operator who acts for it", async (t) => {
  await using rest = await startRest();
  const health = {
    ...rest.backend.localHealth(),
    troubles: [
      { code: 'other', subject: { kind: 'node', tenant: null, name: 'a' }, details: 'secret' } as const,
    ],
  };
  t.mock.method(rest.backend, 'localHealth', () => health);
  const { mock } = t.mock.method(rest.backend, 'cluster');
  const seenWith = async (headers: Record<string, string>) => {
    const get = (path: string) => rest.call('GET', path, undefined, headers);
    mock.resetCalls();
    for (const path of ['/cluster', '/cluster/worker/list']) await get(path);
    const viewers = mock.calls.flatMap((call) => call.arguments);
    return [
      viewers,
      (await get('/healthz')).json.troubles,
      /^fsched_troubles (.*)/m.exec((await get('/metrics')).text)?.[1],
    ];
  };
  assert.deepEqual(await seenWith({ 'fsched-tenant': 'acme' }), [[null, null], ['secret'], '1']);
  rest.backend.bound = 'acme';
  assert.deepEqual(await seenWith(rest.backend.addToken('a'.repeat(32), 'read')), [
    ['acme', 'acme'],
    [],
    '0',
  ]);
});
