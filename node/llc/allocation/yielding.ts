/**
 * Runs that yield: nothing was promised to them, so they leave their ways to others when there are too few for all. Each
 * keeps as many as a mask must have, and all who did so divide what nobody has for itself: as classes of service that
 * may lie over each other's ways, by the curves that are believed of them.
 */
import { type Demand, divideWays } from '../../../predictor/sharing/divide-ways.ts';
import { unite, without } from '../masks.ts';
import { freeMask } from './domain.ts';
import { overlap, type Span, spanMask, spansOf } from './spans.ts';
import type { DomainState, Partition, Step, WayRequest } from './types.ts';

/** Enough masks to separate streaming, sensitive and intermediate runs. */
const MAX_BEST_EFFORT_PARTITIONS = 3;

/**
 * The most partitions that best-effort runs hold in one domain; further runs share them. Each ties up a CLOSID and a
 * minimal mask that a guaranteed run cannot reclaim.
 * @param partitions that the domain has CLOSIDs for
 */
export const bestEffortPartitions = (partitions = Number.POSITIVE_INFINITY): number =>
  Math.max(1, Math.min(MAX_BEST_EFFORT_PARTITIONS, Math.floor(partitions / 2)));

/** Whether it has fewer ways than it would have if there were enough. */
export const hasYielded = ({ span, wanted = 0 }: Partition): boolean => span.count < wanted;

/** Whether a run that yields can't have what it wants: then it shares from the start, as do those that are there. */
export function isCrowding(domain: DomainState, { ways, wanted }: WayRequest): boolean {
  if (wanted === undefined) return false;
  if (ways < wanted) return true;
  const shared = domain.partitions.filter(hasYielded);
  if (shared.length === 0) return false;
  const missing = shared.reduce((sum, each) => sum + (each.wanted ?? 0) - each.span.count, 0);
  return missing + wanted > spansOf(freeMask(domain)).reduce((sum, { count }) => sum + count, 0);
}

/**
 * All who yield keep as few ways as there are masks for; the domain itself where they have no more. Steps only narrow
 * masks: no order of them does harm.
 */
export function makeYield(domain: DomainState): { readonly domain: DomainState; readonly steps: Step[] } {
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

/** What one who has yielded fills together with others. */
export interface SharedSpan {
  readonly span: Span;
  /** Ids of all that fill it. */
  readonly members: readonly string[];
}

/**
 * The longest run of ways that nobody has for itself, divided among all who have yielded; by their ids. Those of whom
 * nothing is known keep what they have.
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
    // Masks may lie over each other: where the shortest one has several ways, the last share may begin earlier.
    const span = { start: Math.min(start, region.start + region.count - count), count };
    const ids = members.flatMap((member) => sharers[member]?.id ?? []);
    for (const id of ids) found.set(id, { span, members: ids });
    start += count;
  }
  return found;
}

/** Free ways, and those of all who have yielded: each of them may fill them. */
function sharedMask(domain: DomainState): number {
  const kept = domain.partitions.filter(hasYielded).map(({ span }) => spanMask(span));
  return kept.reduce(unite, without(freeMask(domain), domain.ioMask));
}

/** Whether one who has yielded may go on filling `span` while `steps` lead to `domain`, and after that. */
export function mayShare(id: string, span: Span, domain: DomainState, steps: readonly Step[]): boolean {
  if (without(spanMask(span), sharedMask(domain)) !== 0) return false;
  const shared = new Set<string | null>(domain.partitions.filter(hasYielded).map((each) => each.id));
  return steps.every(({ domain: where, holder, to }) => {
    if (where !== domain.id || to === null) return true;
    return holder !== id && (shared.has(holder) || !overlap(to, span));
  });
}
