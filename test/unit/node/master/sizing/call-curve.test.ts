import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Dispatcher } from '../../../../../node/master/runs/dispatcher.ts';
import { WayPlanner } from '../../../../../node/master/sizing/way-planner.ts';
import { programKey } from '../../../../../node/worker/observation/subject.ts';
import {
  type MeasuredCurve,
  NOTHING_KNOWN,
  type ObservedPrediction,
  type Prediction,
} from '../../../../../predictor/types.ts';
import type { RunSpec } from '../../../../../protocols/schema/run.ts';
import type { Profile } from '../../../../../protocols/schema/task.ts';
import { profileOf } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { trialsOf } from '../../../../support/builders/interference.ts';
import { CurveFitHost } from '../../../../support/curve-fit-host.ts';
import { emptySecretService } from '../../../../support/empty-secret-service.ts';
import { silentLogger as logger } from '../../../../support/silent-logger.ts';
import { assignment, spec } from '../../cluster/state/fixtures.ts';
import { NODE_A, setUp } from '../runs/scheduling-fixture.ts';

const flat = (value: number): number[] => Array(16).fill(value);
/** Only the high estimate of this traffic counts as streaming. */
const VAGUE_STREAM: ObservedPrediction = {
  curve: { ...NOTHING_KNOWN, mode: 'ASSISTED', slowdown: flat(1) },
  traffic: { low: flat(1e8), median: flat(5e8), high: flat(2e9) },
};

/** Returns the first curve exactly as it was measured. */
class MeasuredPredictor extends CurveFitHost {
  override readonly predictObserved = () => VAGUE_STREAM;

  override predict([curve]: readonly MeasuredCurve[]): Prediction {
    if (curve === undefined) return NOTHING_KNOWN;
    return {
      ...NOTHING_KNOWN,
      mode: 'BENCHMARKED',
      slowdown: curve.points.flatMap(({ seconds }) => seconds),
    };
  }
}

/**
 * A block of processes that was placed before any benchmark. `curve` returns two values from the block's dispatch: the
 * wanted cache ways, and the slowdown with one way.
 */
function blockWith(changes: Partial<RunSpec>, worker: { processType?: string } = {}) {
  const { stateStore, apply, statusCache, clock, scheduler } = setUp();
  const planner = new WayPlanner({
    self: NODE_A,
    stateStore,
    scheduler,
    clock,
    logger,
    predictor: new MeasuredPredictor(),
  });
  const dispatcher = new Dispatcher({
    stateStore,
    statusCache,
    clock,
    logger,
    secretService: emptySecretService,
    term: () => 1,
    propose: () => assert.fail(),
    call: () => assert.fail(),
    slowdowns: () => null,
    memoryStallShare: () => 0,
    interference: (...run) => planner.interference(...run),
    observedTraffic: (...work) => planner.expected(...work)?.traffic,
    callCurve: (...block) => planner.callCurve(...block),
  });
  apply({ type: 'task-create', task: handlerTask('f') });
  const block = {
    spec: spec('block', { taskId: 'f', command: 'python3', inputSize: 1, ...changes }),
    assignment: assignment({ node: NODE_A }),
  };
  apply({
    type: 'instance-put',
    instance: { ...block, ...worker, generation: 1, state: 'active', isAllocated: false },
    atMs: 1,
  });
  const benchmark = (profile: Partial<Profile> = {}) => {
    const points = Array.from({ length: 16 }, (_, at) => ({ ways: at + 1, seconds: [at < 4 ? 2 : 1] }));
    apply({ type: 'profile-put', profile: profileOf({ taskId: 'f', points, ...profile }) });
  };
  const observe = (processType?: string) => {
    const readings = [{ cpuMs: 1, bytes: 1 }];
    const footprint = { samples: 8, readings, peakBytes: 1, grownShare: 0, freedBytesPerSecond: 0 };
    const observation = {
      taskId: 'f',
      program: programKey('python3', processType),
      inputSize: 1,
      footprint,
      atMs: 1,
    };
    apply({ type: 'observations-put', observations: [observation] });
  };
  const curve = () => {
    const order = dispatcher.buildDispatch(block.spec, block.assignment);
    assert.ok(order.ok);
    return [order.value.yields?.wanted, order.value.slowdowns?.[0]];
  };
  const need = (maxSlowdown?: number, reservedWays = 0) => {
    const task = { ...handlerTask('f'), settings: maxSlowdown === undefined ? {} : { maxSlowdown } };
    return planner.guaranteedWays(task, block.spec, { ways: 16, wayBytes: 1024, reservedWays });
  };
  const interference = (run: Partial<RunSpec> = {}) => {
    const order = dispatcher.buildDispatch({ ...block.spec, ...run }, block.assignment);
    assert.ok(order.ok);
    return [order.value.sensitivity, order.value.pressure];
  };
  const behaviour = () => {
    const known = planner.callCurve(block.spec, { ways: 16, wayBytes: 1024 });
    return (known?.yields.waiting ?? 0) >= 0.1 ? 'streaming' : 'cached';
  };
  const dispatch = (run: Partial<RunSpec> = {}) => {
    const order = dispatcher.buildDispatch({ ...block.spec, ...run }, block.assignment);
    assert.ok(order.ok);
    return order.value;
  };
  const traits = (type?: string) => dispatcher.traitsOf(block.spec, { ways: 16, wayBytes: 1024 }, type);
  return { benchmark, observe, dispatch, curve, need, interference, behaviour, traits };
}
const NONE = [undefined, undefined];

