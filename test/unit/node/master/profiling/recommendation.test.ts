import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type RecommendationInput, recommend } from '../../../../../node/master/profiling/recommendation.ts';
import { chooseWays } from '../../../../../predictor/choose-ways.ts';
import type { Prediction } from '../../../../../predictor/types.ts';
import { DEFAULT_SCALING } from '../../../../../protocols/schema/function.ts';
import type { Interference } from '../../../../../protocols/schema/interference.ts';
import type { ProfilerName } from '../../../../../protocols/schema/task.ts';
import { profileOf } from '../../../../support/builders/entities.ts';
import { BUSY, trialsOf } from '../../../../support/builders/interference.ts';

const handler = { runtime: 'python', file: 'app.py', name: 'handler' } as const;
const TASK = { name: 'f', deployment: { handler, dependencies: null } };
const STEEP = [1.6, 1.3, 1.01, 1];
const FLAT = [1.001, 1, 1, 1];
const footprint = { samples: 3, readings: [], peakBytes: 1, grownShare: 0, freedBytesPerSecond: 0 };
const OBSERVATION = { taskId: 't', program: 'p', inputSize: 5, footprint, atMs: 1 };

interface Case extends Partial<RecommendationInput> {
  readonly profiler?: ProfilerName;
  readonly isObserved?: boolean;
  readonly reservedWays?: number;
  readonly calibration?: Prediction['calibration'];
}

