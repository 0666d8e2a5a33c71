import assert from 'node:assert/strict';
import { test } from 'node:test';
import { estimate, latencyMs, slowdown, throughput } from '../../../../cli/demo/neighbours/estimates.ts';
import {
  type Block,
  CASES,
  type Case,
  calibrate,
  type ExperimentPlan,
  IDLE,
  measureRound,
  type Rig,
  type Round,
} from '../../../../cli/demo/neighbours/experiment.ts';
import { attributeGain, describeRounds } from '../../../../cli/demo/neighbours/view.ts';
import { randomFrom } from '../../../../predictor/random.ts';
import { missedGoals, summarize } from '../../../bench/neighbours/report.ts';

/**
 * A node with known slowdowns. A step takes 1 ms with a target and 3 ms without one, and the client waits 10 ms more.
 * The neighbour finishes one unit of work each millisecond, except during time-shared calls.
 */
function fakeNode(): { rig: Rig; plan: ExperimentPlan } {
  let nowMs = 0;
  let sharesTime = true;
  let work: number[] | null = null;
  const sleep = async (ms: number) => {
    for (let left = ms; left > 0; left--, nowMs++) work?.push(nowMs);
  };
  const rig: Rig = {
    sleep,
    nowMs: () => nowMs,
    keepAwake: () => new DisposableStack(),
    async setTimeSharing(isOn) {
      sharesTime = isOn;
    },
    async call(hasTarget, steps) {
      const isTimeShared = work !== null && hasTarget && sharesTime;
      const loaded = hasTarget ? 2 : 5;
      const handlerMs = steps * (hasTarget ? 1 : 3) * (work === null || isTimeShared ? 1 : loaded);
      if (isTimeShared) nowMs += handlerMs;
      else await sleep(handlerMs);
      return { handlerMs, clientMs: handlerMs + 10, isTimeShared };
    },
  };
  const start = async () => {
    const finished: number[] = [];
    work = finished;
    return async () => {
      work = null;
      return finished;
    };
  };
  return { rig, plan: { steps: 10, pauseMs: 90, cases: CASES, neighbours: [{ name: 'calls', start }] } };
}

function block(beside: string, which: Case | null, timesMs: number[], isTimeShared = false): Block {
  const calls = timesMs.map((ms) => ({ clientMs: ms, handlerMs: ms, isTimeShared }));
  return { beside, case: which, opening: null, calls, fromMs: 0, toMs: 100, work: isTimeShared ? 90 : 100 };
}

const round = (
  none: number,
  weights: number,
  full: number,
  { idleMs = 16, isTimeShared = true } = {},
): Round => [
  block(IDLE, 'none', [idleMs]),
  block(IDLE, 'full', [idleMs]),
  block('calls', null, []),
  block('calls', 'none', [none * idleMs]),
  block('calls', 'weights', [weights * idleMs]),
  block('calls', 'full', [full * idleMs], isTimeShared),
];

test('a round recovers the slowdown of each process, and the work that the neighbour loses', async () => {
  const { rig, plan } = fakeNode();
  const rounds = [await measureRound(plan, rig, randomFrom(1))];
  const figures = CASES.map((which) => [
    slowdown('calls', which, 0.5)(rounds),
    slowdown('calls', which, 0.5, 'handlerMs')(rounds),
    throughput('calls', which)(rounds),
  ]);
  assert.deepEqual(figures, [
    [4, 5, 1],
    [1.5, 2, 1],
    [1, 1, 0.9],
  ]);
  for (const each of rounds.flat()) {
    assert.equal(each.calls.length, each.case === null ? 0 : 4);
    assert.equal(each.opening === null, each.case === null);
  }
});

test('the CPUs are kept awake for all idle calls, and for no others', async () => {
  const { rig, plan } = fakeNode();
  let awakeMs = 0;
  const keepAwake = () => {
    awakeMs = 1000;
    return { [Symbol.dispose]: () => (awakeMs = 0) };
  };
  const call: Rig['call'] = async (...order) => ({ ...(await rig.call(...order)), handlerMs: awakeMs });
  const random = randomFrom(1);
  for (let count = 0; count < 4; count++)
    for (const { beside, calls } of await measureRound(plan, { ...rig, keepAwake, call }, random))
      for (const { handlerMs } of calls) assert.equal(handlerMs, beside === IDLE ? 1000 : 0);
});

