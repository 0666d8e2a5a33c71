/** Speculative execution of runs that take much longer than usual. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { emptyStatus } from '../../../../../node/cluster/consensus/status-view.ts';
import { NodeStatusCache } from '../../../../../node/cluster/membership/node-status-cache.ts';
import { Dispatcher } from '../../../../../node/master/runs/dispatcher.ts';
import { SchedulingLoop } from '../../../../../node/master/runs/scheduling-loop.ts';
import { Speculation } from '../../../../../node/master/runs/speculation.ts';
import { usualSeconds } from '../../../../../node/master/scheduler/scores/expected-duration.ts';
import type { ControlRequest } from '../../../../../protocols/schema/messages.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import type { RunSpec } from '../../../../../protocols/schema/run.ts';
import { domainOf, memberOf, noticeOf, peerId } from '../../../../support/builders/entities.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { emptySecretService } from '../../../../support/empty-secret-service.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { assignment, finish, LLC, spec, stateWithTask, TASK } from '../../cluster/state/fixtures.ts';

const A = peerId('node-a');
const B = peerId('node-b');
const SECONDS = 10;

/** Three runs of the function took ten seconds each, and a fourth is on node A. Each node fits one run. */
async function setUp(
  options: { readonly nodes?: readonly string[]; readonly overrides?: Partial<RunSpec> } = {},
) {
  const { nodes = [A, B], overrides = { race: true } } = options;
  const { stateStore, apply } = stateWithTask();
  const clock = new FakeClock();
  const statusCache = new NodeStatusCache({ clock, logger: silentLogger });
  let sequence = 1;
  const receive = (changes = {}): void => {
    sequence += 1;
    const domains = [domainOf({ ways: 4, freeWays: 4 })];
    for (const node of nodes) statusCache.receive(noticeOf(node, { sequence, domains, ...changes }));
  };
  for (const node of nodes) apply({ type: 'member-put', member: memberOf(node) });
  receive();
  for (const id of ['past1', 'past2', 'past3']) {
    apply({ type: 'run-create', spec: spec(id), assignment: assignment({ node: A }) });
    apply(finish(id, 1, 1, { llc: LLC, executionTimeNs: SECONDS * 1e9 }));
  }
  const calls: { readonly to: string; readonly request: ControlRequest }[] = [];
  const call = async (to: string, request: ControlRequest) => {
    calls.push({ to, request });
    return succeed({ type: 'ok' } as const);
  };
  const propose = async (command: Parameters<typeof apply>[0]) => succeed(apply(command));
  const ids = ['s1', 's2', 's3'];
  const common = {
    stateStore,
    statusCache,
    propose,
    call,
    clock,
    logger: silentLogger,
    secretService: emptySecretService,
    self: A,
    term: () => 1,
    random: { next: () => 0.5, id: () => ids.shift() ?? 'none' },
  };
  const dispatcher = new Dispatcher({ ...common, slowdowns: () => null, memoryStallShare: () => 0 });
  const consensus = { status: () => emptyStatus(A) };
  const scheduler = new SchedulingLoop(
    { queueLimit: 10 },
    { ...common, consensus, dispatcher, expected: () => null },
  );
  const speculation = new Speculation({ ...common, scheduler });
  scheduler.start();
  speculation.start();
  apply({
    type: 'run-create',
    spec: spec('r', { createdAtMs: clock.nowMs(), ...overrides }),
    assignment: assignment({ node: A, atMs: clock.nowMs(), ways: overrides.ways ?? 4 }),
  });
  const pass = async (seconds: number) => {
    for (let at = 0; at < seconds; at += 1) {
      clock.advance(1_000);
      receive();
      await settled();
    }
  };
  const cancelled = () =>
    calls.flatMap(({ to, request }) => (request.type === 'cancel' ? [`${request.runId}@${to}`] : []));
  return { stateStore, apply, scheduler, pass, receive, clock, calls, cancelled };
}

