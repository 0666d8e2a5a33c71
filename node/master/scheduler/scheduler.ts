/**
 * Makes all placement decisions from a single plugin list. The scheduler does no I/O, so callers commit its decisions.
 */
import type { Explanation } from '../../../protocols/schema/explanation.ts';
import type { RunChoice } from '../../../protocols/schema/run.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { WayPlacement } from '../../cluster/state/allocated-ways.ts';
import { type DomainOffer, rangeOn, waysOn } from './capacity/offers.ts';
import { ResourceReservations } from './capacity/resources.ts';
import type { Demand, Queued } from './demand.ts';
import { explain } from './explain.ts';
import { describeWait } from './explanation-text.ts';
import { planQueue, type Queue, type Step } from './plan.ts';
import { placedChoice } from './sizing.ts';
import { type Check, passing, relax, Stack } from './stack.ts';
import type { ClusterView, Filter, Reserved, Reserver } from './types.ts';

export const STARVATION_MS = 10_000;

export interface SchedulerOptions {
  /**
   * After waiting this long, a demand is starving and may reserve a domain against later demands.
   * @default 10000
   */
  readonly starvationMs?: number;
  /** Codes of scores to disable, so that a benchmark can measure their effect. */
  readonly disabledScores?: readonly string[];
}

export class Scheduler implements Reserver {
  readonly #starvationMs: number;
  readonly #cluster: ClusterView;
  readonly #resources: ResourceReservations;
  readonly #stack: Stack;
  readonly #nameOf = (node: NodeId): string => this.#cluster.nameOf?.(node) ?? node;

  constructor({ starvationMs = STARVATION_MS, disabledScores }: SchedulerOptions, cluster: ClusterView) {
    this.#starvationMs = starvationMs;
    this.#cluster = cluster;
    this.#resources = new ResourceReservations(cluster);
    this.#stack = new Stack({ ...cluster, resources: this.#resources }, disabledScores);
  }

  reserve(demand: Demand, placement: WayPlacement): void {
    this.#resources.reserve(demand, placement);
    for (const reserver of this.#stack.reservers) reserver.reserve(demand, placement);
  }

  unreserve(id: string): void {
    this.#resources.unreserve(id);
    for (const reserver of this.#stack.reservers) reserver.unreserve(id);
  }

  /**
   * Yields a step (a queue entry with its placement) for each entry that fits; see `planQueue`. The caller must
   * reserve each step's resources before taking the next step.
   */
  plan<T extends Queued>(queue: Queue<T>, kept = new Set<string>()): Generator<Step<T>, void> {
    const { offers, clock } = this.#cluster;
    return planQueue(queue, offers(), this.#stack, kept, clock.nowMs() - this.#starvationMs);
  }

  /**
   * Returns the choice of cache ways for the cache on which the demand was placed. Returns null if the choice made at
   * submission still applies.
   */
  choiceOf({ demand, offers, placement }: Pick<Step, 'demand' | 'offers' | 'placement'>): RunChoice | null {
    return demand.choice ? placedChoice(demand, offers.at(placement), placement.ways, this.#cluster) : null;
  }

  /** Explains why a demand was placed on its node. Call this before reserving the placement's resources. */
  explain(step: Step): Explanation {
    return explain(step, this.#nameOf);
  }

  /** Explains why a demand cannot be placed, and whether it may fit once other work has finished. */
  explainUnplaced(unsized: Demand): { readonly why: string; readonly mayFitLater: boolean } {
    const demand = this.#stack.sized(unsized);
    const offers = this.#cluster.offers();
    const filters = relax(this.#stack.filters(demand), offers);
    const nearest = offers.nearest(demand, passing(filters, 'static', 'soft'));
    const isObstacle = ({ plugin, test }: Check): boolean =>
      nearest
        ? !test(nearest)
        : plugin.kind === 'static' && !offers.some((each) => each.takesRuns !== false && test(each));
    const more = filters.flatMap((check) =>
      check.plugin.waitText && isObstacle(check) ? check.plugin.waitText : [],
    );
    const why = [describeWait(demand, nearest, this.#nameOf, this.#resources), ...more].join('; ');
    return { why, mayFitLater: nearest !== null };
  }

  /** The emptiest domain that could hold the demand if nothing else ran there. Soft filters are never relaxed here. */
  feasible(demand: Demand, except?: ReadonlySet<NodeId>): WayPlacement | null {
    const accepts = passing(this.#stack.filters(demand), 'static', 'soft');
    const found = this.#cluster
      .offers()
      .nearest(demand, (domain) => !except?.has(domain.node) && accepts(domain));
    return (
      found && {
        node: found.node,
        domain: found.domain,
        ways: waysOn(found, rangeOn(found, this.#stack.sized(demand)).wanted),
      }
    );
  }

  /** Tests existing placements against the filters of the given kinds. Soft filters are never relaxed here. */
  accepts(
    demand: Demand,
    kinds: readonly Filter['kind'][],
    kept?: Reserved,
  ): (placement: WayPlacement) => boolean {
    const passes = passing(this.#stack.filters(demand, kept), ...kinds);
    return ({ node, domain }) =>
      this.#cluster
        .offers()
        .on(node)
        .some((offer) => offer.domain === domain && passes(offer));
  }

  /** Whether the domain would pass the static filters if its node accepted runs. */
  suitsIfOpen(demand: Demand, domain: DomainOffer): boolean {
    return passing(this.#stack.filters(demand), 'static')({ ...domain, takesRuns: true });
  }

  /** Whether only this node would pass the static and soft filters, if it accepted runs. */
  needsNode(demand: Demand, node: NodeId): boolean {
    const offers = this.#cluster.offers();
    const accepts = passing(this.#stack.filters(demand), 'static', 'soft');
    if (offers.some((domain) => domain.node !== node && accepts(domain))) return false;
    return offers.on(node).some((domain) => accepts({ ...domain, takesRuns: true }));
  }

  /** Whether a node outside `except` passes the static filters. */
  hasOther(demand: Demand, except: ReadonlySet<NodeId>): boolean {
    const accepts = this.#stack.static(demand);
    return this.#cluster.offers().some((domain) => !except.has(domain.node) && accepts(domain));
  }

  /** Whether a node outside `except` passes the static filters and has free ways now. */
  fitsOther(demand: Demand, except: ReadonlySet<NodeId>): boolean {
    const accepts = this.#stack.static(demand);
    return (
      this.#cluster
        .offers()
        .place(this.#stack.sized(demand), (domain) => !except.has(domain.node) && accepts(domain)) !== null
    );
  }
}
