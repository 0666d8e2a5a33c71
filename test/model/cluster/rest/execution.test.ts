/** The routes of the original API that run and benchmark a task. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type ApiFailure, fail, succeed } from '../../../../protocols/schema/outcome.ts';
import { aProfile } from '../../../unit/node/api/rest/fixtures.ts';
import type { Body } from '../caller.ts';
import { runOf, SLEEPER } from '../features/steps.ts';
import { askedOf, column, RUN, shareScene } from './scene.ts';

const BENCHMARK = '/controller/task/benchmark';
const shared = shareScene();

const bodyFor = (task_id: string) => ({ command: 'node', task_id, input_size: 1024 });

test('running a task that was never benchmarked returns the exact message of the original API', async () => {
  const { api, task_id } = await shared();
  const reply = await api.request('POST', RUN, bodyFor(task_id));
  assert.equal(reply.status, 200);
  assert.equal(reply.headers['fsched-mode'], 'INOP');
  assert.equal(
    reply.text,
    '{"message":"Task is not yet ready for execution. Try benchmarking it with a specific input size"}',
  );
});

test('a benchmark response matches the original API exactly, and a run then reports its scheduling mode', async (t) => {
  const { api, master } = await shared();
  const body = bodyFor(await api.upload('measured', SLEEPER));
  const { status, text } = await api.request('POST', BENCHMARK, { ...body, profiler: 'wallclock' });
  assert.equal(status, 200);
  assert.match(
    text,
    /^\{"message":"Benchmarking was successful and task is ready for execution","exec_time":\{"input_size":1024,"time":"1\.\d+s"\}\}$/,
  );
  const run = t.mock.method(master.runs, 'run');
  const reply = await api.request('POST', RUN, body);
  assert.equal(reply.headers['fsched-mode'], 'BENCHMARKED');
  assert.deepEqual(Object.keys(reply.json), ['result', 'mode']);
  assert.partialDeepStrictEqual(reply.json, {
    mode: 'BENCHMARKED',
    result: { stdout: 'node-1\n', exit_status: 0 },
  });
  const { idempotencyKey, ...request } = askedOf(run)[0] ?? assert.fail();
  assert.match(String(idempotencyKey), /^[0-9a-f]{32}$/);
  assert.deepEqual(request, {
    within: null,
    taskId: body.task_id,
    command: 'node',
    inputSize: 1024,
    timeLimitMs: null,
    secrets: [],
    maxSlowdown: null,
  });
});

test('Prefer: respond-async returns the run id once the requested wait has passed', async () => {
  const { node, api } = await shared();
  const body = { ...bodyFor(await api.upload('slow', SLEEPER)), input_size: 20_000, unmeasured: true };
  const run = async (prefer: string) => {
    const beganMs = node.time.monotonicMs();
    const reply = await api.request('POST', RUN, body, { prefer });
    return { ...reply, seconds: Math.round((node.time.monotonicMs() - beganMs) / 1000) };
  };
  const reply = await run('respond-async, wait=5');
  const location = `/runs/${reply.json.run_id}`;
  assert.partialDeepStrictEqual(reply, {
    status: 202,
    seconds: 5,
    headers: { location, 'preference-applied': 'respond-async' },
  });
  assert.deepEqual(reply.json, { run_id: reply.json.run_id, status_url: location, state: 'running' });
  assert.partialDeepStrictEqual(await run('respond-async'), { status: 202, seconds: 0 });
  assert.partialDeepStrictEqual(await run('wait=5'), {
    status: 200,
    json: { result: { state: 'succeeded' } },
  });
});

test('a run inherits the trace context of its request', async (t) => {
  const { api, master, task_id } = await shared();
  const run = t.mock.method(master.runs, 'run');
  const submit = t.mock.method(master.runs, 'submit');
  const traceparent = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01';
  await api.ok('POST', RUN, bodyFor(task_id), { traceparent });
  for (const sent of [traceparent, 'nonsense'])
    await api.ok('POST', '/submit', runOf('f'), { traceparent: sent });
  assert.deepEqual(column(askedOf(run), 'traceparent'), [traceparent]);
  assert.deepEqual(column(askedOf(submit), 'traceparent'), [traceparent, undefined]);
});

test('a benchmark takes a profiler and a limit on executions, which default to auto and none', async (t) => {
  const { api, master, task_id } = await shared();
  const benchmark = t.mock.method(master.benchmarks, 'benchmark', async () => succeed(aProfile(task_id, 1)));
  const post = (fields: object) => api.request('POST', BENCHMARK, { ...bodyFor(task_id), ...fields });
  const profilers = ['auto', 'resctrl', 'cachegrind', 'wallclock'];
  for (const profiler of [...profilers, undefined]) assert.equal((await post({ profiler })).status, 200);
  assert.deepEqual(column(askedOf(benchmark), 'profiler'), [...profilers, 'auto']);
  const refused = await post({ profiler: 'perf' });
  assert.equal(refused.status, 400);
  assert.match(refused.json.message, /"profiler".*auto.*resctrl.*cachegrind.*wallclock/);
  benchmark.mock.resetCalls();
  for (const executions of [2, 48, undefined]) assert.equal((await post({ executions })).status, 200);
  assert.deepEqual(column(askedOf(benchmark), 'executions'), [2, 48, null]);
  for (const executions of [1, 49, 2.5, 'few']) assert.equal((await post({ executions })).status, 400);
});

test('run and submit accept a max_slowdown from 1 to 100', async (t) => {
  const { api, master, task_id } = await shared();
  for (const [path, body, method] of [
    [RUN, bodyFor(task_id), 'run'],
    ['/submit', runOf('f'), 'submit'],
  ] as const) {
    const service = t.mock.method(master.runs, method);
    for (const max_slowdown of [1, 1.2, 100]) await api.ok('POST', path, { ...body, max_slowdown });
    for (const max_slowdown of [0.99, 100.1, '1.1', null, -1]) {
      const refused = await api.request('POST', path, { ...body, max_slowdown });
      assert.equal(refused.status, 400, String(max_slowdown));
      assert.match(refused.json.message, /"max_slowdown"\D*1\D+100\b/);
    }
    assert.deepEqual(
      service.mock.calls.map((call) => call.arguments[0].maxSlowdown),
      [1, 1.2, 100],
    );
  }
});

const body = bodyFor('t1');
const bad: readonly [string, Body, RegExp][] = [
  ['no body', undefined, /missing in the body: command, task_id, input_size$/],
  ['no keys', {}, /missing in the body: command, task_id, input_size$/],
  ['one key missing', { command: 'x', input_size: 1 }, /missing in the body: task_id$/],
  ['an array', [], /JSON object/],
  ['null', 'null', /missing|JSON object/],
  ['a string', '"text"', /JSON object/],
  ['not JSON', '{"command": ', /not valid JSON/],
  ['negative size', { ...body, input_size: -1 }, /"input_size"\D*0\b/],
  ['fraction', { ...body, input_size: 1.5 }, /"input_size"/],
  ['huge size', { ...body, input_size: 2 ** 53 }, /"input_size"/],
  ['huge size as digits', { ...body, input_size: '9999999999999999' }, /"input_size"/],
  ['size as text', { ...body, input_size: 'many' }, /"input_size"/],
  ['negative size as text', { ...body, input_size: '-4' }, /"input_size"/],
  ['size null', { ...body, input_size: null }, /"input_size"/],
  ['size boolean', { ...body, input_size: true }, /"input_size"/],
  ['command empty', { ...body, command: '' }, /"command"\D*1\D+4096 bytes/],
  ['command blank', { ...body, command: '   ' }, /"command"/],
  ['command a number', { ...body, command: 7 }, /"command"/],
  ['command with a new line', { ...body, command: 'a\nb' }, /"command".*control characters/],
  ['command with NUL', { ...body, command: 'a\u0000b' }, /"command"/],
  ['command with C1', { ...body, command: 'a\u0085b' }, /"command"/],
  ['command too long', { ...body, command: 'x'.repeat(4097) }, /"command"/],
  ['command too long in bytes', { ...body, command: 'ä'.repeat(2049) }, /"command"/],
  ['task id a number', { ...body, task_id: 3 }, /"task_id"/],
  ['task id empty', { ...body, task_id: '' }, /"task_id"/],
  ['task id too long', { ...body, task_id: 'x'.repeat(129) }, /"task_id"/],
  ['time limit zero', { ...body, time_limit_seconds: 0 }, /"time_limit_seconds".*seconds/],
  ['time limit text', { ...body, time_limit_seconds: '5' }, /"time_limit_seconds"/],
  ['time limit too long', { ...body, time_limit_seconds: 1e9 }, /"time_limit_seconds"/],
];

test('invalid input is refused with an explanation, and never reaches a service', async (t) => {
  const { api, master } = await shared();
  const run = t.mock.method(master.runs, 'run');
  const benchmark = t.mock.method(master.benchmarks, 'benchmark');
  for (const path of [RUN, BENCHMARK]) {
    for (const [what, input, message] of bad) {
      const reply = await api.request('POST', path, input);
      assert.equal(reply.status, 400, `${what}: ${reply.text}`);
      assert.equal(reply.json.code, 'BAD_REQUEST', what);
      assert.match(reply.json.message, message, what);
      assert.deepEqual(Object.keys(reply.json), ['message', 'code'], what);
    }
    await api.request('POST', path, body);
  }
  assert.deepEqual(
    column([...askedOf(run), ...askedOf(benchmark)], 'taskId'),
    ['t1', 't1'],
    'only the valid requests',
  );
});

const refusals: readonly [ApiFailure['code'], number][] = [
  ['BAD_REQUEST', 400],
  ['NOT_FOUND', 404],
  ['CONFLICT', 409],
  ['TOO_LARGE', 413],
  ['UNPROCESSABLE', 422],
  ['QUEUE_FULL', 429],
  ['WORKER_UNRESPONSIVE', 500],
  ['NO_MASTER', 503],
  ['UNAVAILABLE', 503],
];

test('each failure of a service maps to its status, with Retry-After if a retry can help', async (t) => {
  const { api, master } = await shared();
  const { mock } = t.mock.method(master.runs, 'run');
  for (const [code, status] of refusals) {
    mock.mockImplementation(async () =>
      fail({ code, message: `because of ${code}`, retryAfterSeconds: 2.2 }),
    );
    const reply = await api.request('POST', RUN, body);
    assert.equal(reply.status, status);
    assert.deepEqual(reply.json, { message: `because of ${code}`, code });
    assert.equal(reply.headers['retry-after'], status === 429 || status === 503 ? '3' : undefined);
  }
});

test('an exception in a service gives a 500 that reveals no details', async (t) => {
  const { api, master } = await shared();
  t.mock.method(master.runs, 'run', () => Promise.reject(new Error('secret path /var/lib/x')));
  const reply = await api.request('POST', RUN, body);
  assert.equal(reply.status, 500);
  assert.equal(reply.json.code, 'INTERNAL');
  assert.doesNotMatch(reply.text, /secret/);
});

test('the Idempotency-Key header is validated and passed to the service', async (t) => {
  const { api, master, task_id } = await shared();
  const run = t.mock.method(master.runs, 'run');
  const key = `a key ~${'x'.repeat(248)}`;
  assert.equal((await api.request('POST', RUN, bodyFor(task_id), { 'idempotency-key': key })).status, 200);
  assert.equal(askedOf(run)[0]?.idempotencyKey, key);
  for (const wrong of ['', 'x'.repeat(256), 'caf\u00e9']) {
    const reply = await api.request('POST', RUN, body, { 'idempotency-key': wrong });
    assert.equal(reply.status, 400, wrong);
    assert.match(String(reply.json.message), /Idempotency-Key/);
  }
});
