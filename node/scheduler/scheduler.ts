/** Answers every placement question from the one plugin list. It does no I/O: callers commit what it decides. */
import type { Explanation } from '../../protocols/schema/explanation.ts';
import type { NodeId } from '../consensus/types.ts';
import type { Placement } from '../state/lent-ways.ts';
import { waysOn } from './capacity/offers.ts';
import { ResourceReservations } from './capacity/resources.ts';
import type { Demand, Queued } from './demand.ts';
import { explain } from './explain.ts';
import { describeWait } from './explanation-text.ts';
import { Overcommit } from './overcommit.ts';
import { planQueue, type Queue, type Step } from './plan.ts';
import { passing, relax, Stack } from './stack.ts';
import type { ClusterView, Kept, Reserver } from './types.ts';

const STARVATION_MS = 10_000;

export interface SchedulerOptions {
  /** A demand that has waited this long is no longer overtaken everywhere. @default 10000 */
  readonly starvationMs?: number;
}

export class Scheduler implements Reserver {
  readonly #starvationMs: number;
  readonly #cluster: ClusterView;
  readonly #resources: ResourceReservations;
  readonly #stack: Stack;
  readonly #overcommit: Overcommit;
  readonly #nameOf = (node: NodeId): string => this.#cluster.nameOf?.(node) ?? node;

  constructor({ starvationMs = STARVATION_MS }: SchedulerOptions, cluster: ClusterView) {
    this.#starvationMs = starvationMs;
    this.#cluster = cluster;
    this.#resources = new ResourceReservations(cluster);
    this.#stack = new Stack({ ...cluster, resources: this.#resources });
    this.#overcommit = new Overcommit({ ...cluster, stack: this.#stack });
  }

  reserve(demand: Demand, placement: Placement): void {
    this.#resources.reserve(demand, placement);
    this.#overcommit.reserve(demand, placement);
    for (const reserver of this.#stack.reservers) reserver.reserve(demand, placement);
  }

  unreserve(id: string): void {
    this.#resources.unreserve(id);
    this.#overcommit.unreserve(id);
    for (const reserver of this.#stack.reservers) reserver.unreserve(id);
  }

  /** Yields the entries that fit; see `planQueue`. Reserve each step before taking the next. */
  plan<T extends Queued>(queue: Queue<T>, kept = new Set<string>()): Generator<Step<T>, void> {
    const { offers, clock } = this.#cluster;
    return planQueue(queue, offers(), this.#stack, kept, clock.nowMs() - this.#starvationMs);
  }

  /** Yields entries that should start although ways are short. Reserve each step and update the offers before the next. */
  overcommit<T extends Queued>(queue: Queue<T>, kept: Kept = new Set()): Generator<Step<T>, void> {
    return this.#overcommit.plan(queue, kept);
  }

  /** Call this before reserving the step. */
  explain(step: Step): Explanation {
    return explain(step, this.#nameOf);
  }

  /** Why a demand has no place, and whether it will have one once other work has finished. */
  whyNot(demand: Demand): { readonly why: string; readonly hasChance: boolean } {
    const offers = this.#cluster.offers();
    const nearest = offers.nearest(
      demand,
      passing(relax(this.#stack.filters(demand), offers), 'static', 'soft'),
    );
    return { why: describeWait(demand, nearest, this.#nameOf, this.#resources), hasChance: nearest !== null };
  }

  /** The emptiest domain that could hold the demand if nothing else ran there. Soft filters are never relaxed here. */
  feasible(demand: Demand, except?: ReadonlySet<NodeId>): Placement | null {
    const accepts = passing(this.#stack.filters(demand), 'static', 'soft');
    const found = this.#cluster
      .offers()
      .nearest(demand, (domain) => !except?.has(domain.node) && accepts(domain));
    return found && { node: found.node, domain: found.domain, ways: waysOn(found, demand.ways) };
  }

  /** Whether some other node passes the static filters. */
  hasOther(demand: Demand, except: ReadonlySet<NodeId>): boolean {
    const accepts = this.#stack.static(demand);
    return this.#cluster.offers().some((domain) => !except.has(domain.node) && accepts(domain));
  }

  /** Whether some other node passes the static filters and has free ways now. */
  fitsOther(demand: Demand, except: ReadonlySet<NodeId>): boolean {
    const accepts = this.#stack.static(demand);
    return (
      this.#cluster.offers().place(demand, (domain) => !except.has(domain.node) && accepts(domain)) !== null
    );
  }
}