test("an instance's dispatch carries the cache curve of a later benchmark, even with a fractional CPU", () => {
  for (const changes of [{ yields: true }, { needs: { cpus: 0.1 }, sensitive: false, ways: 1 }] as const) {
    const { benchmark, curve } = blockWith(changes);
    assert.deepEqual(curve(), NONE);
    benchmark();
    assert.deepEqual(curve(), [5, 2]);
  }
});

test('an instance without an input size gets a cache curve only from a benchmark that had no input size', () => {
  const { benchmark, curve } = blockWith({ inputSize: 0, sizeGuess: { field: null } });
  benchmark();
  assert.deepEqual(curve(), NONE);
  benchmark({ inputSize: 0, unsized: true });
  assert.deepEqual(curve(), [5, 2]);
});

test('a slowdown target needs all ways without a curve, fewer with one, and all if no partition meets it', () => {
  for (const changes of [{}, { inputSize: 0, sizeGuess: { field: null } }]) {
    const { benchmark, need } = blockWith(changes);
    assert.deepEqual([need(), need(1.05)], [null, 16]);
    benchmark();
    assert.deepEqual([need(), need(1.05), need(2)], [null, 5, 1]);
    const points = Array.from({ length: 16 }, (_, at) => ({ ways: at + 1, seconds: [1.1 ** (15 - at)] }));
    benchmark({ points, measuredAtMs: 99 });
    assert.deepEqual([need(1.05), need(1.05, 2)], [16, 16]);
  }
});

test('instances and runs get the sensitivity and pressure of the latest benchmark, but commands do not', () => {
  const { benchmark, interference } = blockWith({});
  assert.deepEqual(interference(), [undefined, undefined]);
  benchmark({ profiler: 'wallclock', interference: trialsOf([1.2, 1.3, 1.4], [0.4, 0.5, 0.6]) });
  for (const run of [{}, { id: 'run' }, { sizeGuess: { field: null } }])
    assert.deepEqual(interference(run), [1.3, 0.5]);
  assert.deepEqual(interference({ id: 'run', purpose: 'exec' }), [undefined, undefined]);
});

test('a flat curve from resctrl counts as streaming if its counted traffic is heavy', () => {
  for (const [bandwidthBytesPerSecond, expected] of [
    [4e9, 'streaming'],
    [5e6, 'cached'],
  ] as const) {
    const { benchmark, behaviour } = blockWith({});
    const points = Array.from({ length: 14 }, (_, at) => ({
      ways: at + 1,
      seconds: [1],
      bandwidthBytesPerSecond,
    }));
    benchmark({ points, wayBytes: 1024 });
    assert.equal(behaviour(), expected);
  }
});

test('a flat observed curve counts as streaming if its traffic may well be heavy', () => {
  const { observe, behaviour } = blockWith({});
  observe();
  assert.equal(behaviour(), 'streaming');
});

test('a dispatch marks its curve as observed until there is a benchmark', () => {
  const { observe, benchmark, dispatch } = blockWith({});
  observe();
  assert.equal(dispatch().isCurveObserved, true);
  benchmark();
  assert.equal(dispatch().isCurveObserved, undefined);
});

test('observed calls are dispatched with the high estimate of their traffic', () => {
  const { observe, dispatch } = blockWith({});
  observe();
  assert.equal(dispatch().bandwidthBytesPerSecond, 2e9);
});

test("a worker is dispatched with its own observations, and not with its server's", () => {
  const { observe, benchmark, curve, dispatch } = blockWith({}, { processType: 'mail' });
  benchmark();
  observe();
  assert.deepEqual([curve(), dispatch().pressure], [NONE, undefined]);
  observe('mail');
  assert.equal(dispatch().isCurveObserved, true);
});

test('an observed run is dispatched with its median traffic, even if its size was guessed', () => {
  const { observe, dispatch } = blockWith({});
  observe();
  const bounds = { expectedSlowdown: 1, atMost: 1, maxSlowdown: 1.05 };
  const choice = { ...bounds, needed: 1, ways: 1, model: 'm', modelVersion: 1 };
  assert.equal(dispatch({ id: 'run', choice, sizeGuess: { field: null } }).bandwidthBytesPerSecond, 5e8);
});

test("placement sees the traits that a function's dispatch has, and a worker only its own", () => {
  const { benchmark, dispatch, traits } = blockWith({ yields: true });
  assert.deepEqual(traits(), {});
  benchmark();
  const { slowdowns, yields, sensitivity } = dispatch();
  assert.ok((sensitivity ?? 0) > 1);
  assert.deepEqual(traits(), { slowdowns, yields, sensitivity });
  assert.deepEqual(traits('mail'), {});
});
