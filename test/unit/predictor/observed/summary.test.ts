import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isSurprising, KEPT_SAMPLES, summarize, withSample } from '../../../../predictor/observed/summary.ts';
import type { FootprintSample } from '../../../../protocols/schema/observation.ts';
import { MIB, sampleOf } from '../../../support/builders/observation.ts';

const times = (count: number, sample: FootprintSample): FootprintSample[] => new Array(count).fill(sample);
const after = (...runs: FootprintSample[][]) =>
  summarize(runs.flat().reduce(withSample, [] as FootprintSample[]));

test('a summary needs three samples, and averages their readings at similar times', () => {
  const at = (...pairs: [number, number][]) => pairs.map(([cpuMs, bytes]) => ({ cpuMs, bytes }));
  const samples = [
    sampleOf(0, { readings: at([1, 100], [3, 200], [15, 200]), grownBytes: 999 }),
    sampleOf(0, { readings: at([2, 300], [5, 1000]), freedBytes: 48 }),
    sampleOf(0, { readings: at([4, 300]), grownBytes: 100 }),
  ];
  assert.equal(summarize(samples.slice(1)), null);
  assert.deepEqual(summarize(samples), {
    samples: 3,
    readings: at([1.5, 200], [4, 500], [15, 500]),
    peakBytes: 1000,
    grownShare: 0.2,
    freedBytesPerSecond: 2000,
  });
});

test('three heavier samples replace the rest, but lighter ones must outlast them', () => {
  assert.equal(after(times(16, sampleOf(1)), times(2, sampleOf(64)))?.samples, KEPT_SAMPLES);
  assert.deepEqual(after(times(16, sampleOf(1)), times(3, sampleOf(64))), after(times(3, sampleOf(64))));
  assert.equal(after(times(3, sampleOf(64)), times(15, sampleOf(1)))?.peakBytes, 64 * MIB);
  assert.equal(after(times(3, sampleOf(64)), times(16, sampleOf(1)))?.peakBytes, MIB);
});

test('a program that is heavy only between samples is noticed, unlike a rare garbage collection', () => {
  const hiding = sampleOf(2, { earlierBytes: 25 * MIB });
  assert.equal(after(times(16, sampleOf(2)), times(3, hiding))?.hasUnseen, undefined);
  assert.equal(after(times(16, sampleOf(2)), times(4, hiding))?.hasUnseen, true);
  assert.equal(after([sampleOf(2)], times(2, hiding))?.hasUnseen, true);
  assert.equal(after(times(16, sampleOf(2, { earlierBytes: 24 * MIB })))?.hasUnseen, undefined);
  assert.equal(after(times(3, sampleOf(2, { isPartial: true })))?.isPartial, true);
});

test('a sample is surprising if it is unlike all earlier ones', () => {
  const earlier = [sampleOf(9), sampleOf(20)];
  assert.deepEqual(
    [3, 4, 41, 42].map((mib) => isSurprising(sampleOf(mib), earlier)),
    [true, false, false, true],
  );
  for (const doubtful of [sampleOf(9, { isPartial: true }), sampleOf(9, { earlierBytes: 200 * MIB })]) {
    assert.equal(isSurprising(doubtful, earlier), true);
    assert.equal(isSurprising(doubtful, [...earlier, doubtful]), false);
  }
});

test("resctrl's counts need three samples too", () => {
  const counted = [1, 2, 9].map((value) =>
    sampleOf(1, { counted: { occupancyBytes: value, bytesPerSecond: value } }),
  );
  assert.deepEqual(summarize(counted)?.counted, { occupancyBytes: 2, bytesPerSecond: 4 });
  assert.equal(summarize([sampleOf(1), ...counted.slice(1)])?.counted, undefined);
});
