/**
 * Runs for which there are too few ways: whether one that fits nowhere had better start all the same, with fewer ways or
 * beside runs that yield theirs, and where. Only where all together get more done so, by the curves that are believed of them, than
 * if it waited (`predictor/sharing/joining.ts`).
 */
import { gainOfJoining, type Yielding } from '../../predictor/sharing/joining.ts';
import type { Known } from '../../predictor/sharing/together.ts';
import type { CacheGeometry } from '../../predictor/types.ts';
import { isAlone, type Placement } from '../state/lent-ways.ts';
import { costOn, type DomainOffer, keyOf, leastWays, waysOn } from './capacity/offers.ts';
import { type Demand, demandOf, type Queued } from './demand.ts';
import type { Queue, Step } from './plan.ts';
import { passingExceptWays, type Stack } from './stack.ts';
import type { ClusterView, Kept } from './types.ts';

/** So many runs are looked at, and for each so many domains: it is asked whenever a run ends. */
const MOST_RUNS = 8;
const MOST_DOMAINS = 4;
/** Of so many domains all are looked at each time; of more only from time to time. */
export const FEW_DOMAINS = 64;
/** Of what one run gets done: for less nobody is slowed down. */
const LEAST_GAIN = 0.02;

export interface OvercommitDependencies extends Pick<ClusterView, 'offers' | 'expected'> {
  readonly stack: Stack;
}

type Holder = { readonly demand: Demand; readonly ways: number };

export class Overcommit {
  readonly #deps: OvercommitDependencies;
  /** Runs that yield, by their domain and then by their ids. */
  readonly #there = new Map<string, Map<string, Holder>>();
  readonly #places = new Map<string, string>();
  readonly #asked = new WeakMap<Demand, CacheGeometry & { readonly known: Known }>();

  constructor(dependencies: OvercommitDependencies) {
    this.#deps = dependencies;
  }

  reserve(demand: Demand, placement: Placement): void {
    this.unreserve(demand.id);
    if (demand.yields !== true) return;
    const place = keyOf(placement);
    const there = this.#there.get(place) ?? new Map<string, Holder>();
    there.set(demand.id, { demand, ways: placement.ways });
    this.#there.set(place, there);
    this.#places.set(demand.id, place);
  }

  unreserve(id: string): void {
    if (this.#places.size === 0) return;
    const place = this.#places.get(id);
    const there = place === undefined ? undefined : this.#there.get(place);
    if (place === undefined || there === undefined) return;
    there.delete(id);
    this.#places.delete(id);
    if (there.size === 0) this.#there.delete(place);
  }

  /** Each run of the queue that starts, the next one first. Whoever takes a step has it held before the next one. */
  *plan<T extends Queued>(queue: Queue<T>, kept: Kept): Generator<Step<T>, void> {
    const { offers, stack } = this.#deps;
    const runs = queue[Symbol.iterator]();
    // Found when somebody has use for them, and anew after each step.
    let open: readonly DomainOffer[] | null = null;
    try {
      for (let looks = 0; looks < MOST_RUNS; looks += 1) {
        const next = runs.next(false);
        if (next.done) return;
        const run = next.value;
        if (!this.#mayCrowd(run.spec)) continue;
        open ??= offers().all.filter((offer) => offer.freeCpus > 0 && openWaysOf(offer) > 0);
        if (open.length === 0) return;
        const filters = stack.filters(demandOf(run), kept);
        const placement = this.#place(run.spec, open, passingExceptWays(filters));
        if (placement === null) continue;
        yield { run, placement, offers: offers(), filters, scores: [], isOvercommitted: true };
        open = null;
      }
    } finally {
      runs.return?.();
    }
  }

  /** Without any that yield nobody would make room for one that doesn't. */
  #mayCrowd(demand: Demand): boolean {
    if (demand.purpose === 'benchmark' || demand.purpose === 'build' || isAlone(demand)) return false;
    return demand.yields === true || this.#there.size > 0;
  }

  #place(
    demand: Demand,
    open: readonly DomainOffer[],
    isOpen: (offer: DomainOffer) => boolean,
  ): Placement | null {
    const roomy = open
      .filter((offer) => leftBeside(offer, demand) >= 0)
      .toSorted((a, b) => shareOn(b) - shareOn(a));
    let left = MOST_DOMAINS;
    let best = { gain: LEAST_GAIN, placement: null as Placement | null };
    for (const offer of roomy) {
      if (left === 0) break;
      if (!isOpen(offer)) continue;
      left -= 1;
      const gain = this.#gainOn(offer, demand);
      if (gain > best.gain) best = { gain, placement: { ...offer, ways: waysBeside(offer, demand) } };
    }
    const { placement } = best;
    return placement && { node: placement.node, domain: placement.domain, ways: placement.ways };
  }

  #gainOn(offer: DomainOffer, demand: Demand): number {
    const there = [...(this.#there.get(keyOf(offer))?.values() ?? [])].map(
      (holder): Yielding => ({ ...this.#known(holder.demand, offer), ways: holder.ways }),
    );
    const promised = demand.yields === true ? null : keptBy(offer, demand);
    return gainOfJoining(there, { ...this.#known(demand, offer), promised }, openWaysOf(offer));
  }

  /**
   * As it was when it was first asked for: whenever a run ends it is asked for again, of all who are there. Of whom nothing
   * is known it is taken that it gains nothing from cache: its ways are promised to it.
   */
  #known(demand: Demand, cache: CacheGeometry): Known {
    const { ways, wayBytes } = cache;
    const before = this.#asked.get(demand);
    if (before?.ways === ways && before.wayBytes === wayBytes) return before.known;
    const slowdown = Array.from({ length: ways }, () => 1);
    const known = this.#deps.expected?.(demand, cache) ?? { believed: { slowdown, quantiles: [] } };
    this.#asked.set(demand, { ways, wayBytes, known });
    return known;
  }
}

const openWaysOf = ({ openWays, freeWays }: DomainOffer): number => openWays ?? freeWays;

/** Ways that nobody else has for good once it is there. */
const keptBy = (offer: DomainOffer, demand: Demand): number =>
  demand.yields === true ? (offer.minWays ?? 1) : costOn(offer, demand, leastWays(demand));

/** Ways that are left when each that yields keeps the fewest that can be lent; below 0: it can't be there. */
const leftBeside = (offer: DomainOffer, demand: Demand): number =>
  openWaysOf(offer) - (offer.yielding ?? 0) * (offer.minWays ?? 1) - keptBy(offer, demand);

const shareOn = (offer: DomainOffer): number => openWaysOf(offer) / ((offer.yielding ?? 0) + 1);

/** What it counts for: of one that yields an equal share, which is less than it wants. */
function waysBeside(offer: DomainOffer, demand: Demand): number {
  const wanted = waysOn(offer, leastWays(demand));
  return demand.yields === true ? Math.max(1, Math.min(wanted, Math.floor(shareOn(offer)))) : wanted;
}