describe('a speculative attempt', () => {
  test('a run at three times its usual duration gets a second attempt elsewhere, and the loser stops', async () => {
    const { stateStore, apply, pass, calls, cancelled } = await setUp();
    await pass(3 * SECONDS - 1);
    assert.equal(stateStore.run('r')?.rival, undefined);
    await pass(1);
    assert.deepEqual(stateStore.run('r')?.rival, {
      runId: 's1',
      node: B,
      afterMs: 3_000 * SECONDS,
      expectedMs: 1_000 * SECONDS,
    });
    const sent = calls.map(({ to, request }) => request.type === 'dispatch' && [request.dispatch.runId, to]);
    assert.deepEqual(sent.slice(1), [['s1', B]]);
    await pass(60);
    assert.equal(stateStore.run('s2'), undefined, 'a run gets only one speculative attempt');
    apply({ ...finish('r'), rival: 's1' });
    assert.deepEqual(cancelled(), [`r@${A}`]);
  });

  test('a speculative attempt avoids the original node even if that is the best fit', async () => {
    const { stateStore, pass } = await setUp({ overrides: { race: true, ways: 1 } });
    await pass(3 * SECONDS);
    assert.equal(stateStore.run('r')?.rival?.node, B);
  });

  test('a speculative attempt is stopped and frees its capacity when the original finishes', async () => {
    const { stateStore, apply, scheduler, pass, receive, clock, cancelled } = await setUp();
    await pass(3 * SECONDS);
    apply(finish('r'));
    assert.deepEqual(cancelled(), [`s1@${B}`]);
    clock.advance(1_000);
    receive();
    for (const id of ['next1', 'next2']) await scheduler.admit(spec(id));
    assert.deepEqual(
      ['next1', 'next2'].map((id) => stateStore.run(id)?.state),
      ['assigned', 'assigned'],
    );
  });

  test('a speculative attempt waits for capacity that no queued run needs', async () => {
    const { stateStore, apply, scheduler, pass } = await setUp();
    for (const id of ['other', 'waits']) await scheduler.admit(spec(id));
    await pass(3 * SECONDS);
    assert.equal(stateStore.run('r')?.rival, undefined);
    apply(finish('other'));
    await pass(2);
    assert.deepEqual([stateStore.run('waits')?.state, stateStore.run('r')?.rival], ['assigned', undefined]);
    apply(finish('waits'));
    await pass(2);
    assert.equal(stateStore.run('r')?.rival?.node, B);
  });

  for (const [why, options] of [
    ['without opt-in', { overrides: {} }],
    ['if the usual duration is unknown', { overrides: { race: true, inputSize: 1_000_000 } }],
    ['on the same node', { nodes: [A], overrides: { race: true, ways: 1 } }],
  ] as const)
    test(`no speculative attempt starts ${why}`, async () => {
      const { stateStore, scheduler, pass } = await setUp(options);
      const free = scheduler.domains().find(({ node }) => node === A)?.freeWays;
      await pass(100);
      assert.equal(stateStore.run('r')?.rival, undefined);
      assert.equal(scheduler.domains().find(({ node }) => node === A)?.freeWays, free);
    });
});

test("a run's usual duration comes from recent runs of its input size, or else of the next larger size", () => {
  const timesOf = (...all: readonly number[]) =>
    all.map((seconds) => ({ seconds, ways: 1, llc: LLC, enforcement: 'unenforced' as const, atMs: 1 }));
  const ofSize = (inputSize: number, ...all: readonly number[]) => ({
    taskId: TASK.id,
    command: 'c',
    inputSize,
    times: timesOf(...all),
    change: null,
  });
  const profileOf = (profiler: 'wallclock' | 'cachegrind') => ({
    command: 'c',
    inputSize: 50,
    profiler,
    points: [
      { ways: 1, seconds: [9, 8, 7] },
      { ways: 4, seconds: [2, 3, 4] },
    ],
  });
  const known = [ofSize(10, 1, 2, 30), ofSize(20, 9, 9), ofSize(100, 50, 60, 70)];
  const ask = (inputSize: number, profiler: 'wallclock' | 'cachegrind' = 'cachegrind', command = 'c') =>
    usualSeconds({ command, inputSize }, known, [profileOf(profiler)]);
  assert.deepEqual(
    [10, 5, 11, 101].map((size) => ask(size)),
    [2, 2, 60, null],
  );
  assert.equal(ask(11, 'wallclock'), 8, 'a wallclock benchmark counts too, at its fewest ways');
  assert.equal(ask(10, 'wallclock', 'other'), null);
  const slower = ofSize(10, ...Array(40).fill(1), ...Array(10).fill(5));
  assert.equal(usualSeconds({ command: 'c', inputSize: 10 }, [slower], []), 5);
});

test("a tenant's many stragglers do not take all of a period's attempts", async (t) => {
  const { apply, scheduler, pass, clock } = await setUp();
  const startElsewhere = t.mock.method(scheduler, 'startElsewhere', async () => false);
  const start = (id: string, changes: Partial<RunSpec> = {}) =>
    apply({
      type: 'run-create',
      spec: spec(id, { race: true, ...changes }),
      assignment: assignment({ node: A, atMs: clock.nowMs() }),
    });
  for (let at = 0; at < 20; at++) start(`r${at}`);
  await pass(1);
  apply(putTenant('beta'));
  const ofBeta = { tenant: 'beta', taskId: 'of-beta' };
  apply({ type: 'task-create', task: { ...TASK, id: 'of-beta', tenant: 'beta' } });
  for (const id of ['b1', 'b2', 'b3']) {
    start(id, ofBeta);
    apply(finish(id, 1, 1, { llc: LLC, executionTimeNs: SECONDS * 1e9 }));
  }
  start('other', ofBeta);
  await pass(4 * SECONDS);
  assert.ok(startElsewhere.mock.calls.some(({ arguments: [run] }) => run?.spec.rivalOf?.runId === 'other'));
});
