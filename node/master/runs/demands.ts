/** Placement for demands that are not runs, such as instances. They never queue: the caller retries. */
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { NodeId } from '../../consensus/types.ts';
import type { Cancel } from '../../lib/ports.ts';
import type { PendingPlacements } from '../../scheduler/capacity/pending-placements.ts';
import type { Demand } from '../../scheduler/demand.ts';
import type { ConcurrencyLimits } from '../../scheduler/queue/concurrency-limits.ts';
import type { FairShare } from '../../scheduler/queue/fair-share.ts';
import type { RunQueue } from '../../scheduler/queue/run-queue.ts';
import type { Scheduler } from '../../scheduler/scheduler.ts';
import type { Kept } from '../../scheduler/types.ts';
import type { Placement } from '../../state/lent-ways.ts';

export interface DemandsDependencies {
  readonly scheduler: Scheduler;
  readonly shares: FairShare;
  readonly pending: PendingPlacements;
  readonly limits: ConcurrencyLimits;
  readonly queue: RunQueue;
  /** The domains that are kept for starving runs. */
  readonly kept: Kept;
  /** Places waiting runs. */
  readonly pump: () => void;
  /** Recomputes a node's offers, and plans the queue again soon. */
  readonly changed: (node: NodeId) => void;
}

export class Demands {
  /** Whether a demand that comes before the queued runs found no free capacity. */
  lacksCapacity = false;
  readonly #deps: DemandsDependencies;
  readonly #nodes = new Map<string, NodeId>();
  #claim: (() => void) | null = null;

  constructor(dependencies: DemandsDependencies) {
    this.#deps = dependencies;
  }

  get hasQueuedRuns(): boolean {
    return this.#deps.queue.size > 0;
  }

  /** Sets what is called before each placement of queued runs. It may place demands, but must not call `placeRuns`. */
  beforeRuns(claim: () => void): Cancel {
    this.#claim = claim;
    return () => {
      this.#claim = null;
    };
  }

  offerCapacity(): void {
    this.lacksCapacity = false;
    this.#claim?.();
  }

  placeRuns(): void {
    this.#deps.pump();
  }

  /** Keeps a tenant that was idle from having saved up its share. */
  arrive(tenant: string): void {
    this.#deps.shares.arrive(tenant);
  }

  /** Negative if the first tenant comes first by fair share. */
  compare(one: string, other: string): number {
    const { shares } = this.#deps;
    return shares.order()(shares.pathOf(one), shares.pathOf(other));
  }

  /** Compares with the tenant of the next queued run; negative if no run is ready. */
  compareWithQueue(tenant: string): number {
    const [next] = this.#deps.queue.queue();
    return next === undefined ? -1 : this.compare(tenant, tenantOf(next.spec));
  }

  isOverQuota(owner: Pick<Demand, 'tenant'>): boolean {
    return this.#deps.shares.isOverQuota(tenantOf(owner));
  }

  /** The way-time so far is now in the tenant's account, and must not count twice. */
  charged(demand: Demand, { ways }: Placement): void {
    this.#deps.shares.release(demand.id);
    this.#deps.shares.hold(demand, ways);
  }

  /** Finds free capacity within the limits of tenant and function. Reserve the result before the next `await`. */
  place(demand: Demand): Placement | null {
    const { scheduler, shares, limits, kept, changed } = this.#deps;
    if ((shares.obstacle(demand) ?? limits.obstacle(demand)) !== null) return null;
    const queue = [{ spec: demand }];
    const [step] = scheduler.plan(queue, new Set(kept));
    this.lacksCapacity ||= step === undefined;
    if (step === undefined) return null;
    // Planning subtracted the demand from the offers, but only `reserve` may hold capacity.
    changed(step.placement.node);
    return step.placement;
  }

  /** Why `place` finds nothing, as a clause. */
  whyNot(demand: Demand): string {
    return (
      this.#deps.shares.obstacle(demand) ??
      this.#deps.limits.obstacle(demand) ??
      this.#deps.scheduler.whyNot(demand).why
    );
  }

  /** The emptiest domain that could ever hold the demand, ignoring free capacity and tenant limits. */
  feasible(demand: Demand, except?: ReadonlySet<NodeId>): Placement | null {
    return this.#deps.scheduler.feasible(demand, except);
  }

  /**
   * Counts a demand for fair share and the plugins, replacing its earlier reservation.
   * @param state `pending` also holds its ways and CPU; `committed` leaves that to `tables.lent`
   */
  reserve(demand: Demand, placement: Placement, state: 'pending' | 'committed'): void {
    const { scheduler, shares, pending, changed } = this.#deps;
    if (state === 'pending') pending.add({ spec: demand, assignment: placement, isNew: true });
    else pending.delete(demand.id);
    shares.hold(demand, placement.ways);
    this.#deps.limits.hold(demand);
    scheduler.reserve(demand, placement);
    const before = this.#nodes.get(demand.id);
    if (before !== undefined) changed(before);
    this.#nodes.set(demand.id, placement.node);
    changed(placement.node);
  }

  /** Ignores an unknown id. */
  unreserve(id: string): void {
    const { scheduler, shares, pending, changed } = this.#deps;
    const node = this.#nodes.get(id);
    if (node === undefined) return;
    this.#nodes.delete(id);
    pending.delete(id);
    shares.release(id);
    this.#deps.limits.release(id);
    scheduler.unreserve(id);
    changed(node);
  }
}
