import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type ApiFailure, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Run } from '../../../../../protocols/schema/run.ts';
import { aRun, queuedRun } from './fixtures.ts';
import { startRest } from './harness.ts';

test('submit returns 202 with the location of the run', async () => {
  await using rest = await startRest();
  // The README's example sends no content type.
  const reply = await rest.call(
    'POST',
    '/submit',
    '{"function_name": "my_function", "parameters": {"arg1": "value1"}}',
  );
  assert.equal(reply.status, 202);
  assert.equal(reply.headers.location, '/runs/q1');
  assert.deepEqual(reply.json, { run_id: 'q1', status_url: '/runs/q1', state: 'queued' });
  const [submission] = rest.backend.submissions;
  // The node adds an idempotency key, so that the request can be resent if the node loses the leadership.
  assert.match(submission?.idempotencyKey ?? '', /^[0-9a-f]{32}$/);
  assert.deepEqual(rest.backend.submissions, [
    {
      tenant: 'default',
      timeLimitMs: null,
      functionName: 'my_function',
      parameters: '{"arg1": "value1"}',
      secrets: [],
      maxSlowdown: null,
      asyncEvent: {},
      idempotencyKey: submission?.idempotencyKey,
    },
  ]);
});

test('a request can enable speculative execution', async () => {
  await using rest = await startRest();
  const asked = { function_name: 'f' };
  const run = { command: 'python3', task_id: 't1', input_size: 1 };
  for (const race of [true, false, undefined]) {
    assert.equal((await rest.call('POST', '/submit', { ...asked, race })).status, 202);
    assert.equal((await rest.call('POST', '/runs/batch', { runs: [{ ...asked, race }] })).status, 202);
    assert.equal((await rest.call('POST', '/controller/task/run', { ...run, race })).status, 200);
  }
  const wishes = [true, true, undefined, undefined, undefined, undefined];
  assert.deepEqual(
    rest.backend.submissions.map(({ race }) => race),
    wishes,
  );
  const [first, ...others] = rest.backend.runRequests.map((request) => 'race' in request && request.race);
  assert.deepEqual([first, others], [true, [false, false]]);
  assert.equal((await rest.call('POST', '/submit', { ...asked, race: 'yes' })).status, 400);
});

test('a run reports its speculative attempt and which attempt won', async () => {
  await using rest = await startRest();
  const rival = { runId: 's1', node: 'n2', afterMs: 60_500, expectedMs: 20_000 };
  const beaten = { node: 'n1', domain: 0, ways: 1, term: 1, attempt: 1, atMs: 1 };
  const raceOf = async (run: Partial<Run>) => {
    rest.backend.stateStore.runs.set('r1', { run: aRun('r1', run), stdout: null, stderr: null });
    return (await rest.call('GET', '/runs/r1')).json.race;
  };
  const expectedRace = {
    run_id: 's1',
    node: 'n2',
    after_seconds: 60.5,
    expected_seconds: 20,
    beaten_node: null,
  };
  assert.equal(await raceOf({}), null);
  assert.deepEqual(await raceOf({ state: 'running', rival }), { ...expectedRace, state: 'running' });
  assert.deepEqual(await raceOf({ rival }), { ...expectedRace, state: 'cancelled' });
  assert.deepEqual(await raceOf({ rival: { ...rival, ended: 'lost' } }), { ...expectedRace, state: 'lost' });
  const won = { ...expectedRace, state: 'succeeded', beaten_node: 'n1' };
  assert.deepEqual(await raceOf({ rival: { ...rival, beaten } }), won);
  await raceOf({ spec: { ...aRun('r1').spec, rivalOf: { runId: 'r0', expectedMs: 1 } } });
  assert.equal((await rest.call('GET', '/runs/r1')).json.rival_of, 'r0');
});

test('a batch of runs is submitted in order, and a retry with the same idempotency key creates no duplicates', async () => {
  await using rest = await startRest();
  const sizes = Array.from({ length: 70 }, (_, index) => index);
  const runs = sizes.map((size) => ({ function_name: 'f', parameters: { input_size: size } }));
  const keys: unknown[] = [];
  for (const key of ['a', 'a', 'b']) {
    const reply = await rest.call('POST', '/runs/batch', { runs }, { 'idempotency-key': key });
    assert.equal(reply.status, 202);
    assert.deepEqual((reply.json.runs as unknown[]).length, 70);
    const seen = rest.backend.submissions.splice(0);
    assert.deepEqual(
      seen.map(({ parameters }) => JSON.parse(parameters ?? '').input_size),
      sizes,
    );
    keys.push(seen.map(({ idempotencyKey }) => idempotencyKey));
  }
  assert.deepEqual(keys[0], keys[1]);
  assert.equal(new Set(keys.flat()).size, 140);
  await rest.call('POST', '/runs/batch', { runs });
  assert.equal(
    new Set([...keys.flat(), ...rest.backend.submissions.map((each) => each.idempotencyKey)]).size,
    210,
  );
});

