/** Decides the cache class of a function, and the ways of each class. Pure. */
import { DEFAULT_MAX_SLOWDOWN } from '../../../predictor/choose-ways.ts';
import { bestShares } from '../../../predictor/sharing/best-shares.ts';
import { DEFAULT_VIOLATION_COST } from '../../../predictor/sharing/divide-ways.ts';
import { costsTogether } from '../../../predictor/sharing/sharing-cost.ts';
import { type UtilityCurve, utilityCurveOf } from '../../../predictor/sharing/utility-curve.ts';
import type { CacheClass } from '../../../protocols/schema/invocation.ts';
import { memoized } from '../../base/lib/memoized.ts';
import { overlap, type Span, spanMask, spansOf } from '../allocation/spans.ts';
import type { DomainState, Step } from '../allocation/types.ts';
import { unite, without } from '../masks.ts';
import type { ClassRequest } from './types.ts';

export type BestEffortClass = Exclude<CacheClass, 'guaranteed'>;
export type Curve = NonNullable<ClassRequest['curve']>;

/** A function is idle after this long without a call. */
export const IDLE_MS = 10_000;
const STREAMING_WAYS = 2;
/** A streaming function waits for memory for at least this share of its time, even with the whole cache. */
const STREAMING_WAITING = 0.1;

/**
 * Returns a function's class. The class does not depend on other functions, so a process changes class only when its
 * own function's prediction changes.
 */
export function classOf(curve: Curve | null): BestEffortClass {
  if (curve === null) return 'shared';
  const suffices = (ways: number): boolean => (curve.slowdowns[ways - 1] ?? 1) <= DEFAULT_MAX_SLOWDOWN;
  if (curve.waiting >= STREAMING_WAITING && suffices(STREAMING_WAYS)) return 'streaming';
  return suffices(1) ? 'shared' : 'sensitive';
}

/**
 * Returns the key of a function's guaranteed class, or null for a best-effort function. Tenants never share a class,
 * so a function that exceeds its curve harms only its own tenant. Known streaming functions get a second class.
 */
export const guaranteeKey = ({ guarantee, curve }: ClassRequest): string | null =>
  guarantee && `${classOf(curve) === 'streaming' ? 'streaming' : 'cached'} ${guarantee.tenant}`;

/**
 * Returns the cache ways that partitions and the pool own exclusively, including the ways that the mask writes in
 * `steps` use temporarily.
 * @param hasCalls whether functions are being called in the domain. Best-effort runs and the pool then own no ways.
 */
export function ownedMask(domain: DomainState, hasCalls: boolean, steps: readonly Step[] = []): number {
  const open = new Set<string | null>();
  if (hasCalls) {
    open.add(null);
    for (const { id, wanted } of domain.partitions) if (wanted !== undefined) open.add(id);
  }
  return [
    { holder: null, to: domain.pool },
    ...domain.partitions.map(({ id, span }) => ({ holder: id, to: span })),
    ...steps.filter((step) => step.domain === domain.id),
  ].reduce((mask, { holder, to }) => (to === null || open.has(holder) ? mask : unite(mask, spanMask(to))), 0);
}

/**
 * Returns the longest span of `allowed` ways that have no owner, or the reserve (the cache ways that are never
 * allocated) if there is no such span. Only one span is usable, because a mask must be contiguous.
 */
export function unownedSpan({ reserve, foreignMask }: DomainState, allowed: number, owned: number): Span {
  const [longest] = spansOf(without(allowed, unite(owned, foreignMask))).sort(
    (a, b) => b.count - a.count || Number(overlap(b, reserve)) - Number(overlap(a, reserve)),
  );
  return longest === undefined || longest.count < reserve.count ? reserve : longest;
}

/**
 * Divides the unowned cache ways among the cache classes. The streaming class gets the end farthest from the reserve
 * (the ways that are never allocated). While a streaming function is active, the sensitive class gets only the
 * remaining ways.
 * @param curves the curves of the best-effort functions that are being called
 */
export function divideClasses(
  unowned: Span,
  { minBits, reserve }: Pick<DomainState, 'minBits' | 'reserve'>,
  curves: readonly Curve[],
): Record<BestEffortClass, Span> {
  const streaming = curves.filter((curve) => classOf(curve) === 'streaming');
  const sensitive = curves.filter((curve) => classOf(curve) === 'sensitive');
  const costs = (members: readonly Curve[]) => costsTogether(members.map(utilityCurveFor), unowned.count);
  const isContended = streaming.length > 0 && sensitive.length > 0;
  const best = isContended ? bestShares([costs(streaming), costs(sensitive)], unowned.count) : null;
  const few = Math.min(unowned.count, Math.max(minBits, STREAMING_WAYS, best?.shares[0] ?? 0));
  const isFromBelow = reserve.start > unowned.start;
  const part = (count: number, isLow: boolean): Span => ({
    start: isLow ? unowned.start : unowned.start + unowned.count - count,
    count,
  });
  const rest = unowned.count - few;
  // Separate the streaming and sensitive classes only if the sensitive class would still have more cache ways than the
  // reserve, which is the part of the cache that is never allocated.
  const isSeparated = streaming.length > 0 && rest > reserve.count;
  return {
    shared: unowned,
    streaming: part(few, isFromBelow),
    sensitive: isSeparated ? part(rest, !isFromBelow) : unowned,
  };
}

const utilityCurveFor = memoized(
  ({ slowdowns, waiting }: Curve): UtilityCurve =>
    utilityCurveOf(
      { slowdown: slowdowns, quantiles: [] },
      waiting,
      DEFAULT_MAX_SLOWDOWN,
      DEFAULT_VIOLATION_COST,
    ),
);
