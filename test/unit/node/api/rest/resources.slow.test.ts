import assert from 'node:assert/strict';
import { request } from 'node:http';
import { PassThrough } from 'node:stream';
import { test } from 'node:test';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { aTask, NOW } from './fixtures.ts';
import { startRest, until } from './harness.ts';

test('tasks are listed newest first, fetching a task includes its profiles, and an unknown id gets 404', async () => {
  await using rest = await startRest();
  const list = await rest.call('GET', '/tasks');
  assert.deepEqual(
    (list.json.tasks as { task_id: string }[]).map((task) => task.task_id),
    ['t2', 't1'],
  );
  assert.deepEqual((list.json.tasks as unknown[])[1], {
    task_id: 't1',
    name: 'name of t1',
    file_name: 't1.py',
    sha256: '0'.repeat(64),
    size: 3,
    command: null,
    secrets: [],
    entry: null,
    environment: {},
    warm: 0,
    max_running: null,
    memory_bytes: null,
    cpus: 1,
    tenant: 'default',
    version: 1,
    created_at: '2025-01-31T12:00:00.000Z',
  });
  const one = await rest.call('GET', '/tasks/t1');
  const [profile] = one.json.profiles as { points: unknown[]; measured_at: string }[];
  assert.equal(profile?.measured_at, '2025-01-31T12:00:00.000Z');
  const spread_seconds = 0.001 * Math.SQRT2;
  const point = profile?.points[1] as { spread_seconds: number };
  assert.ok(Math.abs(point.spread_seconds - spread_seconds) < 1e-12);
  assert.deepEqual(
    { ...point, spread_seconds },
    {
      ways: 16,
      seconds: [0.014, 0.016],
      mean_seconds: 0.015,
      spread_seconds,
      bandwidth_bytes_per_second: null,
    },
  );
  assert.equal(one.json.drift, null);
  rest.backend.drift = {
    sinceMs: NOW,
    inputSize: 7,
    ways: 4,
    beforeSeconds: 1,
    afterSeconds: 2,
    message: 'benchmark it again',
  };
  assert.deepEqual((await rest.call('GET', '/tasks/t1')).json.drift, {
    since: '2025-01-31T12:00:00.000Z',
    input_size: 7,
    ways: 4,
    before_seconds: 1,
    after_seconds: 2,
    message: 'benchmark it again',
  });
  const missing = await rest.call('GET', '/tasks/nope');
  assert.equal(missing.status, 404);
  assert.deepEqual(Object.keys(missing.json), ['message', 'code']);
  assert.equal(missing.json.code, 'NOT_FOUND');
  assert.match(String(missing.json.message), /"nope".*GET \/tasks/);
  assert.equal((await rest.call('GET', `/tasks/${'x'.repeat(200)}`)).status, 400);
  assert.equal((await rest.call('GET', '/tasks/a%00b')).status, 400);
  assert.equal((await rest.call('GET', '/tasks/%zz')).status, 400);
  const long = await rest.call('GET', `/tasks/${'x'.repeat(600)}`);
  assert.deepEqual([long.status, long.json.message], [404, 'not found: the id in the path is too long']);
});

test('without a limit, the task list is complete', async () => {
  await using rest = await startRest();
  rest.backend.stateStore.tasks = Array.from({ length: 1001 }, (_, at) => aTask(`t${at}`, NOW + at));
  const { json } = await rest.call('GET', '/tasks');
  assert.deepEqual([(json.tasks as unknown[]).length, json.total, json.next], [1001, 1001, null]);
});

test('task pages continue correctly even if the last task of a page was deleted', async () => {
  await using rest = await startRest();
  const { stateStore } = rest.backend;
  stateStore.tasks = ['a', 'b', 'c', 'd', 'e'].map((id, at) => aTask(id, NOW + at));
  const read = async (query: string) => {
    const { json } = await rest.call('GET', `/tasks?limit=2${query}`);
    const ids = (json.tasks as { task_id: string }[]).map(({ task_id: id }) => id).join('');
    return { ids, total: json.total, next: json.next };
  };
  const first = await read('');
  assert.deepEqual([first.ids, first.total], ['ed', 5]);
  const second = await read(`&cursor=${first.next}`);
  assert.equal(second.ids, 'cb');
  stateStore.tasks = stateStore.tasks.filter(({ id }) => id !== 'b');
  assert.deepEqual(await read(`&cursor=${second.next}`), { ids: 'a', total: 4, next: null });
  assert.equal((await rest.call('GET', '/tasks?cursor=b')).status, 400);
});

