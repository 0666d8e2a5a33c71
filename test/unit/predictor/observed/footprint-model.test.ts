import assert from 'node:assert/strict';
import { test } from 'node:test';
import { chooseWays } from '../../../../predictor/choose-ways.ts';
import { footprintFeatures, scaledFootprint } from '../../../../predictor/observed/features.ts';
import { FootprintModel } from '../../../../predictor/observed/footprint-model.ts';
import {
  observedPressure,
  observedSensitivity,
  refutesCurve,
  refutesPressure,
} from '../../../../predictor/observed/traits.ts';
import { NOTHING_KNOWN } from '../../../../predictor/types.ts';
import type { Footprint } from '../../../../protocols/schema/observation.ts';
import { footprintOf, MIB } from '../../../support/builders/observation.ts';

const CACHE = { ways: 16, wayBytes: 2 * MIB, l2Bytes: MIB / 2, inclusive: false };
const model = await FootprintModel.open();
const predict = (mib: number) => model.predict(footprintOf(mib), CACHE);

test('the bundled model tells programs that compute, fit and stream apart', () => {
  assert.equal(chooseWays(predict(0.2).curve).needed, 1);
  assert.deepEqual([observedPressure(predict(0.5)), observedSensitivity(predict(0.5))], [0, 1]);
  const { needed } = chooseWays(predict(8).curve);
  assert.ok(needed >= 4 && needed <= 10, `${needed}`);
  assert.ok(observedSensitivity(predict(8)) > 1.1);
  assert.ok(observedPressure(predict(400)) > 0.8 && observedSensitivity(predict(400)) > 1.3);
});

test('any footprint and cache give finite, falling curves', () => {
  const odd = [footprintOf(0), footprintOf(1, { readings: [] }), scaledFootprint(footprintOf(400), 1e6)];
  for (const footprint of odd)
    for (const ways of [1, 2, 64]) {
      const { curve, traffic } = model.predict(footprint, { ways, wayBytes: MIB });
      for (const values of [curve.slowdown, ...Object.values(traffic)]) {
        assert.equal(values.length, ways);
        assert.ok(values.every((value, at) => Number.isFinite(value) && value >= (values[at + 1] ?? 0)));
      }
    }
});

test('the inputs do not reveal by how much a program was scaled', () => {
  const larger = { ...CACHE, wayBytes: 16 * MIB, l2Bytes: 4 * MIB };
  assert.deepEqual(
    footprintFeatures(scaledFootprint(footprintOf(40), 8), larger),
    footprintFeatures(footprintOf(40), CACHE),
  );
});

test('counted traffic is the least up to the occupancy, and the most with the whole cache', () => {
  const counted = (mib: number, bytesPerSecond: number) =>
    model.predict(footprintOf(mib, { counted: { occupancyBytes: 4 * MIB, bytesPerSecond } }), CACHE).traffic
      .median;
  assert.deepEqual(counted(0.5, 5e9).slice(0, 3), [5e9, 5e9, predict(0.5).traffic.median[2]]);
  assert.deepEqual(counted(400, 7), predict(400).traffic.median.with(-1, 7));
});

test('only the low end of a prediction refutes other evidence', () => {
  const curveOf = (oneWay: number) => ({ ...NOTHING_KNOWN, slowdown: [oneWay, 1] });
  const quantiles = [
    { level: 0.05, slowdown: [1.24, 1] },
    { level: 0.95, slowdown: [5, 1] },
  ];
  const observed = {
    curve: { ...curveOf(3), quantiles },
    traffic: { low: [2e9], median: [9e9], high: [9e9] },
  };
  assert.deepEqual(
    [0.19, 0.21].map((each) => refutesPressure(observed, each)),
    [true, false],
  );
  assert.deepEqual(
    [1.1, 1.11].map((each) => refutesCurve(observed, curveOf(each))),
    [true, false],
  );
});

test('a program that fills the cache before its first reading does so at its initial rate', () => {
  const footprint = footprintOf(64, { readings: [{ cpuMs: 8, bytes: 64 * MIB }] });
  const [initialRate, , , , rateAtFullCache] = footprintFeatures(footprint, CACHE).values;
  assert.equal(rateAtFullCache, initialRate);
});

test('a small footprint has no pressure, unless the program frees much or resctrl counts traffic', () => {
  const counted = { occupancyBytes: MIB, bytesPerSecond: 2e9 };
  const all = [
    footprintOf(2),
    footprintOf(3),
    footprintOf(2, { freedBytesPerSecond: 2e9 }),
    footprintOf(2, { counted }),
  ];
  assert.deepEqual(
    all.map((each) => observedPressure(model.predict(each, CACHE)) > 0),
    [false, true, true, true],
  );
});

test('a small program needs no more ways than hold it twice, unless something points to more data', () => {
  const early = { samples: 3, readings: [{ cpuMs: 1, bytes: 1.6 * MIB }] };
  const isFlatFrom = (ways: number, more = {}) =>
    model.predict(footprintOf(1.6, { ...early, ...more }), CACHE).curve.slowdown[ways - 1] === 1;
  assert.deepEqual([isFlatFrom(1), isFlatFrom(2)], [false, true]);
  for (const more of [{ peakBytes: 3 * MIB }, { hasUnseen: true }, { freedBytesPerSecond: 2e9 }])
    assert.equal(isFlatFrom(2, more), false);
});

test("a small program's bound is at least 4 MiB, rounded up to whole ways, and others have none", () => {
  const cache = { ...CACHE, wayBytes: 0.75 * MIB };
  const early = { samples: 3, readings: [{ cpuMs: 1, bytes: 1.6 * MIB }] };
  const flatFrom = (footprint: Footprint) => model.predict(footprint, cache).curve.slowdown.indexOf(1) + 1;
  assert.equal(flatFrom(footprintOf(1.6, early)), 6);
  assert.equal(flatFrom(footprintOf(12)), cache.ways);
});
