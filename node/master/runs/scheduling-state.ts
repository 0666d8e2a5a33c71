import { DEFAULT_SCALING } from '../../../protocols/schema/function.ts';
import {
  type Assignment,
  isPlaced,
  isTerminal,
  type Run,
  type RunSpec,
} from '../../../protocols/schema/run.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Logger, Random } from '../../base/lib/ports.ts';
import type { Consensus, NodeId } from '../../cluster/consensus/types.ts';
import type { NodeStatusCache } from '../../cluster/membership/node-status-cache.ts';
import type { ApplyResult } from '../../cluster/state/types.ts';
import { COMMON_INTERPRETERS } from '../inputs/submission.ts';
import type { ProposerDependencies } from '../propose.ts';
import { OfferCache } from '../scheduler/capacity/offer-cache.ts';
import { PendingPlacements } from '../scheduler/capacity/pending-placements.ts';
import { type Demand, demandOf } from '../scheduler/demand.ts';
import { PoisonRunDetector } from '../scheduler/filters/poison-runs.ts';
import { NodeHealth } from '../scheduler/node-health.ts';
import { ConcurrencyLimits } from '../scheduler/queue/concurrency-limits.ts';
import { FairShare } from '../scheduler/queue/fair-share.ts';
import { RunQueue } from '../scheduler/queue/run-queue.ts';
import { Scheduler, type SchedulerOptions } from '../scheduler/scheduler.ts';
import type { ClusterView } from '../scheduler/types.ts';
import { BlockedRuns } from './blocked-runs.ts';
import { CpuWaivers } from './cpu-waivers.ts';
import { Demands } from './demands.ts';
import type { Dispatcher } from './dispatcher.ts';
import { MeasuredUse } from './measured-use.ts';
import { Pipeline } from './pipeline.ts';
import { ReplacedRuns, type ReplacedRunsOptions } from './replaced-runs.ts';
import { ScheduleBacklog } from './schedule-backlog.ts';

export interface SchedulingStateDependencies extends ProposerDependencies {
  readonly self: NodeId;
  readonly consensus: Pick<Consensus<ApplyResult>, 'status'>;
  readonly statusCache: NodeStatusCache;
  readonly dispatcher: Dispatcher;
  /** The predicted behavior of a run on a cache; null if there is no prediction. */
  readonly expected: NonNullable<ClusterView['expected']>;
  /** Why a run has to wait for its dependencies to be built; null if it does not. */
  readonly awaitsBuild?: (spec: RunSpec) => string | null;
  readonly random: Random;
  readonly logger: Logger;
}

interface PlacementTriggers {
  /** Places queued runs now. */
  readonly pump: () => void;
  /** Places queued runs in the next turn of the event loop. */
  readonly pumpSoon: () => void;
}

export class SchedulingState {
  readonly demands: Demands;
  readonly measured: MeasuredUse;
  readonly waivers: CpuWaivers;
  readonly backlog = new ScheduleBacklog();
  readonly #deps: SchedulingStateDependencies;
  readonly pending = new PendingPlacements();
  readonly health: NodeHealth;
  readonly poison: PoisonRunDetector;
  readonly shares: FairShare;
  readonly limits: ConcurrencyLimits;
  readonly queue: RunQueue;
  readonly blocked: BlockedRuns;
  readonly replaced: ReplacedRuns;
  readonly offers: OfferCache;
  readonly scheduler: Scheduler;
  readonly pipeline: Pipeline;
  readonly nameOf = (node: NodeId): string => this.#deps.stateStore.member(node)?.name ?? node;
  /**
   * The domains that the last plan reserved for runs that have waited too long. These domains take no other runs, so
   * they eventually become empty.
   */
  readonly reservedDomains = new Set<string>();
  /** True while nothing has changed since the last plan, so that planning again would have no effect. */
  isSettled = false;