test('the concurrency limit of a function can be set and removed', async () => {
  await using rest = await startRest();
  const put = async (max_running: unknown, id = 't1') => {
    const { status, json } = await rest.call('PUT', `/tasks/${id}/limits`, { max_running });
    return status === 200 ? json.max_running : status;
  };
  assert.deepEqual([await put(3), await put(null), await put(1, 'none')], [3, null, 404]);
  for (const wrong of [0, 1.5, 'many', undefined]) assert.equal(await put(wrong), 400);
  const { action, subject } = rest.backend.auditEvents[0] ?? {};
  assert.deepEqual([action, subject], ['PUT /tasks/:task_id/limits', 't1']);
});

test('deleting a task with unfinished runs needs force, and deletion is audited', async () => {
  await using rest = await startRest();
  const left = () => rest.backend.stateStore.tasks.map(({ id }) => id);
  const refused = await rest.call('DELETE', '/tasks/t1');
  assert.deepEqual([refused.status, refused.json.code, left()], [409, 'CONFLICT', ['t1', 't2']]);
  assert.equal((await rest.call('DELETE', '/tasks/t1?force=false')).status, 409);
  assert.equal((await rest.call('DELETE', '/tasks/t1?force=yes')).status, 400);
  const forced = await rest.call('DELETE', '/tasks/t1?force=true');
  assert.deepEqual(forced.json, {
    task_id: 't1',
    name: 'name of t1',
    version: 1,
    newest_version: null,
    cancelled_runs: ['q1'],
  });
  assert.deepEqual((await rest.call('DELETE', '/tasks/t2')).json.cancelled_runs, []);
  assert.deepEqual([(await rest.call('DELETE', '/tasks/t2')).status, left()], [404, []]);
  const { action, subject } = rest.backend.auditEvents[0] ?? {};
  assert.deepEqual([action, subject], ['DELETE /tasks/:task_id', 't1']);
});

test('the run list applies its filters', async () => {
  await using rest = await startRest();
  const reply = await rest.call('GET', '/runs?state=queued&task_id=t1&limit=7');
  assert.equal(reply.status, 200);
  assert.deepEqual(rest.backend.lastFilter, {
    state: 'queued',
    taskId: 't1',
    limit: 7,
    after: null,
    within: null,
  });
  assert.deepEqual((reply.json.runs as unknown[])[1], {
    run_id: 'q1',
    function_name: null,
    task_id: 't1',
    purpose: 'run',
    mode: 'BENCHMARKED',
    state: 'queued',
    command: 'python3',
    input_size: 1024,
    time_limit_seconds: 60,
    node: null,
    domain: null,
    ways: 6,
    choice: null,
    best_effort: false,
    measure: null,
    measurement: null,
    secrets: [],
    tenant: 'default',
    priority: 0,
    start_by: null,
    finish_by: null,
    requires: [],
    prefers: [],
    spread: false,
    memory_bytes: null,
    cpus: 1,
    retried: 0,
    attempts: 0,
    created_at: '2025-01-31T12:00:00.000Z',
    assigned_at: null,
    started_at: null,
    finished_at: null,
    error: null,
  });
  await rest.call('GET', '/runs');
  assert.deepEqual(rest.backend.lastFilter, {
    state: null,
    taskId: null,
    limit: 100,
    after: null,
    within: null,
  });
  for (const query of [
    'cursor=q1',
    'state=asleep',
    'limit=0',
    'limit=1001',
    'limit=x',
    'limit=1.5',
    'task_id=',
    'state=queued&state=lost',
  ]) {
    const bad = await rest.call('GET', `/runs?${query}`);
    assert.equal(bad.status, 400, query);
  }
});

