/**
 * Network inputs from memory footprints. The pages that a program uses at the requested size and at a measured size
 * show how much its working set grew. Any run provides a footprint, without a profiler. Pure.
 */
import type { CacheGeometry, MeasuredCurve } from '../types.ts';
import type { KnownCurve } from './known-curve.ts';
import { clamp, scaleSlowdown } from './scales.ts';

/** The base page size of CPUs that support cache partitioning. */
export const PAGE_BYTES = 4096;
/** The number of footprint columns per row. */
export const FOOTPRINT_COLUMNS = 10;
/** A working set is assumed never to shrink below this fraction of what the curve shows. */
const MIN_SHARE = 0.05;

/** Memory footprints are extrapolated only to input sizes within this factor of the input sizes that have run. */
const FURTHEST = 2;

/**
 * Returns the program's footprint in pages at an input size: the measured value, or else a log-log interpolation
 * between the nearest sizes that have run. Returns null if there is too little data.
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
  const from = sizes[right - 1];
  const to = sizes[right];
  if (from === undefined || to === undefined || size > FURTHEST * to || FURTHEST * size < from) return null;
  const low = runs.get(from) ?? 1;
  const high = runs.get(to) ?? 1;
  return low * (high / low) ** (Math.log(size / from) / Math.log(to / from));
}

/**
 * Returns a function from a way count to its footprint columns. Returns null if a footprint is unknown or the curve
 * was measured at the requested input size. The columns are then 0.
 */
export function byFootprints(
  { first, pages }: { readonly first: KnownCurve; readonly pages: number | null },
  size: number,
  { ways: all, wayBytes }: CacheGeometry,
): ((ways: number) => readonly number[]) | null {
  if (pages === null || first.pages === null || first.inputSize === size) return null;
  const known = Math.log2(first.pages * PAGE_BYTES);
  const asked = Math.log2(pages * PAGE_BYTES);
  const cache = Math.log2(all * wayBytes);
  // The growth of the footprint, in ways. Subtracting the two footprints removes constant parts, such as an
  // interpreter.
  const more = ((pages - first.pages) * PAGE_BYTES) / wayBytes;
  const needed = Math.max(MIN_SHARE, 1 + more / first.waysFor(0.05));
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
    levelBy(first, all, (ways) => Math.max(MIN_SHARE, ways - more)),
  ];
  return (ways) => shared.concat(levels.map((level) => level(ways)));
}

export const OWN_FOOTPRINT_COLUMNS = 5;

/**
 * Returns the columns for the curve's own footprint. A flat curve means that the working set is either smaller than
 * one way or larger than the cache, and the footprint distinguishes these cases.
 */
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

/**
 * Returns a function from a way count to the scaled slowdown at the requested input size.
 * @param from maps a way count at the requested size to the equivalent way count of the measured curve
 */
function levelBy(curve: KnownCurve, all: number, from: (ways: number) => number): (ways: number) => number {
  const full = curve.middleAt(from(all));
  return (ways) => scaleSlowdown(curve.middleAt(from(ways)) - full);
}
