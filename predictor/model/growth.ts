/**
 * Estimates how a working set grows, as a power of the input size. The module finds the exponent that fits two
 * measured curves, and the exponent at which the working set would outgrow a number of cache ways. Pure.
 */
import type { KnownCurve } from './known-curve.ts';
import { clamp, scaleSlowdown } from './scales.ts';

/** Exponents from 0 to this value are tried, in steps of 1/8. */
const MAX_POWER = 3;
const TRIED = Array.from({ length: 8 * MAX_POWER + 1 }, (_, i) => i / 8);
/** What `decidingPowers` reports if none of the tried exponents moves a way count across the slowdown threshold. */
const NO_POWER = MAX_POWER + 0.5;

/** The log slowdowns above which a way count is considered too small. */
const TOO_SLOW: readonly number[] = [0.02, 0.05, 0.15];
export const DECIDING = TOO_SLOW.length;

/**
 * Returns, for 1..all - 1 ways and each of `TOO_SLOW`, the smallest growth exponent at which a larger input becomes
 * too slow, or a smaller input becomes fast enough.
 * @param ratio the requested input size divided by the curve's input size
 */
export function decidingPowers(curve: KnownCurve, ratio: number, all: number): number[][] {
  const isLarger = ratio >= 1;
  const powers = Array.from({ length: all - 1 }, () => TOO_SLOW.map(() => NO_POWER));
  for (const power of TRIED) {
    const shift = ratio ** -power;
    const full = curve.middleAt(all * shift);
    for (let row = 0; row < all - 1; row++) {
      const found = powers[row] as number[];
      const level = curve.middleAt((row + 1) * shift) - full;
      for (let i = 0; i < DECIDING; i++) {
        if (found[i] === NO_POWER && level > (TOO_SLOW[i] ?? 0) === isLarger) found[i] = power;
      }
    }
  }
  return powers;
}

export interface Growth {
  readonly power: number;
  /** The difference that remains between the two curves after the first is shifted by the best-fitting exponent. */
  readonly mismatch: number;
  /** The width of the range of exponents that fit nearly as well as the best exponent. */
  readonly width: number;
}

/** Curves are compared up to this multiple of the cache size, in geometric steps. */
const COMPARED_CACHES = 4;
const COMPARED_STEP = 1.3;
/** Two mismatches that differ by less than this count as equal. */
const NEARLY = 0.05;

/** Finds the growth exponent that best maps the first curve onto the second, by a shift along the cache size axis. */
export function growthBetween(first: KnownCurve, second: KnownCurve, all: number): Growth {
  const step = second.inputSize / first.inputSize;
  const compared: { ways: number; level: number }[] = [];
  for (let ways = 1; ways <= COMPARED_CACHES * all; ways *= COMPARED_STEP)
    compared.push({ ways, level: scaleSlowdown(second.middleAt(ways) - second.end) });
  const mismatches = TRIED.map((power) => {
    const shift = step ** -power;
    let sum = 0;
    for (const { ways, level } of compared)
      sum += Math.abs(scaleSlowdown(first.middleAt(ways * shift) - first.end) - level);
    return sum / compared.length;
  });
  const mismatch = Math.min(...mismatches);
  const near = TRIED.filter((_, i) => (mismatches[i] ?? 0) <= mismatch + NEARLY);
  const power = near.reduce((sum, each) => sum + each, 0) / near.length;
  return { power, mismatch, width: (near.at(-1) ?? power) - (near[0] ?? power) };
}

/** Log slowdown levels, relative to the largest cache. A separate growth exponent is fitted for each level. */
const LEVELS = [1.003, 1.01, 1.02, 1.03, 1.05, 1.08, 1.15, 1.25, 1.5, 2, 3, 5, 8].map(Math.log);

/**
 * Returns a function from a way count to the log slowdown at input size `size`. The cache needed for each of `LEVELS`
 * grows with its own power of the input size, because one part of a working set may stay constant while another grows.
 */
export function levelByLaw(first: KnownCurve, second: KnownCurve, size: number): (ways: number) => number {
  const step = Math.log(second.inputSize / first.inputSize);
  // Extrapolate from the second curve if the requested input size lies beyond that curve's size.
  const from = Math.log(size / first.inputSize) / step > 1 ? second : first;
  const needed = LEVELS.map((level) => {
    const growth = Math.log(second.waysFor(level) / first.waysFor(level)) / step;
    return from.waysFor(level) * (size / from.inputSize) ** clamp(growth, 0, MAX_POWER);
  });
  return (ways) => {
    const reached = needed.findIndex((each) => each <= ways);
    if (reached <= 0) return reached === 0 ? 0 : (LEVELS.at(-1) ?? 0);
    const above = LEVELS[reached] ?? 0;
    const below = LEVELS[reached - 1] ?? 0;
    const fewer = needed[reached] ?? 1;
    const more = needed[reached - 1] ?? 1;
    return below + (above - below) * clamp(Math.log(more / ways) / Math.log(more / fewer), 0, 1);
  };
}
