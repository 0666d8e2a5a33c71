import assert from 'node:assert/strict';
import { test } from 'node:test';
import { explainNeeds } from '../../../../../node/api/service/cache-need.ts';
import { WayPlanner } from '../../../../../node/master/sizing/way-planner.ts';
import { programKey } from '../../../../../node/worker/observation/subject.ts';
import type { Observation } from '../../../../../protocols/schema/observation.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { profileOf } from '../../../../support/builders/entities.ts';
import { blockOn } from '../../../../support/builders/scheduling.ts';
import { CurveFitHost } from '../../../../support/curve-fit-host.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { spec, stateWithTask, TASK } from '../../cluster/state/fixtures.ts';

const MIB = 2 ** 20;
const CACHE = { ways: 8, wayBytes: MIB };
const DOMAIN = { node: 'a', domain: 0, ...CACHE, reservedWays: 2, freeWays: 8, cpus: 4, freeCpus: 4 };
const FOOTPRINT = {
  samples: 5,
  readings: [1, 4, 16].map((cpuMs) => ({ cpuMs, bytes: MIB })),
  peakBytes: MIB,
  grownShare: 0,
  freedBytesPerSecond: 0,
};

function setUp(settings: Task['settings'] = {}) {
  const { stateStore, apply } = stateWithTask();
  const planner = new WayPlanner({
    self: 'a',
    stateStore,
    predictor: new CurveFitHost(),
    scheduler: { domains: () => [DOMAIN] },
    clock: new FakeClock(),
    logger: silentLogger,
  });
  const observe = (changes: Partial<Observation> = {}) => {
    const subject = { taskId: TASK.id, program: programKey('python3'), inputSize: 100 };
    apply({
      type: 'observations-put',
      observations: [{ ...subject, footprint: FOOTPRINT, atMs: 2, ...changes }],
    });
  };
  const benchmark = (changes = {}) => {
    const points = [1, 4, 6, 7, 8].map((ways) => ({ ways, seconds: [12 - ways] }));
    const measured = {
      taskId: TASK.id,
      command: 'python3',
      inputSize: 200,
      ...CACHE,
      points,
      measuredAtMs: 1,
    };
    apply({ type: 'profile-put', profile: profileOf({ ...measured, profiler: 'cachegrind', ...changes }) });
  };
  const explain = (inputSize: number | null = null, isObserving = true, callSize = 0, task = TASK) =>
    explainNeeds(
      { ...task, settings },
      { inputSize, maxSlowdown: null },
      { stateStore, planner, isObserving, callSize, enforcements: ['emulated'] },
    );
  return { planner, apply, observe, benchmark, explain };
}

test("without a size, recent work is explained under the function's target", () => {
  const { observe, explain } = setUp({ maxSlowdown: 1.2 });
  observe();
  const { request, plan, cacheNeed } = explain();
  assert.deepEqual([request.inputSize, plan.maxSlowdown, plan.mode], [100, 1.2, 'INOP']);
  assert.deepEqual([cacheNeed.source, cacheNeed.benchmarkOutdated], ['observation', false]);
  assert.deepEqual(cacheNeed.observed, { footprintBytes: MIB, samples: 5, inputSize: 100 });
  const { sensitivity, pressure } = explain().interference;
  assert.deepEqual([cacheNeed.sensitivity, cacheNeed.pressure], [sensitivity?.value, pressure?.value]);
  assert.equal(explain(100).plan.maxSlowdown, 1.05);
});

test('a missing prediction has a reason', () => {
  const { observe, explain } = setUp();
  assert.equal(explain(null, false).cacheNeed.obstacle, 'not-observing');
  assert.equal(explain().cacheNeed.obstacle, 'too-few-samples');
  observe({ footprint: { ...FOOTPRINT, isPartial: true } });
  assert.equal(explain().cacheNeed.obstacle, 'unreadable');
  assert.equal(explain(1e6).cacheNeed.obstacle, 'other-sizes');
});

test('a benchmark describes calls without a size until they outdate it', () => {
  const { observe, benchmark, explain } = setUp();
  benchmark();
  observe({ inputSize: 0 });
  assert.deepEqual([explain().request.inputSize, explain().cacheNeed.source], [200, 'benchmark']);
  assert.equal(explain().cacheNeed.benchmarkOutdated, false);
  observe({ inputSize: 0, grewAtMs: 2 });
  assert.deepEqual([explain().request.inputSize, explain().cacheNeed.benchmarkOutdated], [0, true]);
});

test('only a target can be unreachable, and it then gets all ways', () => {
  for (const settings of [{ maxSlowdown: 1.01 }, {}]) {
    const { benchmark, explain } = setUp(settings);
    benchmark();
    const { ways, targetUnreachable } = explain().cacheNeed;
    assert.deepEqual([ways, targetUnreachable], 'maxSlowdown' in settings ? [8, true] : [7, false]);
  }
});

test('each type of worker has a need of its own', () => {
  const { observe, explain } = setUp({
    scale: [
      { type: 'mail', value: 1 },
      { type: 'clock', value: 1 },
      { type: 'off', value: 0 },
    ],
  });
  observe({ program: programKey('', 'mail'), inputSize: 0 });
  const { cacheNeed, workers } = explain();
  assert.equal(cacheNeed.source, null);
  assert.deepEqual(
    workers.map(({ processType, source }) => [processType, source]),
    [
      ['mail', 'observation'],
      ['clock', null],
    ],
  );
});

