import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { emptyStatus } from '../../../../node/consensus/status-view.ts';
import { Dispatcher } from '../../../../node/master/runs/dispatcher.ts';
import { NODE_LOST_MS, Reconciler } from '../../../../node/master/runs/reconciler.ts';
import {
  SchedulingLoop,
  type SchedulingLoopDependencies,
} from '../../../../node/master/runs/scheduling-loop.ts';
import { CapacityBoard } from '../../../../node/membership/capacity-board.ts';
import type { Mesh } from '../../../../node/mesh/types.ts';
import { offersOf } from '../../../../node/scheduler/capacity/offers.ts';
import { PendingPlacements } from '../../../../node/scheduler/capacity/pending-placements.ts';
import { keyIdOf, open, seal } from '../../../../node/secrets/sealing.ts';
import type { HeldAttempt } from '../../../../protocols/schema/attempt.ts';
import type { CapacityNotice } from '../../../../protocols/schema/capacity.ts';
import type { ControlRequest, ControlResponse } from '../../../../protocols/schema/messages.ts';
import { fail, succeed } from '../../../../protocols/schema/outcome.ts';
import type { RunSpec } from '../../../../protocols/schema/run.ts';
import { NO_LIMITS, type TenantLimits } from '../../../../protocols/schema/tenant.ts';
import { domainOf, memberOf, noticeOf, peerId, profileOf, resultOf } from '../../../builders/nouns.ts';
import { emptyVault } from '../../../support/empty-vault.ts';
import { FakeClock, settled } from '../../../support/fake-clock.ts';
import { silentLogger } from '../../../support/silent-logger.ts';
import { finish, spec, TASK, tablesWithTask } from '../../state/fixtures.ts';

const [NODE_A, NODE_B] = [peerId('node-a'), peerId('node-b')];

function notice(node: string, ways = 16, cpus = 4): CapacityNotice {
  const ids = Array.from({ length: cpus }, (_, i) => i);
  return noticeOf(node, { cpus, domains: [domainOf({ cpus: ids, ways, freeWays: ways, wayBytes: 1 })] });
}

/** A scheduler over real tables; every proposal is applied at once, as if a majority had it. */
function setUp(
  options: {
    readonly queueLimit?: number;
    readonly nodes?: readonly CapacityNotice[];
    readonly open?: typeof emptyVault.open;
    readonly expected?: SchedulingLoopDependencies['expected'];
  } = {},
) {
  const { tables, apply } = tablesWithTask();
  const clock = new FakeClock();
  const board = new CapacityBoard({ clock, logger: silentLogger });
  const nodes = options.nodes ?? [notice(NODE_A)];
  for (const node of nodes) {
    board.hear(node);
    const member = memberOf(node.node);
    apply({ type: 'member-put', member });
  }
  const calls: { readonly to: string; readonly request: ControlRequest }[] = [];
  const answers = new Map<string, (request: ControlRequest) => ControlResponse | null>();
  const call: Mesh['call'] = async (to, request) => {
    calls.push({ to, request });
    const answer = answers.get(to)?.(request) ?? (answers.has(to) ? null : ({ type: 'ok' } as const));
    return answer ? succeed(answer) : fail({ code: 'UNREACHABLE', message: 'no route' });
  };
  const propose = async (command: Parameters<typeof apply>[0]) => succeed(apply(command));
  const dispatcher = new Dispatcher({
    tables,
    board,
    propose,
    call,
    vault: { ...emptyVault, ...(options.open && { open: options.open }) },
    slowdowns: (_run, ways, cache) => [ways, cache.ways],
    waiting: () => 0,
    term: () => 1,
    clock,
    logger: silentLogger,
  });
  const random = { next: () => 0.5, id: () => 'id' };
  const scheduler = new SchedulingLoop(
    { queueLimit: options.queueLimit ?? 10 },
    {
      ...{
        self: NODE_A,
        consensus: { status: () => emptyStatus(NODE_A) },
        tables,
        board,
        dispatcher,
        propose,
      },
      expected: options.expected ?? (() => null),
      ...{ term: () => 1, clock, random, logger: silentLogger },
    },
  );
  const reconciler = new Reconciler({
    ...{ tables, board, dispatcher, call },
    ...{ term: () => 1, clock, logger: silentLogger },
  });
  const dispatched = (): string[] =>
    calls.flatMap(({ to, request }) =>
      request.type === 'dispatch' ? [`${request.dispatch.runId}@${to}`] : [],
    );
  const hearAll = (): void => {
    for (const [i, node] of nodes.entries())
      board.hear({ ...node, sequence: Math.round(clock.monotonicMs()) + 2 + i });
  };
  scheduler.start();
  return { tables, apply, board, clock, answers, calls, scheduler, reconciler, dispatched, hearAll };
}

test('a drained node gets no runs, and what a stopping one refuses does not count', async () => {
  const { scheduler, tables, apply, answers, dispatched } = setUp({
    nodes: [notice(NODE_A), notice(NODE_B)],
  });
  const drain = (id: string, drained: boolean) => apply({ type: 'member-drain', id, drained, atMs: 1 });
  drain(NODE_A, true);
  await scheduler.admit(spec('r1'));
  drain(NODE_B, true);
  await scheduler.admit(spec('r2'));
  assert.deepEqual([dispatched(), tables.run('r2')?.state], [[`r1@${NODE_B}`], 'queued']);
  answers.set(NODE_A, () => ({ type: 'refused', code: 'STOPPING', message: 'this node is stopping' }));
  drain(NODE_A, false);
  scheduler.pump();
  await settled();
  assert.deepEqual([tables.run('r2')?.attempts, tables.run('r2')?.excused], [1, 1]);
});

test('a node is told what more ways than a run has would bring it', async () => {
  const { scheduler, calls } = setUp({ nodes: [notice(NODE_A)] });
  await scheduler.admit(spec('r1', { ways: 3 }));
  const [request] = calls.map((call) => call.request).filter(({ type }) => type === 'dispatch');
  assert.ok(request?.type === 'dispatch');
  assert.deepEqual(request.dispatch.slowdowns, [3, notice(NODE_A).domains[0]?.ways]);
});

test('a run for which there are too few ways starts beside those that yield theirs, and its node is told so', async () => {
  const slowdown = Array.from({ length: 16 }, (_, i) => 1 + 0.05 * Math.max(0, 7 - i));
  const expected = () => ({ believed: { slowdown, quantiles: [] } });
  const { scheduler, tables, clock, calls, apply } = setUp({
    nodes: [notice(NODE_A)],
    expected,
  });
  const yields = { ways: 8, yields: true } as const;
  for (const id of ['r1', 'r2', 'r3']) await scheduler.admit(spec(id, yields));
  clock.advance(0);
  await settled();
  const waysOf = () => ['r1', 'r2', 'r3', 'r4'].map((id) => tables.run(id)?.assignment?.ways);
  assert.deepEqual(waysOf(), [8, 8, 5, undefined]);
  const dispatches = calls.flatMap(({ request }) => (request.type === 'dispatch' ? [request.dispatch] : []));
  assert.deepEqual(dispatches.at(-1)?.yields, { wanted: 8, waiting: 0 });

  await scheduler.admit(spec('r4', { ways: 8 }));
  clock.advance(0);
  await settled();
  assert.deepEqual(waysOf(), [8, 8, 5, 8], 'it has what it was promised');
  await scheduler.admit(spec('r5', yields));
  clock.advance(0);
  await settled();
  assert.equal(tables.run('r5')?.state, 'queued', 'there is no CPU left');
  apply(finish('r1'));
  clock.advance(0);
  await settled();
  assert.equal(tables.run('r5')?.state, 'assigned');
});

