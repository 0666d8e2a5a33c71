import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ScheduleRequest } from '../../../../../node/master/requests.ts';
import { ScheduleService, viewSchedule } from '../../../../../node/master/triggers/schedule-service.ts';
import { type Answer, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { occurrenceKey } from '../../../../../protocols/schema/schedule.ts';
import { scheduleOf } from '../../../../support/builders/entities.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { assignment, spec, stateWithTask, TASK } from '../../cluster/state/fixtures.ts';

const REQUEST: ScheduleRequest = {
  name: 'nightly',
  functionName: TASK.name,
  cron: '30 2 * * *',
  timezone: 'Europe/Berlin',
  parameters: '{"input_size":5}',
  maxSlowdown: null,
  missed: 'once',
  overlap: 'allow',
};

function setUp() {
  const { stateStore, apply } = stateWithTask();
  const clock = new FakeClock();
  let ids = 0;
  const log = { mayCommit: true };
  const service = new ScheduleService({
    stateStore,
    clock,
    random: { next: () => 0, id: () => `s${++ids}` },
    cronRunner: { lastErrorOf: () => null },
    statusCache: { get: () => undefined },
    propose: async (command) =>
      log.mayCommit ? succeed(apply(command)) : fail({ code: 'NOT_LEADER', leader: null }),
  });
  const create = (changes: Partial<ScheduleRequest> = {}) =>
    service.create({ ...REQUEST, ...changes }, 'root');
  return { stateStore, apply, clock, service, create, log };
}
function unwrap<T>(answer: Answer<T>): T {
  assert.ok(answer.ok, JSON.stringify(answer));
  return answer.value;
}
const refusal = (answer: Answer<unknown>) => (answer.ok ? null : answer.error);

test('a schedule reports its next due time, except while it is paused', async () => {
  const { create, service } = setUp();
  // The fake clock starts on the evening of 14 November 2023.
  const made = unwrap(await create());
  assert.equal(made.nextAtMs, Date.parse('2023-11-15T01:30:00Z'));
  assert.deepEqual([made.schedule.parameters, made.schedule.createdBy], ['{"input_size":5}', 'root']);
  assert.equal(unwrap(await service.pause({ tenant: 'default', name: 'nightly' }, true)).nextAtMs, null);
  assert.equal(
    unwrap(await service.pause({ tenant: 'default', name: 'nightly' }, false)).nextAtMs,
    made.nextAtMs,
  );
});

test('a schedule keeps its run options, and a repeated request with other options conflicts', async () => {
  const { create } = setUp();
  const withLabel = (label: string) => create({ options: { requires: [label] } });
  assert.deepEqual(unwrap(await withLabel('gpu')).schedule.options, { requires: ['gpu'] });
  unwrap(await withLabel('gpu'));
  assert.equal(refusal(await withLabel('ssd'))?.code, 'CONFLICT');
  assert.equal(refusal(await create())?.code, 'CONFLICT');
});

test('a repeated request returns the existing schedule, and a different one with that name conflicts', async () => {
  const { create, service, stateStore } = setUp();
  const { schedule } = unwrap(await create());
  assert.equal(unwrap(await create()).schedule, schedule);
  assert.equal(refusal(await create({ cron: '@daily' }))?.code, 'CONFLICT');
  assert.equal(refusal(await create({ parameters: null }))?.code, 'CONFLICT');
  unwrap(await service.delete({ tenant: 'default', name: 'nightly' }));
  assert.notEqual(unwrap(await create({ cron: '@daily' })).schedule.id, schedule.id);
  assert.equal(stateStore.schedules.all().length, 1);
});

test('a schedule that could never run is refused at creation, with a remedy', async () => {
  const { create, apply, stateStore } = setUp();
  apply({ type: 'task-create', task: { ...TASK, id: 'bare', name: 'bare', command: null } });
  const cases: readonly (readonly [Partial<ScheduleRequest>, string, RegExp])[] = [
    [{ cron: 'soon' }, 'BAD_REQUEST', /write minute, hour/],
    [{ timezone: 'Mars/Base' }, 'BAD_REQUEST', /write one such as/],
    [{ cron: '0 0 30 2 *' }, 'UNPROCESSABLE', /never matches/],
    [{ functionName: 'none' }, 'NOT_FOUND', /upload its file/],
    [{ functionName: 'bare' }, 'UNPROCESSABLE', /upload it again with the field command/],
    [{ parameters: '{"input_size": -1}' }, 'BAD_REQUEST', /whole number/],
    [{ parameters: JSON.stringify('x'.repeat(16 * 1024)) }, 'TOO_LARGE', /at most 16 KiB/],
  ];
  for (const [changes, code, message] of cases) {
    const refused = refusal(await create(changes));
    assert.equal(refused?.code, code, JSON.stringify(changes));
    assert.match(refused?.message ?? '', message);
  }
  assert.deepEqual(stateStore.schedules.all(), []);
});

test('the number of schedules is limited, and an unknown schedule is not found', async () => {
  const { create, service } = setUp();
  for (let made = 0; made < 1000; made++) unwrap(await create({ name: `n${made}` }));
  const full = refusal(await create());
  assert.equal(full?.code, 'CONFLICT');
  assert.match(full.message, /\b1000\b/);
  for (const answer of [
    await service.pause({ tenant: 'default', name: 'nightly' }, true),
    await service.delete({ tenant: 'default', name: 'nightly' }),
  ])
    assert.equal(refusal(answer)?.code, 'NOT_FOUND');
});

test('two tenants can use the same schedule name', async () => {
  const { create, apply } = setUp();
  apply(putTenant('red'));
  apply({ type: 'task-create', task: { ...TASK, id: 'red', tenant: 'red' } });
  const { schedule } = unwrap(await create({ tenant: 'red' }));
  assert.notEqual(unwrap(await create()).schedule.id, schedule.id);
  assert.equal(unwrap(await create({ tenant: 'red' })).schedule.id, schedule.id);
});

test('a schedule can have a time limit, a rate expression and 16 KiB of parameters', async () => {
  const { create } = setUp();
  assert.equal(unwrap(await create({ name: 'a', timeLimitMs: 5000 })).schedule.timeLimitMs, 5000);
  assert.equal(unwrap(await create({ name: 'b', cron: 'rate(5 minutes)' })).schedule.cron, 'rate(5 minutes)');
  unwrap(await create({ parameters: JSON.stringify('x'.repeat(16 * 1024 - 2)) }));
});

test('a schedule change fails without a commit, and a schedule shows its last run and current error', async () => {
  const { create, service, log, apply, stateStore } = setUp();
  const { schedule, nextAtMs, lastRunState } = unwrap(await create());
  log.mayCommit = false;
  const name = { tenant: 'default', name: 'nightly' };
  for (const answer of [
    await create({ name: 'b' }),
    await service.pause(name, true),
    await service.delete(name),
  ])
    assert.equal(refusal(answer)?.code, 'NO_MASTER');
  const idempotencyKey = occurrenceKey(schedule.id, nextAtMs ?? 0);
  apply({ type: 'run-create', spec: spec('r', { idempotencyKey }), assignment: assignment() });
  const view = viewSchedule(stateStore.schedules.all()[0] ?? assert.fail(), stateStore, {
    lastErrorOf: String,
  });
  assert.deepEqual(
    [lastRunState, view.lastRunState, view.trouble],
    [null, stateStore.run('r')?.state, schedule.id],
  );
});

test("concurrent requests of one tenant leave a share of the cluster's schedules to another", async () => {
  const { stateStore, apply, clock } = setUp();
  apply(putTenant('acme'));
  apply({ type: 'task-create', task: { ...TASK, id: 'of-acme', tenant: 'acme' } });
  let ids = 0;
  const service = new ScheduleService({
    stateStore,
    clock,
    random: { next: () => 0, id: () => `s${++ids}` },
    cronRunner: { lastErrorOf: () => null },
    statusCache: { get: () => undefined },
    propose: (command) => Promise.resolve().then(() => succeed(apply(command))),
  });
  for (let at = 0; at < 995; at++) apply({ type: 'schedule-put', schedule: scheduleOf(`old${at}`) });
  await Promise.all([...'abcdefghij'].map((name) => service.create({ ...REQUEST, name }, 'root')));
  assert.equal(stateStore.schedules.all().length, 1000);
  unwrap(await service.create({ ...REQUEST, tenant: 'acme' }, 'root'));
});
