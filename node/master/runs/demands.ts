/** Placement for demands that are not runs, such as instances. They never queue: the caller retries. */
import type { NodeId } from '../../consensus/types.ts';
import type { PendingPlacements } from '../../scheduler/capacity/pending-placements.ts';
import type { Demand } from '../../scheduler/demand.ts';
import type { FairShare } from '../../scheduler/queue/fair-share.ts';
import type { Scheduler } from '../../scheduler/scheduler.ts';
import type { Kept } from '../../scheduler/types.ts';
import type { Placement } from '../../state/lent-ways.ts';

export interface DemandsDependencies {
  readonly scheduler: Scheduler;
  readonly shares: FairShare;
  readonly pending: PendingPlacements;
  /** Places waiting runs, and returns the domains that are kept for starving ones. */
  readonly pump: () => Kept;
  /** Recomputes a node's offers, and plans the queue again soon. */
  readonly changed: (node: NodeId) => void;
}

export class Demands {
  readonly #deps: DemandsDependencies;
  readonly #nodes = new Map<string, NodeId>();

  constructor(dependencies: DemandsDependencies) {
    this.#deps = dependencies;
  }

  /** Finds capacity that waiting runs leave, within the tenant's limits. Reserve the result before the next `await`. */
  place(demand: Demand): Placement | null {
    const { scheduler, shares, pump, changed } = this.#deps;
    const kept = pump();
    if (shares.obstacle(demand) !== null) return null;
    const queue = [{ spec: demand }];
    let [step] = scheduler.plan(queue, new Set(kept));
    if (step === undefined) [step] = scheduler.overcommit(queue, kept);
    if (step === undefined) return null;
    // Planning subtracted the demand from the offers, but only `reserve` may hold capacity.
    changed(step.placement.node);
    return step.placement;
  }

  /** Why `place` finds nothing, as a clause. */
  whyNot(demand: Demand): string {
    return this.#deps.shares.obstacle(demand) ?? this.#deps.scheduler.whyNot(demand).why;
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
    scheduler.unreserve(id);
    changed(node);
  }
}
