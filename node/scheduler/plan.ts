/** Which waiting runs start now, and where. Pure. */
import type { Run, RunSpec } from '../../protocols/schema/run.ts';
import type { NodeId } from '../consensus/types.ts';
import { formatBytes } from '../lib/format.ts';
import { isAlone, type Placement } from '../state/lent-ways.ts';
import type { Offers } from './capacity/offer-index.ts';
import { type DomainOffer, hasLabels, keyOf, leastWays, waysOn } from './capacity/offers.ts';
import { formatNeeds, type ResourceReservations } from './filters/cpu-memory.ts';

/**
 * What a queue is told of the run that it has shown. `true`: there is no place for it, nor for any that asks for as much.
 * A kind (see `PlanOptions`): nor for any of that kind that asks for the same. These needn't be shown.
 */
export type Unschedulable = boolean | string;

/** Runs that wait, the next one first. */
export type Queue = Iterable<Run, unknown, Unschedulable | undefined>;

/**
 * How much a run would rather not be on a node; 0: none is better. Its whole part is for what the node is, the fraction
 * for who else is there.
 */
export type Penalty = (node: NodeId) => number;

export interface PlanOptions {
  readonly nowMs: number;
  /** A run that has waited for so long has a domain kept for it. */
  readonly starvationMs: number;
  /** Runs that a node may still be given before it has taken those that it was. @default any number */
  readonly credit?: (node: NodeId) => number;
  /** Nodes that a run goes to only where there is no other for it; the worst first. @default none */
  readonly unfitFor?: (run: Run) => readonly ReadonlySet<NodeId>[];
  /** The same for runs for which the same nodes are unfit; null: it is like no other. @default null */
  readonly kindOf?: (run: Run) => string | null;
  /** Chooses among the nodes that have room, before best fit does. @default all are the same */
  readonly penaltyFor?: (spec: RunSpec) => Penalty | null;
  /** Of memory and CPUs. @default all need a CPU alone */
  readonly room?: Pick<ResourceReservations, 'hasRoom' | 'couldHold'>;
  /** Domains that run empty for somebody, by `keyOf`: those that the plan keeps come to them. @default none */
  readonly kept?: Set<string>;
}

export type Avoided = Pick<ReadonlySet<NodeId>, 'has'>;

export interface Step {
  readonly run: Run;
  readonly placement: Placement;
}

/** Of so many domains one more may be kept. */
const DOMAINS_A_KEPT = 16;
/** Of so many nodes it is compared who else is there. */
const COMPARED = 16;
const NONE: Avoided = new Set();

/**
 * Each run that starts, in the order of the queue; `offers` are less by it then. Runs that fit overtake one that doesn't.
 * When that one has waited for `starvationMs`, the domain where it would fit soonest is kept for it: nobody behind it
 * starts there, and all go on elsewhere. So does a run that must be alone on its domain. Of a queue for which there is
 * no room, however long, nothing is looked at.
 */
export function* planQueue(queue: Queue, offers: Offers, options: PlanOptions): Generator<Step, void> {
  const { nowMs, starvationMs, credit, kindOf, penaltyFor, room, kept = new Set() } = options;
  const given = new Map<NodeId, number>();
  const isOpen = (offer: DomainOffer): boolean =>
    (kept.size === 0 || !kept.has(keyOf(offer))) &&
    (credit === undefined || (given.get(offer.node) ?? 0) < credit(offer.node));
  const mostKept = 1 + Math.floor(offers.size / DOMAINS_A_KEPT);
  const runs = queue[Symbol.iterator]();
  let hopeless: Unschedulable = false;
  try {
    while (offers.hasRoom) {
      const next: IteratorResult<Run> = runs.next(hopeless);
      if (next.done) return;
      const run = next.value;
      const avoided = avoidedBy(run, offers, options);
      const mayGo =
        avoided === NONE ? isOpen : (offer: DomainOffer) => !avoided.has(offer.node) && isOpen(offer);
      const { spec } = run;
      const finds =
        room === undefined ? mayGo : (offer: DomainOffer) => mayGo(offer) && room.hasRoom(spec, offer);
      const placement = placeBest(spec, offers, finds, penaltyFor?.(spec) ?? null);
      if (placement !== null) {
        offers.lend(spec, placement);
        given.set(placement.node, (given.get(placement.node) ?? 0) + 1);
        hopeless = false;
        yield { run, placement };
        continue;
      }
      // What one avoids another may take, and what starves may not be alone in that.
      hopeless = avoided === NONE || (kindOf?.(run) ?? false);
      if (nowMs - spec.createdAtMs < starvationMs) continue;
      const could = (offer: DomainOffer) => mayGo(offer) && room?.couldHold(spec, offer) !== false;
      const nearest = spec.pinnedTo !== null || kept.size < mostKept ? offers.nearest(spec, could) : null;
      if (nearest === null) continue;
      kept.add(keyOf(nearest));
      hopeless = false;
    }
  } finally {
    runs.return?.();
  }
}

