/**
 * Network inputs from a footprint. The slope of the footprint at a cache's size is the rate at which that cache would
 * miss whole pages. The network learns how many of their lines are used, and what the misses cost. The inputs are
 * rates and ratios of sizes, so what it learns from small programs also holds for large ones. Pure.
 */
import type { Footprint, Reading } from '../../protocols/schema/observation.ts';
import { privateBytes } from '../hierarchy/miss-odds.ts';
import type { Matrix } from '../model/network.ts';
import { clamp } from '../model/scales.ts';
import type { CacheGeometry } from '../types.ts';
import { SETTLED_SAMPLES } from './summary.ts';

/** Rates of growth, in bytes per ms. The footprint that is reached at each is one estimate of the working set. */
const RATES = [4e6, 1e6, 2.5e5, 6e4];
/** Multiples of a capacity at which the slope is read, because few lines of a page may be in use. */
const SPARSITIES = [0.5, 1, 2, 4, 16];
/** The data set's reference cache is below this size, and has more expensive misses than the servers. */
const SMALL_CACHE_BYTES = 4 * 2 ** 20;
const ORIGIN: Reading = { cpuMs: 0, bytes: 0 };

const rateInput = (bytesPerMs: number): number => clamp(Math.log2(1 + bytesPerMs / 1e4) / 4 - 1, -1, 2);
const ratioInput = (bytes: number, capacity: number): number =>
  clamp(Math.log2(Math.max(1, bytes) / capacity) / 2, -2.5, 3);
const slope = (from: Reading, to: Reading): number =>
  Math.max(0, to.bytes - from.bytes) / Math.max(0.01, to.cpuMs - from.cpuMs);

function slopeAt(readings: readonly Reading[], bytes: number): number {
  const at = readings.findIndex((each) => each.bytes >= bytes);
  return at < 0 ? 0 : slope(readings[at - 1] ?? ORIGIN, readings[at] ?? ORIGIN);
}

/** The largest footprint that was reached at a mean rate of at least `bytesPerMs`. */
function reachedAt(readings: readonly Reading[], bytesPerMs: number): number {
  const share = ({ cpuMs, bytes }: Reading): number => Math.min(1, bytes / (bytesPerMs * cpuMs));
  return Math.max(0, ...readings.map((each) => each.bytes * share(each) ** 2));
}

/** Returns the footprint of the same program with `factor` times the data, at the same rates. */
export const scaledFootprint = ({ counted: _, ...footprint }: Footprint, factor: number): Footprint => ({
  ...footprint,
  peakBytes: factor * footprint.peakBytes,
  readings: footprint.readings.map(({ cpuMs, bytes }) => ({ cpuMs: factor * cpuMs, bytes: factor * bytes })),
});

/** Returns one row for each of 1..ways ways. */
export function footprintFeatures(footprint: Footprint, geometry: CacheGeometry): Matrix {
  const { readings, peakBytes, grownShare, freedBytesPerSecond, samples } = footprint;
  const first = readings[0] ?? ORIGIN;
  const last = readings.at(-1) ?? ORIGIN;
  const sizes = [peakBytes, last.bytes, first.bytes, ...RATES.map((rate) => reachedAt(readings, rate))];
  const capacityOf = (ways: number): number => ways * geometry.wayBytes + privateBytes(geometry);
  const whole = capacityOf(geometry.ways);
  const shared = [
    rateInput(slope(ORIGIN, first)),
    rateInput(slope(ORIGIN, last)),
    rateInput(slope(readings.at(-2) ?? ORIGIN, last)),
    rateInput(freedBytesPerSecond / 1000),
    rateInput(slopeAt(readings, whole)),
    ratioInput(first.bytes, Math.max(1, last.bytes)),
    ratioInput(peakBytes, whole),
    2 * grownShare - 1,
    Math.min(1, samples / SETTLED_SAMPLES),
    Number(whole < SMALL_CACHE_BYTES),
  ];
  const rows = Array.from({ length: geometry.ways }, (_, at) => {
    const capacity = capacityOf(at + 1);
    return shared.concat(
      ratioInput(capacity, whole),
      capacity / whole,
      1 / (at + 1),
      privateBytes(geometry) / capacity,
      sizes.map((bytes) => ratioInput(bytes, capacity)),
      SPARSITIES.map((times) => rateInput(slopeAt(readings, times * capacity))),
    );
  });
  return {
    rows: rows.length,
    columns: rows[0]?.length ?? 0,
    values: Float32Array.from(rows.flat()),
    shared: shared.length,
  };
}
