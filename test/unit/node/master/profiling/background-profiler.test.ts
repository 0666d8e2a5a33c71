import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { RunWatch } from '../../../../../node/api/service/run-watch.ts';
import { NodeStatusCache } from '../../../../../node/cluster/membership/node-status-cache.ts';
import { BackgroundProfiler } from '../../../../../node/master/profiling/background-profiler.ts';
import { nextToProfile } from '../../../../../node/master/profiling/profiling-plan.ts';
import { offersOf } from '../../../../../node/master/scheduler/capacity/offers.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Run, RunResult, RunSpec } from '../../../../../protocols/schema/run.ts';
import type { Profile } from '../../../../../protocols/schema/task.ts';
import { memberOf, noticeOf, peerId, profileOf, resultOf } from '../../../../support/builders/entities.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { CurveFitHost } from '../../../../support/curve-fit-host.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { assignment, finish, spec, stateWithTask, TASK } from '../../cluster/state/fixtures.ts';

const A = peerId('a');
const B = peerId('b');
const PROFILE = profileOf({
  taskId: TASK.id,
  inputSize: 100,
  profiler: 'cachegrind',
  wayBytes: 1 << 20,
  cpuModel: 'test',
  node: A,
});

/** A background profiler over a real state store. A benchmark run stays unfinished until `work` finishes it. */
function setUp(backgroundProfiling: 'off' | 'idle' = 'idle') {
  const { stateStore, apply } = stateWithTask();
  const clock = new FakeClock();
  const statusCache = new NodeStatusCache({ clock, logger: silentLogger });
  const lines: string[] = [];
  let sequence = 0;
  /** Node A has a simulator, and node B does not. */
  const receive = (changes: Parameters<typeof noticeOf>[1] = {}, node = A): void => {
    sequence += 1;
    const profilers = node === A ? ['cachegrind', 'wallclock'] : ['wallclock'];
    statusCache.receive(noticeOf(node, { sequence, profilers, ...changes }));
  };
  for (const id of [A, B]) {
    apply({ type: 'member-put', member: memberOf(id) });
    receive({}, id);
  }
  apply({ type: 'profile-put', profile: PROFILE });
  let count = 0;
  const watch = new RunWatch({ stateStore, clock });
  const state = { isReachable: true };
  const create = (): BackgroundProfiler =>
    new BackgroundProfiler(
      { backgroundProfiling, timeLimitMs: 60_000 },
      {
        stateStore,
        statusCache,
        clock,
        domains: () => offersOf(statusCache.fresh(60_000), [stateStore.allocated]),
        blobStore: { open: async () => null },
        runs: {
          measure: async ({ command, inputSize }, { pinnedTo, ...plan }) => {
            count += 1;
            const id = `b${count}`;
            const asked = spec(id, { command, inputSize, pinnedTo, ...plan, purpose: 'benchmark' });
            const at = assignment({ ...pinnedTo, ways: 1 });
            apply({ type: 'run-create', spec: asked, assignment: at });
            return succeed(stateStore.run(id) as Run);
          },
        },
        finished: (id, signal) => watch.finished(id, signal),
        cancel: async (runId) => {
          if (!state.isReachable) return fail({ code: 'NO_MASTER', message: '' });
          apply({ type: 'run-cancel', runId, atMs: 3_000 });
          return succeed(stateStore.run(runId) as Run);
        },
        propose: async (command) => succeed(apply(command)),
        predictor: new CurveFitHost(),
        random: { id: () => `id${count}` },
        logger: { ...silentLogger, info: (_fields, message) => void lines.push(message) },
      },
    );
  const profiler = create();
  profiler.start();

  /** Creates a finished user run, or a queued one if `assigned` is null. */
  const run = (id: string, changes: Partial<RunSpec>, assigned: 'a node' | null = 'a node'): void => {
    apply({ type: 'run-create', spec: spec(id, changes), assignment: assigned && assignment({ node: B }) });
    if (assigned) apply(finish(id));
  };
  const benchmarks = (): readonly Run[] =>
    [...stateStore.runs()].filter(({ spec: { purpose } }) => purpose === 'benchmark');
  const pass = async (): Promise<void> => {
    clock.advance(15_000);
    for (const id of [A, B]) receive({}, id);
    await settled();
  };
  /** Finishes benchmark runs one by one, until no new one starts. */
  const work = async (how: Partial<ReturnType<typeof finish>> = {}): Promise<void> => {
    for (;;) {
      await settled();
      const next = benchmarks().find(({ state }) => state === 'assigned');
      if (next === undefined) return;
      const curve = Array.from({ length: 16 }, (_, i) => ({ ways: i + 1, seconds: 1, llMisses: 1 }));
      const measurement = { seconds: 1, counts: null, processes: null, curve };
      apply({ ...finish(next.spec.id, 1, 1, { measurement: next.spec.measure && measurement }), ...how });
    }
  };
  const sizes = (): readonly number[] => benchmarks().map((each) => each.spec.inputSize);
  const states = (): readonly string[] => benchmarks().map((each) => each.state);
  return {
    stateStore,
    apply,
    statusCache,
    receive,
    run,
    pass,
    work,
    sizes,
    states,
    lines,
    profiler,
    create,
    state,
  };
}