test('a worker that outlives a deploy is described by the version that started it', () => {
  const { apply, observe, explain } = setUp({ scale: [{ type: 'mail', value: 1 }] });
  apply({ type: 'task-create', task: { ...TASK, id: 'other' } });
  const instance = blockOn('a', { spec: spec('w', { taskId: 'other' }), processType: 'mail' });
  assert.ok(apply({ type: 'instance-put', instance, atMs: 1 }).ok);
  observe({ taskId: 'other', program: programKey('', 'mail'), inputSize: 0 });
  assert.equal(explain().workers[0]?.source, 'observation');
});

const SPARSE = { ...FOOTPRINT, readings: [{ cpuMs: 4000, bytes: 5 * MIB }], peakBytes: 5 * MIB };

test("the need is the one that a target's calls get, at the size for which they get it", () => {
  const settings = { maxSlowdown: 1.05 };
  const { planner, observe, explain } = setUp(settings);
  observe({ footprint: SPARSE });
  observe({ inputSize: 3 });
  const allocated = planner.guaranteedWays(
    { ...TASK, settings },
    { command: 'python3', inputSize: 100 },
    DOMAIN,
  );
  assert.equal(explain(100).cacheNeed.ways, allocated);
  assert.equal(explain(null, true, 100).cacheNeed.ways, allocated);
});

test('the next step follows the evidence, and times of calls leave the benchmark to do', () => {
  const { apply, observe, explain } = setUp({ maxSlowdown: 1.05 });
  const step = () => explain().cacheNeed.nextStep ?? '';
  assert.match(step(), /more calls/);
  observe({ footprint: SPARSE });
  assert.match(step(), /fsched benchmark/);
  observe({ footprint: { ...SPARSE, hasHugePages: true } });
  assert.match(step(), /huge pages/);
  const task = { ...TASK, id: 'timed', command: 'python3' };
  apply({ type: 'task-create', task });
  observe({ taskId: task.id, footprint: SPARSE });
  const llc = { ...CACHE, cpuModel: 'a' };
  const times = [8, 8, 4, 4].map(
    (ways) => ({ ways, seconds: 1, llc, enforcement: 'enforced', atMs: 3 }) as const,
  );
  apply({ type: 'call-times', series: [{ taskId: task.id, inputSize: 100, times }] });
  const { observed, nextStep } = explain(null, true, 0, task).cacheNeed;
  assert.equal(observed?.times, 4);
  assert.match(nextStep ?? '', /fsched benchmark/);
});

test('a need says that it was widened, unless its target allows the measured loss', () => {
  const explainedFor = (settings: Task['settings']) => {
    const { apply, observe, explain } = setUp(settings);
    observe();
    const before = explain().cacheNeed.ways;
    const llc = { ...CACHE, cpuModel: 'a' };
    const times = [5, 5, 6, 6].map(
      (ways) => ({ ways, seconds: ways === 5 ? 1.3 : 1, llc, enforcement: 'enforced', atMs: 3 }) as const,
    );
    apply({ type: 'call-times', series: [{ taskId: TASK.id, inputSize: 100, times }] });
    return { before, ...explain() };
  };
  for (const settings of [{}, { maxSlowdown: 1.05 }]) {
    const { before, cacheNeed, plan } = explainedFor(settings);
    assert.equal(cacheNeed.ways, 6);
    assert.equal(cacheNeed.widenedFrom, before);
    assert.match(plan.why, /widened from/);
  }
  const lax = explainedFor({ maxSlowdown: 2 });
  assert.equal(lax.cacheNeed.ways, lax.before);
  assert.equal(lax.cacheNeed.widenedFrom, undefined);
  assert.doesNotMatch(lax.plan.why, /widened/);
});

test('a best-effort function is told to benchmark only if its benchmark is outdated', () => {
  const { observe, benchmark, explain } = setUp();
  observe({ footprint: SPARSE, grewAtMs: 2 });
  assert.equal(explain().cacheNeed.nextStep, undefined);
  benchmark();
  assert.match(explain().cacheNeed.nextStep ?? '', /again/);
});

test('a benchmark of an event that touches far less memory than live work is outdated', () => {
  const isOutdated = (bucket: number, seen = {}, kind: object = { unsized: true }) => {
    const { observe, benchmark, explain } = setUp();
    // The last bucket has a few lines that the process had last touched while it loaded.
    const hits = Array(150).fill(0).with(bucket, 1e7).with(149, 100);
    const reuse = { instructions: 1e8, streamed: { hits: [], first: 9 }, scattered: { hits, first: 9 } };
    benchmark({ inputSize: 0, reuse, ...kind });
    observe({ inputSize: 0, footprint: { ...FOOTPRINT, peakBytes: 31 * MIB, ...seen } });
    return explain().cacheNeed.benchmarkOutdated;
  };
  // These buckets hold the distances of 1 and 2 MiB.
  assert.deepEqual([isOutdated(96), isOutdated(104)], [true, false]);
  assert.equal(isOutdated(96, { peakBytes: 24 * MIB }), false);
  assert.equal(isOutdated(96, { hasHugePages: true }), false);
  assert.equal(isOutdated(96, {}, {}), false);
});

test('a benchmark of an event that is far quicker than live calls is outdated', () => {
  const isOutdated = (seconds: number) => {
    const { apply, observe, benchmark, explain } = setUp();
    benchmark({ inputSize: 0, unsized: true, profiler: 'resctrl' });
    observe({ inputSize: 0 });
    const time = { ways: 4, seconds, llc: { ...CACHE, cpuModel: 'a' }, enforcement: 'enforced', atMs: 3 };
    apply({ type: 'call-times', series: [{ taskId: TASK.id, inputSize: 0, times: Array(8).fill(time) }] });
    return explain().cacheNeed.benchmarkOutdated;
  };
  assert.deepEqual([30, 9].map(isOutdated), [true, false]);
});
