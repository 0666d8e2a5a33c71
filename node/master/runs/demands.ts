/**
 * Places demands (requests for capacity) that are not runs, such as budget blocks. Such demands are never queued,
 * so the caller must retry.
 */

import { type BudgetBlock, processesOf } from '../../../protocols/schema/budget.ts';
import { MAX_CHAIN } from '../../../protocols/schema/callers.ts';
import { MAX_WAYS } from '../../../protocols/schema/fields.ts';
import { isWithin, lineageOf, tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { WayPlacement } from '../../cluster/state/allocated-ways.ts';
import type { DomainOffer } from '../scheduler/capacity/offers.ts';
import type { PendingPlacements } from '../scheduler/capacity/pending-placements.ts';
import type { Demand } from '../scheduler/demand.ts';
import type { Ejections } from '../scheduler/ejections.ts';
import { AwaitedWays, type AwaitedWaysDependencies } from '../scheduler/queue/awaited-ways.ts';
import type { ConcurrencyLimits } from '../scheduler/queue/concurrency-limits.ts';
import type { FairShare } from '../scheduler/queue/fair-share.ts';
import type { RunQueue } from '../scheduler/queue/run-queue.ts';
import type { Scheduler } from '../scheduler/scheduler.ts';
import type { Reserved } from '../scheduler/types.ts';

export interface DemandsDependencies extends AwaitedWaysDependencies {
  readonly scheduler: Scheduler;
  readonly ejections: Ejections;
  readonly shares: FairShare;
  readonly pending: PendingPlacements;
  readonly limits: ConcurrencyLimits;
  readonly queue: RunQueue;
  /** The domains that are reserved for runs that have waited too long. */
  readonly kept: Reserved;
  /** Places waiting runs. */
  readonly pump: () => void;
  /** Recomputes a node's free capacity, and plans the queue again soon. */
  readonly changed: (node: NodeId) => void;
}

export class Demands {
  /** Whether a demand (such as a budget block) with priority over the queued runs found no free capacity. */
  lacksCapacity = false;
  readonly #deps: DemandsDependencies;
  readonly #awaited: AwaitedWays;
  readonly #nodes = new Map<string, NodeId>();
  #claim: (() => void) | null = null;

  constructor(dependencies: DemandsDependencies) {
    this.#deps = dependencies;
    this.#awaited = new AwaitedWays(dependencies);
  }

  get ejections(): Ejections {
    return this.#deps.ejections;
  }

  get hasQueuedRuns(): boolean {
    return this.#deps.queue.size > 0;
  }

  /**
   * Registers a hook that runs before queued runs are placed. The hook may place demands, but must not call
   * `placeRuns`.
   */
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

  /** Marks a tenant as active, so that it gains no fair-share credit from the time it was idle. */
  arrive(tenant: string): void {
    this.#deps.shares.arrive(tenant);
  }

  /** Compares two tenants by fair share. The result is negative if the first tenant has priority. */
  compare(one: string, other: string): number {
    const { shares } = this.#deps;
    return shares.order()(shares.pathOf(one), shares.pathOf(other));
  }

  /**
   * Compares a tenant by fair share with the tenant of the next queued run. The result is negative if no run is ready.
   */
  compareWithQueue(tenant: string): number {
    const [next] = this.#deps.queue.queue();
    return next === undefined ? -1 : this.compare(tenant, tenantOf(next.spec));
  }

  /** The tenant's limit on cache ways and the part that calls may still take; null without a limit. */
  wayRoom(tenant: string): ReturnType<FairShare['wayHeadroom']> {
    return this.#awaited.roomForCalls(tenant);
  }

  isOverQuota(owner: Pick<Demand, 'tenant'>): boolean {
    return this.#deps.shares.isOverQuota(tenantOf(owner));
  }

  /**
   * Restarts the timer that measures a demand's use of cache ways. Call it after charging the tenant's account, so
   * that no time is counted twice.
   */
  charged(demand: Demand): void {
    this.#deps.shares.restart(demand.id);
  }

  /**
   * Why the limits of the demand's tenant or function allow no further process, as a clause; null if they allow one.
   */
  limitReached(demand: Demand): string | null {
    return this.#obstacle({ ...demand, ways: 1 });
  }

  /**
   * Whether work for which a function waits may start although its tenant's runs or ways are used up. The callers that
   * use them cannot end before it does. The longest chain of calls bounds the excess.
   */
  mayExceedQuota(demand: Demand): boolean {
    const { shares, limits } = this.#deps;
    if (this.isOverQuota(demand) || limits.obstacle(demand) !== null) return false;
    return shares.processHeadroom(tenantOf(demand)).every(({ room }) => room > -MAX_CHAIN);
  }

  #obstacle(demand: Demand): string | null {
    const reached = this.#deps.shares.obstacle(demand) ?? this.#deps.limits.obstacle(demand);
    const room = reached === null ? this.wayRoom(tenantOf(demand)) : null;
    if (room === null || room.free >= Math.min(demand.ways, room.limit)) return reached;
    return `a guaranteed run waits for the remaining ways of ${tenantOf(demand)}`;
  }

  /**
   * Whether a lowered limit would still be exceeded after the blocks of processes in `returning` have been released.
   */
  isOverLimit(demand: Demand, returning: () => readonly BudgetBlock[]): boolean {
    const { shares, limits } = this.#deps;
    const returned = (counts: (spec: Demand) => boolean): number =>
      returning().reduce((sum, block) => sum + (counts(block.spec) ? processesOf(block) : 0), 0);
    const key = limits.limited(demand);
    if (
      key !== null &&
      limits.room(key) < 0 &&
      returned((spec) => limits.limited(spec) === key) < -limits.room(key)
    )
      return true;
    return shares
      .processHeadroom(tenantOf(demand))
      .some(({ tenant, room }) => room < 0 && returned((spec) => isWithin(tenantOf(spec), tenant)) < -room);
  }

  /** Whether `holder` counts against a limit that currently blocks `waiting`. */
  sharesReachedLimit(waiting: Demand, holder: Demand): boolean {
    const { shares, limits } = this.#deps;
    const key = limits.limited(waiting);
    if (key !== null && limits.isFull(key) && limits.limited(holder) === key) return true;
    // A demand that reserves CPUs needs all its cache ways. Any other demand needs only one way.
    const needed = waiting.needs?.cpus === undefined ? 1 : waiting.ways;
    return (
      shares.obstacle({ ...waiting, ways: needed }) !== null &&
      shares
        .processHeadroom(tenantOf(waiting))
        .some(({ tenant, room }) => room < needed && isWithin(tenantOf(holder), tenant))
    );
  }

  /**
   * Whether queued runs may be waiting for a limit that the demand counts against. A run may need all of a tenant's
   * cache ways.
   */
  blocksRuns(demand: Demand): boolean {
    const { shares, limits, queue } = this.#deps;
    if (queue.size === 0 || queue.within(lineageOf(tenantOf(demand))[0] ?? '') === 0) return false;
    return (shares.obstacle({ ...demand, ways: MAX_WAYS }) ?? limits.obstacle(demand)) !== null;
  }

  /**
   * The domains that can run the demand, regardless of free capacity and ejections. Nodes that the demand should avoid
   * are included only if no other node is suitable.
   */
  suitable(demand: Demand, domains: readonly DomainOffer[]): readonly DomainOffer[] {
    const { scheduler } = this.#deps;
    const preferred = domains.filter(
      scheduler.accepts({ ...demand, ignoresEjections: true }, ['static', 'soft']),
    );
    if (preferred.length > 0) return preferred;
    const possible = domains.filter(scheduler.accepts(demand, ['static']));
    if (possible.length > 0) return possible;
    // A node below its disk reserve is the last resort. It can start a function whose code it has unpacked already.
    return domains.filter((each) => each.lowDisk?.takesCalls && scheduler.suitsIfOpen(demand, each));
  }

  /** Whether the node could run the demand if it were not drained, and no other node can. */
  needsNode(demand: Demand, node: NodeId): boolean {
    return this.#deps.scheduler.needsNode({ ...demand, ignoresEjections: true }, node);
  }

  /** Finds free capacity within the limits of tenant and function. Reserve the result before the next `await`. */
  place(demand: Demand, exceedsQuota = false): WayPlacement | null {
    const { scheduler, kept, changed } = this.#deps;
    if (!exceedsQuota && this.#obstacle(demand) !== null) return null;
    const queue = [{ spec: demand }];
    const [step] = scheduler.plan(queue, new Set(kept));
    this.lacksCapacity ||= step === undefined;
    if (step === undefined) return null;
    // Recompute the node's free capacity. Planning subtracted the demand from it, but only `reserve` may hold
    // capacity.
    changed(step.placement.node);
    return step.placement;
  }

  /** Why `place` finds no placement, as a clause. */
  whyNot(demand: Demand): string {
    return this.#obstacle(demand) ?? this.#deps.scheduler.explainUnplaced(demand).why;
  }

  /** The emptiest domain that could ever hold the demand, ignoring free capacity and tenant limits. */
  feasible(demand: Demand, except?: ReadonlySet<NodeId>): WayPlacement | null {
    return this.#deps.scheduler.feasible(demand, except);
  }

  /**
   * Counts a demand for fair share and the scheduler plugins, replacing the demand's earlier reservation.
   * @param state `pending` also holds the demand's ways and CPU; with `committed`, the replicated state accounts for
   * them
   * @param runs how many runs the demand counts as against concurrency limits
   */
  reserve(demand: Demand, placement: WayPlacement, state: 'pending' | 'committed', runs = 1): void {
    const { scheduler, shares, pending, changed } = this.#deps;
    if (state === 'pending') pending.add({ spec: demand, assignment: placement, isNew: true });
    else pending.delete(demand.id);
    shares.hold(demand, placement.ways, runs);
    this.#deps.limits.hold(demand, runs);
    scheduler.reserve(demand, placement);
    const before = this.#nodes.get(demand.id);
    if (before !== undefined) changed(before);
    this.#nodes.set(demand.id, placement.node);
    changed(placement.node);
  }

  /**
   * Counts processes against the limits of tenant and function, replacing an earlier reservation. The processes
   * reserve no CPU.
   * @param waysEach the cache ways that each process counts as
   */
  reserveProcesses(demand: Demand, { node }: WayPlacement, processes: number, waysEach = 1): void {
    this.unreserve(demand.id);
    this.#deps.shares.hold(demand, 0, 0, processes, processes * waysEach);
    this.#deps.limits.hold(demand, processes);
    this.#nodes.set(demand.id, node);
  }

  /** Releases a demand's reservation. An unknown id is ignored. */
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
