/** Divides the ways of one LLC domain among the guaranteed classes that claim them. Pure. */
import { allocatableMask } from '../allocation/domain.ts';
import { type Span, spanMask, spansOf } from '../allocation/spans.ts';
import type { DomainState } from '../allocation/types.ts';
import { fullMask, unite, without } from '../masks.ts';
import type { Claim } from './claim.ts';
import { unownedSpan } from './plan.ts';

export type Claims = ReadonlyMap<string, Pick<Claim, 'need' | 'ways'>>;

export interface GuaranteedWays {
  /** The mask of each class that gets ways, by key. Any other class fills `shared`. */
  readonly spans: ReadonlyMap<string, Span>;
  /** The ways that all other work must stay out of. */
  readonly taken: number;
  /** The ways that are left for that work. */
  readonly shared: Span;
}

/** The longest stretch of ways that guaranteed calls can have. Guaranteed runs come first: they own their ways. */
export const regionOf = (domain: DomainState, owned: number): Span =>
  spansOf(without(allocatableMask(domain), owned)).reduce((a, b) => (b.count > a.count ? b : a), {
    start: 0,
    count: 0,
  });

/**
 * Meets the smallest needs first, so that a tenant with a burst or without a curve cannot displace another. Classes
 * whose need does not fit share what is left. Margins and recent peaks come last.
 */
function widthsOf(claims: Claims, room: number, minBits: number) {
  const own = new Map<string, number>();
  const unmet: string[] = [];
  let left = room;
  let rest = 0;
  for (const [key, { need, ways }] of [...claims].sort(([, a], [, b]) => a.need - b.need)) {
    const least = need === 0 ? 0 : Math.max(need, minBits);
    if (need > ways || least > left) {
      unmet.push(key);
      rest += ways;
    } else {
      own.set(key, least);
      left -= least;
    }
  }
  const widen = (isBusy: boolean): void => {
    for (const [key, width] of own) {
      const wanted = Math.min(left + width, claims.get(key)?.ways ?? 0);
      if (width > 0 !== isBusy || wanted <= width || wanted < minBits) continue;
      own.set(key, wanted);
      left -= wanted - width;
    }
  };
  widen(true);
  rest = Math.min(rest, left);
  left -= rest;
  widen(false);
  return { own, unmet, rest: rest < minBits ? 0 : rest };
}

/**
 * Lays the classes out in the order of `claims`, from the end that is farthest from the reserve.
 * @param owned the ways of guaranteed runs
 */
export function divideGuaranteed(domain: DomainState, owned: number, claims: Claims): GuaranteedWays {
  const region = regionOf(domain, owned);
  const { own, unmet, rest } = widthsOf(claims, region.count, domain.minBits);
  const isFromBelow = domain.reserve.start > region.start;
  const spans = new Map<string, Span>();
  let used = 0;
  let taken = 0;
  const next = (count: number): Span => {
    const span = {
      start: isFromBelow ? region.start + used : region.start + region.count - used - count,
      count,
    };
    used += count;
    taken = unite(taken, spanMask(span));
    return span;
  };
  for (const key of claims.keys()) if (own.get(key)) spans.set(key, next(own.get(key) ?? 0));
  const last = next(rest);
  const shared = unownedSpan(domain, fullMask(domain.ways), unite(owned, taken));
  // A class without its need must not be worse off than best effort, so it fills the shared ways too if it has fewer.
  const [joined, apart] = spansOf(unite(spanMask(last), spanMask(shared)));
  const fallback = last.count >= shared.count ? last : apart === undefined ? joined : undefined;
  if (fallback !== undefined) for (const key of unmet) spans.set(key, fallback);
  return { spans, taken, shared };
}