test('the next page of runs starts where the previous one ended', async () => {
  await using rest = await startRest();
  const { json } = await rest.call('GET', '/runs');
  assert.equal((await rest.call('GET', `/runs?cursor=${json.next}`)).status, 200);
  assert.deepEqual(rest.backend.lastFilter?.after, { id: 'q1', createdAtMs: NOW });
});

test('a run has its result once it has ended', async () => {
  await using rest = await startRest();
  const done = await rest.call('GET', '/runs/r1');
  assert.equal((done.json.result as { cos: number }).cos, 4);
  assert.equal(done.json.run_id, 'r1');
  const queued = await rest.call('GET', '/runs/q1');
  assert.deepEqual([queued.status, queued.json.result], [200, null]);
  assert.equal((await rest.call('GET', '/runs/nope')).status, 404);
});

test('cancelling a run returns the run, or fails with 404 or 409', async () => {
  await using rest = await startRest();
  const reply = await rest.call('DELETE', '/runs/q1');
  assert.deepEqual([reply.status, reply.json.state], [200, 'cancelled']);
  assert.equal((await rest.call('DELETE', '/runs/nope')).status, 404);
  const ended = await rest.call('DELETE', '/runs/r1');
  assert.deepEqual([ended.status, ended.json.code], [409, 'CONFLICT']);
});

test('output is returned byte for byte, and unknown runs and streams are refused', async () => {
  await using rest = await startRest();
  const asked: unknown[] = [];
  const original = rest.backend.onOutput;
  rest.backend.onOutput = (id, stream, options) => {
    asked.push([id, stream, options.follow]);
    return original(id, stream, options);
  };
  const response = await fetch(`${rest.url}/runs/r1/output?stream=stderr`);
  assert.equal(response.headers.get('content-type'), 'application/octet-stream');
  assert.equal(response.headers.get('x-content-type-options'), 'nosniff');
  assert.deepEqual([...new Uint8Array(await response.arrayBuffer())], [0, 255, 10]);
  assert.deepEqual(asked, [['r1', 'stderr', false]]);
  assert.equal((await rest.call('GET', '/runs/nope/output')).status, 404);
  assert.equal((await rest.call('GET', '/runs/r1/output?stream=stdin')).status, 400);
  assert.equal((await rest.call('GET', '/runs/r1/output?follow=maybe')).status, 400);
});

test("following a run's output sends the headers at once, streams the bytes, and ends when the run ends", async () => {
  await using rest = await startRest();
  const program = new PassThrough();
  rest.backend.onOutput = async () => succeed(program);
  const response = await fetch(`${rest.url}/runs/r1/output?follow=true`);
  const reader = (response.body as ReadableStream<Uint8Array>).getReader();
  program.write('one');
  assert.equal(Buffer.from((await reader.read()).value ?? []).toString(), 'one');
  program.write('two');
  assert.equal(Buffer.from((await reader.read()).value ?? []).toString(), 'two');
  program.end();
  assert.equal((await reader.read()).done, true);
});

test('a client that stops following output aborts the backend request and destroys its stream', async () => {
  await using rest = await startRest();
  const program = new PassThrough();
  rest.backend.onOutput = async () => succeed(program);
  const call = request(`${rest.url}/runs/r1/output?follow=true`, { agent: false });
  call.on('error', () => {});
  call.on('response', () => call.destroy());
  call.end();
  await until(() => rest.backend.aborted.includes('output') && program.destroyed, 'abort');
});

