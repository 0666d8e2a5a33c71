/** One pass over a queue: which waiting demands start now, and where. */

import type { Placement } from '../state/allocated-ways.ts';
import type { Offers } from './capacity/offer-index.ts';
import type { DomainOffer } from './capacity/offers.ts';
import { type Demand, demandOf, type Queued } from './demand.ts';
import { reservationKey } from './filters/basic.ts';
import { overcommit } from './overcommit.ts';
import { select } from './select.ts';
import {
  type Check,
  isSelective,
  passing,
  passingExceptWays,
  type Ranking,
  relax,
  type Stack,
  softKey,
} from './stack.ts';

/**
 * The planner's verdict on the entry that a queue has just yielded. `true`: neither it nor any entry that asks for as
 * much can be placed. A string: the same, but only for entries with that soft key. The queue may skip those.
 */
export type Unschedulable = boolean | string;

/** Waiting entries, the next one first. */
export type Queue<T extends Queued> = Iterable<T, unknown, Unschedulable | undefined>;

export interface Step<T extends Queued = Queued> {
  readonly run: T;
  readonly placement: Placement;
  /** The inputs of the decision, for its explanation. */
  readonly demand: Demand;
  readonly offers: Offers;
  readonly filters: readonly Check[];
  readonly scores: readonly Ranking[];
  readonly isOvercommitted: boolean;
}

/** One more domain may be kept for starving demands per this many domains. */
const DOMAINS_PER_RESERVATION = 16;

/**
 * Yields each entry that starts, in queue order, and subtracts it from `offers`. Entries that fit overtake one that
 * does not, until it starves. Then the domain where it would fit soonest is added to `kept`, and nothing that would
 * delay it starts there. The queue is not read while the cluster is full.
 * @param starvingBeforeMs demands created at or before this time are starving
 * @param isHopeless whether the demand would not fit there even after all runs have ended
 */
export function* planQueue<T extends Queued>(
  queue: Queue<T>,
  offers: Offers,
  stack: Stack,
  kept: Set<string>,
  starvingBeforeMs: number,
  isHopeless: (demand: Demand, domain: DomainOffer) => boolean = () => false,
): Generator<Step<T>, void> {
  const maxReserved = 1 + Math.floor(offers.size / DOMAINS_PER_RESERVATION);
  const entries = queue[Symbol.iterator]();
  let verdict: Unschedulable = false;
  try {
    while (offers.hasCapacity) {
      const next: IteratorResult<T> = entries.next(verdict);
      if (next.done) return;
      const run = next.value;
      const demand = stack.sized(demandOf(run));
      const strict = stack.filters(demand, kept);
      const filters = relax(strict, offers);
      const scores = stack.scores(demand);
      const accepts = passingExceptWays(filters);
      const fit = select(demand, offers, accepts, scores);
      const found = fit ?? overcommit(demand, offers, accepts, scores);
      const placement = found && demand.measured ? { ...found, cpus: demand.measured.cpus } : found;
      if (placement !== null) {
        offers.allocate(demand, placement);
        verdict = false;
        yield { run, placement, demand, offers, filters, scores, isOvercommitted: fit === null };
        continue;
      }
      // Another demand may accept the nodes that this one avoids.
      verdict = !filters.some(isSelective) || (softKey(demand, strict) ?? false);
      if (demand.createdAtMs > starvingBeforeMs) continue;
      if (demand.pinnedTo === null && kept.size >= maxReserved) continue;
      const isOpen = passing(filters, 'static', 'soft', 'gate');
      const nearest = offers.nearest(demand, (domain) => isOpen(domain) && !isHopeless(demand, domain));
      if (nearest === null) continue;
      kept.add(reservationKey(demand, nearest));
      // Equivalent demands may be starving too.
      verdict = false;
    }
  } finally {
    entries.return?.();
  }
}
