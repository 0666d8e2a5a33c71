import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { createRun } from '../../../../../node/cluster/state/run-lifecycle.ts';
import { RunService } from '../../../../../node/master/runs/run-service.ts';
import type { DomainOffer } from '../../../../../node/master/scheduler/capacity/offers.ts';
import { neededBandwidth } from '../../../../../node/master/scheduler/scores/bandwidth.ts';
import { WayPlanner } from '../../../../../node/master/sizing/way-planner.ts';
import type {
  CacheGeometry,
  FootprintPredictor,
  MeasuredCurve,
  Prediction,
  Predictor,
} from '../../../../../predictor/types.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import type { RunSpec } from '../../../../../protocols/schema/run.ts';
import type { Profile } from '../../../../../protocols/schema/task.ts';
import { profileOf } from '../../../../support/builders/entities.ts';
import { CurveFitHost } from '../../../../support/curve-fit-host.ts';
import { emptySecretService } from '../../../../support/empty-secret-service.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { memoryArchive } from '../../../../support/memory-archive.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { assignment, finish, LLC, spec, stateWithTask, TASK } from '../../cluster/state/fixtures.ts';

const DOMAIN: DomainOffer = {
  node: 'node-a',
  domain: 0,
  ways: 16,
  wayBytes: 1024,
  freeWays: 16,
  cpus: 4,
  freeCpus: 4,
};

const PROFILE = profileOf({
  taskId: TASK.id,
  inputSize: 100,
  profiler: 'cachegrind',
  ...LLC,
  node: 'node-a',
  points: [
    { ways: 1, seconds: [3] },
    { ways: 16, seconds: [1] },
  ],
});

class FakePredictor extends CurveFitHost {
  readonly asked: { readonly known: readonly MeasuredCurve[]; readonly geometry: CacheGeometry }[] = [];
  prediction: Prediction | null = null;

  override predict(known: readonly MeasuredCurve[], inputSize: number, geometry: CacheGeometry) {
    this.asked.push({ known, geometry });
    return this.prediction ?? super.predict(known, inputSize, geometry);
  }
}

function setUp(predictor: Predictor & FootprintPredictor = new FakePredictor()) {
  const { stateStore, apply } = stateWithTask();
  const warnings: object[] = [];
  const admitted: RunSpec[] = [];
  const state = { domains: [DOMAIN] as readonly DomainOffer[], free: 200 };
  const planner = new WayPlanner({
    self: 'node-a',
    stateStore,
    predictor,
    scheduler: { domains: () => state.domains.map((domain) => ({ ...domain, freeWays: state.free })) },
    clock: new FakeClock(),
    logger: { ...silentLogger, warn: (fields) => warnings.push(fields) },
  });
  const service = new RunService(
    { timeLimitMs: 1_000 },
    {
      stateStore,
      ...memoryArchive(stateStore),
      statusCache: { get: () => undefined },
      planner,
      secretService: emptySecretService,
      scheduler: {
        admit: async (wanted) => {
          admitted.push(wanted);
          return succeed(createRun(wanted, null));
        },
      },
      clock: new FakeClock(),
      random: { next: () => 0.5, id: () => 'new' },
    },
  );
  let count = 0;
  const ran = (seconds: number, enforcement: 'enforced' | 'unenforced', ways = 4): void => {
    const id = `r${++count}`;
    apply({ type: 'run-create', spec: spec(id), assignment: assignment({ ways }) });
    apply({
      ...finish(id, 1, 1, { llc: LLC, executionTimeNs: seconds * 1e9, enforcement }),
      atMs: 5_000 + count,
    });
  };
  const request = {
    taskId: TASK.id,
    command: 'python3',
    inputSize: 100,
    timeLimitMs: null,
    secrets: [],
    idempotencyKey: null,
  };
  return { stateStore, apply, planner, service, admitted, warnings, ran, state, request };
}

const wayRequest = { command: null, inputSize: 100, maxSlowdown: null };

