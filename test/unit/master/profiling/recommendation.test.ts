import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type RecommendationInput, recommend } from '../../../../node/master/profiling/recommendation.ts';
import { chooseWays } from '../../../../predictor/choose-ways.ts';
import type { Prediction } from '../../../../predictor/types.ts';
import type { ProfilerName } from '../../../../protocols/schema/task.ts';
import { profileOf } from '../../../builders/entities.ts';

const handler = { runtime: 'python', file: 'app.py', name: 'handler' } as const;
const TASK = { name: 'f', deployment: { handler, dependencies: null } };
const STEEP = [1.6, 1.3, 1.01, 1];
const FLAT = [1.001, 1, 1, 1];

interface Case extends Partial<RecommendationInput> {
  readonly profiler?: ProfilerName;
  readonly reservedWays?: number;
  readonly calibration?: Prediction['calibration'];
}

function advice(
  slowdown: number[],
  { profiler = 'cachegrind', reservedWays, calibration, ...rest }: Case = {},
) {
  const profile = profileOf({ taskId: 't', profiler, inputSize: 5, calls: 2 });
  const prediction: Prediction = {
    ...{ mode: 'BENCHMARKED', slowdown, quantiles: [], tail: null, fullCacheSeconds: 1 },
    ...(calibration && { calibration }),
  };
  return recommend({
    ...{ task: TASK, inputSize: 5, maxSlowdown: null, profiles: [profile], enforced: true },
    sensitivity: null,
    plan: (maxSlowdown) => ({
      mode: 'BENCHMARKED',
      prediction,
      choice: slowdown.length === 0 ? null : chooseWays(prediction, { maxSlowdown, reservedWays }),
      evidence: { curves: [profile], drift: null },
      geometry: { ways: 4, wayBytes: 1 << 20 },
    }),
    ...rest,
  });
}

test('the recommendation for a cache-sensitive function gives a command and the cache ways that it needs', () => {
  const { verdict, command, ways, maxSlowdown } = advice(STEEP);
  assert.deepEqual(
    [verdict, command, ways, maxSlowdown],
    ['cache-matters', 'fsched update f --max-slowdown 1.05', 3, 1.05],
  );
  assert.equal(
    advice(STEEP, { task: { name: "a b'" } }).command,
    "fsched run 'a b'\\''' 5 --max-slowdown 1.05",
  );
});

test("the recommendation uses the function's own slowdown limit, and does not suggest setting it again", () => {
  const { command, ways, maxSlowdown } = advice(STEEP, { task: { ...TASK, settings: { maxSlowdown: 1.4 } } });
  assert.deepEqual([command, ways, maxSlowdown], [null, 2, 1.4]);
});

test("the recommendation raises a slowdown limit that cannot be met without the system's reserved cache ways", () => {
  const slowdown = [2.2, 1.8, 1.4, 1];
  const { maxSlowdown } = advice(slowdown, { reservedWays: 1 });
  assert.ok(maxSlowdown !== null && maxSlowdown > 1.05);
  assert.equal(advice(slowdown, { reservedWays: 1, maxSlowdown }).maxSlowdown, maxSlowdown);
});

test('the verdict is cache-does-not-matter for a flat curve, but a handler must have been measured warm', () => {
  const { verdict, command, ways } = advice(FLAT);
  assert.deepEqual([verdict, command, ways], ['cache-does-not-matter', null, null]);
  const profiles = [profileOf({ taskId: 't', profiler: 'cachegrind', inputSize: 5 })];
  assert.equal(advice(FLAT, { profiles }).verdict, 'cannot-tell');
  assert.equal(advice(FLAT, { profiles, task: { name: 'plain' } }).verdict, 'cache-does-not-matter');
});

test('the verdict is cannot-tell for wallclock times alone, and for an uncalibrated curve near the limit', () => {
  assert.equal(advice([], { profiler: 'wallclock' }).verdict, 'cannot-tell');
  assert.equal(
    advice([1.04, 1, 1, 1], { calibration: { price: 1, aim: 0.5, runs: 0 } }).verdict,
    'cannot-tell',
  );
  assert.equal(advice([1.04, 1, 1, 1], { profiler: 'resctrl' }).verdict, 'cache-does-not-matter');
});

test('the recommendation says when the curve is simulated and when the cluster lacks resctrl', () => {
  const facts = (changes: Case) => {
    const { simulated, enforced, notes, message } = advice(STEEP, changes);
    return [simulated, notes.join().includes('valgrind'), enforced, message.includes('resctrl')];
  };
  assert.deepEqual(facts({ enforced: false }), [true, true, false, true]);
  assert.deepEqual(facts({ profiler: 'resctrl' }), [false, false, true, false]);
});