  constructor(
    options: SchedulerOptions & ReplacedRunsOptions,
    dependencies: SchedulingStateDependencies,
    triggers: PlacementTriggers,
  ) {
    this.#deps = dependencies;
    this.health = new NodeHealth(COMMON_INTERPRETERS, {
      ...dependencies,
      suitableNodes: (demand) =>
        this.demands.suitable(demand, this.offers.current().all).map(({ node }) => node),
    });
    this.shares = new FairShare({ tenants: dependencies.stateStore.tenants, clock: dependencies.clock });
    this.limits = new ConcurrencyLimits(dependencies);
    this.queue = new RunQueue(this.shares, this.limits);
    const poison = new PoisonRunDetector({
      ...dependencies,
      fitsOther: (demand, than) => this.scheduler.fitsOther(demand, than),
      hasOther: (run, than) => this.scheduler.feasible(demandOf(run), than) !== null,
    });
    this.poison = poison;
    this.replaced = new ReplacedRuns(options, dependencies);
    const blockReason = (run: Run): string | null =>
      this.replaced.holds(run.spec) ??
      poison.holds(run) ??
      dependencies.awaitsBuild?.(run.spec) ??
      this.backlog.holds(run);
    this.blocked = new BlockedRuns({ ...dependencies, blockReason, onReady: (run) => this.track(run) });
    const measured = new MeasuredUse({
      ...dependencies,
      changed: (nodes) => {
        for (const node of nodes) this.invalidate(node);
        this.isSettled = false;
        triggers.pumpSoon();
      },
    });
    this.measured = measured;
    this.waivers = new CpuWaivers({ ...dependencies, measured, changed: (node) => this.invalidate(node) });
    const corrections = [measured, this.waivers];
    this.offers = new OfferCache({ ...dependencies, pending: this.pending.allocated, corrections });
    const { stateStore, statusCache, clock, expected } = dependencies;
    this.scheduler = new Scheduler(options, {
      clock,
      expected,
      measurements: measured,
      waivers: this.waivers,
      slotsLeft: (demand) => this.#slotsLeft(demand),
      tenantSlots: (demand) => this.shares.processHeadroom(tenantOf(demand)),
      health: this.health,
      trustedOnly: this.health.trustedOnly,
      poison,
      nameOf: this.nameOf,
      offers: () => this.offers.current(),
      node: (id) => statusCache.get(id)?.notice,
      profiles: (taskId) => stateStore.profiles(taskId),
      volumesOf: (taskId) => {
        const task = stateStore.task(taskId);
        if (!task?.settings?.volumes) return null;
        const { maxInstances, concurrency } = task.settings.scaling ?? DEFAULT_SCALING;
        return { areOn: (node) => stateStore.volumes.areOn(task, node), slots: maxInstances * concurrency };
      },
      isObserved: (taskId) => stateStore.observations.of(taskId).length > 0,
      tenantWays: (demand) => this.shares.wayHeadroom(tenantOf(demand)),
      credit: (node) => this.#creditOf(node),
    });
    this.demands = new Demands({
      clock,
      scheduler: this.scheduler,
      ejections: this.health.ejections,
      shares: this.shares,
      pending: this.pending,
      limits: this.limits,
      queue: this.queue,
      kept: this.reservedDomains,
      pump: triggers.pump,
      changed: (node) => {
        this.invalidate(node);
        triggers.pumpSoon();
      },
    });
    this.pipeline = new Pipeline({
      ...dependencies,
      scheduler: this.scheduler,
      demands: this.demands,
      measured,
      waivers: this.waivers,
      kept: this.reservedDomains,
    });
  }

  /** The number of queued runs, including those that are proposed but not yet committed. */
  queueLength(): number {
    return this.#deps.stateStore.queueLength + this.pending.waiting;
  }

  /** Like `queueLength`, for a tenant and its sub-tenants. */
  queuedWithin(tenant: string): number {
    return this.queue.within(tenant) + this.blocked.within(tenant) + this.pending.within(tenant);
  }

  /** Invalidates the cached free capacity of a node after the node's capacity or its allocations have changed. */
  invalidate(node: NodeId): void {
    this.offers.touch(node);
    this.isSettled = false;
  }

  /**
   * Brings the queue and the reservations in line with a run's committed state, unless the run has a pending proposal.
   */
  track(run: Run): void {
    const { spec, assignment } = run;
    if (assignment !== null) this.invalidate(assignment.node);
    this.backlog.track(run);
    this.waivers.noteEnd(run);
    // A run in a schedule's backlog gets its place in the arrival order only when it enters the queue.
    if (isTerminal(run) || (run.state === 'queued' && this.backlog.holds(run) !== null))
      this.queue.forget(spec.id);
    else this.queue.register(run);
    if (this.pending.has(spec.id)) return;
    if (isPlaced(run) && assignment !== null) {
      this.hold(spec, assignment, true);
      this.poison.place(run, assignment.node);
    } else this.release(spec.id);
    const isWaiting = run.state === 'queued' && !this.blocked.block(run);
    if (isWaiting) this.queue.put(run);
    else this.queue.leave(spec.id);
    this.isSettled = false;
  }

  /** Takes the runs of replaced versions out of the queue. Call this when a version or an alias has changed. */
  followVersions(): void {
    for (const run of this.#deps.stateStore.activeRuns())
      if (run.state === 'queued' && this.replaced.holds(run.spec) && this.blocked.reasonFor(run) === null)
        this.track(run);
  }

  /** Counts a placed run against its node, its tenant and its function. */
  hold(spec: Demand, placement: Assignment, isCommitted: boolean): void {
    if (this.pipeline.hold(spec, placement, isCommitted)) return;
    this.measured.hold(spec, placement);
    this.waivers.hold(spec, placement);
    this.shares.hold(spec, placement.ways);
    this.scheduler.reserve(spec, placement);
    this.limits.hold(spec);
  }

  release(runId: string): void {
    this.pipeline.release(runId);
    this.measured.release(runId);
    this.waivers.release(runId);
    this.shares.release(runId);
    this.scheduler.unreserve(runId);
    this.limits.release(runId);
  }

  /** Drops what is still remembered about a finished run. */
  forget(runId: string): void {
    this.#deps.dispatcher.forget(runId);
    this.blocked.onFinished(runId);
    this.poison.forget(runId);
  }

  #slotsLeft(demand: Demand): number {
    const key = this.limits.limited(demand);
    const ofTenants = this.shares.processHeadroom(tenantOf(demand)).map(({ room }) => room);
    return Math.min(key === null ? Number.POSITIVE_INFINITY : this.limits.room(key), ...ofTenants);
  }

  #creditOf(node: NodeId): number {
    const { dispatcher } = this.#deps;
    return dispatcher.isInBackoff(node) ? 0 : dispatcher.credit(node) - this.pending.allocated.runsOn(node);
  }
}
