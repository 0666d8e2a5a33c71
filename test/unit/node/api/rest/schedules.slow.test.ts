import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startRest } from './harness.ts';

const BODY = { name: 'nightly', function_name: 'sort', cron: '*/5 * * * *' };

test('schedules can be listed and fetched by name, and an unknown name gets 404', async () => {
  await using rest = await startRest();
  const { json } = await rest.call('GET', '/schedules');
  const nightly = {
    name: 'nightly',
    function_name: 'sort',
    cron: '*/5 * * * *',
    timezone: 'UTC',
    max_slowdown: null,
    missed: 'once',
    overlap: 'allow',
    created_at: '2025-01-31T12:00:00.000Z',
    created_by: 'test',
    tenant: 'default',
    parameters: { input_size: 5 },
    paused: false,
    next_at: '2025-01-31T12:05:00.000Z',
    last_run: { run_id: 'r1', due_at: '2025-01-31T12:00:00.000Z', state: 'succeeded' },
    last_skipped: { due_at: '2025-01-31T11:55:00.000Z', reason: 'run r0 was not over yet' },
    trouble: null,
  };
  assert.deepEqual(json, { schedules: [nightly] });
  assert.deepEqual((await rest.call('GET', '/schedules/nightly')).json, nightly);
  const missing = await rest.call('GET', '/schedules/none');
  assert.deepEqual(
    [missing.status, missing.json.message],
    [404, 'there is no schedule "none" in tenant default; GET /schedules lists them'],
  );
});

test('a schedule is created with the requested fields and defaults for the others', async () => {
  await using rest = await startRest();
  const plain = {
    name: 'nightly',
    functionName: 'sort',
    cron: '*/5 * * * *',
    timezone: 'UTC',
    parameters: null,
    maxSlowdown: null,
    missed: 'once',
    overlap: 'allow',
  };
  assert.equal((await rest.call('POST', '/schedules', BODY)).status, 201);
  const { by: first, ...request } = rest.backend.scheduleRequests[0] ?? {};
  assert.deepEqual(request, plain);
  assert.equal(typeof first, 'string');
  const explicit = { timezone: 'Europe/Berlin', parameters: [1], missed: 'all', overlap: 'skip' };
  await rest.call('POST', '/schedules', { ...BODY, ...explicit, max_slowdown: 2 });
  const { by: _, ...second } = rest.backend.scheduleRequests[1] ?? {};
  assert.deepEqual(second, { ...plain, ...explicit, parameters: '[1]', maxSlowdown: 2 });
});

test('a malformed schedule is refused and never reaches the backend', async () => {
  await using rest = await startRest();
  for (const changes of [
    { name: 'two words' },
    { name: '../x' },
    { cron: '' },
    { cron: 'x'.repeat(257) },
    { missed: 'never' },
    { overlap: true },
    { timezone: 5 },
    { function_name: undefined },
    { max_slowdown: 0.5 },
  ]) {
    const refused = await rest.call('POST', '/schedules', { ...BODY, ...changes });
    assert.equal(refused.status, 400, `${JSON.stringify(changes)}: ${refused.text}`);
  }
  const nested = (depth: number) =>
    `{"name":"a","function_name":"f","cron":"@daily","parameters":${'['.repeat(depth)}${']'.repeat(depth)}}`;
  for (const depth of [5001, 20_000])
    assert.equal((await rest.call('POST', '/schedules', nested(depth))).status, 400);
  assert.deepEqual(rest.backend.scheduleRequests, []);
  assert.equal((await rest.call('POST', '/schedules', nested(5000))).status, 201);
  const wide = { ...BODY, name: 'wide', parameters: Array(110_000).fill(0) };
  assert.equal((await rest.call('POST', '/schedules', wide)).status, 201);
});

test('a schedule can be paused, resumed and deleted by name', async () => {
  await using rest = await startRest();
  const pause = (body: unknown, name = 'nightly') => rest.call('POST', `/schedules/${name}/pause`, body);
  assert.deepEqual((await pause({ paused: true })).json.paused, true);
  assert.deepEqual((await pause({ paused: false })).json.paused, false);
  assert.equal((await pause({})).status, 400);
  assert.equal((await pause({ paused: true }, 'none')).status, 404);
  assert.equal((await rest.call('DELETE', '/schedules/nightly')).json.name, 'nightly');
  assert.equal((await rest.call('DELETE', '/schedules/none')).status, 404);
});