test('any condition can come first in a round', async () => {
  const { rig, plan } = fakeNode();
  const random = randomFrom(1);
  const firsts = new Set<string>();
  for (let count = 0; count < 40; count++) {
    const [first] = await measureRound(plan, rig, random);
    firsts.add(`${first?.beside} ${first?.case}`);
  }
  assert.equal(firsts.size, 6);
});

test('a round fails if the node does not turn cache time sharing off', async () => {
  const { rig, plan } = fakeNode();
  await assert.rejects(
    measureRound(plan, { ...rig, setTimeSharing: async () => {} }, randomFrom(1)),
    /weights/,
  );
});

test('calibration gives calls of 20 ms that take a tenth of the time', async () => {
  const { rig } = fakeNode();
  const call: Rig['call'] = (hasTarget, steps) => rig.call(hasTarget, steps / 4);
  assert.deepEqual(await calibrate({ ...rig, call }), { steps: 40, pauseMs: 180 });
});

test('a quantile interpolates, and is unknown without calls', () => {
  assert.equal(latencyMs(block(IDLE, 'none', [100, 20, 3]).calls, 0.75), 60);
  assert.equal(latencyMs([], 0.5), Number.NaN);
});

test('an interval covers differences between rounds, but not a drift that affects all of their blocks', () => {
  const median = slowdown('calls', 'none', 0.5);
  const drifting = [10, 20, 40].map((idleMs) => round(3, 1, 1, { idleMs }));
  const varying = [1, 2, 4].map((none) => round(none, 1, 1));
  assert.deepEqual(estimate([drifting], median), { value: 3, low: 3, high: 3 });
  assert.deepEqual(estimate([varying], median), { value: 2, low: 1, high: 4 });
  assert.deepEqual(estimate([drifting, varying], median), { value: 2.5, low: 2, high: 3.5 });
});

test('a gain is attributed to the cache only if it exceeds the noise, and the node shared the cache in time', () => {
  const gainOf = (...rounds: Round[]) => attributeGain(rounds, 'calls');
  assert.deepEqual(gainOf(round(3, 1.5, 1)), { kind: 'divided', cacheShare: 0.25 });
  assert.deepEqual(gainOf(round(2, 3, 1)), { kind: 'divided', cacheShare: 1 });
  assert.equal(gainOf(round(3, 1.5, 1, { isTimeShared: false })).kind, 'not-time-shared');
  assert.equal(gainOf(round(3, 1.5, 1), round(3, 1, 1)).kind, 'cache-unclear');
  assert.equal(gainOf(round(3, 1.5, 1), round(1, 1.5, 1)).kind, 'unclear');
});

test('the plot is to scale, and fits 80 columns', () => {
  const lines = describeRounds([round(4, 2, 1)], 'calls');
  assert.deepEqual(
    lines
      .join()
      .match(/█+/g)
      ?.map(({ length }) => length),
    [7, 28, 14, 7],
  );
  assert.deepEqual(lines.join(' ').match(/\d+(?= %)/g), ['95', '67', '33']);
  assert.match(lines.join(' '), /0\.90 \(0\.90-0\.90\)/);
  assert.ok(lines.every(({ length }) => length <= 80));
});

test('a goal is missed by a slow victim, or by a neighbour that did no work', () => {
  const missed = (blocks: Round) => missedGoals(summarize([[blocks]], 'calls', 'full'));
  assert.deepEqual(missed(round(3, 2, 1.1)), []);
  assert.deepEqual(missed(round(3, 2, 1.2)), ['median']);
  assert.deepEqual(missed(round(3, 2, 1.3).map((each) => ({ ...each, work: 0 }))), [
    'median',
    'p90',
    'throughput',
  ]);
});

test("a neighbour's throughput is its rate beside the victim over its rate alone", () => {
  const alone = { ...block('calls', null, []), work: 400 };
  const beside = { ...block('calls', 'full', [1]), toMs: 200, work: 600 };
  assert.equal(throughput('calls', 'full')([[alone, beside]]), 0.75);
});