test('workers can be added, listed, inspected and removed', async () => {
  await using rest = await startRest();
  const added = await rest.call('POST', '/cluster/worker/add', { host: '192.168.1.10' });
  assert.equal(added.status, 200);
  assert.equal(added.text, '{"message":"worker node successfully added"}');
  for (const body of [undefined, {}, { host: '' }, { host: 5 }, { host: 'a b' }, { host: 'a\nb' }]) {
    const reply = await rest.call('POST', '/cluster/worker/add', body);
    assert.equal(reply.status, 400, JSON.stringify(body));
    assert.match(String(reply.json.message), /host/);
  }
  rest.backend.addAnswer = fail({ code: 'WORKER_UNRESPONSIVE', message: 'Nothing answers at x; start it.' });
  const silent = await rest.call('POST', '/cluster/worker/add', { host: 'x' });
  assert.equal(silent.status, 500);
  assert.deepEqual(silent.json, { message: 'Nothing answers at x; start it.', code: 'WORKER_UNRESPONSIVE' });

  const list = await rest.call('GET', '/cluster/workers');
  assert.equal(
    list.text,
    '{"workers":[{"id":"node-a","host":"10.0.0.1"},{"id":"node-b","host":"10.0.0.2"}]}',
  );
  const information = await rest.call('GET', '/cluster/worker/list');
  assert.deepEqual(information.json['node-a'], {
    id: 'node-a',
    name: 'name-node-a',
    host: '10.0.0.1',
    addresses: ['/ip4/10.0.0.1/tcp/8300'],
    may_vote: true,
    joined_by: null,
    role: 'master',
    alive: true,
    drained: false,
    runs: 0,
    lag: null,
    last_heard_seconds: 0.25,
    joined_at: '2025-01-31T12:00:00.000Z',
    version: '0.1.0',
    cpus: 2,
    feature_level: 1,
    cpu_model: 'Fake CPU',
    memory_bytes: 8e9,
    free_memory_bytes: 4e9,
    load: 0.5,
    enforcement: 'unenforced',
    profilers: ['cachegrind', 'wallclock'],
    takes_runs: true,
    troubles: [],
    labels: [],
    ways: 16,
    free_ways: 12,
    total_cache: 16,
    free_cache: 12,
    llc: [
      {
        id: 0,
        cpus: [0, 1],
        ways: 16,
        free_ways: 12,
        way_bytes: 1 << 20,
        masks: { reserve: 0xc000, foreign: 0, io: 0, pool: 0 },
        occupancy_bytes: 4096,
        min_ways: 1,
        pool_bandwidth_percent: 50,
        runs: [
          {
            run_id: 'r1',
            attempt: 1,
            domain: 0,
            ways: 4,
            sensitive: true,
            hold: 'partition',
            mask: 15,
            occupancy_bytes: 4096,
          },
        ],
      },
    ],
  });
  const silentNode = information.json['node-b'] as Record<string, unknown>;
  assert.deepEqual(
    [silentNode.alive, silentNode.cpus, silentNode.ways, silentNode.llc],
    [false, null, null, []],
  );

  assert.equal((await rest.call('DELETE', '/cluster/workers/node-b')).status, 200);
  rest.backend.removeAnswer = fail({ code: 'NOT_FOUND', message: 'no such member' });
  assert.equal((await rest.call('DELETE', '/cluster/workers/node-z')).status, 404);
  rest.backend.removeAnswer = fail({ code: 'CONFLICT', message: 'the last voter' });
  assert.equal((await rest.call('DELETE', '/cluster/workers/node-a')).status, 409);
});

test('workers can be drained and undrained, and the leadership transferred', async () => {
  await using rest = await startRest();
  for (const drained of [true, false]) {
    const reply = await rest.call('POST', '/cluster/workers/node-b/drain', { drained });
    assert.deepEqual([reply.status, reply.json], [200, { id: 'node-b', drained }]);
  }
  assert.deepEqual(rest.backend.drains, [
    ['node-b', true],
    ['node-b', false],
  ]);
  assert.equal((await rest.call('POST', '/cluster/workers/x/drain', { drained: true })).status, 404);
  assert.equal((await rest.call('POST', '/cluster/workers/node-b/drain', {})).status, 400);
  const begun = await rest.call('POST', '/cluster/master/transfer', { to: 'node-b' });
  assert.deepEqual([begun.status, begun.json], [202, { to: 'node-b', term: 3 }]);
  assert.equal((await rest.call('POST', '/cluster/master/transfer', { to: 'node-a' })).status, 409);
});

