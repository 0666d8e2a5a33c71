/** Chooses a domain for one demand by its scores, through the offer index. */
import type { WayPlacement } from '../../cluster/state/allocated-ways.ts';
import type { Offers } from './capacity/offer-index.ts';
import type { DomainOffer } from './capacity/offers.ts';
import type { Demand } from './demand.ts';
import type { Ranking } from './stack.ts';
import type { Accepts } from './types.ts';

/** How many nodes of each cache size are compared by the sampled (load-dependent) scores. */
const SAMPLE = 16;

/**
 * Returns the best fit among the domains with the lowest exact scores. One of the emptiest domains wins instead if its
 * sampled scores are lower.
 */
export function select(
  demand: Demand,
  offers: Offers,
  accepts: Accepts,
  scores: readonly Ranking[],
): WayPlacement | null {
  let placement = offers.place(demand, accepts);
  if (placement === null || scores.length === 0 || demand.pinnedTo !== null) return placement;
  const exact = scores.filter(({ plugin }) => plugin.kind === 'exact');
  let least = costsOn(offers.at(placement), exact);
  while (!isIdeal(least)) {
    const better = offers.place(demand, (domain) => compare(domain, exact, least) < 0 && accepts(domain));
    if (better === null) break;
    placement = better;
    least = costsOn(offers.at(better), exact);
  }
  const sampled = scores.filter(({ plugin }) => plugin.kind === 'sampled');
  let lowest = costsOn(offers.at(placement), sampled);
  if (isIdeal(lowest)) return placement;
  const isAsGood: Accepts = (domain) => compare(domain, exact, least) <= 0 && accepts(domain);
  let best: DomainOffer | null = null;
  for (const domain of offers.mostFree(demand, SAMPLE, isAsGood))
    if (compare(domain, sampled, lowest) < 0) [best, lowest] = [domain, costsOn(domain, sampled)];
  return best === null ? placement : offers.place({ ...demand, pinnedTo: best });
}

export const costsOn = (domain: DomainOffer, scores: readonly Ranking[]): number[] =>
  scores.map(({ test }) => test(domain));

const isIdeal = (costs: readonly number[]): boolean => costs.every((cost) => cost === 0);

/** Compares a domain's costs with `costs` lexicographically. The result is negative if the domain costs less. */
export function compare(domain: DomainOffer, scores: readonly Ranking[], costs: readonly number[]): number {
  for (const [at, { test }] of scores.entries()) {
    const difference = test(domain) - (costs[at] ?? 0);
    if (difference !== 0) return difference;
  }
  return 0;
}
