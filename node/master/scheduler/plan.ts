/** One pass over a queue: which waiting demands start now, and where. */

import type { WayPlacement } from '../../cluster/state/allocated-ways.ts';
import type { Offers } from './capacity/offer-index.ts';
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
 * The planner's verdict on the entry that a queue has just yielded. `true` means that neither this entry nor any entry
 * that requests at least as much can be placed. A string means the same, but only for entries with that `softKey`. The
 * queue may skip the entries that a verdict covers.
 */
export type Unschedulable = boolean | string;

/** Waiting entries, the next one first. */
export type Queue<T extends Queued> = Iterable<T, unknown, Unschedulable | undefined>;

export interface Step<T extends Queued = Queued> {
  readonly run: T;
  readonly placement: WayPlacement;
  /** The inputs of the decision, for its explanation. */
  readonly demand: Demand;
  readonly offers: Offers;
  readonly filters: readonly Check[];
  readonly scores: readonly Ranking[];
  readonly isOvercommitted: boolean;
}

/**
 * The number of domains that starving (long-waiting) demands may reserve grows by one for every this many domains in
 * the cluster.
 */
const DOMAINS_PER_RESERVATION = 16;

/**
 * Yields each entry that starts, in queue order, and subtracts its placement from `offers`. Entries that fit overtake
 * an entry that does not, until that entry is starving. The domain where the starving entry would fit soonest is then
 * added to `kept`, and nothing that would delay the entry starts on that domain. The queue is not read while the
 * cluster is full.
 * @param starvingBeforeMs demands created at or before this time are starving
 */
export function* planQueue<T extends Queued>(
  queue: Queue<T>,
  offers: Offers,
  stack: Stack,
  kept: Set<string>,
  starvingBeforeMs: number,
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
      // A selective filter rejects nodes only for some demands. If one applies, the queue may skip only the demands
      // with the same soft-filter key, because other demands may accept those nodes.
      verdict = !filters.some(isSelective) || (softKey(demand, strict) ?? false);
      if (demand.createdAtMs > starvingBeforeMs) continue;
      if (demand.pinnedTo === null && kept.size >= maxReserved) continue;
      const nearest = offers.nearest(demand, passing(filters, 'static', 'soft', 'gate'));
      if (nearest === null) continue;
      kept.add(reservationKey(demand, nearest));
      // Do not let the queue skip demands with the same request as this one, because they may be starving too.
      verdict = false;
    }
  } finally {
    entries.return?.();
  }
}
