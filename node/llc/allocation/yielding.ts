/**
 * Best-effort work has no cache guarantee, so it yields (gives up) all of its ways when there are too few for all
 * runs. Its groups stay, so no thread moves. They then divide the ways that no run owns by their predicted slowdown
 * curves, with masks that may overlap. They always have at least the reserve.
 */
import { type Demand, divideWays } from '../../../predictor/sharing/divide-ways.ts';
import { popCount, unite, without } from '../masks.ts';
import { freeMask } from './domain.ts';
import { settle } from './place.ts';
import { sharedWays } from './pool.ts';
import { overlap, type Span, sameSpan, spanMask, spansOf } from './spans.ts';
import type { Holder } from './transition.ts';
import type { DomainState, PoolLimits, Step, WayRequest } from './types.ts';

/** Three partitions are enough to separate streaming runs, cache-sensitive runs and the runs in between. */
export const MAX_BEST_EFFORT_PARTITIONS = 3;
/** Beside yielded partitions, a yielded pool gets at most this share of the ways. */
const POOL_SHARE = 1 / 3;

/**
 * Returns the most partitions that best-effort runs may hold in one domain. Further runs share these partitions. The
 * number is limited because each partition ties up a CLOSID that a guaranteed run cannot reclaim.
 * @param partitions how many partitions the domain has CLOSIDs for
 */
export const bestEffortPartitions = (partitions = Number.POSITIVE_INFINITY): number =>
  Math.max(1, Math.min(MAX_BEST_EFFORT_PARTITIONS, Math.floor(partitions / 2)));

/**
 * Whether a best-effort request cannot get the ways that it wants. The run then shares ways with the existing
 * best-effort runs from the start.
 */
export function isOvercommitted(domain: DomainState, { ways, wanted }: WayRequest): boolean {
  if (wanted === undefined) return false;
  if (ways < wanted) return true;
  return domain.yielded.reduce((sum, each) => sum + each.wanted, wanted) > popCount(freeMask(domain));
}

/** Makes every best-effort partition and the pool yield. Guaranteed partitions stay where they are. */
export function reclaim(
  before: DomainState,
  limits: PoolLimits,
): { readonly domain: DomainState; readonly steps: readonly Step[] } {
  const yielded = [...before.yielded];
  const steps: Step[] = [];
  for (const { id, span, wanted } of before.partitions) {
    if (wanted === undefined) continue;
    yielded.push({ id, wanted });
    steps.push({ domain: before.id, holder: id, from: span, to: before.reserve });
  }
  const partitions = before.partitions.filter(({ wanted }) => wanted === undefined);
  const domain = { ...before, partitions, yielded, hasPoolYielded: true };
  const settled = settle(domain, limits);
  return { domain: settled?.domain ?? domain, steps: [...steps, ...(settled?.steps ?? [])] };
}

/** Whether the pool has members but no ways of its own. */
export const isPoolSharing = ({ pool, members }: DomainState): boolean => pool === null && members.length > 0;

/** A range of cache ways, and the holders (yielded partitions, or null for the pool) that share it. */
export interface SharedSpan {
  readonly span: Span;
  readonly members: readonly Holder[];
}

/**
 * Divides the longest span of unowned cache ways among the holders that have yielded. Partitions without an entry in
 * `demands` stay in the reserve. The pool comes first and apart, because its members may stream.
 */
export function sharedSpans(
  domain: DomainState,
  limits: PoolLimits,
  demands: ReadonlyMap<string, Demand>,
): readonly SharedSpan[] {
  const { minBits, members, reserve } = domain;
  const ids = domain.yielded.map(({ id }) => id).filter((id) => demands.has(id));
  const pool = isPoolSharing(domain) ? [null] : [];
  if (ids.length + pool.length === 0) return [];
  const [longest] = spansOf(sharedMask(domain)).toSorted((a, b) => b.count - a.count);
  const region = longest === undefined || longest.count < minBits ? reserve : longest;
  if (ids.length === 0 || region.count < 2 * minBits) return [{ span: region, members: [...pool, ...ids] }];
  const most = Math.max(minBits, Math.floor(region.count * POOL_SHARE));
  const poolWays = pool.length === 0 ? 0 : Math.min(most, sharedWays(members.length, minBits, limits));
  const found: SharedSpan[] = pool.map(() => ({ span: { ...region, count: poolWays }, members: pool }));
  const divided = divideWays(
    ids.flatMap((id) => demands.get(id) ?? []),
    { ways: region.count - poolWays },
  );
  let start = region.start + poolWays;
  for (const share of divided?.shares ?? []) {
    const count = Math.max(share.ways, minBits);
    // Masks may overlap, so the last share is moved down if the minimum mask length would extend it past the region.
    const span = { start: Math.min(start, region.start + region.count - count), count };
    found.push({ span, members: share.members.flatMap((member) => ids[member] ?? []) });
    start += count;
  }
  return found;
}

/**
 * Returns the cache ways that yielded holders may share. These include the reserve only while a guaranteed run has
 * taken ways, so that best-effort runs alone never evict the lines of the system.
 */
function sharedMask(domain: DomainState): number {
  const free = without(freeMask(domain), domain.ioMask);
  const hasGuarantee = domain.partitions.some(({ wanted }) => wanted === undefined);
  return hasGuarantee ? unite(free, without(spanMask(domain.reserve), domain.foreignMask)) : free;
}

/** Whether a yielded partition may keep the shared `span` during and after the `steps` that lead to `domain`. */
export function mayShare(span: Span, domain: DomainState, steps: readonly Step[]): boolean {
  if (without(spanMask(span), sharedMask(domain)) !== 0) return false;
  return steps.every(
    ({ domain: where, to }) =>
      where !== domain.id || to === null || sameSpan(to, domain.reserve) || !overlap(to, span),
  );
}
