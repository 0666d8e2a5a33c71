/** Where runs go, and why: all that speaks for and against a node, put before `planQueue` and `Overcommit`. */

import type { Run, RunSpec } from '../../protocols/schema/run.ts';
import type { NodeId } from '../consensus/types.ts';
import type { Clock } from '../lib/ports.ts';
import type { NodeFitness } from '../master/functions/node-fitness.ts';
import type { CapacityBoard } from '../membership/capacity-board.ts';
import type { Placement } from '../state/lent-ways.ts';
import type { Tables } from '../state/tables.ts';
import type { Offers } from './capacity/offer-index.ts';
import { type DomainOffer, keyOf } from './capacity/offers.ts';
import { whyNode } from './explain.ts';
import { ResourceReservations } from './filters/cpu-memory.ts';
import type { PoisonRunDetector } from './filters/poison-runs.ts';
import { programOf, type RuntimeFilter } from './filters/runtime.ts';
import { Overcommit, type OvercommitDependencies } from './overcommit.ts';
import {
  avoidedBy,
  couldHold,
  type PlanOptions,
  planQueue,
  type Queue,
  type Step,
  whyNoPlace,
} from './plan.ts';
import { STARVATION_MS } from './queue/run-queue.ts';
import { Preferences } from './scores/affinity.ts';
import type { SlowNodes } from './scores/slow-nodes.ts';

export interface ExplainedStep extends Step {
  /** See `whyNode`. */
  readonly reason: string;
}

export interface PlacerDependencies extends OvercommitDependencies {
  readonly tables: Pick<Tables, 'profiles' | 'member'>;
  readonly board: Pick<CapacityBoard, 'get'>;
  readonly offers: () => Offers;
  /** Runs that a node may still be given before it has taken those that it was. */
  readonly credit: (node: NodeId) => number;
  readonly misfits: Pick<RuntimeFilter, 'for'>;
  readonly fitness: Pick<NodeFitness, 'unfitFor'>;
  readonly suspects: Pick<PoisonRunDetector, 'keptFrom'>;
  readonly slow: Pick<SlowNodes, 'has' | 'isEmpty'>;
  readonly clock: Pick<Clock, 'nowMs'>;
}

export class Placer {
  readonly #deps: PlacerDependencies;
  readonly #room: ResourceReservations;
  readonly #preferences: Preferences;
  readonly #crowding: Overcommit;
  readonly #rules: Pick<PlanOptions, 'unfitFor' | 'kindOf' | 'penaltyFor' | 'room'>;
  readonly #nameOf = (node: NodeId): string => this.#deps.tables.member(node)?.name ?? node;

  constructor(dependencies: PlacerDependencies) {
    const { misfits, fitness, suspects } = dependencies;
    this.#deps = dependencies;
    this.#room = new ResourceReservations(dependencies);
    this.#preferences = new Preferences(dependencies);
    this.#crowding = new Overcommit(dependencies);
    this.#rules = {
      unfitFor: (run) => [fitness.unfitFor(run.spec), ...misfits.for(run), suspects.keptFrom(run)],
      kindOf: (run) =>
        run.deaths || run.unfit || fitness.unfitFor(run.spec).size > 0 ? null : programOf(run.spec),
      penaltyFor: (spec) => this.#preferences.penaltyFor(spec),
      room: this.#room,
    };
  }

  /** From now on a run has its place, or is about to. */
  hold(spec: RunSpec, placement: Placement): void {
    this.#room.hold(spec, placement);
    this.#crowding.hold(spec, placement);
    this.#preferences.hold(spec, placement);
  }

  release(runId: string): void {
    this.#room.release(runId);
    this.#crowding.release(runId);
    this.#preferences.release(runId);
  }

  /**
   * Those that fit. Whoever takes a step has it held before the next one.
   * @param kept see `PlanOptions`
   */
  *plan(queue: Queue, kept: Set<string>): Generator<ExplainedStep, void> {
    const offers = this.#deps.offers();
    // As it was before the first step: what the plan gives is proposed meanwhile, and counts for both.
    const credits = new Map<NodeId, number>();
    const credit = (node: NodeId): number => {
      const found = credits.get(node) ?? this.#deps.credit(node);
      credits.set(node, found);
      return found;
    };
    const options = {
      nowMs: this.#deps.clock.nowMs(),
      starvationMs: STARVATION_MS,
      credit,
      kept,
      ...this.#rules,
    };
    for (const step of planQueue(queue, offers, options)) yield this.#explained(step, offers, kept, false);
  }

  /** Of those that fit nowhere who had better start where there are too few ways for all. */
  *planCrowded(queue: Queue, kept: ReadonlySet<string>): Generator<ExplainedStep, void> {
    const { offers, credit } = this.#deps;
    const isOpen = (run: Run, offer: DomainOffer): boolean =>
      !kept.has(keyOf(offer)) &&
      this.#room.hasRoom(run.spec, offer) &&
      credit(offer.node) > 0 &&
      !this.#rules.unfitFor?.(run).some((unfit) => unfit.has(offer.node));
    for (const step of this.#crowding.plan(queue, { offers, isOpen }))
      yield this.#explained(step, offers(), kept, true);
  }

  /** Whether a node other than these could start the run, sooner or later. */
  hasOther(run: Run, than: ReadonlySet<NodeId>): boolean {
    const unfit = [than, this.#deps.fitness.unfitFor(run.spec), ...this.#deps.misfits.for(run)];
    const could = (offer: DomainOffer): boolean =>
      couldHold(run.spec, offer, this.#room) && !unfit.some((nodes) => nodes.has(offer.node));
    return this.#deps.offers().all.some(could);
  }

  /** What keeps a run from its place, as a clause; and whether there is one for it once others are over. */
  whyNot(run: Run): { readonly why: string; readonly hasChance: boolean } {
    const offers = this.#deps.offers();
    const avoided = avoidedBy(run, offers, this.#rules);
    const could = (offer: DomainOffer) => !avoided.has(offer.node) && this.#room.couldHold(run.spec, offer);
    const nearest = offers.nearest(run.spec, could);
    return { why: whyNoPlace(run.spec, nearest, this.#nameOf, this.#room), hasChance: nearest !== null };
  }

  #explained(step: Step, offers: Offers, kept: ReadonlySet<string>, isCrowded: boolean): ExplainedStep {
    const { run, placement } = step;
    const reason = whyNode(step, {
      offers,
      kept,
      isCrowded,
      room: this.#room,
      preferences: this.#preferences,
      avoided: avoidedBy(run, offers, this.#rules),
      credit: this.#deps.credit,
      nameOf: this.#nameOf,
    });
    return { run, placement, reason };
  }
}
