/** Tests one router. The test acts as the master and as the node that executes calls. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TICK_MS } from '../../../../../node/calls/routing/policy.ts';
import { QUEUE_TIMEOUT_MS } from '../../../../../node/calls/routing/route.ts';
import { Router } from '../../../../../node/calls/routing/router.ts';
import { UsageBatch } from '../../../../../node/calls/routing/usage-batch.ts';
import {
  type FunctionUse,
  type LoadReport,
  MAX_REPORTED,
  type Shortage,
} from '../../../../../protocols/schema/budget.ts';
import { type CallResult, NODE_UNREACHABLE } from '../../../../../protocols/schema/invocation.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { assignment, spec, stateWithTask } from '../../cluster/state/fixtures.ts';

const f = handlerTask('f');
const SERVED: CallResult = { type: 'value', value: Buffer.of(), durationMs: 10 };
const REFUSED: CallResult = { type: 'not-started', message: 'no interpreter' };

function setUp(processes = 1, task = f) {
  const { stateStore, apply } = stateWithTask();
  apply({ type: 'task-create', task });
  const block = {
    spec: spec('i', { taskId: 'f' }),
    assignment: assignment(),
    generation: 1,
    isAllocated: false,
  };
  if (processes > 0)
    apply({ type: 'instance-put', instance: { ...block, state: 'active', processes }, atMs: 1 });
  const clock = new FakeClock();
  const master = {
    id: 'm',
    exists: true,
    leads: true,
    hangs: false,
    shortages: [] as Shortage[],
    uses: [] as FunctionUse[],
  };
  const reports: LoadReport[] = [];
  const sent: ((result: CallResult) => void)[] = [];
  const outcomes: string[] = [];
  const messages: string[] = [];
  const router = new Router({
    self: 'node-a',
    stateStore,
    clock,
    leader: () => (master.exists ? master.id : null),
    hostedWork: { current: 0, mean: 0, cpus: 1, warmSlots: () => 0 },
    blocksOf: (taskId) => stateStore.blocks.ofTask(taskId),
    send: () => new Promise((resolve) => sent.push(resolve)),
    sizeOf: (_task, event) => event.length,
    async callMaster(request) {
      reports.push(request as LoadReport);
      if (master.hangs) await new Promise(() => {});
      return master.leads
        ? { type: 'instance-load', shortages: master.shortages }
        : { type: 'not-master', master: null };
    },
  });
  const call = (bytes = 1, isAbandoned?: () => boolean) =>
    void router.invoke(task, { requestId: 'r', event: Buffer.alloc(bytes) }, isAbandoned).then((answer) => {
      outcomes.push(
        answer.ok ? answer.value.type : `${answer.error.code} ${answer.error.retryAfterSeconds ?? ''}`.trim(),
      );
      if (!answer.ok) messages.push(answer.error.message);
    });
  const tick = (afterMs = 0) => {
    clock.advance(afterMs);
    router.tick(master.uses.splice(0));
    return settled();
  };
  const answer = (result: CallResult = SERVED) => {
    (sent.shift() ?? assert.fail('no call was sent'))(result);
    return settled();
  };
  const loads = () =>
    reports.splice(0).map(({ loads: [load] }) => load && `${load.concurrency} of ${load.inputSize}`);
  return { router, clock, master, reports, sent, outcomes, messages, call, tick, answer, loads };
}

test('a router reports rising load at once, one report at a time, and repeats a peak for two periods', async () => {
  const { call, tick, answer, loads, master } = setUp(9);
  for (const bytes of [5, 6, 7]) call(bytes);
  await settled();
  assert.deepEqual(loads(), ['2 of 6', '3 of 7']);
  await answer();
  call();
  await answer();
  await answer();
  await tick();
  call(8);
  await answer();
  await answer();
  assert.deepEqual(loads(), ['3 of 7']);
  for (let period = 0; period < 3; period++) await tick();
  assert.deepEqual(loads(), ['2 of 8', undefined]);
  master.exists = false;
  call();
  assert.deepEqual(loads(), []);
});

test('a single call is reported at once only if its function has no spare budget', async () => {
  for (const [processes, atOnce] of [
    [0, ['1 of 1']],
    [1, ['1 of 1']],
    [2, []],
  ] as const) {
    const { call, tick, loads } = setUp(processes);
    call();
    await settled();
    assert.deepEqual(loads(), atOnce);
    await tick();
    assert.deepEqual(loads(), ['1 of 1']);
  }
});

test('a router resends usage totals only if the master did not count them, and never measurements', async () => {
  const { call, tick, answer, reports, master } = setUp(2);
  for (const step of [call, call, answer, answer]) await step();
  master.leads = false;
  for (let period = 0; period < 3; period++) await tick();
  reports.length = 0;
  master.leads = true;
  for (let period = 0; period < 2; period++) await tick();
  assert.deepEqual(
    reports.splice(0).map(({ usage }) => usage),
    [[{ tenant: 'default', calls: 2, callMs: 20, wayMs: 80 }]],
  );
  master.uses.push({ taskId: 'f' } as FunctionUse);
  await tick();
  call();
  call();
  assert.deepEqual(
    reports.map(({ uses }) => uses?.length),
    [1, undefined],
  );
  const batch = new UsageBatch();
  for (let at = 0; at <= MAX_REPORTED; at++) batch.add({ tenant: `t${at}`, calls: 1, callMs: 1 });
  assert.deepEqual([batch.take().length, batch.take().length, batch.isEmpty], [MAX_REPORTED, 1, true]);
});

test("the master's reason for a lack of capacity decides how long a call waits and how it fails", async () => {
  for (const [kind, processes, limitMs, code] of [
    [null, 0, QUEUE_TIMEOUT_MS, 'UNAVAILABLE'],
    [null, 1, QUEUE_TIMEOUT_MS, 'QUEUE_FULL'],
    ['busy', 0, QUEUE_TIMEOUT_MS, 'QUEUE_FULL'],
    ['no-node', 0, 3000, 'UNAVAILABLE'],
  ] as const) {
    const { call, tick, master, outcomes, messages } = setUp(processes);
    if (kind) master.shortages.push({ taskId: 'f', kind, reason: 'REASON' });
    for (let count = 0; count <= processes; count++) call();
    await settled();
    await tick(limitMs);
    assert.deepEqual(outcomes, []);
    await tick(1);
    assert.deepEqual([outcomes, messages[0]?.includes('REASON')], [[code], kind !== null]);
    assert.ok(messages[0]?.includes(` ${limitMs / 1000} s`));
  }
  const { call, master, outcomes } = setUp(0);
  master.shortages.push({ taskId: 'f', kind: 'quota', reason: '' });
  call();
  await settled();
  assert.deepEqual(outcomes, ['QUEUE_FULL 60']);
});

test('a router retries a refused call until the queue timeout, which excludes process startup time', async () => {
  const { call, answer, clock, sent, outcomes, messages, tick, loads } = setUp();
  call();
  clock.advance(QUEUE_TIMEOUT_MS + 1);
  await answer({ ...REFUSED, waitedFor: 'start' });
  assert.equal(sent.length, 0);
  for (let refusals = 0; refusals < 7; refusals++) {
    clock.advance(100);
    await answer(REFUSED);
  }
  await tick();
  assert.deepEqual([loads().at(-1), outcomes], ['2 of 1', []]);
  clock.advance(QUEUE_TIMEOUT_MS - 700);
  await answer(REFUSED);
  assert.deepEqual(outcomes, []);
  clock.advance(250);
  await answer(REFUSED);
  assert.deepEqual([outcomes, messages[0]?.includes('no interpreter')], [['QUEUE_FULL'], true]);
});

test("a call whose client has gone leaves the queue when its turn comes or at the router's next tick", async () => {
  const { call, answer, tick, outcomes, sent } = setUp();
  const gone = new Set<number>();
  for (const id of [0, 1, 2, 3]) call(1, () => gone.has(id));
  gone.add(3);
  await tick();
  gone.add(1);
  await answer();
  assert.deepEqual([outcomes, sent.length], [['UNAVAILABLE', 'value', 'UNAVAILABLE'], 1]);
});

test('a drain waits only for calls begun before it', async () => {
  const { router, call, answer } = setUp(2);
  call();
  const isBusy = router.inProgress();
  call();
  assert.equal(isBusy(), true);
  await answer();
  assert.equal(isBusy(), false);
});

test('a router includes the calls that gateways serve in its reports of load and cache usage', async () => {
  const { router, tick, reports } = setUp();
  for (const demandMs of [500, 501])
    router.routeOf(f).countLent({ calls: 2, callMs: 10, demandMs, remote: { callMs: 0, wayMs: 0 } });
  await tick();
  assert.partialDeepStrictEqual(reports, [
    { loads: [{ concurrency: 3 }], usage: [{ calls: 4, callMs: 20, wayMs: 80 }] },
  ]);
  await tick();
  assert.deepEqual(reports[1]?.loads, []);
});

test('a router reports an unreachable node at once, and does not wait for a deposed master', async () => {
  const { call, answer, tick, reports, master } = setUp(2);
  master.hangs = true;
  call();
  await tick();
  await tick();
  assert.equal(reports.splice(0).length, 1);
  Object.assign(master, { id: 'next', hangs: false });
  await answer(NODE_UNREACHABLE);
  assert.deepEqual(reports[0]?.loads[0]?.unreachable, [assignment().node]);
});

test('a tick drops a call whose client has left, even behind one that still waits', async () => {
  const { call, tick, messages } = setUp();
  for (const hasLeft of [false, false, true, false]) call(1, () => hasLeft);
  await tick();
  assert.deepEqual(messages, ['its client gave up waiting for a free instance']);
});

test('in an overload, a node gets few more calls than it can work on', async () => {
  for (const [givingUp, expected] of [
    [2, 9],
    [3, 5],
  ] as const) {
    const { call, tick, answer, sent } = setUp(9);
    const client = { hasLeft: false };
    for (let count = 0; count < 9; count++) call();
    for (let count = 0; count < givingUp; count++) call(1, () => client.hasLeft);
    client.hasLeft = true;
    await tick(500);
    while (sent.length > 0) await answer({ ...SERVED, capacity: 4 });
    for (let count = 0; count < 9; count++) call();
    assert.equal(sent.length, expected);
  }
});

test('a call that is shed between two calls of an instance is told that the instances are busy', async () => {
  const { call, tick, answer, messages, clock } = setUp();
  const client = { hasLeft: false };
  call();
  for (let count = 0; count < 3; count++) call(1, () => client.hasLeft);
  client.hasLeft = true;
  await tick(1000);
  // Calls arrive faster than they are served, and are shed after twice the clients' patience.
  for (let count = 0; count < 20; count++) {
    const sinceMs = clock.monotonicMs();
    for (let each = 0; each < 3; each++) call(1, () => clock.monotonicMs() - sinceMs >= 1000);
    clock.advance(250);
    await answer();
  }
  const shed = messages.filter((each) => each.includes('is overloaded'));
  assert.ok(shed.length > 0);
  for (const message of shed) assert.match(message, /: its instances are busy/);
});

test("under a limit, a router reports that a function's call is stuck in its queue or at a busy node", async () => {
  const limited = { ...f, maxRunning: 9 };
  const fromFunction = { requestId: 'r', event: Buffer.of(), callers: ['default/g'] };

  const queued = setUp(1, limited);
  for (const _ of [1, 2]) queued.call();
  await queued.tick(TICK_MS);
  assert.equal(queued.reports.at(-1)?.loads[0]?.isAwaited, undefined, 'only a client waits');
  void queued.router.invoke(limited, fromFunction);
  await settled();
  assert.equal(queued.reports.at(-1)?.loads[0]?.isAwaited, undefined, 'a process may soon be free');
  await queued.tick(TICK_MS);
  assert.equal(queued.reports.at(-1)?.loads[0]?.isAwaited, true);

  const returned = setUp(1, limited);
  void returned.router.invoke(limited, fromFunction);
  await returned.answer({ type: 'not-started', message: 'busy', waitedFor: 'process' });
  assert.equal(returned.reports.at(-1)?.loads[0]?.isAwaited, true);
});

test("a client's call that a busy node returns asks for no process beyond the quota", async () => {
  const { call, answer, tick, reports } = setUp(1, { ...f, maxRunning: 9 });
  call();
  await answer({ type: 'not-started', message: 'busy', waitedFor: 'process' });
  await tick();
  assert.notEqual(reports.length, 0);
  for (const { loads } of reports) assert.equal(loads[0]?.isAwaited, undefined);
});

test("a batch adds up a tenant's CPU time, and a call adds none", () => {
  const batch = new UsageBatch();
  for (const cpuMs of [3, 4]) batch.add({ tenant: 'a', calls: 0, callMs: 0, cpuMs });
  batch.add({ tenant: 'a', calls: 1, callMs: 20 });
  assert.deepEqual(batch.take(), [{ tenant: 'a', calls: 1, callMs: 20, wayMs: 0, cpuMs: 7 }]);
});
