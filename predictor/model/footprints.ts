/**
 * What it tells that a program got so many pages at the input size asked for, and so many at the size of a known curve:
 * by how much its working set grew. A run of any kind tells it, without a profiler. Pure.
 */
import type { CacheGeometry, MeasuredCurve } from '../types.ts';
import type { KnownCurve } from './known-curve.ts';
import { clamp, loudness } from './scales.ts';

/** As CPUs with partitions of cache have them. */
export const PAGE_BYTES = 4096;
/** Columns for a number of ways. */
export const OF_FOOTPRINTS = 10;
/** A working set is not taken to shrink to less than this share of what the curve tells. */
const LEAST_SHARE = 0.05;

/** Beyond the sizes that ran, footprints are told up to so many times as large and small. */
const FURTHEST = 2;

/**
 * Pages that the program gets at an input size: as it got, or on the line, in log, through the nearest sizes at which
 * it ran. Null: too little is known.
 */
export function pagesAt(known: readonly MeasuredCurve[], size: number): number | null {
  const runs = new Map(
    known.flatMap(({ inputSize, pages }) =>
      inputSize >= 1 && pages !== undefined && pages > 0 ? [[inputSize, pages] as const] : [],
    ),
  );
  const exact = runs.get(size);
  if (exact !== undefined) return exact;
  const sizes = [...runs.keys()].toSorted((left, right) => left - right);
  const above = sizes.findIndex((each) => each > size);
  const right = Math.max(1, above < 0 ? sizes.length - 1 : above);
  const [from, to] = [sizes[right - 1], sizes[right]];
  if (from === undefined || to === undefined || size > FURTHEST * to || FURTHEST * size < from) return null;
  const [low, high] = [runs.get(from) ?? 1, runs.get(to) ?? 1];
  return low * (high / low) ** (Math.log(size / from) / Math.log(to / from));
}

/** Null where the columns are 0: the footprints aren't known, or the curve is of this very size. */
export function byFootprints(
  { first, pages }: { readonly first: KnownCurve; readonly pages: number | null },
  size: number,
  { ways: all, wayBytes }: CacheGeometry,
): ((ways: number) => readonly number[]) | null {
  if (pages === null || first.pages === null || first.inputSize === size) return null;
  const [known, asked] = [Math.log2(first.pages * PAGE_BYTES), Math.log2(pages * PAGE_BYTES)];
  const cache = Math.log2(all * wayBytes);
  // Without what is there at any size, as an interpreter is.
  const more = ((pages - first.pages) * PAGE_BYTES) / wayBytes;
  const needed = Math.max(LEAST_SHARE, 1 + more / first.waysFor(0.05));
  const shared = [
    1,
    clamp((asked - known) / Math.log2(size / first.inputSize), -1, 4),
    clamp(asked - cache, -8, 8),
    clamp(known - cache, -8, 8),
    Math.asinh((4 * more) / all),
    clamp(Math.log2(needed), -8, 8),
    (asked - Math.log2(size)) / 8,
  ];
  const levels = [
    levelBy(first, all, (ways) => (ways * (first.pages ?? pages)) / pages),
    levelBy(first, all, (ways) => ways / needed),
    levelBy(first, all, (ways) => Math.max(LEAST_SHARE, ways - more)),
  ];
  return (ways) => shared.concat(levels.map((level) => level(ways)));
}

export const OWN_FOOTPRINT_COLUMNS = 5;

/** A flat curve has a working set below one way or beyond the cache. Its own footprint tells which. */
export function byOwnFootprint(
  { pages, inputSize }: KnownCurve,
  size: number,
  { ways: all, wayBytes }: CacheGeometry,
): (ways: number) => readonly number[] {
  if (!pages) return () => new Array<number>(OWN_FOOTPRINT_COLUMNS).fill(0);
  const bytes = pages * PAGE_BYTES;
  const fill = (ways: number, power: number): number =>
    clamp(Math.log2((bytes * (size / inputSize) ** power) / (ways * wayBytes)) / 2, -3, 3);
  return (ways) => [
    1,
    clamp(Math.log2(bytes / inputSize) / 8, -3, 3),
    fill(all, 0),
    fill(ways, 1),
    fill(ways, 2),
  ];
}

/** @param from how many ways of the known curve are worth so many at the size asked for */
function levelBy(curve: KnownCurve, all: number, from: (ways: number) => number): (ways: number) => number {
  const full = curve.middleAt(from(all));
  return (ways) => loudness(curve.middleAt(from(ways)) - full);
}
