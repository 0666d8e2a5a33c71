import assert from 'node:assert/strict';
import { test } from 'node:test';
import { chooseWays } from '../../../predictor/choose-ways.ts';
import { postprocess } from '../../../predictor/model/postprocess.ts';
import { THRESHOLDS } from '../../../predictor/model/thresholds.ts';
import { cautiousCurve } from '../../../predictor/observed/cautious-curve.ts';
import { normalFrom, randomFrom } from '../../../predictor/random.ts';
import { gainsFromCache } from '../../../predictor/sensitivity.ts';
import { reserveSlowdown } from '../../../predictor/system-reserve.ts';
import { type Timings, timingsOf } from '../../../predictor/timings.ts';
import { NOTHING_KNOWN, type Prediction } from '../../../predictor/types.ts';
import { widenedByTimes } from '../../../predictor/widening.ts';

/** The network is sure that one of 14 ways suffices. */
const FLAT: Prediction = {
  ...NOTHING_KNOWN,
  ...postprocess(new Float32Array(13 * THRESHOLDS.length), THRESHOLDS, null),
  mode: 'ASSISTED',
};
const cautiousFor = (footprintBytes: number): Prediction =>
  cautiousCurve(FLAT, { footprintBytes, wayBytes: 1 });
const exact = (...first: number[]): Prediction => ({
  ...NOTHING_KNOWN,
  slowdown: FLAT.slowdown.map((_, at) => first[at] ?? 1),
});

/** Takes the typical seconds by width. Each width has one time for each factor. */
const timed = (seconds: Record<number, number>, factors = [0.995, 1, 1, 1.005]): Timings =>
  timingsOf({
    points: Object.entries(seconds).map(([ways, typical]) => ({
      ways: Number(ways),
      seconds: factors.map((each) => each * typical),
    })),
  });
const needOf = (prediction: Prediction, ...all: Timings[]): number =>
  chooseWays(widenedByTimes(prediction, all)).needed;

test('a width that was measured to be too slow is not the need, even beyond the footprint', () => {
  const cautious = cautiousFor(4);
  const curve = widenedByTimes(cautious, [timed({ 6: 22.8, 10: 20.5 })]);
  assert.equal(chooseWays(cautious).needed, 4);
  assert.equal(chooseWays(curve).needed, 9);
  assert.equal(
    chooseWays(curve, { maxSlowdown: 1.2 }).needed,
    chooseWays(cautious, { maxSlowdown: 1.2 }).needed,
  );
  for (const { slowdown } of [curve, ...curve.quantiles]) {
    assert.equal(slowdown[5]?.toFixed(3), (22.8 / 20.5).toFixed(3));
    assert.equal(slowdown[9], 1);
  }
});

test('the choice follows a measured slowdown that lies between two thresholds of the network', () => {
  const curve = widenedByTimes(FLAT, [timed({ 4: 1.245, 5: 1 })]);
  assert.equal(chooseWays(curve, { maxSlowdown: 1.24 }).needed, 5);
  assert.equal(chooseWays(curve, { maxSlowdown: 1.25 }).needed, 1);
});

test('a function that was faster with more ways gains from cache', () => {
  assert.equal(gainsFromCache(FLAT), false);
  assert.equal(gainsFromCache(widenedByTimes(FLAT, [timed({ 1: 1.2, 2: 1 })])), true);
});

test('equal times, or a warm-up while the widths fall, never lower a curve', () => {
  const cautious = cautiousFor(12);
  for (const seconds of [
    { 12: 1, 13: 1, 14: 1 },
    { 11: 1, 14: 1.3 },
  ])
    assert.equal(widenedByTimes(cautious, [timed(seconds)]), cautious);
  assert.equal(needOf(cautious, timed({ 1: 1, 14: 1 })), needOf(cautious));
});

test('times that agree with the curve leave it alone', () => {
  const curve = exact(2, 1.5, 1.2);
  assert.equal(widenedByTimes(curve, [timed({ 1: 2, 2: 1.5, 10: 1 })]), curve);
});

test('only the loss beyond the predicted one spreads to wider partitions', () => {
  assert.equal(needOf(exact(2, 1.5, 1.2), timed({ 2: 1.55, 10: 1 })), 4);
  assert.equal(needOf(FLAT, timed({ 2: 1.55, 10: 1 })), 10);
});

test('a need grows no further than the next width that was fast enough', () => {
  assert.equal(needOf(FLAT, timed({ 2: 2, 4: 1, 12: 1 })), 4);
  assert.equal(needOf(FLAT, timed({ 2: 2, 4: 1, 12: 1 }).toReversed()), 4);
});

test('small steps add up to a loss', () => {
  assert.equal(needOf(FLAT, timed({ 3: 1.08, 4: 1.04, 5: 1 })), 4);
});

test('times are compared only within their series, and the worst series counts', () => {
  assert.equal(needOf(FLAT, timed({ 2: 2 }), timed({ 8: 1 })), 1);
  assert.equal(needOf(FLAT, timed({ 5: 2, 6: 1 }), timed({ 2: 1.01, 3: 1 }, [1, 1])), 6);
});

test('a difference counts only if noise cannot explain it', () => {
  const seconds = { 4: 1.3, 5: 1 };
  assert.equal(needOf(FLAT, timed(seconds, [0.99, 1, 1.01])), 5);
  assert.equal(needOf(FLAT, timed(seconds, [0.6, 1, 1.7])), 1);
  assert.equal(needOf(FLAT, timed(seconds, [0.975, 1.025])), 1, 'few times');
  assert.equal(needOf(FLAT, timed(seconds, [1])), 1, 'unknown noise');
  assert.equal(widenedByTimes(FLAT, [timed({ 4: 1.002, 5: 1 }, [1, 1])]), FLAT, 'bias');
});

test('work that varies by 10 % is rarely widened by chance, but is for a loss of 25 %', () => {
  const normal = normalFrom(randomFrom(1));
  const widenedOf200 = (loss: number): number =>
    Array.from({ length: 200 }, () => {
      const points = [4, 6, 8, 10].map((ways) => ({
        ways,
        seconds: Array.from({ length: 16 }, () => (ways === 4 ? loss : 1) * Math.exp(0.1 * normal())),
      }));
      return needOf(FLAT, timingsOf({ points }));
    }).filter((need) => need > 1).length;
  assert.ok(widenedOf200(1) <= 4);
  assert.ok(widenedOf200(1.25) >= 196);
});

test('only a measured loss in the last step counts against the system reserve', () => {
  const reserveFor = (seconds: Record<number, number>): number =>
    reserveSlowdown(widenedByTimes(FLAT, [timed(seconds)]).slowdown, 2);
  assert.equal(reserveFor({ 6: 2, 14: 1 }), 1);
  assert.ok(reserveFor({ 13: 1.2, 14: 1 }) > 1.05);
});

test('times with more ways than this cache has are ignored', () => {
  assert.equal(widenedByTimes(FLAT, [timed({ 14: 2, 20: 1 })]), FLAT);
});