test("a function that was only timed gets an equal share of the cache, regardless of the model's prediction", () => {
  const predictor = new FakePredictor();
  const slowdown = Array.from({ length: 16 }, (_, index) => (index < 8 ? 2 : 1));
  predictor.prediction = { mode: 'BENCHMARKED', slowdown, quantiles: [], fullCacheSeconds: 1 };
  for (const [profiler, ways] of [
    ['wallclock', 4],
    ['cachegrind', 9],
  ] as const) {
    const { apply, planner, state } = setUp(predictor);
    state.free = 0;
    apply({ type: 'profile-put', profile: { ...PROFILE, profiler } });
    const plan = planner.plan(TASK, wayRequest);
    const hasCurve = profiler !== 'wallclock';
    assert.deepEqual(
      [plan.ways, plan.choice !== null, plan.prediction.slowdown.length > 0],
      [ways, hasCurve, hasCurve],
    );
  }
});

test("the way planner allows for the system's reserved cache ways only for a run with a slowdown target", () => {
  const predictor = new FakePredictor();
  const slowdown = Array.from({ length: 16 }, (_, index) => 1.01 ** (15 - index));
  predictor.prediction = { mode: 'BENCHMARKED', slowdown, quantiles: [], fullCacheSeconds: 1 };
  const { apply, planner, state } = setUp(predictor);
  state.domains = [{ ...DOMAIN, reservedWays: 2 }];
  apply({ type: 'profile-put', profile: PROFILE });
  const needed = (maxSlowdown: number | null) =>
    planner.plan(TASK, { ...wayRequest, maxSlowdown }).choice?.needed;
  assert.deepEqual([needed(null), needed(1.05)], [12, 14]);
});

test('the expected bandwidth comes from the next smaller measured cache size, at the nearest input size', () => {
  const profile = (
    inputSize: number,
    bandwidths: Readonly<Record<number, number>>,
    changes = {},
  ): Profile => ({
    ...PROFILE,
    inputSize,
    points: [1, 4, 8, 16].map((ways) => {
      const bandwidth = bandwidths[ways];
      return { ways, seconds: [1], ...(bandwidth !== undefined && { bandwidthBytesPerSecond: bandwidth }) };
    }),
    ...changes,
  });
  const small = profile(100, { 4: 900, 16: 100 });
  const large = profile(10_000, { 1: 5000, 16: 4000 });
  const needed = (profiles: readonly Profile[], inputSize: number, ways: number, command = 'python3') =>
    neededBandwidth(profiles, { command, inputSize }, ways * PROFILE.wayBytes);
  assert.deepEqual(
    [16, 15, 8, 4, 3].map((ways) => needed([small], 100, ways)),
    [100, 900, 900, 900, null],
  );
  assert.equal(needed([small, large], 900, 16), 100);
  assert.equal(needed([small, large], 1100, 16), 4000, 'by ratio');
  assert.equal(needed([small, large], 100, 16, './other'), null);
  assert.equal(needed([small, profile(100, { 16: 300 })], 100, 16), 300, 'the larger of two values');
  assert.equal(needed([profile(100, { 8: 700 }, { wayBytes: 2 * PROFILE.wayBytes })], 100, 15), null);
  assert.equal(needed([PROFILE], 100, 16), null, 'an older profile has no bandwidth');
});

