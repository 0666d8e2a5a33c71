import assert from 'node:assert/strict';
import { test } from 'node:test';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { aScheduleView, aTask } from './fixtures.ts';
import { startRest } from './harness.ts';

test('a one-off command is audited, and has an idempotency key even if the client sends none', async (t) => {
  await using rest = await startRest();
  t.mock.method(rest.backend, 'functionNamed', () => succeed({ task: aTask('t1') }));
  const { mock } = t.mock.method(rest.backend, 'execCommand');
  const exec = async (fields = {}, headers = {}) => {
    const { status } = await rest.call('POST', '/functions/f/exec', { command: ['ls'], ...fields }, headers);
    return { status, ...mock.calls.at(-1)?.arguments[0] };
  };
  assert.partialDeepStrictEqual(await exec(), { status: 202, argv: ['ls'], timeLimitMs: null });
  assert.equal((await exec({ time_limit_seconds: 0.0015 })).timeLimitMs, 2);
  const keyOf = async (headers = {}) => (await exec({}, headers)).idempotencyKey;
  assert.notEqual(await keyOf(), await keyOf());
  assert.equal(await keyOf({ 'idempotency-key': 'k' }), await keyOf({ 'idempotency-key': 'k' }));
  assert.match(JSON.stringify(rest.backend.auditEvents[0]), /f: ls/);
});

test('scheduling a command needs the scope operate, as running it does', async () => {
  await using rest = await startRest();
  const body = { name: 'nightly', function_name: 'sort', cron: '@daily', command: ['ls'] };
  for (const [scope, status] of [
    ['submit', 403],
    ['deploy', 403],
    ['operate', 201],
  ] as const) {
    const token = rest.backend.addToken(scope.repeat(8), scope);
    assert.equal((await rest.call('POST', '/schedules', body, token)).status, status, scope);
  }
  assert.deepEqual(
    rest.backend.auditEvents.map(({ subject }) => subject),
    ['nightly: add the scheduled command ls'],
  );
});

test('pausing, resuming or deleting a schedule needs the scope operate only if it has a command', async (t) => {
  await using rest = await startRest();
  const { schedule } = aScheduleView;
  const path = `/schedules/${schedule.name}`;
  const { mock } = t.mock.method(rest.backend, 'scheduleNamed');
  for (const [scope, argv, status] of [
    ['submit', undefined, 200],
    ['deploy', ['ls'], 403],
    ['operate', ['ls'], 200],
  ] as const) {
    const view = { ...aScheduleView, schedule: { ...schedule, ...(argv && { argv }) } };
    mock.mockImplementation(() => succeed(view));
    const token = rest.backend.addToken(scope.repeat(8), scope);
    for (const paused of [true, false])
      assert.equal((await rest.call('POST', `${path}/pause`, { paused }, token)).status, status, scope);
    assert.equal((await rest.call('DELETE', path, undefined, token)).status, status, scope);
  }
  assert.deepEqual(
    rest.backend.auditEvents.map(({ subject }) => subject),
    ['pause', 'resume', 'delete'].map((verb) => `${schedule.name}: ${verb} the scheduled command ls`),
  );
});
