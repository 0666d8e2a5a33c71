/**
 * The pure parts of a cache guarantee: its correction, its load estimate, its plan and its collection of call times.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TICK_MS } from '../../../../node/invoke/policy.ts';
import {
  type Conditions,
  WayCorrection,
  WINDOW,
} from '../../../../node/master/instances/guarantee-correction.ts';
import { BATCH_MS, CallEvidence } from '../../../../node/master/instances/guarantee-evidence.ts';
import { ComputeLoad } from '../../../../node/master/instances/guarantee-load.ts';
import { GuaranteePlan } from '../../../../node/master/instances/guarantee-plan.ts';
import { RecentPeak, slowdownWith } from '../../../../node/master/instances/guarantee-sizing.ts';
import type { DomainOffer } from '../../../../node/scheduler/capacity/offers.ts';
import { NOTHING_KNOWN, type Prediction } from '../../../../predictor/types.ts';
import { type CallTimes, MAX_CALL_SERIES, MAX_CALL_TIMES } from '../../../../protocols/schema/call-times.ts';
import type { CallSample, FunctionUse } from '../../../../protocols/schema/instance.ts';
import { profileOf } from '../../../builders/entities.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { enforcing, samples } from './guarantees-fixture.ts';

/**
 * A first window of calls that take 125 ms sets the whole-cache time to 100 ms and the limit to 150 ms. Below 125 ms,
 * a cache way can be removed.
 */
const CONDITIONS: Conditions = {
  ...{ inputSize: 1, ways: 4, maxSlowdown: 1.5, predictedSlowdown: 1.25 },
  ...{ benchmarkMs: null, canGain: true, canGiveBack: true },
};
const HOLD_MS = 600_000;

type Step = number | 'distrust' | ({ ms: number; atMs?: number; calls?: number } & Partial<Conditions>);

test('a cache guarantee gains or loses one way per window of calls, and a step that fails is undone', () => {
  const cases: [steps: Step[], offsets: number[]][] = [
    [
      [150, 151, 124, { ms: 124, atMs: HOLD_MS }],
      [0, 1, 1, 0],
    ],
    [
      [124, 150, 151],
      [-1, -1, 0],
    ],
    [
      [124, 151, 124, { ms: 124, atMs: HOLD_MS }],
      [-1, 0, 0, -1],
    ],
    [
      [124, { ms: 151, canGain: false }],
      [-1, 0],
    ],
    [
      [124, 130, { ms: 151, canGain: false }],
      [-1, -1, -1],
    ],
    [
      [{ ms: 124, canGiveBack: false }, { ms: 151, canGain: false }, 0],
      [0, 0, 0],
    ],
    [
      [200, 200, 199, 200, 300, 301],
      [1, 2, 3, 0, 0, 1],
    ],
    [
      [200, 198, 196, 194, 192],
      [1, 2, 3, 4, 5],
    ],
    [
      [200, { ms: 200, canGain: false }],
      [1, 0],
    ],
    [
      [200, 'distrust', { ms: 200, canGain: false }],
      [1, 1, 1],
    ],
    [
      [124, 'distrust'],
      [-1, 0],
    ],
    [
      [
        { ms: 500, inputSize: 2 },
        { ms: 125, inputSize: 3, benchmarkMs: 80 },
      ],
      [0, 1],
    ],
    [
      [124, { ms: 125, inputSize: 2, benchmarkMs: 80, canGain: false }],
      [-1, -1],
    ],
    [
      [
        { ms: 200, calls: 31 },
        { ms: 200, calls: 31, ways: 5 },
        { ms: 200, calls: 1, ways: 5 },
      ],
      [0, 0, 1],
    ],
    [
      [
        { ms: 9, calls: 31 },
        { ms: 125, calls: 1, inputSize: 2, benchmarkMs: 1 },
      ],
      [0, 0],
    ],
    [
      [
        { ms: 200, calls: 10 },
        { ms: 100, calls: 12 },
        { ms: 200, calls: 10 },
      ],
      [0, 0, 0],
    ],
    [
      [
        { ms: 200, calls: 11 },
        { ms: 100, calls: 9 },
        { ms: 200, calls: 12 },
      ],
      [0, 0, 1],
    ],
  ];
  for (const [steps, expected] of cases) {
    const correction = new WayCorrection();
    const offsets = [125, ...steps].map((step) => {
      if (step === 'distrust') correction.distrust();
      else {
        const { ms, atMs = 0, calls = WINDOW, ...changes } = typeof step === 'number' ? { ms: step } : step;
        for (let call = 0; call < calls; call++) correction.add(ms, { ...CONDITIONS, ...changes }, atMs);
      }
      return correction.offset;
    });
    assert.deepEqual(offsets, [0, ...expected], JSON.stringify(steps));
  }
});

