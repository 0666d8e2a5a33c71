/**
 * Places a demand for which no domain has enough free cache ways. Best-effort work takes any free CPU and shares the
 * cache. Guaranteed work reclaims ways from best-effort work. On a node that does not enforce cache partitions,
 * waiting for ways would gain nothing, so a guaranteed run takes any free CPU too.
 */
import { isAlone, type WayPlacement } from '../../cluster/state/allocated-ways.ts';
import type { Offers } from './capacity/offer-index.ts';
import {
  costOn,
  type DomainOffer,
  obtainableWays,
  onlyCountsWays,
  openWaysOf,
  rangeOn,
  waysOn,
} from './capacity/offers.ts';
import { type Demand, isBestEffort, isGuaranteedRun } from './demand.ts';
import { compare, costsOn } from './select.ts';
import type { Ranking } from './stack.ts';
import type { Accepts } from './types.ts';

/** How many domains are compared for each cache geometry. */
const SAMPLE = 16;

/** Chooses a domain by the scores, and then by the most cache per best-effort run. */
export function overcommit(
  demand: Demand,
  offers: Offers,
  accepts: Accepts,
  scores: readonly Ranking[],
): WayPlacement | null {
  if (isAlone(demand) || (!isBestEffort(demand) && offers.counts.reclaimable === 0)) return null;
  const sample = (passes: Accepts): DomainOffer[] =>
    offers.withFreeCpu(
      demand,
      SAMPLE,
      (domain) => canTake(domain, demand) && accepts(domain) && passes(domain),
    );
  const exact = scores.filter(({ plugin }) => plugin.kind === 'exact');
  let best: DomainOffer | null = null;
  for (let found = sample(() => true); found.length > 0;) {
    best = found.reduce((a, b) =>
      (compare(b, scores, costsOn(a, scores)) || shareOn(a) * a.wayBytes - shareOn(b) * b.wayBytes) < 0
        ? b
        : a,
    );
    const least = costsOn(best, exact);
    found = least.some((cost) => cost > 0) ? sample((domain) => compare(domain, exact, least) < 0) : [];
  }
  if (best === null) return null;
  const { least } = rangeOn(best, demand);
  const ways = demand.yields === true ? Math.min(least, Math.floor(shareOn(best))) : least;
  return { node: best.node, domain: best.domain, ways: waysOn(best, ways) };
}

/** Whether the domain would have enough cache ways for the demand after reclaiming the ways of best-effort runs. */
export function canTake(domain: DomainOffer, demand: Demand): boolean {
  if (isBestEffort(demand)) return true;
  if (onlyCountsWays(domain) && isGuaranteedRun(demand)) return true;
  const { minWays = 1 } = domain;
  const own = demand.yields === true ? minWays : costOn(domain, demand, rangeOn(domain, demand).least);
  return own <= obtainableWays(domain);
}

const shareOn = (domain: DomainOffer): number =>
  Math.max(0, openWaysOf(domain)) / ((domain.yielding ?? 0) + 1);