describe('choosing a size for background profiling', () => {
  const done = (changes: Partial<RunSpec> = {}, result: Partial<RunResult> = {}): Run => ({
    spec: spec('r', { inputSize: 1000, ...changes }),
    state: 'succeeded',
    error: null,
    assignment: null,
    attempts: 1,
    startedAtMs: 1,
    finishedAtMs: 2,
    result: resultOf(result),
  });
  const next = (
    runs: readonly Run[],
    profiles: readonly Profile[] = [PROFILE],
    failed = 0,
  ): number | null => {
    const known = {
      profiles: () => profiles,
      hasFailed: ({ inputSize }: { inputSize: number }) => inputSize === failed,
    };
    return nextToProfile(runs, known)?.inputSize ?? null;
  };

  test('background profiling picks the latest run whose size differs over fourfold from every profiled size', () => {
    assert.equal(next([done({ inputSize: 500 }), done({ inputSize: 401 }), done({ inputSize: 400 })]), 401);
    assert.equal(next([done({ inputSize: 24 }), done({ inputSize: 25 })]), 24);
    assert.equal(next([done({ inputSize: 401 })], [PROFILE, { ...PROFILE, inputSize: 1600 }]), null);
    assert.equal(next([done({ inputSize: 401 })], [PROFILE, { ...PROFILE, inputSize: 1700 }]), 401);
    assert.equal(next([done({ inputSize: 500 }), done({ inputSize: 401 })], [PROFILE], 401), 500);
  });

  test('only programs that already have a cache-aware profile are profiled in the background', () => {
    const by = (profiler: Profile['profiler'], command = 'python3') => [{ ...PROFILE, profiler, command }];
    assert.equal(next([done()], []), null);
    assert.equal(next([done()], by('wallclock')), null);
    assert.equal(next([done()], by('resctrl')), 1000);
    assert.equal(next([done()], by('cachegrind', 'python2')), null);
    // Cachegrind would measure the JIT compiler, so it is used only if an earlier benchmark requested it.
    assert.equal(next([done({ command: 'node' })], by('resctrl', 'node')), null);
    assert.equal(next([done({ command: 'node' })], by('cachegrind', 'node')), 1000);
  });

  test('only short, successful runs whose sole parameter is the size are profiled in the background', () => {
    const of = (text: string) => ({ parameters: text });
    assert.equal(next([done(of('{"input_size":1000}'))]), 1000);
    assert.equal(next([done(of('{"input_size":1000,"seed":1}'))]), null);
    assert.equal(next([done({ secrets: [{ name: 'KEY', size: 1, sealed: null }] })]), null);
    assert.equal(next([done({}, { executionTimeNs: 5e9 })]), 1000);
    assert.equal(next([done({}, { executionTimeNs: 5.1e9 })]), null);
    assert.equal(next([done({ purpose: 'benchmark' })]), null);
    assert.equal(next([{ ...done(), state: 'failed' }]), null);
  });
});