test('the load estimate adds a margin for the variance between periods, which short calls understate', () => {
  const estimate = (cpus: readonly number[], callsMs: readonly number[], everyTicks = 1) => {
    const load = new ComputeLoad();
    for (let at = 0; at < 2000; at++)
      load.add(cpus[at % cpus.length] ?? 0, callsMs, at * everyTicks * TICK_MS);
    return load.computing;
  };
  assert.deepEqual([estimate([0], []), estimate([0.2], []), estimate([20], [])], [1, 1, 20]);
  // The mean is 20 and the observed variance is 100. Calls that last 1, 2 and 1/4 periods reveal 2/3, 5/6 and 11/48 of
  // the true variance.
  assert.deepEqual(
    [[], [2 * TICK_MS], [TICK_MS / 4]].map((callsMs) => estimate([10, 30], callsMs)),
    [52, 48, 84],
  );
  // Periods without a report count as idle, which makes the mean 10.
  assert.equal(estimate([20], [], 2), 49);
});

test('a recent peak is remembered until the end of the next period', () => {
  const peak = new RecentPeak(100);
  for (const value of [7, 9, 8]) peak.add(value, 550);
  assert.deepEqual([peak.at(599), peak.at(600)], [9, 9]);
  peak.add(3, 650);
  assert.deepEqual([peak.at(699), peak.at(700)], [9, 3]);
  peak.add(5, 700);
  assert.deepEqual([peak.at(700), peak.at(900)], [5, null]);
});

const DOMAIN = { cpus: 3, ways: 16, minWays: 2, reservedWays: 0 } as DomainOffer;
const CURVE: Prediction = { ...NOTHING_KNOWN, mode: 'ASSISTED', slowdown: [3, 2, 1.5, 1.25, 1] };

test('a guarantee plan requests cache ways for all processes that can compute at once, up to the cache size', () => {
  assert.deepEqual(
    [0.5, 2.9, 9].map((ways) => slowdownWith(CURVE, DOMAIN, ways)),
    [3, 2, 1],
  );
  for (const [needed, cpus, processes, ways, isShort] of [
    [1, 1, 9, 2, false],
    [4, 2, 9, 8, false],
    [4, 9, 2, 8, false],
    [4, 9, 9, 12, false],
    [6, 9, 9, 16, true],
  ] as const) {
    const plan = new GuaranteePlan(0);
    const forecast = { curve: CURVE, inputSize: 4, maxSlowdown: 1.5, needed };
    plan.observe(cpus, [], 5);
    assert.equal(plan.wantedWays(forecast, DOMAIN, processes, 5), ways);
    plan.granted(ways, forecast, DOMAIN);
    plan.observe(0, [], 9);
    assert.deepEqual([plan.isShort, plan.calledAtMs], [isShort, 5]);
  }
});

