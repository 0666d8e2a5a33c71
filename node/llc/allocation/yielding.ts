/**
 * Best-effort runs have no cache guarantee, so they yield (give up) cache ways when there are too few ways for all
 * runs. Each such run keeps a minimal mask. These runs then divide the ways that no run owns according to their
 * predicted slowdown curves, using masks that may overlap.
 */
import { type Demand, divideWays } from '../../../predictor/sharing/divide-ways.ts';
import { unite, without } from '../masks.ts';
import { freeMask } from './domain.ts';
import { overlap, type Span, spanMask, spansOf } from './spans.ts';
import type { DomainState, Partition, Step, WayRequest } from './types.ts';

/** Three partitions are enough to separate streaming runs, cache-sensitive runs and the runs in between. */
const MAX_BEST_EFFORT_PARTITIONS = 3;

/**
 * Returns the most partitions that best-effort runs may hold in one domain. Further runs share these partitions. The
 * number is limited because each partition ties up a CLOSID and a minimal mask that a guaranteed run cannot reclaim.
 * @param partitions how many partitions the domain has CLOSIDs for
 */
export const bestEffortPartitions = (partitions = Number.POSITIVE_INFINITY): number =>
  Math.max(1, Math.min(MAX_BEST_EFFORT_PARTITIONS, Math.floor(partitions / 2)));

/** Whether a best-effort partition has fewer cache ways than it wants. */
export const hasYielded = ({ span, wanted = 0 }: Partition): boolean => span.count < wanted;

/**
 * Whether a best-effort request cannot get the ways that it wants. The run then shares ways with the existing
 * best-effort runs from the start.
 */
export function isOvercommitted(domain: DomainState, { ways, wanted }: WayRequest): boolean {
  if (wanted === undefined) return false;
  if (ways < wanted) return true;
  const shared = domain.partitions.filter(hasYielded);
  if (shared.length === 0) return false;
  const missing = shared.reduce((sum, each) => sum + (each.wanted ?? 0) - each.span.count, 0);
  return missing + wanted > spansOf(freeMask(domain)).reduce((sum, { count }) => sum + count, 0);
}

/**
 * Shrinks the cache ways of every best-effort run to the minimum mask. Returns the given domain object unchanged if
 * nothing can shrink. The steps only narrow masks, so they are safe in any order.
 */
export function shrinkBestEffort(domain: DomainState): {
  readonly domain: DomainState;
  readonly steps: Step[];
} {
  const { minBits } = domain;
  const hasMore =
    domain.partitions.some(({ span, wanted }) => wanted !== undefined && span.count > minBits) ||
    domain.members.some(({ ways, waiting, wanted }) => waiting && wanted !== undefined && ways > minBits);
  if (!hasMore) return { domain, steps: [] };
  const steps: Step[] = [];
  const partitions = domain.partitions.map((each) => {
    const { id, span, wanted } = each;
    if (wanted === undefined || span.count <= minBits) return each;
    const to = { start: span.start, count: minBits };
    steps.push({ domain: domain.id, holder: id, from: span, to });
    return { ...each, span: to };
  });
  const members = domain.members.map((each) =>
    each.wanted === undefined || !each.waiting ? each : { ...each, ways: Math.min(each.ways, minBits) },
  );
  return { domain: { ...domain, partitions, members }, steps };
}

/** A range of cache ways that is shared by best-effort partitions that had to give up some of their own ways. */
export interface SharedSpan {
  readonly span: Span;
  /** The ids of the partitions that share the span. */
  readonly members: readonly string[];
}

/**
 * Divides the longest span of unowned cache ways among the best-effort partitions that had to shrink, and returns
 * their spans by id. Partitions without an entry in `demands` are left as they are.
 */
export function sharedSpans(
  domain: DomainState,
  demands: ReadonlyMap<string, Demand>,
): ReadonlyMap<string, SharedSpan> {
  const sharers = domain.partitions.flatMap((each) => {
    const demand = demands.get(each.id);
    return hasYielded(each) && demand !== undefined ? [{ id: each.id, demand }] : [];
  });
  const [region] = spansOf(sharedMask(domain)).toSorted((a, b) => b.count - a.count);
  if (region === undefined || sharers.length === 0) return new Map();
  const divided = divideWays(
    sharers.map(({ demand }) => demand),
    { ways: region.count },
  );
  const found = new Map<string, SharedSpan>();
  let { start } = region;
  for (const { members, ways } of divided?.shares ?? []) {
    const count = Math.max(ways, domain.minBits);
    // Masks may overlap, so the last share is moved down if the minimum mask length would extend it past the available
    // cache ways.
    const span = { start: Math.min(start, region.start + region.count - count), count };
    const ids = members.flatMap((member) => sharers[member]?.id ?? []);
    for (const id of ids) found.set(id, { span, members: ids });
    start += count;
  }
  return found;
}

/**
 * Returns the cache ways that shrunken best-effort partitions may share: the free ways and those partitions' own ways.
 */
function sharedMask(domain: DomainState): number {
  const kept = domain.partitions.filter(hasYielded).map(({ span }) => spanMask(span));
  return kept.reduce(unite, without(freeMask(domain), domain.ioMask));
}

/**
 * Whether a shrunken best-effort partition may keep the shared `span` during and after the mask writes (`steps`) that
 * lead to `domain`.
 */
export function mayShare(id: string, span: Span, domain: DomainState, steps: readonly Step[]): boolean {
  if (without(spanMask(span), sharedMask(domain)) !== 0) return false;
  const shared = new Set<string | null>(domain.partitions.filter(hasYielded).map((each) => each.id));
  return steps.every(({ domain: where, holder, to }) => {
    if (where !== domain.id || to === null) return true;
    return holder !== id && (shared.has(holder) || !overlap(to, span));
  });
}