describe('how many ways', () => {
  test('a function without a benchmark gets an equal cache share, and runs only through submit', async () => {
    const { planner, service, admitted, request } = setUp();
    const plan = planner.plan(TASK, wayRequest);
    assert.deepEqual([plan.mode, plan.ways, plan.choice], ['INOP', 4, null]);
    assert.match(plan.why, /never benchmarked/);
    assert.deepEqual(await service.run({ ...request, maxSlowdown: null }), succeed(null));
    await service.submit({
      functionName: 'sort',
      parameters: null,
      secrets: [],
      maxSlowdown: null,
      idempotencyKey: null,
    });
    assert.deepEqual(
      admitted.map(({ mode, ways, choice }) => [mode, ways, choice]),
      [['INOP', 4, null]],
    );
  });

  test('run times give a task a prediction only if they cover two sizes of enforced cache partition', async () => {
    const { planner, ran } = setUp();
    for (const ways of [4, 8]) ran(1, 'unenforced', ways);
    assert.equal(planner.plan(TASK, wayRequest).mode, 'INOP');
    ran(2, 'enforced', 4);
    assert.equal(planner.plan(TASK, wayRequest).mode, 'INOP', 'one point has no slope');
    ran(1, 'enforced', 8);
    const plan = planner.plan(TASK, wayRequest);
    assert.equal(plan.mode, 'ASSISTED');
    assert.ok(plan.choice && plan.ways > 4);
  });

  test('only a benchmark makes a task BENCHMARKED, regardless of the model', async () => {
    const predictor = new FakePredictor();
    predictor.prediction = { mode: 'BENCHMARKED', slowdown: [1], quantiles: [], fullCacheSeconds: 1 };
    const { planner, apply } = setUp(predictor);
    assert.equal(planner.plan(TASK, wayRequest).mode, 'ASSISTED');
    apply({ type: 'profile-put', profile: PROFILE });
    assert.equal(planner.plan(TASK, wayRequest).mode, 'BENCHMARKED');
    assert.equal(predictor.asked.at(-1)?.known[0]?.origin, 'benchmark');
  });

  test("the slowdown target and the free cache ways decide a run's allocation, which is recorded", async () => {
    const { service, apply, admitted, request, state } = setUp();
    apply({ type: 'profile-put', profile: PROFILE });
    state.free = 20;
    for (const maxSlowdown of [null, 1, 2.9]) await service.run({ ...request, maxSlowdown });
    const [usual, strict, lax] = admitted.map(({ choice }) => choice);
    assert.equal(usual?.maxSlowdown, 1.05);
    assert.equal(strict?.needed, 16);
    assert.ok(usual && lax && lax.needed < usual.needed && lax.expectedSlowdown <= 2.9);
    assert.deepEqual([lax.model, lax.modelVersion], ['curve-fit', null]);
    assert.deepEqual(
      admitted.map(({ ways, choice }) => ways === choice?.ways),
      [true, true, true],
    );
    state.free = 2_000;
    await service.run({ ...request, maxSlowdown: 2.9 });
    assert.ok((admitted.at(-1)?.choice?.ways ?? 0) > lax.ways, 'free ways are given away');
    assert.equal(admitted.at(-1)?.choice?.needed, lax.needed);
  });

  test("before any node has reported, the benchmark's cache geometry is used", async () => {
    const { planner, apply, state } = setUp();
    state.domains = [];
    assert.deepEqual(planner.plan(TASK, wayRequest).geometry, { ways: 1, wayBytes: 1 });
    apply({ type: 'profile-put', profile: { ...PROFILE, ways: 12 } });
    assert.deepEqual(planner.plan(TASK, wayRequest).geometry, { ways: 12, wayBytes: 1024 });
  });

  test('a drift in run times is logged once, and runs with another command do not count as drift', async () => {
    const { planner, apply, ran, warnings } = setUp();
    apply({ type: 'profile-put', profile: PROFILE });
    for (const seconds of [1, 2]) for (let i = 0; i < 6; i += 1) ran(seconds, 'enforced');
    const plan = planner.plan(TASK, wayRequest);
    planner.plan(TASK, wayRequest);
    assert.equal(plan.evidence.drift?.afterSeconds, 2);
    assert.equal(warnings.length, 1);
    assert.match(JSON.stringify(warnings[0]), /2 times as slow/);
    assert.equal(planner.plan(TASK, { ...wayRequest, command: 'pypy' }).evidence.drift, null);
  });

  test('a retry with another slowdown target returns the existing run if that run has no prediction', async () => {
    const { service, apply, request } = setUp();
    apply({ type: 'run-create', spec: spec('old', { idempotencyKey: 'k' }), assignment: null });
    const again = await service.run({ ...request, idempotencyKey: 'k', maxSlowdown: 7 });
    assert.ok(again.ok && again.value?.spec.id === 'old');
    const other = await service.run({ ...request, inputSize: 1, idempotencyKey: 'k', maxSlowdown: 7 });
    assert.ok(!other.ok && other.error.code === 'CONFLICT');
    assert.deepEqual(
      await service.run({ ...request, taskId: 'none', maxSlowdown: null }),
      fail({
        code: 'NOT_FOUND',
        message: 'there is no task none; upload it with POST /controller/task/new first',
      }),
    );
  });
});

