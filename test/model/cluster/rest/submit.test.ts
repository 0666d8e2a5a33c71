/** What POST /submit and POST /runs/batch ask of the master, and what they respond. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type ApiFailure, fail, succeed } from '../../../../protocols/schema/outcome.ts';
import { queuedRun } from '../../../unit/node/api/rest/fixtures.ts';
import { runOf, SLEEPER } from '../features/steps.ts';
import { askedOf, column, shareScene } from './scene.ts';

const shared = shareScene();

test('submit returns 202 with the location of the run', async (t) => {
  const { node, api, master } = await shared();
  const submit = t.mock.method(master.runs, 'submit');
  const reply = await api.request(
    'POST',
    '/submit',
    '{"function_name": "f", "parameters": {"arg1": "value1"}}',
  );
  const { spec } = node.parts.stateStore.activeRuns()[0] ?? assert.fail();
  const status_url = `/runs/${spec.id}`;
  assert.partialDeepStrictEqual(reply, { status: 202, headers: { location: status_url } });
  assert.deepEqual(reply.json, { run_id: spec.id, status_url, state: 'assigned' });
  const { idempotencyKey, ...request } = askedOf(submit)[0] ?? assert.fail();
  // The node adds an idempotency key, so that the request can be resent if the node loses the leadership.
  assert.match(String(idempotencyKey), /^[0-9a-f]{32}$/);
  assert.deepEqual(request, {
    tenant: 'default',
    timeLimitMs: null,
    functionName: 'f',
    parameters: '{"arg1": "value1"}',
    secrets: [],
    maxSlowdown: null,
    asyncEvent: {},
  });
});

test('submit with wait returns 200 and the run if the run finishes in time, and 202 otherwise', async (t) => {
  const { node, api } = await shared();
  const submit = (ms: number) => api.request('POST', '/submit?wait=1.5', runOf('f', ms));
  assert.partialDeepStrictEqual(await submit(1200), {
    status: 200,
    json: { state: 'succeeded', result: { stdout: 'node-1\n' } },
  });
  assert.equal((await submit(1800)).status, 202);
  // The run is committed, so its id is more useful to the client than an error.
  t.mock.method(node.parts.watch, 'finished', async () => fail({ code: 'NO_MASTER', message: 'lost' }));
  assert.equal((await submit(1)).status, 202);
});

test('a request can enable speculative execution', async (t) => {
  const { api, master, task_id } = await shared();
  const submit = t.mock.method(master.runs, 'submit');
  const asked = { function_name: 'f' };
  const service = t.mock.method(master.runs, 'run');
  const run = { command: 'node', task_id, input_size: 1 };
  for (const race of [true, false, undefined]) {
    assert.equal((await api.request('POST', '/submit', { ...asked, race })).status, 202);
    assert.equal((await api.request('POST', '/runs/batch', { runs: [{ ...asked, race }] })).status, 202);
    assert.equal((await api.request('POST', '/controller/task/run', { ...run, race })).status, 200);
  }
  const wishes = [true, true, undefined, undefined, undefined, undefined];
  assert.deepEqual(
    askedOf(submit).map(({ race }) => race),
    wishes,
  );
  assert.deepEqual(column(askedOf(service), 'race'), [true, undefined, undefined]);
  assert.equal((await api.request('POST', '/submit', { ...asked, race: 'yes' })).status, 400);
});

test('a batch of runs is submitted in order, and a retry with the same idempotency key creates no duplicates', async () => {
  const { node, api } = await shared();
  const sizes = Array.from({ length: 70 }, (_, index) => index);
  const runs = sizes.map((size) => runOf('f', size));
  const batch = async (headers = {}) =>
    column((await api.ok('POST', '/runs/batch', { runs }, headers)).runs, 'run_id');
  const first = await batch({ 'idempotency-key': 'a' });
  const stored = [...node.parts.stateStore.runs()].slice(-70).map(({ spec }) => spec);
  assert.deepEqual(column(stored, 'id'), first);
  assert.deepEqual(column(stored, 'inputSize'), sizes);
  assert.deepEqual(await batch({ 'idempotency-key': 'a' }), first);
  assert.equal(
    new Set([...first, ...(await batch({ 'idempotency-key': 'b' })), ...(await batch())]).size,
    210,
  );
});

test('a full queue or unknown function fails only the affected runs of a batch, but a lost master fails the batch', async (t) => {
  const { api, master } = await shared();
  const { mock } = t.mock.method(master.runs, 'submit');
  const runs = Array.from({ length: 100 }, () => ({ function_name: 'f' }));
  const batch = async (refusal: (count: number) => ApiFailure | null) => {
    let count = 0;
    mock.mockImplementation(async () => {
      const error = refusal(count++);
      return error ? fail(error) : succeed(queuedRun('q'));
    });
    const reply = await api.request('POST', '/runs/batch', { runs });
    const answers = (reply.json.runs ?? []) as { run_id?: string; code?: string }[];
    return { ...reply, count, made: answers.filter(({ run_id }) => run_id !== undefined).length, answers };
  };
  const full = await batch((count) => (count < 40 ? null : { code: 'QUEUE_FULL', message: 'full' }));
  assert.deepEqual(
    [full.status, full.made, full.answers.length, full.answers.at(-1)?.code],
    [202, 40, 100, 'QUEUE_FULL'],
  );
  assert.ok(full.count < 100, 'the rest is not tried');
  const unknown = await batch((count) => (count === 3 ? { code: 'NOT_FOUND', message: 'no f' } : null));
  assert.deepEqual([unknown.made, unknown.answers[3]?.code], [99, 'NOT_FOUND']);
  const lost = await batch((count) => (count < 50 ? null : { code: 'NO_MASTER', message: 'gone' }));
  assert.deepEqual([lost.status, lost.json.code], [503, 'NO_MASTER']);
  for (const body of [
    {},
    { runs: [] },
    { runs: [{}] },
    { runs: Array.from({ length: 10_001 }, () => runs[0]) },
  ])
    assert.equal((await api.request('POST', '/runs/batch', body)).status, 400);
});

test('a batch that gets 400 creates no runs, and the error names the item', async (t) => {
  const { api, master } = await shared();
  const submit = t.mock.method(master.runs, 'submit');
  const valid = Array.from({ length: 40 }, () => ({ function_name: 'f' }));
  for (const flaw of [
    { start_by: '1970-01-01T00:00:00Z' },
    { backoff_seconds: 1 },
    { after_outputs: true },
  ]) {
    const reply = await api.request('POST', '/runs/batch', {
      runs: [...valid, { function_name: 'f', ...flaw }],
    });
    assert.deepEqual([reply.status, askedOf(submit).length], [400, 0]);
    assert.match(reply.text, /runs\[40\]/);
  }
});

test('submit takes any JSON value as parameters, or none', async (t) => {
  const { api, master } = await shared();
  const submit = t.mock.method(master.runs, 'submit');
  for (const parameters of [null, 0, 'text', [1], { __proto__: null, a: 1 }]) {
    assert.equal((await api.request('POST', '/submit', { function_name: 'f', parameters })).status, 202);
    assert.equal(askedOf(submit).at(-1)?.parameters, JSON.stringify(parameters));
  }
  await api.request('POST', '/submit', { function_name: 'f' });
  assert.equal(askedOf(submit).at(-1)?.parameters, null);
});

test('parameters are passed on byte for byte', async (t) => {
  const { api, master } = await shared();
  const submit = t.mock.method(master.runs, 'submit');
  const deep = `${'['.repeat(100_000)}${']'.repeat(100_000)}`;
  const texts = [
    '{"id": 9007199254740993, "x": 1.0,\n\t"a": 1e400, "a": -0.0 }',
    '"\\u00e4 ä \\/ \\"}, \\ud800"',
    '[ {"parameters": 1}, "]" ]',
    '1.50',
    deep,
  ];
  for (const text of texts) {
    const body = ` { "parameters" : 1, "function_name":"f", "p\\u0061rameters" :\t${text} , "secrets": {"parameters": "Mg=="}} `;
    assert.equal((await api.request('POST', '/submit', body)).status, 202, body.slice(0, 200));
    assert.equal(askedOf(submit).at(-1)?.parameters, text);
  }
  submit.mock.resetCalls();
  const runs = texts.map((text) => `{"function_name":"f","parameters":${text}}`);
  const batch = `{"runs": 1, "runs": [ ${runs.join(' ,\n')}, {"function_name":"f"} ]}`;
  assert.equal((await api.request('POST', '/runs/batch', batch)).status, 202);
  assert.deepEqual(
    askedOf(submit).map(({ parameters }) => parameters),
    [...texts, null],
  );
});

test('a request with an unknown key is refused with the name of the key, and changes nothing', async (t) => {
  const { api, master } = await shared();
  const submit = t.mock.method(master.runs, 'submit');
  const body = { function_name: 'f', colour: 1 };
  const cases = [
    ['POST', '/runs/batch', { runs: [{ function_name: 'f' }, body] }, /"colour" in the body/],
    ['GET', '/audit?foo=1', undefined, /"foo" in the query; .*limit, /],
  ] as const;
  for (const [method, path, sent, message] of cases) {
    const { status, json } = await api.request(method, path, sent);
    assert.equal(status, 400);
    assert.match(String(json.message), message);
  }
  assert.deepEqual(askedOf(submit), []);
});

test('an invalid request to submit a run is refused', async (t) => {
  const { api, master } = await shared();
  const submit = t.mock.method(master.runs, 'submit');
  const cases: readonly [string, object, RegExp][] = [
    ['/submit', {}, /missing in the body: function_name/],
    ['/submit', { function_name: '' }, /"function_name"/],
    ['/submit', { function_name: 5 }, /"function_name"/],
    ['/submit', { function_name: 'a\u0007' }, /"function_name"/],
    ['/submit?wait=-1', { function_name: 'f' }, /"wait"\D*0\D+3600\b/],
    ['/submit?wait=3601', { function_name: 'f' }, /"wait"/],
    ['/submit?wait=soon', { function_name: 'f' }, /"wait"/],
    ['/submit?wait=', { function_name: 'f' }, /"wait"/],
    ['/submit?wait=1&wait=2', { function_name: 'f' }, /"wait"/],
  ];
  for (const [path, input, message] of cases) {
    const reply = await api.request('POST', path, input);
    assert.equal(reply.status, 400, `${path}: ${reply.text}`);
    assert.match(String(reply.json.message), message);
  }
  assert.deepEqual(askedOf(submit), []);
  assert.equal((await api.request('POST', '/submit', { function_name: 'none' })).status, 404);
});

test("only the original Fsched's routes accept unknown request keys with a warning", async (t) => {
  const { api, master } = await shared();
  const submit = t.mock.method(master.runs, 'submit');
  const { status, json, headers } = await api.request('POST', '/submit?wate=1', {
    function_name: 'f',
    色: 1,
  });
  assert.equal(status, 202);
  assert.equal(askedOf(submit).length, 1);
  assert.deepEqual(json.warnings, [
    'ignored unknown key "wate" in the query',
    'ignored unknown key "色" in the body',
  ]);
  assert.match(String(headers['fsched-warning']), /"wate" in the query; .* in the body/);
  assert.equal((await api.request('GET', '/cluster/workers?_=1')).status, 200);
  assert.equal((await api.request('GET', '/runs?_=1')).status, 400);
});

test("a run's retry, label and memory options reach the master if valid, and are refused otherwise", async (t) => {
  const { api, master } = await shared();
  const submit = t.mock.method(master.runs, 'submit');
  const post = (body: object) => api.request('POST', '/submit', { function_name: 'f', ...body });
  await post({ retries: 3, retry_on: [75, 'timeout'], requires: ['gpu=a100'], memory_bytes: 2 ** 30 });
  const { retry, requires, needs } = askedOf(submit).at(-1) ?? {};
  assert.deepEqual(retry, { times: 3, backoffMs: 1000, exits: [75], timeouts: true });
  assert.deepEqual([requires, needs], [['gpu=a100'], { memoryBytes: 2 ** 30 }]);
  await post({ retries: 1, backoff_seconds: 0.5 });
  const plain = { times: 1, backoffMs: 500, exits: null, timeouts: false };
  assert.deepEqual(askedOf(submit).at(-1)?.retry, plain);
  const wrong = [
    { retries: 99 },
    { backoff_seconds: 1 },
    { retries: 1, retry_on: [0] },
    { requires: ['a b'] },
    { memory_bytes: 1 },
    { cpus: 0.001 },
  ];
  for (const body of wrong) assert.equal((await post(body)).status, 400, JSON.stringify(body));
});

test('a run is created in the tenant that the caller acts for, with its priority and its deadlines', async (t) => {
  const { node, api, master } = await shared();
  await api.ok('PUT', '/tenants/acme', {});
  const acme = node.as({ actsFor: 'acme' });
  await acme.upload('f', SLEEPER);
  const submit = t.mock.method(master.runs, 'submit');
  const sentAtMs = node.time.nowMs();
  await acme.ok('POST', '/submit', { function_name: 'f', priority: 7, start_by: 60, time_limit_seconds: 2 });
  const { startByMs = 0, ...request } = askedOf(submit)[0] ?? assert.fail();
  assert.partialDeepStrictEqual(request, { tenant: 'acme', priority: 7, timeLimitMs: 2000 });
  assert.ok(startByMs >= sentAtMs + 60_000 && startByMs <= node.time.nowMs() + 60_000);
  const late = await acme.request('POST', '/submit', {
    function_name: 'f',
    start_by: '2001-01-01T00:00:00Z',
  });
  assert.match(late.json.message, /"start_by"/);
});
