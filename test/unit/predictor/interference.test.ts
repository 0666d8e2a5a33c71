import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type InterferenceEvidence, predictInterference } from '../../../predictor/interference.ts';
import { medianInterval, pressureInterval, slowdownInterval } from '../../../predictor/intervals.ts';
import { normalFrom, randomFrom } from '../../../predictor/random.ts';
import type { Interference } from '../../../protocols/schema/interference.ts';
import { BUSY, trialsOf } from '../../support/builders/interference.ts';

const STEEP = [3, 2.5, 2, 1];
const profile = (interference: Interference, inputSize = 100, measuredAtMs = 1) => ({
  interference,
  inputSize,
  measuredAtMs,
});
const predict = (trials: Interference, more: Partial<InterferenceEvidence> = {}) =>
  predictInterference({
    profiles: [profile(trials)],
    inputSize: 100,
    slowdown: null,
    bytesPerSecond: null,
    ...more,
  });

test('a measured slowdown counts if it is significant, or as far as the curve agrees', () => {
  for (const [stream, slowdown, value] of [
    [[1.2, 1.3, 1.4], null, 1.3],
    [[1.2, 1.3, 1.4], [1, 1], 1.3],
    [[1.02, 1.025, 1.04], STEEP, 1],
    [[1.01, 1.1, 1.2], null, 1],
    [[0.9, 1.2, 1.6], [1, 1], 1],
    [[0.9, 1.2, 1.6], STEEP, 1.2],
    [[0.9, 1.2, 1.6], null, undefined],
  ] as const)
    assert.equal(predict(trialsOf(stream), { slowdown }).sensitivity?.value, value, `${stream} ${slowdown}`);
  assert.equal(predict({ ...trialsOf([1.2, 1.3, 1.4]), aloneSeconds: [0.001] }).sensitivity?.value, 1);
});

test('the curve predicts what was not measured', () => {
  assert.deepEqual(predict(BUSY), { sensitivity: null, pressure: null });
  const { sensitivity, pressure } = predict(BUSY, { slowdown: STEEP, bytesPerSecond: 1e9 });
  assert.ok(sensitivity?.basis === 'curve' && sensitivity.value > 2 && sensitivity.value < 3);
  assert.deepEqual(pressure, { value: 0.25, basis: 'curve' });
  assert.equal(predict({ ...trialsOf([1, 1, 1], [0.3, 0.4, 0.5]), cpuShare: 0.5 }).pressure?.value, 0.8);
  const heavy = { bytesPerSecond: 1e10 };
  assert.equal(predict(trialsOf([1, 1, 1], [0.2, 0.4, 0.6]), heavy).pressure?.value, 0.4);
  assert.equal(predict(trialsOf([1, 1, 1], [0, 0.4, 0.9]), heavy).pressure?.value, 1);
});

test('the nearest and newest measurement applies, but a curve replaces a distant one', () => {
  const at = (slowdown: number, size: number, atMs: number) =>
    profile(trialsOf([1.1, slowdown, 9]), size, atMs);
  const profiles = [profile(BUSY, 200, 9), at(2, 10, 3), at(3, 100, 1), at(4, 100, 2)];
  const found = (inputSize: number, slowdown: number[] | null) =>
    predict(BUSY, { profiles, inputSize, slowdown }).sensitivity?.value;
  assert.deepEqual(
    [found(20, null), found(200, null), found(401, null), found(400, [1, 1]), found(401, [1, 1])],
    [2, 4, 4, 4, 1],
  );
});

test('intervals cover the true slowdown and pressure about 95 times in 100', () => {
  const normal = normalFrom(randomFrom(1));
  const noisy = (value: number): number => value * Math.exp(0.05 * normal());
  for (const rounds of [4, 5, 6, 7, 8, 9, 25]) {
    const series = (value: number) => Array.from({ length: rounds }, () => noisy(value));
    const probes = () =>
      [...series(1.2), ...series(1.2)].map((call) => ({ call, compute: noisy(1), stream: noisy(1.44) }));
    for (const [truth, measure] of [
      [1.5, () => slowdownInterval(series(3), series(2))],
      [0.5, () => pressureInterval(probes())],
    ] as const) {
      const hits = Array.from({ length: 1000 }, measure).filter(
        (each) => each && each.low <= truth && truth <= each.high,
      );
      assert.ok(hits.length >= 930 && hits.length <= 985, `${hits.length} of ${truth} in ${rounds} rounds`);
    }
  }
});

test('pressure is unknown if a streaming program has no clear effect, or the clock is too coarse', () => {
  const probes = (call: number, streams: number[]) =>
    Array.from({ length: 8 }, (_, i) => ({ call, compute: 1, stream: streams[i % 2] ?? 1 }));
  assert.equal(pressureInterval(probes(1.1, [0.9, 1.2])), null);
  assert.equal(pressureInterval(probes(0, [2, 2])), null);
});

test('the confidence interval of a median uses the ranks of the sign test', () => {
  const ranks = (count: number) => medianInterval(Array.from({ length: count }, (_, i) => count - i));
  assert.deepEqual([6, 10, 100].map(ranks), [
    { median: 3.5, low: 1, high: 6 },
    { median: 5.5, low: 2, high: 9 },
    { median: 50.5, low: 40, high: 61 },
  ]);
});