test('a dispatch carries slowdowns only if they are known and more cache ways would help', () => {
  const predictor = new FakePredictor();
  const slowdown = Array.from({ length: 16 }, (_, index) => (index < 8 ? 2 - index / 8 : 1));
  predictor.prediction = { mode: 'BENCHMARKED', slowdown, quantiles: [], fullCacheSeconds: 1 };
  const choice = {
    needed: 4,
    ways: 4,
    expectedSlowdown: 1.6,
    atMost: 1.6,
    maxSlowdown: 2,
    model: 'test',
    modelVersion: null,
  };
  const slowdownsOf = (profiler: Profile['profiler'], ways: number, more: Partial<RunSpec> = {}) => {
    const { apply, planner } = setUp(predictor);
    apply({ type: 'profile-put', profile: { ...PROFILE, profiler } });
    return planner.slowdowns(spec('r', { choice, sensitive: true, ...more }), ways, DOMAIN);
  };
  assert.deepEqual(slowdownsOf('cachegrind', 4), slowdown);
  assert.equal(slowdownsOf('cachegrind', 9), null, 'more ways would not help');
  assert.equal(slowdownsOf('wallclock', 4), null, 'it was only timed');
  assert.equal(slowdownsOf('cachegrind', 4, { sensitive: false }), null, 'it shares the pool');
  assert.equal(slowdownsOf('cachegrind', 4, { choice: null }), null, 'a benchmark, or nothing is known');
});

test('a run is best effort unless it has both a slowdown target and a cache curve', async () => {
  const predictor = new FakePredictor();
  const slowdown = Array.from({ length: 16 }, (_, index) => 2 - index / 16);
  predictor.prediction = { mode: 'BENCHMARKED', slowdown, quantiles: [], fullCacheSeconds: 1 };
  const yields = async (maxSlowdown: number | null, profiler: Profile['profiler']) => {
    const { apply, service, admitted, request } = setUp(predictor);
    apply({ type: 'profile-put', profile: { ...PROFILE, profiler } });
    await service.run({ ...request, maxSlowdown });
    return admitted[0]?.yields;
  };
  assert.equal(await yields(null, 'cachegrind'), true);
  assert.equal(await yields(1.05, 'cachegrind'), undefined, 'it is guaranteed');
  assert.equal(await yields(null, 'wallclock'), true);
  assert.equal(await yields(1.05, 'wallclock'), true, 'run times alone guarantee nothing');
});

test('a run with a slowdown target gets a partition even for one cache way, and the predictor gets the L2 size', () => {
  const predictor = new FakePredictor();
  predictor.prediction = { mode: 'BENCHMARKED', slowdown: [1, 1], quantiles: [], fullCacheSeconds: 1 };
  const { apply, planner, state } = setUp(predictor);
  const geometry = { ways: 2, wayBytes: 1024, l2Bytes: 512, inclusive: false };
  state.domains = [{ ...DOMAIN, ...geometry }];
  apply({ type: 'profile-put', profile: PROFILE });
  assert.deepEqual(
    [null, 1.05].map((maxSlowdown) => planner.plan(TASK, { ...wayRequest, maxSlowdown }).sensitive),
    [false, true],
  );
  assert.deepEqual(predictor.asked.at(-1)?.geometry, geometry);
  planner.expectedWhereRun(createRun(spec('r'), assignment({ node: DOMAIN.node })), LLC);
  assert.deepEqual(predictor.asked.at(-1)?.geometry, { ...geometry, ways: LLC.ways });
});

test('a run that is long enough to borrow spare cache ways is allocated only the ways that it needs', () => {
  const predictor = new FakePredictor();
  const slowdown = Array.from({ length: 16 }, (_, index) => 2 - index / 16);
  const ways = (fullCacheSeconds: number): number => {
    predictor.prediction = { mode: 'BENCHMARKED', slowdown, quantiles: [], fullCacheSeconds };
    const { apply, planner } = setUp(predictor);
    apply({ type: 'profile-put', profile: PROFILE });
    return planner.plan(TASK, { ...wayRequest, maxSlowdown: 1.8 }).ways;
  };
  assert.deepEqual([ways(10), ways(0.1)], [5, 16]);
});

test('a profile that was measured without an input size is not extrapolated to a run that states a size', () => {
  const { apply, planner } = setUp();
  apply({ type: 'profile-put', profile: { ...PROFILE, inputSize: 0, unsized: true } });
  const modeAt = (inputSize: number) =>
    planner.plan(TASK, { command: null, inputSize, maxSlowdown: 1.05 }).mode;
  assert.deepEqual([modeAt(0), modeAt(500)], ['BENCHMARKED', 'BENCHMARKED']);
});
