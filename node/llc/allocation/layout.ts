/**
 * Searches for layouts that make room for a new partition, cheapest first. A moved partition loses its warm cache
 * lines, so the cost of a move is the partition's number of cache ways. All other partitions keep exactly the same
 * ways.
 */
import { intersect, unite, without } from '../masks.ts';
import { placesIn, type Span, spanMask, spansOf } from './spans.ts';
import type { Partition } from './types.ts';

export interface Problem {
  readonly partitions: readonly Partition[];
  /** Partitions that must leave their current ways. */
  readonly mustMove: ReadonlySet<string>;
  /** The new partition's size in ways, or 0 if no partition is being added. */
  readonly newcomer: number;
  /** Mask of the ways that partitions may occupy. */
  readonly usable: number;
  /** The space to leave for the pool: a fixed span, or a number of contiguous ways anywhere in `poolUsable`. */
  readonly pool: Span | number;
  readonly poolUsable: number;
}

export interface Arrangement {
  /** All partitions except the new one, ordered by first way. */
  readonly partitions: readonly Partition[];
  readonly newcomer: Span | null;
}

/** How many subsets of partitions to try moving before moving all partitions. This bounds a failing search. */
const MAX_SETS = 4096;

export function* arrangements(problem: Problem): Generator<Arrangement> {
  const free = problem.partitions.filter(({ id }) => !problem.mustMove.has(id));
  const forced = problem.partitions.filter(({ id }) => problem.mustMove.has(id));
  const all = arrange(problem, [], problem.partitions);
  // If moving all partitions fails, a solution can exist only if some partition stays in place outside `usable`.
  const clean = problem.partitions.every(({ span }) => without(spanMask(span), problem.usable) === 0);
  if (all === null && clean) return;
  const failed = new Set<string>();
  let sets = 0;
  for (const moving of setsByCost(free)) {
    if (++sets > MAX_SETS) break;
    const staying = free.filter((partition) => !moving.includes(partition));
    const found = arrange(problem, staying, [...moving, ...forced], failed);
    if (found !== null) yield found;
  }
  if (all !== null) yield all;
}

function arrange(
  problem: Problem,
  staying: readonly Partition[],
  moving: readonly Partition[],
  failed?: Set<string>,
): Arrangement | null {
  const kept = staying.reduce((mask, { span }) => unite(mask, spanMask(span)), 0);
  for (const clear of poolMasks(problem, kept)) {
    const gaps = spansOf(without(problem.usable, unite(kept, clear)));
    const movers = [...moving].sort((a, b) => b.span.count - a.span.count || a.span.start - b.span.start);
    const sizes = [
      ...movers.map(({ span }) => span.count),
      ...(problem.newcomer > 0 ? [problem.newcomer] : []),
    ];
    const order = [...sizes.keys()].sort((a, b) => (sizes[b] ?? 0) - (sizes[a] ?? 0) || a - b);
    const sorted = order.map((index) => sizes[index] ?? 0);
    const counts = gaps.map(({ count }) => count);
    const key = `${sorted.join()}|${counts.toSorted((a, b) => a - b).join()}`;
    if (failed?.has(key)) continue;
    const packed = pack(sorted, counts);
    if (packed === null) failed?.add(key);
    else {
      const gapOf = new Map(order.map((index, place) => [index, packed[place] ?? 0]));
      return assemble(problem, staying, movers, gaps, gapOf);
    }
  }
  return null;
}

/** Builds an arrangement. Moved partitions keep their order within a gap, so that each can move there directly. */
function assemble(
  problem: Problem,
  staying: readonly Partition[],
  movers: readonly Partition[],
  gaps: readonly Span[],
  gapOf: ReadonlyMap<number, number>,
): Arrangement {
  const moved: Partition[] = [];
  let newcomer: Span | null = null;
  for (const [index, gap] of gaps.entries()) {
    let start = gap.start;
    const here = movers.filter((_, mover) => gapOf.get(mover) === index);
    for (const each of here.sort((a, b) => a.span.start - b.span.start)) {
      const { count } = each.span;
      moved.push({ ...each, span: { start, count } });
      start += count;
    }
    if (problem.newcomer > 0 && gapOf.get(movers.length) === index) {
      newcomer = { start, count: problem.newcomer };
    }
  }
  const partitions = [...staying, ...moved].sort((a, b) => a.span.start - b.span.start);
  return { partitions, newcomer };
}

function poolMasks({ pool, poolUsable }: Problem, kept: number): number[] {
  if (pool === 0) return [0];
  if (typeof pool !== 'number') {
    const mask = spanMask(pool);
    return intersect(mask, kept) === 0 ? [mask] : [];
  }
  return placesIn(without(poolUsable, kept), pool).map(spanMask).reverse();
}

/** Yields subsets in deterministic order: by total ways, then by number of partitions. */
export function* setsByCost(partitions: readonly Partition[]): Generator<readonly Partition[]> {
  const items = [...partitions].sort((a, b) => b.span.count - a.span.count || a.span.start - b.span.start);
  const total = items.reduce((sum, { span }) => sum + span.count, 0);
  for (let cost = 0; cost <= total; cost++) {
    for (let size = 0; size <= items.length; size++) yield* exactly(items, 0, cost, size);
  }
}

function* exactly(
  items: readonly Partition[],
  from: number,
  cost: number,
  size: number,
): Generator<readonly Partition[]> {
  if (size === 0) {
    if (cost === 0) yield [];
    return;
  }
  // The last item is the smallest, so every subset of this size would cost too much.
  if ((items.at(-1)?.span.count ?? 0) * size > cost) return;
  for (let index = from; index <= items.length - size; index++) {
    const item = items[index];
    if (item === undefined || item.span.count > cost) continue;
    // The items are sorted by descending size, so no later item is larger than this item.
    if (item.span.count * size < cost) return;
    for (const rest of exactly(items, index + 1, cost - item.span.count, size - 1)) yield [item, ...rest];
  }
}

/**
 * Bin packing: returns the gap index for each size, or null if the sizes do not all fit. Prefers the tightest gap. The
 * search is exact, because the inputs are small enough for memoized backtracking.
 * @param sizes in descending order
 */
export function pack(sizes: readonly number[], gaps: readonly number[]): number[] | null {
  const capacity = [...gaps];
  const chosen: number[] = [];
  const failed = new Set<string>();
  const spare = gaps.reduce((sum, gap) => sum + gap, 0) - sizes.reduce((sum, size) => sum + size, 0);
  if (spare < 0) return null;
  return descend(0) ? chosen : null;

  function descend(index: number): boolean {
    const size = sizes[index];
    if (size === undefined) return true;
    const key = `${index}:${capacity.toSorted((a, b) => a - b).join()}`;
    if (failed.has(key)) return false;
    const order = [...capacity.keys()].sort((a, b) => (capacity[a] ?? 0) - (capacity[b] ?? 0) || a - b);
    let last = -1;
    for (const gap of order) {
      const before = capacity[gap] ?? 0;
      // Skip a gap that is too small, or that has the same length as a gap that was already tried.
      if (before < size || before === last) continue;
      last = before;
      capacity[gap] = before - size;
      chosen[index] = gap;
      if (descend(index + 1)) return true;
      capacity[gap] = before;
    }
    failed.add(key);
    return false;
  }
}
