import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { EMPTY_PLAN } from '../../../../../node/code/platforms/reading.ts';
import type { Propose } from '../../../../../node/master/propose.ts';
import type { SubmitRequest } from '../../../../../node/master/requests.ts';
import { CronRunner, MAX_BACKLOG } from '../../../../../node/master/triggers/cron-runner.ts';
import { type ApiFailure, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { occurrenceKey, type Schedule } from '../../../../../protocols/schema/schedule.ts';
import { scheduleOf } from '../../../../support/builders/entities.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { assignment, finish, spec, stateWithTask, TASK } from '../../cluster/state/fixtures.ts';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;

/** Parameters that make run submission throw. */
const BROKEN = '{';

function setUp(changes: Partial<Schedule> = {}, since = '2025-01-31T12:00:30Z') {
  const { stateStore, apply } = stateWithTask();
  const clock = new FakeClock(Date.parse(since) - new FakeClock(0).nowMs());
  const state = { refusal: null as ApiFailure | null, mayCommit: true, made: 0, backlog: 0, queueRoom: 1000 };
  const requests: SubmitRequest[] = [];
  const propose: Propose = async (command) => {
    await settled();
    return state.mayCommit ? succeed(apply(command)) : fail({ code: 'NOT_LEADER', leader: null } as const);
  };
  const newMaster = () => {
    const master = new CronRunner({
      stateStore,
      clock,
      logger: silentLogger,
      propose,
      scheduler: { backlogOf: () => state.backlog, queueRoom: () => state.queueRoom },
      exec: async (_schedule, argv, idempotencyKey) => {
        const id = `${argv.join('-')}${++state.made}`;
        await propose({ type: 'run-create', spec: spec(id, { idempotencyKey }), assignment: assignment() });
        return succeed(stateStore.run(id) ?? assert.fail());
      },
      runs: {
        submit: async (request) => {
          requests.push(request);
          const { functionName, idempotencyKey, parameters, priority = 0 } = request;
          if (parameters === BROKEN) throw new Error('a mistake');
          if (state.refusal !== null) return fail(state.refusal);
          assert.equal(functionName, 'sort');
          const id = `run${++state.made}`;
          const outcome = await propose({
            type: 'run-create',
            spec: spec(id, { idempotencyKey, priority }),
            assignment: assignment(),
          });
          const run = outcome.ok && stateStore.run(outcome.value.runId ?? id);
          return run ? succeed(run) : fail({ code: 'NO_MASTER', message: 'gone', retryAfterSeconds: 1 });
        },
      },
    });
    master.start();
    return master;
  };
  const schedule = scheduleOf('nightly', { createdAtMs: clock.nowMs(), ...changes });
  if (changes.tenant !== undefined) {
    apply(putTenant(changes.tenant));
    apply({ type: 'task-create', task: { ...TASK, id: changes.tenant, tenant: changes.tenant } });
  }
  apply({ type: 'schedule-put', schedule });
  const now = () => stateStore.schedules.get(schedule.id);
  /** The hour and minute of each due time that has a run. */
  const runs = () =>
    [...stateStore.runs()].map(({ spec: { idempotencyKey } }) =>
      new Date(Number(idempotencyKey?.split(' ')[2])).toISOString().slice(11, 16),
    );
  /** Advances one second at a time, as the cron runner ticks. */
  const pass = async (ms: number) => {
    for (let left = ms; left > 0; left -= 1000) {
      clock.advance(Math.min(1000, left));
      for (let turn = 0; turn < 4; turn++) await settled();
    }
  };
  return { stateStore, apply, clock, state, newMaster, schedule, now, runs, pass, requests };
}

test('scheduled runs get the options of their schedule', async () => {
  const { newMaster, pass, stateStore } = setUp({ options: { priority: 7 } }, '2025-01-31T12:04:59Z');
  const master = newMaster();
  await pass(2000);
  master.stop();
  assert.equal(stateStore.run('run1')?.spec.priority, 7);
});

describe('a backlog', () => {
  const BEFORE = '2025-01-31T12:04:59Z';

  test('at its limit skips the due time, with the cause', async () => {
    const { newMaster, pass, runs, state, now } = setUp({}, BEFORE);
    const master = newMaster();
    state.backlog = MAX_BACKLOG;
    await pass(2000);
    assert.match(now()?.lastSkipped?.reason ?? '', /100 runs waiting to start/);
    state.backlog -= 1;
    await pass(5 * MINUTE);
    master.stop();
    assert.deepEqual(runs(), ['12:10']);
  });

  const DELAYS = {
    'at its limit, with "missed: all",': { missed: 'all', backlog: MAX_BACKLOG, queueRoom: 1000 },
    "that is as long as the rest of its tenant's queue": { missed: 'once', backlog: 5, queueRoom: 5 },
  } as const;
  for (const [what, { missed, ...queue }] of Object.entries(DELAYS))
    test(`${what} only delays the due time`, async () => {
      const { newMaster, pass, runs, state, schedule } = setUp({ missed }, BEFORE);
      const master = newMaster();
      Object.assign(state, queue);
      await pass(10_000);
      assert.deepEqual(runs(), []);
      assert.notEqual(master.lastErrorOf(schedule.id), null);
      state.backlog -= 1;
      await pass(10_000);
      master.stop();
      assert.deepEqual(runs(), ['12:05']);
    });
});

describe('due times', () => {
  test('each due time of a schedule gets one run, as soon as that time arrives', async () => {
    const { newMaster, pass, runs } = setUp({}, '2025-01-31T12:00:30.400Z');
    const master = newMaster();
    await pass(4.5 * MINUTE - 401);
    assert.deepEqual(runs(), []);
    await pass(1);
    assert.deepEqual(runs(), ['12:05']);
    await pass(10 * MINUTE);
    assert.deepEqual(runs(), ['12:05', '12:10', '12:15']);
    master.stop();
    await pass(10 * MINUTE);
    assert.equal(runs().length, 3);
  });

  test('a due time gets exactly one run when the master fails while creating the run', async () => {
    for (const isCommitted of [true, false]) {
      const { newMaster, clock, state, pass, runs, stateStore, apply, schedule } = setUp();
      const first = newMaster();
      await pass(4.5 * MINUTE - 1);
      clock.advance(1);
      first.stop();
      // The proposal may still be committed.
      state.mayCommit = isCommitted;
      for (let turn = 0; turn < 5; turn++) await settled();
      assert.equal(runs().length, isCommitted ? 1 : 0);
      state.mayCommit = true;
      // The due time gets no second run, even if the first run has expired by then.
      if (isCommitted) {
        apply({ ...finish('run1') });
        apply({ type: 'runs-forget', endedBeforeMs: clock.nowMs(), keep: 0 });
      }
      newMaster();
      await pass(2 * MINUTE);
      assert.equal(state.made, isCommitted ? 1 : 2);
      assert.equal(runs().length, isCommitted ? 0 : 1);
      assert.ok(stateStore.schedules.get(schedule.id)?.lastRun);
    }
  });

  test('due times follow their time zone, and a repeated hour fires once', async () => {
    const berlin = { timezone: 'Europe/Berlin', cron: '30 2 * * *' };
    const { newMaster, pass, runs } = setUp(berlin, '2025-10-26T00:29:55Z');
    newMaster();
    await pass(HOUR + 10_000);
    assert.deepEqual(runs(), ['00:30'], '02:30 occurred twice');
  });
});

describe('times that passed without a master', () => {
  /** By default the outage lasts three and a half hours. */
  async function afterOutage(missed: Schedule['missed'], outageMs = 3.5 * HOUR) {
    const all = setUp({ cron: '0 * * * *', missed });
    all.clock.advance(outageMs);
    all.newMaster();
    await all.pass(10_000);
    return all;
  }

  test('the policy missed=once catches up only the latest due time', async () => {
    const { runs, pass } = await afterOutage('once');
    assert.deepEqual(runs(), ['15:00']);
    await pass(HOUR);
    assert.deepEqual(runs(), ['15:00', '16:00']);
  });

  test('the policy missed=all catches up every due time of the last day, oldest first', async () => {
    assert.deepEqual((await afterOutage('all')).runs(), ['13:00', '14:00', '15:00']);
    const { runs, pass } = await afterOutage('all', 50 * HOUR);
    await pass(MINUTE);
    assert.deepEqual([runs().length, runs()[0]], [24, '15:00']);
  });

  test('the policy missed=all catches up the latest due time even if it is older than a day', async () => {
    const { clock, newMaster, pass, now } = setUp({ cron: '0 13 31 1 *', missed: 'all' });
    clock.advance(100 * HOUR);
    newMaster();
    await pass(5000);
    assert.equal(now()?.lastRun?.dueAtMs, Date.parse('2025-01-31T13:00Z'));
  });

  test('the policy missed=skip records a missed time without a run, but a recent due time still runs', async () => {
    const { runs, now, pass } = await afterOutage('skip');
    assert.deepEqual(runs(), []);
    assert.match(now()?.lastSkipped?.reason ?? '', /no master/);
    await pass(HOUR);
    assert.deepEqual(runs(), ['16:00']);
    assert.deepEqual((await afterOutage('skip', HOUR - 10_000)).runs(), ['13:00']);
  });

  test('due times during a pause are not caught up', async () => {
    const { apply, clock, schedule, newMaster, pass, runs } = setUp({ missed: 'all' });
    const pause = (paused: boolean) =>
      apply({ type: 'schedule-pause', id: schedule.id, paused, atMs: clock.nowMs() });
    pause(true);
    newMaster();
    await pass(20 * MINUTE);
    pause(false);
    await pass(5 * MINUTE);
    assert.deepEqual(runs(), ['12:25']);
  });
});

describe('a scheduled run that cannot be created', () => {
  test('the policy overlap=skip creates no run while the previous run is unfinished', async () => {
    const { newMaster, pass, runs, now, apply } = setUp({ overlap: 'skip' });
    newMaster();
    await pass(10 * MINUTE);
    assert.deepEqual(runs(), ['12:05']);
    assert.equal(now()?.lastSkipped?.reason, 'run run1 had not finished yet');
    apply(finish('run1'));
    await pass(5 * MINUTE);
    assert.deepEqual(runs(), ['12:05', '12:15']);
  });

  test('a due time is skipped with a reason if its function is gone, and the next due time runs', async () => {
    const { newMaster, pass, runs, now, state } = setUp();
    const master = newMaster();
    state.refusal = { code: 'NOT_FOUND', message: 'there is no function "sort"' };
    await pass(5 * MINUTE);
    assert.equal(now()?.lastSkipped?.reason, 'there is no function "sort"');
    assert.equal(master.lastErrorOf(now()?.schedule.id ?? ''), null);
    state.refusal = null;
    await pass(5 * MINUTE);
    assert.deepEqual(runs(), ['12:10']);
  });

  test('a due time is retried while the queue is full, and the error is reported meanwhile', async () => {
    const { newMaster, pass, runs, schedule, state, now } = setUp({ missed: 'skip' });
    const master = newMaster();
    const refusal = { code: 'QUEUE_FULL', message: 'the queue is full', retryAfterSeconds: 5 } as const;
    state.refusal = refusal;
    await pass(4.5 * MINUTE + 20_000);
    assert.equal(master.lastErrorOf(schedule.id), 'the queue is full');
    state.refusal = null;
    await pass(5000);
    assert.deepEqual([runs(), master.lastErrorOf(schedule.id)], [['12:05'], null]);
    state.refusal = refusal;
    await pass(7 * MINUTE);
    assert.equal(now()?.lastSkipped?.reason, 'the queue is full', 'a minute later it is missed');
    assert.equal(master.lastErrorOf(schedule.id), null);
  });
});

test('an exception in one schedule affects neither other schedules nor the master', async () => {
  const { newMaster, pass, runs, apply, clock, schedule } = setUp({ parameters: BROKEN });
  apply({ type: 'schedule-put', schedule: scheduleOf('other', { createdAtMs: clock.nowMs() }) });
  const master = newMaster();
  await pass(5 * MINUTE);
  assert.deepEqual(runs(), ['12:05']);
  assert.match(master.lastErrorOf(schedule.id) ?? '', /its log has the cause/);
});

test("a scheduled run has its schedule's tenant and time limit, and an EventBridge event if configured", async () => {
  for (const changes of [{}, { tenant: 'red', timeLimitMs: 5000, eventBridge: true } as const]) {
    const { newMaster, pass, requests } = setUp({ parameters: '{}', ...changes }, '2025-01-31T12:04:59Z');
    newMaster();
    await pass(1000);
    const { tenant, timeLimitMs, parameters } = requests[0] ?? assert.fail();
    assert.deepEqual(
      [tenant, timeLimitMs, JSON.parse(parameters ?? '').time],
      'tenant' in changes ? ['red', 5000, '2025-01-31T12:05:00Z'] : [undefined, undefined, undefined],
    );
  }
});

test('a refused scheduled run is retried after Retry-After, and pausing its schedule clears the error', async () => {
  const { newMaster, pass, requests, state, apply, schedule } = setUp({}, '2025-01-31T12:04:59Z');
  const master = newMaster();
  state.refusal = { code: 'QUEUE_FULL', message: 'full', retryAfterSeconds: 3 };
  const counts = [];
  for (let second = 0; second < 5; second++) counts.push(await pass(1000).then(() => requests.length));
  assert.deepEqual([counts, master.lastErrorOf(schedule.id)], [[1, 1, 1, 2, 2], 'full']);
  apply({ type: 'schedule-pause', id: schedule.id, paused: true, atMs: 1 });
  await pass(1000);
  assert.equal(master.lastErrorOf(schedule.id), null);
});

test('due schedules are submitted 32 at a time, once each, and not after a deletion or a stop', async () => {
  for (const [action, expected] of [
    ['delete', 39],
    ['stop', 32],
  ] as const) {
    const { newMaster, pass, requests, apply, clock } = setUp({}, '2025-01-31T12:04:59Z');
    const others = Array.from({ length: 39 }, (_, at) =>
      scheduleOf(`s${at}`, { createdAtMs: clock.nowMs() }),
    );
    for (const schedule of others) apply({ type: 'schedule-put', schedule });
    const master = newMaster();
    clock.advance(2000);
    assert.equal(requests.length, 32);
    if (action === 'stop') master.stop();
    else apply({ type: 'schedule-delete', id: others.at(-1)?.id ?? '' });
    await pass(2000);
    assert.equal(requests.length, expected);
  }
});

describe('a wrong clock', () => {
  /** A run for 12:10 exists at 12:04:58, and the schedule has been rewound. */
  function rewound(changes: Partial<Schedule>) {
    const rig = setUp(changes, '2025-01-31T12:04:58Z');
    const idempotencyKey = occurrenceKey(rig.schedule.id, Date.parse('2025-01-31T12:10:00Z'));
    rig.apply({ type: 'run-create', spec: spec('early', { idempotencyKey }), assignment: assignment() });
    rig.apply({ type: 'clock-rewind', atMs: rig.clock.nowMs(), afterMs: rig.clock.nowMs() });
    return rig;
  }

  test('a due time that ran early runs again when it arrives, once', async () => {
    const { newMaster, pass, runs } = rewound({});
    const master = newMaster();
    await pass(5.2 * MINUTE);
    master.stop();
    assert.deepEqual(runs(), ['12:10', '12:05', '12:10']);
  });

  test('catching up passes over a due time that has a run', async () => {
    const { newMaster, pass, runs, clock, now } = rewound({ missed: 'all' });
    clock.advance(12 * MINUTE);
    const master = newMaster();
    await pass(10_000);
    master.stop();
    assert.deepEqual(runs(), ['12:10', '12:05', '12:15']);
    assert.equal(now()?.lastSkipped?.dueAtMs, Date.parse('2025-01-31T12:10:00Z'));
  });

  test('a long outage is caught up only after the wait for the clock, unless waiting would lose the run', async () => {
    for (const missed of ['all', 'once', 'skip'] as const) {
      const { newMaster, pass, runs, clock } = setUp({ missed }, '2025-01-31T12:00:10Z');
      const bootedAtMs = clock.nowMs();
      clock.advance(30 * 24 * HOUR);
      Object.assign(clock, { certainMs: () => bootedAtMs });
      const master = newMaster();
      await pass(10_000);
      assert.deepEqual(runs(), missed === 'skip' ? ['12:00'] : []);
      await pass(5 * MINUTE);
      master.stop();
      assert.ok(runs().length > 0);
    }
  });
});

test('a schedule with a command runs that instead of the function', async () => {
  const { newMaster, pass, requests, now } = setUp({ cron: '* * * * *', argv: ['tidy', 'up'] });
  newMaster();
  await pass(31_000);
  assert.equal(now()?.lastRun?.runId, 'tidy-up1');
  assert.deepEqual(requests, []);
});

test('only Fetch handlers get the expression and the due time, unless the schedule has an event', async () => {
  const eventOf = async (handler: object, parameters: string | null = null) => {
    const { newMaster, pass, requests, apply, schedule } = setUp({ parameters }, '2025-01-31T12:04:59Z');
    const deployment = {
      handler: { runtime: 'http', file: 'a', name: 'a', ...handler } as const,
      dependencies: null,
    };
    apply({ type: 'task-create', task: { ...TASK, id: 'newer', deployment } });
    newMaster();
    await pass(1000);
    return requests[0]?.parameters?.replace(schedule.cron, 'CRON');
  };
  const fetch = { ...EMPTY_PLAN, platform: 'cloudflare' };
  assert.equal(
    await eventOf({ fetch }),
    `{"cron":"CRON","scheduledTime":${Date.parse('2025-01-31T12:05:00Z')}}`,
  );
  assert.equal(await eventOf({ fetch }, '[1]'), '[1]');
  assert.equal(await eventOf({}), undefined);
});

test("a tenant's many schedules do not delay another's that is due at the same time", async () => {
  const { newMaster, pass, apply, clock, requests } = setUp({}, '2025-01-31T12:04:59Z');
  const createdAtMs = clock.nowMs();
  for (let at = 0; at < 40; at++)
    apply({ type: 'schedule-put', schedule: scheduleOf(`s${at}`, { createdAtMs }) });
  apply(putTenant('zeta'));
  apply({ type: 'task-create', task: { ...TASK, id: 'of-zeta', tenant: 'zeta' } });
  const schedule = scheduleOf('weekly', { createdAtMs, tenant: 'zeta' });
  assert.ok(apply({ type: 'schedule-put', schedule }).ok);
  const master = newMaster();
  await pass(3000);
  master.stop();
  assert.equal(requests.length, 42);
  assert.equal(
    requests.findIndex(({ tenant }) => tenant === 'zeta'),
    1,
  );
});