describe('a node that could not start a run', () => {
  const [A, B, C] = [notice(NODE_A), notice(NODE_B), notice(peerId('node-c'))];
  /** Its node says that it can't be started there; returns where it is then, null: it may go nowhere else. */
  const fails = async ({ tables, apply, scheduler }: ReturnType<typeof setUp>, id: string) => {
    const run = tables.run(id);
    assert.ok(run?.assignment);
    if (!scheduler.mayMove(run, run.assignment.node)) return null;
    const { attempt } = run.assignment;
    const why = { reason: 'no python3', excused: true, unfit: true } as const;
    apply({ type: 'run-requeue', runId: id, attempt, atMs: 1, ...why });
    scheduler.pump();
    await settled();
    return tables.run(id)?.assignment?.node;
  };

  test('is left out by it, and by the next runs of that program for five minutes', async () => {
    const bench = setUp({ nodes: [A, B] });
    const { scheduler, tables, clock, hearAll } = bench;
    await scheduler.admit(spec('r1'));
    const first = tables.run('r1')?.assignment?.node;
    const second = await fails(bench, 'r1');
    assert.notEqual(second, first);
    const placed = async (id: string, command = 'python3') => {
      await scheduler.admit(spec(id, { command, ways: 1 }));
      return tables.run(id)?.assignment?.node;
    };
    assert.equal(await placed('r2', 'python3 -O'), second);
    assert.equal(await placed('r3'), second);
    // More than the other has room for waits, and lets runs of other programs pass.
    for (const id of ['r4', 'r5']) await placed(id);
    assert.equal(tables.run('r5')?.state, 'queued');
    assert.equal(await placed('r6', 'node'), first);
    clock.advance(300_000);
    hearAll();
    scheduler.pump();
    assert.equal(tables.run('r5')?.assignment?.node, first);
  });

  test('is named once the program has run elsewhere', async () => {
    const bench = setUp({ nodes: [A, B] });
    await bench.scheduler.admit(spec('r1'));
    await fails(bench, 'r1');
    assert.equal(bench.scheduler.trouble, null);
    bench.apply(finish('r1', 2));
    assert.match(bench.scheduler.trouble ?? '', /^12D3\S+ can't start python3, and others can: /);
  });

  test('is not to blame when there is no other, or three could not', async () => {
    const alone = setUp({ nodes: [A] });
    await alone.scheduler.admit(spec('r1'));
    assert.equal(await fails(alone, 'r1'), null);
    const four = setUp({ nodes: [A, B, C, notice(peerId('node-d'))] });
    await four.scheduler.admit(spec('r1'));
    const tried = [four.tables.run('r1')?.assignment?.node, await fails(four, 'r1'), await fails(four, 'r1')];
    assert.equal(new Set(tried).size, 3);
    assert.equal(await fails(four, 'r1'), null);
  });
});

test('a dispatch tells the memory bandwidth that the run may need, but for a measurement', async () => {
  const { scheduler, apply, calls } = setUp();
  const point = { ways: 2, seconds: [1], bandwidthBytesPerSecond: 5e6 };
  const profile = { taskId: TASK.id, inputSize: 100, command: 'python3', profiler: 'resctrl' } as const;
  const machine = { note: null, ways: 16, wayBytes: 1, cpuModel: 'test', node: NODE_A, measuredAtMs: 1 };
  apply({ type: 'profile-put', profile: { ...profile, ...machine, points: [point] } });
  await scheduler.admit(spec('r1'));
  await scheduler.admit(spec('r2', { ways: 1 }));
  await scheduler.admit(spec('r3', { purpose: 'benchmark' }));
  await settled();
  const told = calls.flatMap(({ request }) =>
    request.type === 'dispatch' ? [request.dispatch.bandwidthBytesPerSecond] : [],
  );
  assert.deepEqual(told, [5e6, undefined, undefined]);
});

describe('a node that lies', () => {
  const BLACK_HOLE = notice(NODE_A, 64, 1000);

  test('and answers nothing gets no more than some runs, and the others go elsewhere', async () => {
    const { scheduler, answers, dispatched } = setUp({
      queueLimit: 1000,
      nodes: [notice(NODE_B, 64, 1000), { ...BLACK_HOLE, domains: BLACK_HOLE.domains.map(hungry) }],
    });
    const never = new Promise<ControlResponse>(() => {});
    answers.set(NODE_A, () => never as unknown as ControlResponse);
    void Promise.all(Array.from({ length: 100 }, (_, i) => scheduler.admit(spec(`r${i}`, { ways: 1 }))));
    await settled();
    const there = dispatched().filter((run) => run.endsWith(NODE_A)).length;
    assert.ok(there <= 64, `${there} runs went to the node that answers nothing`);
    assert.ok(dispatched().length > there, 'others run');
  });

  test('and refuses all is asked ever more seldom, until it takes one', async () => {
    const { scheduler, answers, clock, dispatched, hearAll } = setUp({ queueLimit: 10 });
    answers.set(NODE_A, (request) =>
      request.type === 'dispatch' ? { type: 'refused', code: 'NO', message: 'no' } : { type: 'ok' },
    );
    await scheduler.admit(spec('r'));
    const tries = async (ms: number): Promise<number> => {
      const before = dispatched().length;
      for (let passed = 0; passed < ms; passed += 250) {
        clock.advance(250);
        hearAll();
        await settled();
      }
      return dispatched().length - before;
    };
    const early = await tries(10_000);
    const late = await tries(10_000);
    assert.ok(late < early && late <= 2, `${early} tries, then ${late}`);
    answers.set(NODE_A, () => ({ type: 'ok' }));
    await tries(60_000);
    await scheduler.admit(spec('taken'));
    answers.set(NODE_A, () => ({ type: 'refused', code: 'NO', message: 'no' }));
    await scheduler.admit(spec('next'));
    const again = await tries(3_000);
    assert.ok(again >= 2, `what it refused long ago counts no more: ${again} tries`);
  });
});

/** Makes its domain the best fit for whatever comes. */
const hungry = (domain: CapacityNotice['domains'][number]): CapacityNotice['domains'][number] => ({
  ...domain,
  ways: 63,
  freeWays: 63,
});

describe('the secrets of a run', () => {
  const KEY = new Uint8Array(32);
  const secret = (name: string, text: string) => ({ name, value: new TextEncoder().encode(text) });
  const ownSecrets = [seal(KEY, 'run r', secret('A', 'own'))];

  function withSecrets(open: typeof emptyVault.open) {
    const bench = setUp({ open });
    const { apply } = bench;
    apply({ type: 'cluster-key-put', id: keyIdOf(KEY), removals: 0 });
    const secrets = ['A', 'B'].map((name) => seal(KEY, `task ${TASK.id}`, secret(name, 'shared')));
    apply({ type: 'task-secrets', taskId: TASK.id, secrets });
    const handed = () =>
      bench.calls.flatMap(({ request }) => (request.type === 'dispatch' ? [request.dispatch.secrets] : []));
    return { ...bench, handed };
  }
  const opener: typeof emptyVault.open = (owner, sealed) =>
    succeed(sealed.map((each) => open(KEY, owner, each) ?? assert.fail(`${each.name} is not for ${owner}`)));

  test('go opened to its node, its own before the task has the same name', async () => {
    const { scheduler, handed } = withSecrets(opener);
    await scheduler.admit(spec('r', { secrets: ownSecrets }));
    assert.deepEqual(handed(), [[secret('B', 'shared'), secret('A', 'own')]]);
  });

  test('are waited for when this master has not the key yet, and the run is not given up', async () => {
    let hasKey = false;
    const { scheduler, handed, reconciler, tables, clock, answers } = withSecrets((owner, sealed) =>
      hasKey ? opener(owner, sealed) : fail({ code: 'NO_KEY', message: 'not yet' }),
    );
    answers.set(NODE_A, ({ type }) => (type === 'held' ? { type, attempts: [] } : { type: 'ok' }));
    await scheduler.admit(spec('r', { secrets: ownSecrets }));
    reconciler.start();
    await clock.pass(10_000);
    assert.deepEqual([handed(), tables.run('r')?.state, tables.run('r')?.attempts], [[], 'assigned', 1]);
    hasKey = true;
    await clock.pass(1_500);
    assert.equal(handed().length, 1);
    reconciler.stop();
  });

  test('that are damaged end the run, with a sentence', async () => {
    const damaged = { code: 'DAMAGED', message: 'the secret A is damaged: hand it in again' } as const;
    const { scheduler, tables, clock, handed } = withSecrets(() => fail(damaged));
    await scheduler.admit(spec('r', { secrets: ownSecrets }));
    await clock.pass(5_000);
    assert.deepEqual([tables.run('r')?.state, handed()], ['lost', []]);
    assert.match(tables.run('r')?.error ?? '', /the secret A is damaged/);
  });

  test('sealed under a key that was just replaced are refused with a request to ask again', async () => {
    const { scheduler, apply } = withSecrets(opener);
    apply({ type: 'cluster-key-put', id: '0'.repeat(32), removals: 0 });
    const refused = await scheduler.admit(spec('r', { secrets: ownSecrets }));
    assert.ok(!refused.ok && refused.error.code === 'UNAVAILABLE');
  });
});

describe('admission', () => {
  test('a run with room is placed and dispatched at once', async () => {
    const { scheduler, dispatched } = setUp();
    const outcome = await scheduler.admit(spec('r'));
    assert.ok(outcome.ok && outcome.value.state === 'assigned');
    assert.deepEqual(dispatched(), [`r@${NODE_A}`]);
    assert.equal(scheduler.freeWays(), 12);
  });

  test('requests in flight together never get the same ways', async () => {
    const { scheduler, tables } = setUp();
    await Promise.all(['a', 'b', 'c'].map((id) => scheduler.admit(spec(id, { ways: 8 }))));
    assert.deepEqual(
      ['a', 'b', 'c'].map((id) => tables.run(id)?.state),
      ['assigned', 'assigned', 'queued'],
    );
  });

  test('what waits starts when ways come free, without being asked again', async () => {
    const { scheduler, tables, apply, clock, dispatched } = setUp();
    await scheduler.admit(spec('a', { ways: 16 }));
    await scheduler.admit(spec('b', { ways: 16 }));
    assert.equal(tables.run('b')?.state, 'queued');
    apply(finish('a'));
    clock.advance(1);
    await settled();
    assert.equal(tables.run('b')?.state, 'assigned');
    assert.deepEqual(dispatched(), [`a@${NODE_A}`, `b@${NODE_A}`]);
  });

  test('a run that is measured in a partition starts once its domain is empty, and is alone then', async () => {
    const { scheduler, tables, apply, clock, hearAll } = setUp();
    const measure = { profiler: 'resctrl', ways: 2, wayBytes: 1 } as const;
    const pinnedTo = { node: NODE_A, domain: 0 };
    await scheduler.admit(spec('before', { ways: 1 }));
    await scheduler.admit(spec('measured', { ways: 2, measure, pinnedTo, purpose: 'benchmark' }));
    await scheduler.admit(spec('beside', { ways: 1 }));
    const states = () => ['before', 'measured', 'beside'].map((id) => tables.run(id)?.state);
    // FakeClock begins long after the runs were made: the measured one is no longer overtaken.
    assert.deepEqual(states(), ['assigned', 'queued', 'queued']);
    apply(finish('before'));
    clock.advance(1);
    await settled();
    assert.deepEqual(states(), ['succeeded', 'assigned', 'queued']);
    assert.equal(scheduler.freeWays(), 0);
    hearAll();
    clock.advance(1000);
    await settled();
    assert.deepEqual(states(), ['succeeded', 'assigned', 'queued']);
    apply(finish('measured'));
    clock.advance(1);
    await settled();
    assert.deepEqual(states(), ['succeeded', 'succeeded', 'assigned']);
  });

  test('a full queue refuses, and nothing is changed', async () => {
    const { scheduler, tables } = setUp({ queueLimit: 1 });
    await scheduler.admit(spec('a', { ways: 16 }));
    await scheduler.admit(spec('b', { ways: 16 }));
    const refused = await scheduler.admit(spec('c', { ways: 16 }));
    assert.ok(
      !refused.ok && refused.error.code === 'QUEUE_FULL' && (refused.error.retryAfterSeconds ?? 0) > 0,
    );
    assert.equal(tables.run('c'), undefined);
  });

  test('a node that is not heard gets nothing', async () => {
    const { scheduler, tables, clock } = setUp();
    clock.advance(6_000);
    await scheduler.admit(spec('r'));
    assert.equal(tables.run('r')?.state, 'queued');
  });
});

describe('dispatch', () => {
  test('a node that refuses loses the run to another one', async () => {
    const { scheduler, tables, answers, clock, dispatched } = setUp({
      nodes: [notice(NODE_A), notice(NODE_B)],
    });
    let refusals = 0;
    const refuseOnce = () => {
      refusals += 1;
      return refusals === 1
        ? ({ type: 'refused', code: 'FULL', message: 'no ways' } as const)
        : ({ type: 'ok' } as const);
    };
    for (const node of [NODE_A, NODE_B]) answers.set(node, refuseOnce);
    await scheduler.admit(spec('r'));
    await settled();
    clock.advance(1);
    await settled();
    assert.deepEqual(dispatched().sort(), [`r@${NODE_A}`, `r@${NODE_B}`]);
    assert.equal(tables.run('r')?.assignment?.attempt, 2);
  });

  test('a worker is told of a run that gains nothing from cache', async () => {
    const { scheduler, calls } = setUp();
    await scheduler.admit(spec('own'));
    await scheduler.admit(spec('shares', { ways: 1, sensitive: false }));
    const told = calls.map(({ request }) =>
      request.type === 'dispatch' ? request.dispatch.sensitive : null,
    );
    assert.deepEqual(told, [true, false]);
    assert.equal(scheduler.freeWays(), 16 - 4 - 1);
    for (const id of ['a', 'b', 'c']) await scheduler.admit(spec(id, { ways: 1, sensitive: false }));
    assert.equal(scheduler.freeWays(), 16 - 4 - 1, 'four share one way (and here their CPUs are used up)');
  });

  test('a cancelled run is ended on its node', async () => {
    const { scheduler, apply, calls } = setUp();
    await scheduler.admit(spec('r'));
    apply({ type: 'run-cancel', runId: 'r', atMs: 1 });
    const request = { type: 'cancel', runId: 'r', attempt: 1, term: 1, masterTerm: 1 };
    assert.deepEqual(calls.at(-1), { to: NODE_A, request });
  });
});

describe('reconciliation', () => {
  const held = (attempts: readonly HeldAttempt[]): ControlResponse => ({ type: 'held', attempts });
  const attempt = (runId: string, number: number): HeldAttempt => ({
    runId,
    attempt: number,
    term: 1,
    domain: 0,
    ways: 4,
    phase: 'running',
  });

  test('a run that its node no longer has is queued again', async () => {
    const { scheduler, reconciler, tables, answers } = setUp();
    answers.set(NODE_A, (request) => (request.type === 'held' ? held([]) : { type: 'ok' }));
    await scheduler.admit(spec('r'));
    await settled();
    scheduler.stop();
    reconciler.start();
    await settled();
    assert.equal(tables.run('r')?.state, 'queued');
    assert.match(tables.run('r')?.error ?? '', /no longer has it/);
  });

  test('a run that an earlier master assigned and never brought is brought by the next', async () => {
    const { apply, reconciler, answers, dispatched } = setUp();
    answers.set(NODE_A, (request) => (request.type === 'held' ? held([]) : { type: 'ok' }));
    const assignment = { node: NODE_A, domain: 0, ways: 4, term: 0, attempt: 1, atMs: 1 };
    apply({ type: 'run-create', spec: spec('r'), assignment });
    reconciler.start();
    await settled();
    assert.deepEqual(dispatched(), [`r@${NODE_A}`]);
  });

  test('an answer counts for nothing once this master is deposed, though its node may lead again', async () => {
    const { apply, reconciler, answers, calls, tables } = setUp();
    const assignment = { node: NODE_A, domain: 0, ways: 4, term: 0, attempt: 1, atMs: 1 };
    for (const id of ['a', 'b']) apply({ type: 'run-create', spec: spec(id), assignment });
    apply({ type: 'run-start', runId: 'b', attempt: 1, term: 0, atMs: 1 });
    answers.set(NODE_A, ({ type }) => {
      if (type === 'dispatch') reconciler.stop();
      return type === 'held' ? held([attempt('ghost', 3)]) : { type: 'ok' };
    });
    reconciler.start();
    await settled();
    assert.deepEqual(
      calls.map(({ request }) => request.type),
      ['held', 'dispatch'],
    );
    assert.equal(tables.run('b')?.state, 'running');
  });

  test('an attempt that nobody wants is ended; one that runs as it should is left alone', async () => {
    const { scheduler, reconciler, answers, calls, tables } = setUp();
    answers.set(NODE_A, (request) =>
      request.type === 'held' ? held([attempt('r', 1), attempt('ghost', 3)]) : { type: 'ok' },
    );
    await scheduler.admit(spec('r'));
    await settled();
    reconciler.start();
    await settled();
    const cancels = calls.filter(({ request }) => request.type === 'cancel');
    assert.deepEqual(
      cancels.map(({ request }) => request),
      [{ type: 'cancel', runId: 'ghost', attempt: 3, term: 1, masterTerm: 1 }],
    );
    assert.equal(tables.run('r')?.state, 'assigned');
  });

  test('a node keeps its runs through a short silence and loses them in a long one', async () => {
    const { scheduler, reconciler, answers, tables, clock, hearAll } = setUp();
    await scheduler.admit(spec('r'));
    await settled();
    answers.set(NODE_A, () => null);
    reconciler.start();
    for (let at = 0; at < NODE_LOST_MS - 1_000; at += 1_000) {
      clock.advance(1_000);
      await settled();
    }
    assert.equal(tables.run('r')?.state, 'assigned');
    scheduler.stop();
    for (let at = 0; at < 3_000; at += 1_000) {
      clock.advance(1_000);
      hearAll();
      await settled();
    }
    assert.equal(tables.run('r')?.state, 'queued');
  });
});

test('what the master knows of free ways is what a look at all runs gives, whatever became of them', async () => {
  const nodes = [notice(NODE_A), notice(NODE_B, 12, 3)];
  const step = fc.record({
    what: fc.constantFrom('admit', 'admit', 'admit', 'finish', 'finish', 'requeue', 'cancel', 'drain'),
    which: fc.nat(20),
    ways: fc.integer({ min: 1, max: 9 }),
    sensitive: fc.boolean(),
  });
  await fc.assert(
    fc.asyncProperty(fc.array(step, { maxLength: 40, size: 'max' }), async (steps) => {
      const { scheduler, tables, apply, clock, hearAll } = setUp({ queueLimit: 100, nodes });
      for (const [index, { what, which, ways, sensitive }] of steps.entries()) {
        const active = tables.activeRuns();
        const run = active[which % Math.max(1, active.length)];
        const { id = 'nobody' } = run?.spec ?? {};
        const attempt = run?.assignment?.attempt ?? 1;
        if (what === 'admit')
          await scheduler.admit(spec(`r${index}`, { ways, sensitive, createdAtMs: clock.nowMs() }));
        if (what === 'finish') apply(finish(id, attempt));
        if (what === 'requeue') apply({ type: 'run-requeue', runId: id, attempt, reason: 'no', atMs: 2 });
        if (what === 'cancel') apply({ type: 'run-cancel', runId: id, atMs: 2 });
        if (what === 'drain') apply({ type: 'member-drain', id: NODE_B, drained: sensitive, atMs: 2 });
        clock.advance(1);
        await settled();
      }
      // Nodes tell that cancelled programs are gone.
      clock.advance(1);
      hearAll();
      const known = nodes.map((node) => ({ ...node, takesRuns: !tables.isDrained(node.node) }));
      assert.deepEqual(new Set(scheduler.domains()), new Set(offersOf(known, [tables.lent])));
      clock.advance(1);
      await settled();
      const waiting = tables.activeRuns().filter(({ state }) => state === 'queued');
      const smallest = Math.min(...waiting.map((run) => (run.spec.sensitive ? run.spec.ways : 1)));
      const isKept = waiting.some(({ spec: { createdAtMs } }) => clock.nowMs() - createdAtMs > 10_000);
      const free = scheduler.domains().filter(({ freeCpus }) => freeCpus > 0);
      const most = Math.max(0, ...free.map(({ freeWays }) => freeWays));
      assert.ok(isKept || most < smallest, `${smallest} ways are waited for, and ${most} are free`);
      scheduler.stop();
    }),
  );
});

describe('what a run says of when it starts', () => {
  const told = notice(NODE_A);
  const put = (name: string, limits: Partial<TenantLimits>) =>
    ({
      type: 'tenant-put',
      tenant: { name, weight: 1, limits: { ...NO_LIMITS, ...limits }, createdAtMs: 1 },
    }) as const;

  test('ends its wait in time, and shortens its time limit', async () => {
    const { scheduler, tables, clock, calls, hearAll } = setUp({ nodes: [told] });
    const now = clock.nowMs();
    await scheduler.admit(spec('first', { ways: 16, finishByMs: now + 2_000, timeLimitMs: 60_000 }));
    await scheduler.admit(spec('late', { startByMs: now + 1_000 }));
    await scheduler.admit(spec('later', { finishByMs: now + 3_000 }));
    const limits = calls.flatMap(({ request }) =>
      request.type === 'dispatch' ? [request.dispatch.timeLimitMs] : [],
    );
    assert.deepEqual(limits, [2_000]);
    const states = () => ['late', 'later'].map((id) => tables.run(id)?.state);
    clock.advance(900);
    assert.deepEqual(states(), ['queued', 'queued']);
    clock.advance(600);
    assert.deepEqual(states(), ['timed_out', 'queued']);
    assert.match(tables.run('late')?.error ?? '', /did not start in the time/);
    hearAll();
    clock.advance(2_000);
    assert.deepEqual(states(), ['timed_out', 'timed_out']);
  });

  test('and what it waits for is told', async () => {
    const { scheduler, tables, apply } = setUp({ nodes: [told], queueLimit: 100 });
    apply(put('a', { runs: 1, queued: 2 }));
    await scheduler.admit(spec('a1', { tenant: 'a', ways: 10 }));
    await scheduler.admit(spec('a2', { tenant: 'a', ways: 1 }));
    await scheduler.admit(spec('a3', { tenant: 'a.b', ways: 1 }));
    await scheduler.admit(spec('b1', { ways: 7 }));
    await scheduler.admit(spec('b2', { ways: 7 }));
    const waitOf = (id: string) => {
      const run = tables.run(id);
      assert.ok(run);
      return scheduler.waitOf(run);
    };
    assert.equal(waitOf('a1'), null);
    assert.deepEqual(waitOf('a2'), { ahead: 0, why: 'a may have 1 runs at the same time' });
    const { ahead, why = '' } = waitOf('b2') ?? {};
    assert.equal(ahead, 1);
    assert.match(
      why,
      /needs 7 ways and a CPU, and the nearest to that, LLC domain 0 of .*, has 6 ways and 3 CPUs free/,
    );
    const refused = await scheduler.admit(spec('a4', { tenant: 'a', ways: 1 }));
    assert.ok(!refused.ok && refused.error.code === 'QUEUE_FULL');
    assert.match(refused.error.message, /a may have 2 runs that wait/);
    assert.deepEqual(
      [scheduler.has('a').running, scheduler.has('a').ways, scheduler.has('a').queued],
      [1, 10, 2],
    );
  });
});

test('a run waits for a node with the labels that it requires, and others pass', async () => {
  const { scheduler, tables, hearAll, clock } = setUp({
    nodes: [notice(NODE_A), { ...notice(NODE_B), labels: ['ssd', 'gpu=a100'] }],
  });
  const placed = async (id: string, requires?: readonly string[]) => {
    await scheduler.admit(spec(id, { ways: 9, createdAtMs: clock.nowMs(), ...(requires && { requires }) }));
    return tables.run(id)?.assignment?.node;
  };
  assert.equal(await placed('r1', ['gpu=a100', 'ssd']), NODE_B);
  assert.equal(await placed('r2', ['gpu=a100']), undefined);
  assert.equal(await placed('r3', ['gpu=h100']), undefined);
  assert.equal(await placed('r4'), NODE_A);
  const why = (id: string) => scheduler.waitOf(tables.run(id) ?? assert.fail())?.why ?? '';
  assert.match(why('r2'), /needs 9 ways .* has 7 ways/);
  assert.equal(why('r3'), 'no node with the label gpu=h100 takes runs now');
  hearAll();
});

test('a run whose program failed is tried again, each time later, and then has failed', async () => {
  const { scheduler, tables, apply, clock, hearAll } = setUp({
    nodes: [notice(NODE_A)],
  });
  const retry = { times: 2, backoffMs: 1_000, exits: [75], timeouts: false };
  await scheduler.admit(spec('r', { retry }));
  const fails = (attempt: number, exitStatus: number) =>
    apply({
      ...finish('r', attempt, 1, { exitStatus }),
      state: 'failed',
      error: 'it failed',
      atMs: clock.nowMs(),
    });
  const after = async (ms: number) => {
    hearAll();
    clock.advance(ms);
    await settled();
    return [tables.run('r')?.state, tables.run('r')?.attempts];
  };
  fails(1, 75);
  assert.match(tables.run('r')?.error ?? '', /attempt 1 ended with status 75, and it is tried again/);
  assert.deepEqual(scheduler.waitOf(tables.run('r') ?? assert.fail()), {
    ahead: 0,
    why: 'it is tried again in 1 s',
  });
  assert.deepEqual(await after(400), ['queued', 1]);
  assert.deepEqual(await after(1_100), ['assigned', 2]);
  fails(2, 75);
  assert.deepEqual(await after(1_400), ['queued', 2]);
  assert.deepEqual(await after(1_200), ['assigned', 3]);
  fails(3, 75);
  assert.deepEqual([tables.run('r')?.state, tables.run('r')?.retried], ['failed', 2]);
  await scheduler.admit(spec('other', { retry }));
  apply({ ...finish('other', 1, 1, { exitStatus: 1 }), state: 'failed', error: 'it failed' });
  assert.equal(tables.run('other')?.state, 'failed', 'for other reasons it is not');
});

test('a run that waits starts with as many ways as it needs, though it would have been given more', async () => {
  const { scheduler, tables, apply, clock, calls } = setUp();
  const choice = { expectedSlowdown: 1, atMost: 1, maxSlowdown: 1.05, model: 'm', modelVersion: null };
  const wanting = (needed: number, ways: number) => ({ ways, choice: { ...choice, needed, ways } });
  await scheduler.admit(spec('first', { ways: 12 }));
  await scheduler.admit(spec('second', { ways: 3 }));
  await scheduler.admit(spec('waits', wanting(4, 9)));
  assert.equal(tables.run('waits')?.state, 'queued');
  apply(finish('second'));
  clock.advance(1);
  await settled();
  assert.equal(tables.run('waits')?.assignment?.ways, 4);
  const [last] = calls
    .flatMap(({ request }) => (request.type === 'dispatch' ? [request.dispatch.ways] : []))
    .slice(-1);
  assert.equal(last, 4);
  assert.equal(scheduler.freeWays(), 0);
});

describe('a run after another', () => {
  const told = [notice(NODE_A)];
  const after = (runId: string, succeeded = true) => ({ ways: 1, after: { runId, succeeded } });

  test('starts once that one has succeeded, also under the next master', async () => {
    const { scheduler, tables, apply, clock } = setUp({ nodes: told });
    await scheduler.admit(spec('first', { ways: 1 }));
    await scheduler.admit(spec('second', after('first')));
    await scheduler.admit(spec('third', after('second')));
    assert.equal(tables.run('second')?.state, 'queued');
    assert.equal(
      scheduler.waitOf(tables.run('second') ?? assert.fail())?.why,
      'run first has to be over first',
    );
    scheduler.stop();
    scheduler.start();
    for (const id of ['first', 'second']) {
      apply(finish(id));
      clock.advance(1);
      await settled();
    }
    assert.deepEqual(
      ['second', 'third'].map((id) => tables.run(id)?.state),
      ['succeeded', 'assigned'],
    );
    await scheduler.admit(spec('late', after('first')));
    clock.advance(1);
    await settled();
    assert.equal(tables.run('late')?.state, 'assigned', 'it is over already');
  });

  test('or after several starts when the last is over, and is cancelled by the first that fails', async () => {
    const nodes = told;
    const { scheduler, tables, apply, clock } = setUp({ nodes });
    const afterAll = (others: string[], succeeded = true) => ({
      ways: 1,
      after: { runId: 'a', succeeded, others },
    });
    const end = async (id: string, state: 'succeeded' | 'failed') => {
      apply({ ...finish(id), state });
      clock.advance(1);
      await settled();
      return [
        ...['ab', 'abc', 'anyway'].map((each) => tables.run(each)?.state),
        scheduler.has('default').queued,
      ];
    };
    for (const id of 'abc') await scheduler.admit(spec(id, { ways: 1 }));
    await scheduler.admit(spec('ab', afterAll(['b'])));
    await scheduler.admit(spec('abc', afterAll(['b', 'c'])));
    await scheduler.admit(spec('anyway', afterAll(['b', 'c'], false)));
    assert.deepEqual(await end('a', 'succeeded'), ['queued', 'queued', 'queued', 3]);
    assert.equal(
      scheduler.waitOf(tables.run('abc') ?? assert.fail())?.why,
      'run b and 1 more have to be over first',
    );
    assert.deepEqual(await end('c', 'failed'), ['queued', 'cancelled', 'queued', 2]);
    assert.deepEqual(tables.run('abc')?.spec.after?.others, [], 'runs that are over keep no long lists');
    assert.deepEqual(await end('b', 'succeeded'), ['assigned', 'cancelled', 'assigned', 0]);
  });

  test('is cancelled with all that follow it when that one fails, unless any end will do', async () => {
    const { scheduler, tables, apply, clock } = setUp({ nodes: told });
    await scheduler.admit(spec('first', { ways: 1 }));
    await scheduler.admit(spec('second', after('first')));
    await scheduler.admit(spec('third', after('second')));
    await scheduler.admit(spec('anyway', after('first', false)));
    apply({ ...finish('first'), state: 'failed', error: 'it failed' });
    clock.advance(1);
    await settled();
    assert.deepEqual(
      ['second', 'third', 'anyway'].map((id) => tables.run(id)?.state),
      ['cancelled', 'cancelled', 'assigned'],
    );
    assert.equal(tables.run('second')?.error, 'run first, after which it was to start, did not succeed');
  });
});

test('whoever finds the queue full is told to come back when a hundredth of it has gone', async () => {
  const { scheduler, apply, clock, hearAll } = setUp({ queueLimit: 100 });
  const admit = (id: string) => scheduler.admit(spec(id, { ways: 16, createdAtMs: clock.nowMs() }));
  for (let index = 0; index <= 100; index += 1) await admit(`r${index}`);
  for (let index = 0; index < 60; index += 1) {
    hearAll();
    apply(finish(`r${index}`));
    clock.advance(4_000);
    await settled();
    await admit(`more${index}`);
  }
  const refused = await admit('too-many');
  assert.ok(!refused.ok && refused.error.code === 'QUEUE_FULL');
  assert.equal(refused.error.retryAfterSeconds, 4);
});

test('as many runs start at once as there is room for', async () => {
  const { scheduler, tables, apply, clock } = setUp({ nodes: [notice(NODE_A, 64, 64)], queueLimit: 100 });
  await scheduler.admit(spec('first', { ways: 64 }));
  for (let index = 0; index < 60; index += 1) await scheduler.admit(spec(`r${index}`, { ways: 1 }));
  apply(finish('first'));
  clock.advance(1);
  assert.equal(tables.queueLength, 0);
});

describe('a function that may have so many runs at a time', () => {
  const limit = (maxRunning: number | null) => ({ type: 'task-limit', taskId: TASK.id, maxRunning }) as const;
  const bench = () => {
    const all = setUp({ nodes: [{ ...notice(NODE_A, 16, 16) }], queueLimit: 100 });
    all.apply({ type: 'task-create', task: { ...TASK, id: 'other', name: 'other' } });
    const admit = (...ids: string[]) =>
      Promise.all(ids.map((id) => all.scheduler.admit(spec(id, { ways: 1 }))));
    const running = () =>
      all.tables
        .activeRuns()
        .filter(({ state }) => state === 'assigned')
        .map((run) => run.spec.id);
    return { ...all, admit, running };
  };

  test('has no more, and what waits for it says so and holds up nobody', async () => {
    const { scheduler, tables, apply, clock, admit, running } = bench();
    apply(limit(2));
    await admit('a', 'b', 'c', 'd');
    await scheduler.admit(spec('urgent', { ways: 1, priority: 9 }));
    await scheduler.admit(spec('free', { ways: 1, taskId: 'other' }));
    assert.deepEqual(running(), ['a', 'b', 'free']);
    const [waiting, free] = [tables.run('c'), tables.run('free')];
    assert.ok(waiting && free);
    assert.equal(scheduler.waitOf(waiting)?.why, '2 of 2 runs of sort are running');
    assert.equal(scheduler.waitOf(free), null);
    apply(finish('a'));
    clock.advance(1);
    assert.deepEqual(running(), ['b', 'urgent', 'free']);
  });

  test('has others at once when the limit is raised, also by a version that came after them', async () => {
    const { apply, clock, admit, running } = bench();
    await admit('a', 'b');
    apply(limit(1));
    await admit('c', 'd');
    apply(finish('a'));
    clock.advance(1);
    assert.deepEqual(running(), ['b']);
    apply({ type: 'task-create', task: { ...TASK, id: 'second', maxRunning: 1 } });
    apply({ ...limit(2), taskId: 'second' });
    clock.advance(1);
    assert.deepEqual(running(), ['b', 'c']);
    apply(limit(null));
    clock.advance(1);
    assert.deepEqual(running(), ['b', 'c', 'd']);
  });

  test('has as many under the next master', async () => {
    const { apply, clock, scheduler, running } = bench();
    scheduler.stop();
    apply(limit(1));
    const assignment = { node: NODE_A, domain: 0, ways: 1, term: 0, attempt: 1, atMs: 1 };
    apply({ type: 'run-create', spec: spec('a'), assignment });
    apply({ type: 'run-create', spec: spec('b'), assignment: null });
    scheduler.start();
    clock.advance(1_000);
    assert.deepEqual(running(), ['a']);
  });
});

describe('memory and CPUs that a run needs', () => {
  const GIB = 1024 ** 3;
  const told = (node: string, more: Partial<CapacityNotice> = {}): CapacityNotice => ({
    ...notice(node),
    ...{ memoryBytes: 10 * GIB, mostMemoryBytes: null, ...more },
  });
  const states = ({ tables }: ReturnType<typeof setUp>, ...ids: string[]) =>
    ids.map((id) => tables.run(id)?.assignment?.node ?? tables.run(id)?.state);

  test('are kept for it until it is over, and the others have the rest', async () => {
    const bench = setUp({ nodes: [told(NODE_A)] });
    const { scheduler, apply, clock } = bench;
    const memory = (id: string, gib: number) =>
      spec(id, { ways: 1, needs: { memoryBytes: gib * GIB }, createdAtMs: clock.nowMs() });
    for (const run of [memory('r1', 5), memory('r2', 5), memory('r3', 4)]) await scheduler.admit(run);
    assert.deepEqual(states(bench, 'r1', 'r2', 'r3'), [NODE_A, 'queued', NODE_A]);
    const waits = scheduler.waitOf(bench.tables.run('r2') as never);
    assert.match(waits?.why ?? '', /needs 1 ways and a CPU and 5 GiB of memory, .* and 0 B of memory free/);
    apply(finish('r1'));
    await settled();
    scheduler.pump();
    assert.deepEqual(states(bench, 'r2'), [NODE_A]);
  });

  test('count against those who ask for nothing, too', async () => {
    const bench = setUp({ nodes: [told(NODE_A)] });
    await bench.scheduler.admit(spec('r1', { ways: 1, needs: { cpus: 3 } }));
    for (const id of ['r2', 'r3']) await bench.scheduler.admit(spec(id, { ways: 1 }));
    assert.deepEqual(states(bench, 'r1', 'r2', 'r3'), [NODE_A, NODE_A, 'queued']);
  });

  test('are looked for where a run may have so much', async () => {
    const bench = setUp({ nodes: [told(NODE_A, { mostMemoryBytes: 2 * GIB }), told(NODE_B)] });
    for (const id of ['r1', 'r2', 'r3'])
      await bench.scheduler.admit(spec(id, { ways: 1, needs: { memoryBytes: 4 * GIB } }));
    assert.deepEqual(states(bench, 'r1', 'r2', 'r3'), [NODE_B, NODE_B, 'queued']);
    await bench.scheduler.admit(spec('r4', { needs: { memoryBytes: 20 * GIB } }));
    const waits = bench.scheduler.waitOf(bench.tables.run('r4') as never);
    assert.match(waits?.why ?? '', /no node .* could give it a CPU and 20 GiB of memory/);
  });

  test('come to a run that waits for long, though small ones go on', async () => {
    const bench = setUp({ nodes: [told(NODE_A)], queueLimit: 100 });
    const { scheduler, apply, clock, hearAll } = bench;
    for (const id of ['s1', 's2', 's3', 's4']) await scheduler.admit(spec(id, { ways: 1 }));
    await scheduler.admit(spec('large', { ways: 1, needs: { cpus: 4 }, createdAtMs: clock.nowMs() }));
    for (let i = 5; i < 40 && bench.tables.run('large')?.state === 'queued'; i++) {
      await scheduler.admit(spec(`s${i}`, { ways: 1, createdAtMs: clock.nowMs() }));
      clock.advance(1_000);
      hearAll();
      apply(finish(`s${i - 4}`));
      await settled();
      scheduler.pump(true);
    }
    assert.deepEqual(states(bench, 'large'), [NODE_A]);
  });
});

test('of many members a hundred a second are asked what they hold, each in its turn', async () => {
  const nameOf = (at: number): string =>
    String(at).replace(/\d/g, (digit) => 'ABCDEFGHJK'[Number(digit)] ?? '');
  const nodes = Array.from({ length: 250 }, (_, at) => notice(peerId(nameOf(at))));
  const { reconciler, clock, calls } = setUp({ nodes });
  const asked = (): readonly string[] =>
    calls.splice(0).flatMap(({ to, request }) => (request.type === 'held' ? [to] : []));
  reconciler.start();
  assert.equal(asked().length, 250, 'a new master asks all');
  const later: string[] = [];
  for (let second = 0; second < 3; second += 1) {
    await settled();
    clock.advance(1_000);
    const now = asked();
    assert.equal(now.length, 100);
    later.push(...now);
  }
  assert.equal(new Set(later).size, 250);
  reconciler.stop();
});

describe('a tenant that hands in more than there is room for', () => {
  const told = notice(NODE_A);
  const tenant = { weight: 1, limits: NO_LIMITS, createdAtMs: 1 };

  test('leaves a part of the queue to others', async () => {
    const { scheduler, apply, tables } = setUp({ nodes: [told], queueLimit: 8 });
    for (const name of ['a', 'b']) apply({ type: 'tenant-put', tenant: { name, ...tenant } });
    await scheduler.admit(spec('first', { ways: 16 }));
    const many = Array.from({ length: 12 }, (_, at) =>
      scheduler.admit(spec(`r${at}`, { ways: 16, tenant: at % 2 === 0 ? 'a.x' : 'a' })),
    );
    const answers = await Promise.all(many);
    assert.equal(answers.filter(({ ok }) => ok).length, 6);
    const refused = answers.find(({ ok }) => !ok);
    assert.ok(refused && !refused.ok && refused.error.code === 'QUEUE_FULL');
    assert.match(
      refused.error.message,
      /6 runs of a wait, and what is left of the queue is for other tenants/,
    );
    assert.ok((await scheduler.admit(spec('other', { ways: 16, tenant: 'b' }))).ok);
    assert.equal(tables.queueLength, 7);
  });
});

test('runs that are on their way into the queue count for their tenant until the tables have them', () => {
  const pending = new PendingPlacements();
  for (const [id, tenant] of [
    ['r1', 'a'],
    ['r2', 'a.x'],
    ['r3', 'b'],
  ] as const)
    pending.add({ spec: spec(id, { tenant }), assignment: null, isNew: true });
  assert.deepEqual([pending.within('a'), pending.within('a.x'), pending.within('b')], [2, 1, 1]);
  for (const id of ['r1', 'r2']) pending.delete(id);
  assert.deepEqual([pending.within('a'), pending.within('b')], [0, 1]);
});

test('a node that has less room than it says costs a run none of its attempts', async () => {
  const { scheduler, tables, answers } = setUp();
  answers.set(NODE_A, () => ({ type: 'refused', code: 'FULL', message: 'it can lend 2 ways at most' }));
  await scheduler.admit(spec('r1'));
  await settled();
  const { state, attempts, excused } = tables.run('r1') ?? assert.fail();
  assert.deepEqual([state, attempts, excused], ['queued', 1, 1]);
});

describe('of the nodes that have room', () => {
  function twoNodes() {
    const bench = setUp({
      nodes: [
        { ...notice(NODE_A), labels: ['a'] },
        { ...notice(NODE_B), labels: ['b', 'ssd'] },
      ],
    });
    let made = 0;
    /** @returns a letter for the node of each; a dash: it waits */
    const place = async (count: number, wish: Partial<RunSpec>): Promise<string> => {
      let letters = '';
      while (letters.length < count) {
        await bench.scheduler.admit(spec(`r${++made}`, { ways: 1, ...wish }));
        const node = bench.tables.run(`r${made}`)?.assignment?.node;
        letters += node === undefined ? '-' : node === NODE_A ? 'a' : 'b';
      }
      return letters;
    };
    /** One after the other, rather on the first node. */
    const take = async (...times: number[]): Promise<string> => {
      const llc = { ways: 16, wayBytes: 1, cpuModel: 'any' };
      let letters = '';
      for (const seconds of times) {
        letters += await place(1, { prefers: ['a'] });
        bench.apply({ ...finish(`r${made}`), result: resultOf({ llc, executionTimeNs: seconds * 1e9 }) });
      }
      return letters;
    };
    return { ...bench, place, take };
  }

  test('a run takes the one with most of the labels that it prefers, and waits for none', async () => {
    assert.equal(await twoNodes().place(5, { prefers: ['a'], spread: true }), 'aaaab');
    assert.equal(await twoNodes().place(9, { prefers: ['a', 'b', 'ssd'] }), 'bbbbaaaa-');
  });

  test('runs that are spread take the one with the fewest of them, and others fill one first', async () => {
    assert.match(await twoNodes().place(4, {}), /aaaa|bbbb/);
    assert.match(await twoNodes().place(6, { spread: true }), /^(ab|ba){3}$/);
    const { place, apply } = twoNodes();
    await place(3, { spread: true, prefers: ['a'] });
    await place(2, { spread: true, prefers: ['b'] });
    for (const id of ['r1', 'r2', 'r3']) apply(finish(id));
    assert.equal(await place(2, { spread: true }), 'aa', 'those that are over do not count');
  });

  test('one that has slowed down is filled last, and tried again after five minutes', async () => {
    const { take, place, clock, hearAll } = twoNodes();
    await take(...Array<number>(16).fill(1));
    assert.equal(await take(5, 5, 1, 5, 5, 5, 5, 1), 'aaaaaaab');
    clock.advance(301_000);
    hearAll();
    assert.equal(await take(5, 1), 'ab');
    assert.equal(await place(5, {}), 'bbbba');
  });

  test('none has slowed down for some milliseconds more', async () => {
    const times = [...Array<number>(16).fill(0.002), ...Array<number>(6).fill(0.05)];
    assert.doesNotMatch(await twoNodes().take(...times), /b/);
  });
});

test('who waits is told when its turn comes, by the pace of those before it, unless no node would do', async () => {
  const { scheduler, tables, apply, clock, hearAll } = setUp({
    nodes: [notice(NODE_A)],
  });
  const turnOf = (id: string) => scheduler.waitOf(tables.run(id) ?? assert.fail())?.turnInMs;
  for (let run = 0; run < 9; run += 1) await scheduler.admit(spec(`r${run}`, { ways: 16 }));
  await scheduler.admit(spec('picky', { requires: ['gpu'] }));
  for (let run = 0; run < 4; run += 1) {
    assert.equal(turnOf('r8'), undefined);
    clock.advance(2000);
    hearAll();
    apply(finish(`r${run}`));
    clock.advance(0);
    await settled();
  }
  assert.deepEqual(['r5', 'r8', 'picky'].map(turnOf), [2000, 8000, undefined]);
});

/** Nodes named a, b and so on. */
function named(...changes: readonly Partial<CapacityNotice>[]) {
  const nodes = changes.map((each, at) => {
    const name = String.fromCharCode(97 + at);
    return { ...notice(peerId(name)), name, labels: [name], memoryBytes: 2 ** 30, ...each };
  });
  const bench = setUp({ nodes });
  for (const { node, name } of nodes)
    bench.apply({ type: 'member-put', member: { ...memberOf(node), name } });
  let made = 0;
  /** @returns why it has its node, or why it waits */
  const place = async (wish: Partial<RunSpec> = {}): Promise<string> => {
    const answer = await bench.scheduler.admit(spec(`r${++made}`, { ways: 1, ...wish }));
    assert.ok(answer.ok);
    return answer.value.assignment?.reason ?? bench.scheduler.waitOf(answer.value)?.why ?? '';
  };
  return { ...bench, nodes, place };
}

describe('why a run has its node', () => {
  const having = (ways: number, cpus = 4) => ({ domains: notice(NODE_A, ways, cpus).domains });

  test('tells what each of the others lacked', async () => {
    const { place } = named(having(8), {}, having(16, 1), { takesRuns: false }, { memoryBytes: 1 }, {});
    await place({ requires: ['b'], ways: 14 });
    assert.equal(
      await place({ requires: ['c'] }),
      'c had room for it; a, b, e, f lacked a label that it requires; d took no runs',
    );
    assert.deepEqual((await place({ ways: 4, needs: { memoryBytes: 2 ** 24 } })).split('; '), [
      'a had room for it',
      'b had too few ways free',
      'c had no CPU free',
      'd took no runs',
      'e had too little memory for it',
      'f had more ways free, which are left for larger runs',
    ]);
  });

  test('tells what spoke against those with room', async () => {
    const { place } = named({}, {});
    assert.match(await place(), /; . had room as well$/);
    assert.match(await place({ prefers: ['a'], spread: true }), /; b lacked a label that it prefers$/);
    assert.match(await place({ spread: true }), /; a had more runs of its task$/);
  });

  test('is short however many there are', async () => {
    assert.match(await named(...Array(20).fill({})).place(), /; nothing is kept of 13 other nodes$/);
  });
});

describe('a node that says that it lacks an interpreter', () => {
  const ruby = { command: 'ruby -w', ways: 16 };

  test('gets none of its runs until it has it, and others meanwhile', async () => {
    const { place, scheduler, apply, board, nodes, tables } = named({}, { missingInterpreters: ['ruby'] });
    assert.equal(await place(ruby), 'a had room for it; b could not start its program');
    assert.equal(scheduler.trouble, null);
    apply(finish('r1'));
    assert.match(scheduler.trouble ?? '', /^b can't start ruby, and others can: /);
    await place(ruby);
    assert.match(await place(ruby), /LLC domain 0 of a, has 0 ways/);
    assert.match(await place({ ways: 16 }), /^b had room/);
    apply(finish('r4'));
    board.hear({ ...(nodes[1] ?? assert.fail()), sequence: 9, missingInterpreters: [] });
    scheduler.pump();
    assert.deepEqual([tables.run('r3')?.assignment?.node, scheduler.trouble], [peerId('b'), null]);
  });

  test('is no trouble once it is removed', async () => {
    const { place, scheduler, apply } = named({}, { missingInterpreters: ['ruby'] });
    await place(ruby);
    apply(finish('r1'));
    assert.notEqual(scheduler.trouble, null);
    assert.ok(apply({ type: 'member-remove', id: peerId('b'), atMs: 1 }).ok);
    assert.equal(scheduler.trouble, null);
  });

  test('gets those that can go nowhere else: they fail there and say why, rather than wait for ever', async () => {
    const { place } = named({}, { missingInterpreters: ['ruby'] });
    assert.match(await place({ ...ruby, requires: ['b'] }), /^b had room/);
  });
});

test('runs that move much memory with their ways go apart, and others fill one node first', async () => {
  const { place, apply } = named({}, {});
  const points = [
    { ways: 1, seconds: [2], bandwidthBytesPerSecond: 8e9 },
    { ways: 4, seconds: [1], bandwidthBytesPerSecond: 1e8 },
  ];
  apply({ type: 'profile-put', profile: profileOf({ taskId: TASK.id, points }) });
  await place({ prefers: ['a'] });
  assert.match(await place({ ways: 4 }), /^a had room/);
  assert.equal(await place(), 'b had room for it; a had more memory traffic');
  await place({ prefers: ['a'] });
  for (const id of ['r1', 'r4']) apply(finish(id));
  assert.equal(await place(), 'a had room for it; b had more memory traffic');
});

test('a run that wants more ways than a domain has starts as soon as that is empty', async () => {
  const { scheduler, tables, apply } = setUp({ nodes: [notice(NODE_A, 8)] });
  for (const id of ['r1', 'r2']) await scheduler.admit(spec(id, { ways: 16 }));
  apply(finish('r1'));
  scheduler.pump();
  assert.equal(tables.run('r2')?.assignment?.ways, 8);
});

test('of several that would share only so many start as there are CPUs, and are told that they share', async () => {
  const slowdown = Array.from({ length: 16 }, (_, i) => 1 + 0.01 * (15 - i));
  const { scheduler, tables, apply } = setUp({
    nodes: [{ ...notice(NODE_A, 16, 2) }],
    expected: () => ({ believed: { slowdown, quantiles: [] } }),
  });
  const ids = ['r1', 'r2', 'r3'];
  await scheduler.admit(spec('whole', { ways: 16 }));
  for (const id of ids) await scheduler.admit(spec(id, { ways: 16, yields: true }));
  apply(finish('whole'));
  scheduler.pump();
  assert.deepEqual(
    ids.map((id) => tables.run(id)?.state),
    ['assigned', 'assigned', 'queued'],
  );
  assert.match(tables.run('r2')?.assignment?.reason ?? '', /more gets done there by sharing/);
});