describe('an idle master', () => {
  test('an idle master profiles a new input size, and logs it', async () => {
    const { run, pass, work, sizes, stateStore, lines } = setUp();
    run('r1', { inputSize: 1000 });
    await pass();
    await work();
    assert.deepEqual(sizes(), [1000, 1000, 500, 500]);
    assert.deepEqual(
      stateStore.profiles(TASK.id).map(({ inputSize }) => inputSize),
      [100, 1000, 500],
    );
    await pass();
    await work();
    assert.equal(sizes().length, 4, 'the size now has a profile');
    assert.deepEqual(lines, ['profiled in the background']);
  });

  test('nothing is profiled while background profiling is off', async () => {
    const { run, pass, sizes } = setUp('off');
    run('r1', { inputSize: 1000 });
    await pass();
    assert.deepEqual(sizes(), []);
  });

  test('background profiling measures one size at a time', async () => {
    const { run, pass, work, sizes } = setUp();
    run('r1', { inputSize: 1000 });
    run('r2', { inputSize: 9000 });
    await pass();
    await pass();
    assert.deepEqual(sizes(), [9000]);
    await work();
    await pass();
    assert.equal(sizes().at(-1), 1000);
  });

  test('background profiling waits while runs are queued or no simulating node has capacity', async () => {
    const { run, pass, receive, apply, sizes } = setUp();
    run('r1', { inputSize: 1000 });
    run('r2', {}, null);
    await pass();
    assert.deepEqual(sizes(), []);
    // Both CPUs of node A are taken. Node B has capacity but no valgrind.
    apply({ type: 'run-assign', runId: 'r2', assignment: assignment({ node: A }) });
    apply({ type: 'run-create', spec: spec('r3'), assignment: assignment({ node: A }) });
    await pass();
    assert.deepEqual(sizes(), []);
    apply(finish('r3'));
    receive({ takesRuns: false });
    await pass();
    assert.deepEqual(sizes(), []);
    await pass();
    assert.deepEqual(sizes(), [1000]);
  });
});

describe('stopping a background profile', () => {
  test('a background profile is cancelled when a run is queued, and retried later', async () => {
    const { run, pass, work, apply, states, sizes, lines } = setUp();
    run('r1', { inputSize: 1000 });
    await pass();
    run('r2', {}, 'a node');
    await settled();
    assert.deepEqual(states(), ['assigned'], 'a run that finds a place is not delayed');
    run('r3', {}, null);
    await settled();
    assert.deepEqual(states(), ['cancelled']);
    await pass();
    assert.equal(sizes().length, 1);
    apply({ type: 'run-cancel', runId: 'r3', atMs: 3_000 });
    await pass();
    await work();
    assert.deepEqual(lines, ['profiled in the background']);
  });

  test('a background profile is cancelled when its node drains or stops', async () => {
    const { run, pass, receive, states } = setUp();
    run('r1', { inputSize: 1000 });
    await pass();
    receive({ takesRuns: false }, B);
    await settled();
    assert.deepEqual(states(), ['assigned'], 'draining another node has no effect');
    receive({ takesRuns: false });
    await settled();
    assert.deepEqual(states(), ['cancelled']);
  });

  test('a size whose background profile failed is not tried again', async () => {
    const { run, pass, work, sizes, lines } = setUp();
    run('r1', { inputSize: 1000 });
    await pass();
    await work({ state: 'failed', error: 'no' });
    assert.deepEqual([sizes(), lines], [[1000], ['background profiling failed']]);
    run('r2', { inputSize: 1000 });
    await pass();
    assert.deepEqual(sizes(), [1000]);
    run('r3', { inputSize: 1001 });
    await pass();
    assert.deepEqual(sizes(), [1000, 1001]);
  });

  test('a new master cancels the background runs that its predecessor left', async () => {
    const { run, pass, apply, states, profiler, create, state } = setUp();
    run('r1', { inputSize: 1000 });
    await pass();
    apply({
      type: 'run-create',
      spec: spec('asked', { purpose: 'benchmark', idempotencyKey: null }),
      assignment: assignment(),
    });
    state.isReachable = false;
    profiler.stop();
    await settled();
    assert.deepEqual(states(), ['assigned', 'assigned']);
    state.isReachable = true;
    create().start();
    await settled();
    assert.deepEqual(states(), ['cancelled', 'assigned'], 'a requested benchmark continues');
  });
});

test('tenants take turns at background profiling by weight, whichever ran last', async () => {
  const { apply, run, pass, work, sizes } = setUp();
  apply(putTenant('acme', 2));
  apply({ type: 'task-create', task: { ...TASK, id: 'theirs', tenant: 'acme' } });
  apply({ type: 'profile-put', profile: { ...PROFILE, taskId: 'theirs' } });
  for (let at = 0; at < 10; at++) run(`a${at}`, { taskId: 'theirs', tenant: 'acme', inputSize: 1000 + at });
  for (let at = 0; at < 10; at++) run(`d${at}`, { inputSize: 2000 + at });
  for (let turn = 0; turn < 6; turn++) {
    await pass();
    await work({ state: 'failed' });
  }
  assert.deepEqual(sizes(), [1009, 2009, 1008, 1007, 2008, 1006]);
});