test('a full queue or unknown function fails only the affected runs of a batch, but a lost master fails the batch', async () => {
  await using rest = await startRest();
  const runs = Array.from({ length: 100 }, () => ({ function_name: 'f' }));
  const batch = async (refusal: (count: number) => ApiFailure | null) => {
    let count = 0;
    rest.backend.onSubmit = async () => {
      const error = refusal(count++);
      return error ? fail(error) : succeed(queuedRun('q'));
    };
    const reply = await rest.call('POST', '/runs/batch', { runs });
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
    assert.equal((await rest.call('POST', '/runs/batch', body)).status, 400);
});

test('a batch that gets 400 creates no runs, and the error names the item', async () => {
  await using rest = await startRest();
  const valid = Array.from({ length: 40 }, () => ({ function_name: 'f' }));
  for (const flaw of [
    { start_by: '1970-01-01T00:00:00Z' },
    { backoff_seconds: 1 },
    { after_outputs: true },
  ]) {
    const reply = await rest.call('POST', '/runs/batch', {
      runs: [...valid, { function_name: 'f', ...flaw }],
    });
    assert.deepEqual([reply.status, rest.backend.submissions.length], [400, 0]);
    assert.match(reply.text, /runs\[40\]/);
  }
});

test('submit takes any JSON value as parameters, or none', async () => {
  await using rest = await startRest();
  for (const parameters of [null, 0, 'text', [1], { __proto__: null, a: 1 }]) {
    assert.equal((await rest.call('POST', '/submit', { function_name: 'f', parameters })).status, 202);
    assert.equal(rest.backend.submissions.at(-1)?.parameters, JSON.stringify(parameters));
  }
  await rest.call('POST', '/submit', { function_name: 'f' });
  assert.equal(rest.backend.submissions.at(-1)?.parameters, null);
});

test('parameters are passed on byte for byte', async () => {
  await using rest = await startRest();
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
    assert.equal((await rest.call('POST', '/submit', body)).status, 202, body.slice(0, 200));
    assert.equal(rest.backend.submissions.at(-1)?.parameters, text);
  }
  rest.backend.submissions.splice(0);
  const runs = texts.map((text) => `{"function_name":"f","parameters":${text}}`);
  const batch = `{"runs": 1, "runs": [ ${runs.join(' ,\n')}, {"function_name":"f"} ]}`;
  assert.equal((await rest.call('POST', '/runs/batch', batch)).status, 202);
  assert.deepEqual(
    rest.backend.submissions.map(({ parameters }) => parameters),
    [...texts, null],
  );
});

test('a request with an unknown key is refused with the name of the key, and changes nothing', async () => {
  await using rest = await startRest();
  const body = { function_name: 'f', colour: 1 };
  const cases = [
    ['POST', '/runs/batch', { runs: [{ function_name: 'f' }, body] }, /"colour" in the body/],
    ['GET', '/audit?foo=1', undefined, /"foo" in the query; .*limit, /],
  ] as const;
  for (const [method, path, sent, message] of cases) {
    const { status, json } = await rest.call(method, path, sent);
    assert.equal(status, 400);
    assert.match(String(json.message), message);
  }
  assert.deepEqual(rest.backend.submissions, []);
});

test('submit with wait returns 200 and the run if the run finishes in time, and 202 otherwise', async () => {
  await using rest = await startRest();
  const waited: number[] = [];
  rest.backend.onAwait = async (id, waitMs) => {
    waited.push(waitMs ?? -1);
    return succeed({ run: aRun(id), stdout: Buffer.from('out'), stderr: null });
  };
  const done = await rest.call('POST', '/submit?wait=1.5', { function_name: 'f' });
  assert.equal(done.status, 200);
  assert.equal(done.json.state, 'succeeded');
  assert.equal((done.json.result as { stdout: string }).stdout, 'out');
  assert.deepEqual(waited, [1500]);
  rest.backend.onAwait = async (id) => succeed({ run: queuedRun(id), stdout: null, stderr: null });
  assert.equal((await rest.call('POST', '/submit?wait=1', { function_name: 'f' })).status, 202);
  // The run is committed, so its id is more useful to the client than an error.
  rest.backend.onAwait = async () => fail({ code: 'NO_MASTER', message: 'lost' });
  assert.equal((await rest.call('POST', '/submit?wait=1', { function_name: 'f' })).status, 202);
});

test('an invalid request to submit a run is refused', async () => {
  await using rest = await startRest();
  const cases: readonly [string, unknown, RegExp][] = [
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
    const reply = await rest.call('POST', path, input);
    assert.equal(reply.status, 400, `${path}: ${reply.text}`);
    assert.match(String(reply.json.message), message);
  }
  assert.deepEqual(rest.backend.submissions, []);
  rest.backend.onSubmit = async () => fail({ code: 'NOT_FOUND', message: 'There is no function "f".' });
  assert.equal((await rest.call('POST', '/submit', { function_name: 'f' })).status, 404);
});

test("only the original Fsched's routes accept unknown request keys with a warning", async () => {
  await using rest = await startRest();
  const { status, json, headers } = await rest.call('POST', '/submit?wate=1', { function_name: 'f', 色: 1 });
  assert.equal(status, 202);
  assert.equal(rest.backend.submissions.length, 1);
  assert.deepEqual(json.warnings, [
    'ignored unknown key "wate" in the query',
    'ignored unknown key "色" in the body',
  ]);
  assert.match(String(headers['fsched-warning']), /"wate" in the query; .* in the body/);
  assert.equal((await rest.call('GET', '/cluster/workers?_=1')).status, 200);
  assert.equal((await rest.call('GET', '/runs?_=1')).status, 400);
});