test('changing the log level of a member reaches the backend and is audited', async () => {
  await using rest = await startRest();
  const path = '/cluster/workers/node-b/log-level';
  const reply = await rest.call('PUT', path, { level: 'debug' });
  assert.deepEqual([reply.status, reply.json], [200, { id: 'node-b', level: 'debug' }]);
  assert.equal((await rest.call('PUT', path, { level: 'loud' })).status, 400);
  assert.deepEqual(rest.backend.logLevels, [['node-b', 'debug']]);
  assert.deepEqual(
    rest.backend.auditEvents.map(({ action, subject }) => [action, subject]),
    [['PUT /cluster/workers/:id/log-level', 'node-b: debug']],
  );
  assert.equal((await rest.call('PUT', '/cluster/workers/x/log-level', { level: 'info' })).status, 404);
});

test("the API reports the cluster state and the predictor's generosity setting", async () => {
  await using rest = await startRest();
  const { json } = await rest.call('GET', '/cluster');
  const { members, ...rest_ } = json;
  assert.equal((members as unknown[]).length, 2);
  assert.deepEqual(rest_, {
    cluster_id: 'c0ffee',
    term: 3,
    master: 'node-a',
    voters: ['node-a'],
    learners: ['node-b'],
    commit_index: 42,
    applied_index: 41,
    last_index: 43,
    feature_level: 1,
    health: { state: 'degraded', reasons: ['node-b is away: start it'] },
    versions: { members: 2, tasks: 1, profiles: 1, runs: 4, models: 3, observations: 5 },
    queued: 1,
    running: 2,
  });
  assert.equal((await rest.call('GET', '/scheduler/generosity')).text, '{"generosity":-0.1}');
});

test('unknown paths get 404 and wrong methods get 405', async () => {
  await using rest = await startRest();
  const unknown = await rest.call('GET', '/nope?x=1');
  assert.equal(unknown.status, 404);
  assert.match(String(unknown.json.message), /GET \/nope; GET \/openapi\.json/);
  const wrong = await rest.call('PUT', '/runs/r1', { a: 1 });
  assert.equal(wrong.status, 405);
  assert.equal(wrong.headers.allow, 'DELETE, GET, HEAD');
  assert.equal((await rest.call('GET', '/controller/task/run')).status, 405);
  assert.equal((await rest.call('POST', '/nope', '<x/>', { 'content-type': 'text/xml' })).status, 404);
});

test('endpoints that each node serves itself, such as /healthz, respond at once when there is no master', async () => {
  await using rest = await startRest();
  rest.backend.leader = null;
  rest.backend.authorityNow = { kind: 'none', reason: 'An election is going on.', retryAfterSeconds: 2 };
  const health = await rest.call('GET', '/healthz');
  assert.equal(health.status, 200);
  assert.deepEqual(health.json, {
    status: 'no_master',
    message: 'there is no master now: an election is in progress, or a majority of the voters is down',
    id: 'node-a',
    name: 'alpha',
    version: '9.9.9',
    role: 'voter',
    term: 3,
    master: null,
    enforcement: 'unenforced',
    troubles: [],
    disk: null,
    uptime_seconds: 12.5,
  });
  rest.backend.removed = 'removed; start anew';
  const removed = (await rest.call('GET', '/healthz')).json;
  assert.deepEqual([removed.status, removed.message], ['removed', 'removed; start anew']);
  rest.backend.removed = null;
  rest.backend.room = { directory: '/d', freeBytes: 1, reserveBytes: 2, isLow: true };
  rest.backend.troubles = [
    { code: 'disk-low', subject: { kind: 'node', tenant: null, name: 'a' }, details: 'the disk is full' },
  ];
  const full = (await rest.call('GET', '/healthz')).json;
  assert.deepEqual(
    [full.status, full.message, full.troubles, full.disk],
    ['disk_full', 'the disk is full', ['the disk is full'], { free_bytes: 1, reserve_bytes: 2 }],
  );
  assert.equal((await rest.call('HEAD', '/healthz')).status, 200);
  assert.equal((await rest.call('GET', '/openapi.json')).status, 200);
  const index = await rest.call('GET', '/');
  for (const link of Object.values(index.json.links as Record<string, string>)) {
    assert.notEqual((await rest.call('GET', link)).status, 404, link);
  }
  const refused = await rest.call('GET', '/tasks');
  assert.equal(refused.status, 503);
  assert.equal(refused.headers['retry-after'], '2');
  assert.deepEqual(refused.json, { message: 'An election is going on.', code: 'NO_MASTER' });
});
