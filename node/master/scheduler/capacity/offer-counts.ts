/** Counts domains by kind, so that the scheduler can skip the search for a rule that applies to no domain. */
import { type DomainOffer, onlyCountsWays } from './offers.ts';

export class OfferCounts {
  enforced = 0;
  smt = 0;
  idleCore = 0;
  /**
   * The number of LLC domains that have free CPU time and may take a run without having free cache ways for it. On
   * such a domain, best-effort runs hold ways that can be reclaimed, or ways are neither enforced nor emulated.
   */
  reclaimable = 0;

  add(domain: DomainOffer, by: 1 | -1): void {
    const { isEnforced, cpus, cores = cpus, freeCpus, yielding = 0, sharing = 0 } = domain;
    if (isEnforced) this.enforced += by;
    if (cores < cpus) this.smt += by;
    if (cpus - freeCpus < cores) this.idleCore += by;
    const canYield = yielding + sharing > 0;
    if (freeCpus > 0 && (canYield || onlyCountsWays(domain))) this.reclaimable += by;
  }
}