/** The best fit among the nodes that suit it most; or one of the emptiest of them, if fewer are in its way there. */
function placeBest(
  spec: RunSpec,
  offers: Offers,
  isOpen: (offer: DomainOffer) => boolean,
  penalty: Penalty | null,
): Placement | null {
  let best = offers.place(spec, isOpen);
  if (best === null || penalty === null || spec.pinnedTo !== null) return best;
  let least = penalty(best.node);
  const below = (bound: number) => (offer: DomainOffer) => penalty(offer.node) < bound && isOpen(offer);
  while (least >= 1) {
    const better = offers.place(spec, below(Math.floor(least)));
    if (better === null) break;
    [best, least] = [better, penalty(better.node)];
  }
  if (Number.isInteger(least)) return best;
  let quietest: DomainOffer | null = null;
  for (const offer of offers.roomiest(spec, COMPARED, below(Math.ceil(least)))) {
    const own = penalty(offer.node);
    if (own < least) [quietest, least] = [offer, own];
  }
  return quietest === null ? best : offers.place({ ...spec, pinnedTo: quietest });
}

/**
 * What keeps a run from its place, as a clause.
 * @param nearest where it would fit soonest; null: nowhere
 */
export function whyNoPlace(
  spec: RunSpec,
  nearest: DomainOffer | null,
  nameOf: (node: NodeId) => string,
  room: Pick<ResourceReservations, 'freeCpus' | 'freeBytes'>,
): string {
  const { requires = [], needs } = spec;
  if (nearest === null) {
    const which = requires.length === 0 ? 'that it may go to' : `with the label ${requires.join(' and ')}`;
    const rich = needs === undefined ? '' : ` and could give it ${formatNeeds(needs)}`;
    return `no node ${which} takes runs now${rich}`;
  }
  const { node, domain, freeWays } = nearest;
  const least = waysOn(nearest, leastWays(spec));
  const wish = isAlone(spec) ? 'has the domain for itself' : `needs ${least} ways and ${formatNeeds(needs)}`;
  const where = `LLC domain ${domain} of ${nameOf(node)}`;
  const memory =
    needs?.memoryBytes === undefined ? '' : ` and ${formatBytes(room.freeBytes(node))} of memory`;
  return `it ${wish}, and the nearest to that, ${where}, has ${freeWays} ways and ${room.freeCpus(nearest)} CPUs${memory} free`;
}

/** Whether the run could start there if nobody else were. */
export const couldHold = (spec: RunSpec, offer: DomainOffer, room: PlanOptions['room']): boolean =>
  offer.takesRuns !== false && hasLabels(offer, spec) && room?.couldHold(spec, offer) !== false;

/** Nodes that a run leaves out: each set of unfit ones in turn, unless no node would be left that could hold it. */
export function avoidedBy(
  run: Run,
  offers: Offers,
  { unfitFor, room }: Pick<PlanOptions, 'unfitFor' | 'room'>,
): Avoided {
  const { spec } = run;
  if (unfitFor === undefined || spec.pinnedTo !== null) return NONE;
  const leavesOne = (avoided: Avoided): boolean => {
    for (const node of offers.nodes())
      if (!avoided.has(node) && offers.on(node).some((offer) => couldHold(spec, offer, room))) return true;
    return false;
  };
  return unfitFor(run).reduce<Avoided>((before, unfit) => {
    const both = { has: (node: NodeId) => unfit.has(node) || before.has(node) };
    return unfit.size > 0 && leavesOne(both) ? both : before;
  }, NONE);
}
