/**
 * Runs for which there are too few ways: whether one that fits nowhere had better start all the same, with fewer ways or
 * beside runs that yield theirs, and where. Only where all together get more done so, by the curves that are believed of them, than
 * if it waited (`predictor/sharing/joining.ts`).
 */
import { gainOfJoining, type Yielding } from '../../predictor/sharing/joining.ts';
import type { Known } from '../../predictor/sharing/together.ts';
import type { CacheGeometry } from '../../predictor/types.ts';
import type { Run, RunSpec } from '../../protocols/schema/run.ts';
import { isAlone, type Placement } from '../state/lent-ways.ts';
import type { Offers } from './capacity/offer-index.ts';
import { costOn, type DomainOffer, hasLabels, keyOf, leastWays, waysOn } from './capacity/offers.ts';
import type { Queue, Step } from './plan.ts';

/** So many runs are looked at, and for each so many domains: it is asked whenever a run ends. */
const MOST_RUNS = 8;
const MOST_DOMAINS = 4;
/** Of so many domains all are looked at each time; of more only from time to time. */
export const FEW_DOMAINS = 64;
/** Of what one run gets done: for less nobody is slowed down. */
const LEAST_GAIN = 0.02;

export interface OvercommitDependencies {
  /** Null: nothing is known of it. */
  readonly expected: (spec: RunSpec, cache: CacheGeometry) => Known | null;
}

export interface CrowdingPorts {
  /** As they stand after each step. */
  readonly offers: () => Pick<Offers, 'all'>;
  readonly isOpen: (run: Run, offer: DomainOffer) => boolean;
}

type Holder = { readonly spec: RunSpec; readonly ways: number };

export class Overcommit {
  readonly #deps: OvercommitDependencies;
  /** Runs that yield, by their domain and then by their ids. */
  readonly #there = new Map<string, Map<string, Holder>>();
  readonly #places = new Map<string, string>();
  readonly #asked = new WeakMap<RunSpec, CacheGeometry & { readonly known: Known }>();

  constructor(dependencies: OvercommitDependencies) {
    this.#deps = dependencies;
  }

  hold(spec: RunSpec, placement: Placement): void {
    this.release(spec.id);
    if (spec.yields !== true) return;
    const place = keyOf(placement);
    const there = this.#there.get(place) ?? new Map<string, Holder>();
    there.set(spec.id, { spec, ways: placement.ways });
    this.#there.set(place, there);
    this.#places.set(spec.id, place);
  }

  release(runId: string): void {
    const place = this.#places.get(runId);
    const there = place === undefined ? undefined : this.#there.get(place);
    if (place === undefined || there === undefined) return;
    there.delete(runId);
    this.#places.delete(runId);
    if (there.size === 0) this.#there.delete(place);
  }

  /** Each run of the queue that starts, the next one first. Whoever takes a step has it held before the next one. */
  *plan(queue: Queue, { offers, isOpen }: CrowdingPorts): Generator<Step, void> {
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
        const placement = this.#place(run.spec, open, (offer) => isOpen(run, offer));
        if (placement === null) continue;
        yield { run, placement };
        open = null;
      }
    } finally {
      runs.return?.();
    }
  }

  /** Without any that yield nobody would make room for one that doesn't. */
  #mayCrowd(spec: RunSpec): boolean {
    if (spec.pinnedTo !== null || spec.purpose !== 'run' || isAlone(spec)) return false;
    return spec.yields === true || this.#there.size > 0;
  }

  #place(
    spec: RunSpec,
    open: readonly DomainOffer[],
    isOpen: (offer: DomainOffer) => boolean,
  ): Placement | null {
    const roomy = open
      .filter((offer) => hasLabels(offer, spec) && leftBeside(offer, spec) >= 0)
      .toSorted((a, b) => shareOn(b) - shareOn(a));
    let left = MOST_DOMAINS;
    let best = { gain: LEAST_GAIN, placement: null as Placement | null };
    for (const offer of roomy) {
      if (left === 0) break;
      if (!isOpen(offer)) continue;
      left -= 1;
      const gain = this.#gainOn(offer, spec);
      if (gain > best.gain) best = { gain, placement: { ...offer, ways: waysBeside(offer, spec) } };
    }
    const { placement } = best;
    return placement && { node: placement.node, domain: placement.domain, ways: placement.ways };
  }

  #gainOn(offer: DomainOffer, spec: RunSpec): number {
    const there = [...(this.#there.get(keyOf(offer))?.values() ?? [])].map(
      (holder): Yielding => ({ ...this.#known(holder.spec, offer), ways: holder.ways }),
    );
    const promised = spec.yields === true ? null : keptBy(offer, spec);
    return gainOfJoining(there, { ...this.#known(spec, offer), promised }, openWaysOf(offer));
  }

  /**
   * As it was when it was first asked for: whenever a run ends it is asked for again, of all who are there. Of whom nothing
   * is known it is taken that it gains nothing from cache: its ways are promised to it.
   */
  #known(spec: RunSpec, cache: CacheGeometry): Known {
    const { ways, wayBytes } = cache;
    const before = this.#asked.get(spec);
    if (before?.ways === ways && before.wayBytes === wayBytes) return before.known;
    const slowdown = Array.from({ length: ways }, () => 1);
    const known = this.#deps.expected(spec, cache) ?? { believed: { slowdown, quantiles: [] } };
    this.#asked.set(spec, { ways, wayBytes, known });
    return known;
  }
}

const openWaysOf = ({ openWays, freeWays }: DomainOffer): number => openWays ?? freeWays;

/** Ways that nobody else has for good once it is there. */
const keptBy = (offer: DomainOffer, spec: RunSpec): number =>
  spec.yields === true ? (offer.minWays ?? 1) : costOn(offer, spec, leastWays(spec));

/** Ways that are left when each that yields keeps the fewest that can be lent; below 0: it can't be there. */
const leftBeside = (offer: DomainOffer, spec: RunSpec): number =>
  openWaysOf(offer) - (offer.yielding ?? 0) * (offer.minWays ?? 1) - keptBy(offer, spec);

const shareOn = (offer: DomainOffer): number => openWaysOf(offer) / ((offer.yielding ?? 0) + 1);

/** What it counts for: of one that yields an equal share, which is less than it wants. */
function waysBeside(offer: DomainOffer, spec: RunSpec): number {
  const wanted = waysOn(offer, leastWays(spec));
  return spec.yields === true ? Math.max(1, Math.min(wanted, Math.floor(shareOn(offer)))) : wanted;
}