test("call times are compared with the benchmark's time only at the planned cache ways and input size", () => {
  const timed = { ...CURVE, mode: 'BENCHMARKED', fullCacheSeconds: 0.05 } as const;
  for (const [curve, granted, calls, expected] of [
    [timed, 4, samples(WINDOW, 100, {}), 5],
    [timed, 4, samples(3 * WINDOW, 100, {}), 5],
    [{ ...timed, isSimulated: true }, 4, samples(WINDOW, 100, {}), 4],
    [{ ...timed, mode: 'ASSISTED' }, 4, samples(WINDOW, 100, {}), 4],
    [{ ...timed, fullCacheSeconds: 0.07 }, 4, samples(WINDOW, 100, {}), 4],
    [timed, 4, samples(WINDOW, 100, {}, 5), 4],
    [timed, 4, samples(WINDOW, 100, { ways: 3 }), 4],
    [timed, 4, samples(WINDOW, 100, { class: 'shared' }), 4],
    [timed, 3, samples(WINDOW, 100, { ways: 3 }), 4],
    [{ ...CURVE, slowdown: [1] }, 3, samples(WINDOW, 100, { ways: 3 }), 4],
    [{ ...CURVE, slowdown: [1] }, 4, samples(WINDOW, 100, {}), 3],
  ] as const) {
    const plan = new GuaranteePlan(0);
    const forecast = { curve, inputSize: 4, maxSlowdown: 1.5, needed: 4 };
    plan.wantedWays(forecast, DOMAIN, 1, 0);
    plan.granted(granted, forecast, DOMAIN);
    plan.observe(0, calls, 1);
    const wanted = plan.wantedWays(forecast, DOMAIN, 1, 1);
    plan.granted(4, forecast, DOMAIN);
    assert.deepEqual([wanted, plan.isShort, plan.calledAtMs], [expected, expected > 4, 1]);
  }
});

function collecting(featureLevel = 4) {
  const clock = new FakeClock();
  const batches: CallTimes[][] = [];
  const evidence = new CallEvidence({
    clock,
    stateStore: {
      featureLevel,
      profiles: (taskId: string) => (taskId === 'new' ? [] : [profileOf({ taskId, inputSize: 4 })]),
    },
    statusCache: { get: (node: string) => (node === 'a' ? { notice: enforcing() } : undefined) },
    propose: async ({ series }: { series: CallTimes[] }) => batches.push(series),
  } as never);
  const add = (calls: CallSample[], { node = 'a', taskId = 'f', domain = 0 } = {}) =>
    evidence.add(node, { taskId, domain, samples: calls } as unknown as FunctionUse, true);
  const commit = (afterMs = BATCH_MS) => {
    clock.advance(afterMs);
    evidence.commit();
    return batches.pop();
  };
  return { add, commit };
}

test('the latest call times are committed for the four most frequent input sizes with at least three calls', () => {
  const { add, commit } = collecting();
  add([...samples(2, 500, {}), ...samples(5, 0, {})]);
  for (const other of [{ node: 'b' }, { taskId: 'new' }, { domain: 7 }]) add(samples(5, 1, {}), other);
  assert.equal(commit(), undefined);
  add(samples(1, 250, { ways: 0 }));
  assert.equal(commit(BATCH_MS - 1), undefined);
  assert.deepEqual(
    commit(1)?.[0]?.times.map(({ seconds, ways, enforcement }) => `${seconds} ${ways} ${enforcement}`),
    ['0.5 4 enforced', '0.5 4 enforced', '0.25 16 unenforced'],
  );
  for (const size of [3, 4, 5, 6, 7]) add(samples(size === 7 ? 2 * MAX_CALL_TIMES : size, 1, {}, size));
  assert.deepEqual(
    commit()?.map(({ inputSize, times }) => [inputSize, times.length]),
    [
      [7, MAX_CALL_TIMES],
      [6, 6],
      [5, 5],
      [4, 4],
    ],
  );
  assert.equal(commit(), undefined);
  const older = collecting(3);
  older.add(samples(5, 1, {}));
  assert.equal(older.commit(), undefined);
});

test('the collector of call times limits the input sizes per function and the series of times per commit', () => {
  const { add, commit } = collecting();
  const fill = () => add(Array.from({ length: 32 }, (_, at) => samples(1, 1, {}, at + 1)).flat());
  fill();
  add(samples(3, 1, {}, 33));
  assert.equal(commit(), undefined);
  add(samples(3, 1, {}, 33));
  assert.equal(commit()?.length, 1);
  fill();
  add(samples(2, 1, {}, 1));
  assert.equal(commit()?.length, 1);
  for (let at = 0; at < MAX_CALL_SERIES; at++) add(samples(3, 1, {}), { taskId: `f${at}` });
  assert.deepEqual([commit()?.length, commit()?.length], [MAX_CALL_SERIES - 3, 3]);
});