function advice(
  slowdown: number[],
  { profiler = 'cachegrind', reservedWays, calibration, isObserved, ...rest }: Case = {},
) {
  const profile = profileOf({ taskId: 't', profiler, inputSize: 5, calls: 2 });
  const prediction: Prediction = {
    mode: 'BENCHMARKED',
    slowdown,
    quantiles: [],
    tail: null,
    fullCacheSeconds: 1,
    ...(calibration && { calibration }),
  };
  return recommend({
    task: TASK,
    inputSize: 5,
    maxSlowdown: null,
    profiles: [profile],
    enforced: true,
    sensitivity: null,
    plan: (maxSlowdown) => ({
      mode: isObserved ? 'INOP' : 'BENCHMARKED',
      observation: isObserved ? OBSERVATION : null,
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

test("the recommendation uses the function's own slowdown target, and does not suggest setting it again", () => {
  const { command, ways, maxSlowdown } = advice(STEEP, { task: { ...TASK, settings: { maxSlowdown: 1.4 } } });
  assert.deepEqual([command, ways, maxSlowdown], [null, 2, 1.4]);
});

test("the recommendation raises a slowdown target that cannot be met without the system's reserved cache ways", () => {
  const slowdown = [2.2, 1.8, 1.4, 1];
  const { maxSlowdown } = advice(slowdown, { reservedWays: 1 });
  assert.ok(maxSlowdown !== null && maxSlowdown > 1.05);
  assert.equal(advice(slowdown, { reservedWays: 1, maxSlowdown }).maxSlowdown, maxSlowdown);
});

test('the verdict is cache-does-not-matter for a flat curve, but a handler must have been measured warm', () => {
  const { verdict, command, fullCommand, ways } = advice(FLAT);
  assert.deepEqual(
    [verdict, command, fullCommand, ways],
    ['cache-does-not-matter', null, 'fsched update f --max-slowdown 1.05', null],
  );
  const profiles = [profileOf({ taskId: 't', profiler: 'cachegrind', inputSize: 5 })];
  assert.match(advice(FLAT, { profiles }).message, /start-up/);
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
    return [simulated, notes.join().includes('valgrind'), enforced, !message.includes('partition')];
  };
  assert.deepEqual(facts({ enforced: false }), [true, true, false, true]);
  assert.deepEqual(facts({ profiler: 'resctrl' }), [false, false, true, false]);
});

const timed = (interference: Interference, changes: Case = {}, curve: number[] = []) =>
  advice(curve, {
    enforced: false,
    profiles: [profileOf({ taskId: 't', inputSize: 5, calls: 2, interference })],
    ...changes,
  });

test('trials give a verdict without a curve, unless they are noisy or obstructed', () => {
  for (const [trials, verdict, text] of [
    [trialsOf([1.02, 1.3, 1.4]), 'cache-matters', /30 %/],
    [trialsOf([0.9, 1, 1.05]), 'cache-does-not-matter', /at most 5 %/],
    [trialsOf([0.9, 1.3, 1.6]), 'cannot-tell', /noisy.*--rounds 50 .* 201 calls/],
    [trialsOf([1.02, 1.04, 1.1]), 'cannot-tell', /noisy/],
    [BUSY, 'cannot-tell', /was busy/],
    [{ ...BUSY, obstacle: 'one-core' }, 'cannot-tell', /second core/],
  ] as const) {
    const found = timed(trials);
    assert.deepEqual([found.verdict, found.measuredVerdict], [verdict, verdict]);
    assert.match(found.message, text);
    assert.doesNotMatch(found.message, /--profiler/);
  }
});

test('cache matters if either the curve or the trials say so', () => {
  assert.equal(timed(trialsOf([1.2, 1.3, 1.4]), {}, FLAT).verdict, 'cache-matters');
  assert.equal(timed(trialsOf([1, 1, 1]), {}, STEEP).verdict, 'cache-matters');
});

test('a limit is advised only where it has an effect, and the advice names that effect', () => {
  const { command, message } = advice([2.2, 1.8, 1.4, 1], {
    enforced: false,
    reservedWays: 1,
    sensitivity: 1.3,
  });
  assert.equal(command, 'fsched update f --max-slowdown 1.05');
  assert.match(message, /CPU priority.*pause/);
  assert.match(advice(STEEP, { enforced: false, sensitivity: 1.04 }).message, /pause/);
  assert.doesNotMatch(advice(STEEP, { enforced: false, sensitivity: 1.02 }).message, /pause/);
  assert.match(advice(STEEP).message, /CPU priority.*3 ways/);
  assert.equal(advice(STEEP, { enforced: false, task: { name: 'plain' } }).command, null);
  assert.equal(advice(FLAT, { task: { name: 'plain' } }).command, null);
});

test('the advice raises memory to fit, and the concurrency of a handler that mostly waits', () => {
  const settings = { maxSlowdown: 1.1 };
  const flags = (trials: Partial<Interference>, task: Partial<RecommendationInput['task']> = {}) =>
    timed(
      { ...BUSY, obstacle: 'one-core', ...trials },
      { task: { ...TASK, settings, ...task } },
    ).fullCommand?.replace('fsched update f ', '');
  assert.equal(flags({}), '--memory 256MiB');
  assert.equal(flags({ cpuShare: 0.25 }), '--memory 512MiB --concurrency 4');
  assert.equal(flags({ cpuShare: 0 }), '--memory 512MiB --concurrency 16');
  assert.equal(flags({ cpuShare: 0.25, aloneSeconds: [0.001] }), '--memory 256MiB');
  assert.equal(
    flags(
      { cpuShare: 0.25 },
      { settings: { ...settings, scaling: { ...DEFAULT_SCALING, concurrency: 80 } } },
    ),
    '--memory 512MiB',
  );
  assert.equal(flags({}, { needs: { memoryBytes: 200 * 2 ** 20 } }), undefined);
  assert.equal(flags({ cpuShare: null }), undefined);
});

test("the advised command names the function's tenant", () => {
  const { fullCommand } = advice(STEEP, { task: { ...TASK, tenant: 'acme' } });
  assert.equal(fullCommand, 'fsched update f --tenant acme --max-slowdown 1.05');
});

test('the notes name the input size of the curve, and that of the trials if it differs', () => {
  const sizes = (inputSize: number, curve: number[]) =>
    timed(trialsOf([1, 1, 1]), { inputSize }, curve)
      .notes.join()
      .match(/(?<=input size )\d+/g);
  assert.deepEqual(
    [sizes(5, []), sizes(5, STEEP), sizes(9, []), sizes(9, STEEP)],
    [null, ['5'], ['5'], ['5', '9']],
  );
});

test('an observed curve is not called simulated, and its command runs without a benchmark', () => {
  const { simulated, command } = advice(STEEP, { isObserved: true, task: { name: 'f' } });
  assert.deepEqual([simulated, command], [false, 'fsched run f 5 --unmeasured --max-slowdown 1.05']);
});

test('an observed curve decides only what timed calls leave open', () => {
  assert.equal(timed(trialsOf([1, 1, 1]), { isObserved: true }, STEEP).verdict, 'cache-does-not-matter');
  assert.equal(timed(BUSY, { isObserved: true }, STEEP).verdict, 'cache-matters');
});

test("a busy node's times give no target, ways or concurrency, but the memory is still advised", () => {
  const interference = { ...BUSY, cpuShare: 0.25 };
  const measuredBy = (profiler: ProfilerName, curve: number[]) =>
    advice(curve, { profiles: [profileOf({ taskId: 't', inputSize: 5, calls: 2, profiler, interference })] });
  for (const found of [
    measuredBy('wallclock', []),
    measuredBy('resctrl', STEEP),
    measuredBy('resctrl', FLAT),
  ]) {
    assert.equal(found.verdict, 'cannot-tell');
    assert.equal(found.ways, null);
    assert.equal(found.concurrency, undefined);
    assert.equal(found.fullCommand, 'fsched update f --memory 256MiB');
    assert.match(found.message, /busy.*benchmark again/);
    assert.doesNotMatch(found.message, /computes|target|ways/);
  }
  assert.equal(measuredBy('cachegrind', STEEP).command, 'fsched update f --max-slowdown 1.05');
});
