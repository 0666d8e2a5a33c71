/**
 * Admits runs and places queued ones. A new run is placed at once if capacity is free, and otherwise waits in the run
 * table. Any event that frees or adds capacity triggers a placement pass. Capacity is reserved from the moment of the
 * proposal, so that concurrent requests never get the same cache ways.
 *
 * The file is long because it is also the one interface through which the other services query the scheduler.
 */

import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import type { Command } from '../../../protocols/schema/command.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import {
  type Assignment,
  isTerminal,
  MAX_UNFIT,
  type Run,
  type RunSpec,
} from '../../../protocols/schema/run.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import { TenantSlots } from '../../base/lib/tenant-shares.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { WayPlacement } from '../../cluster/state/allocated-ways.ts';
import { changesFunctions } from '../../cluster/state/references.ts';
import { createRun } from '../../cluster/state/run-lifecycle.ts';
import { keyOfFunction } from '../../cluster/state/task-versions.ts';
import type { ApplyResult } from '../../cluster/state/types.ts';
import { STALE_KEY } from '../access/secret-service.ts';
import type { TenantView } from '../access/tenant-service.ts';
import { type Propose, unavailable } from '../propose.ts';
import { freeWaysOf } from '../scheduler/capacity/cluster-capacity.ts';
import type { DomainOffer } from '../scheduler/capacity/offers.ts';
import type { Pending } from '../scheduler/capacity/pending-placements.ts';
import { demandOf } from '../scheduler/demand.ts';
import type { Step } from '../scheduler/plan.ts';
import { DequeueRate } from '../scheduler/queue/dequeue-rate.ts';
import type { SchedulerOptions } from '../scheduler/scheduler.ts';
import { Admission, type AdmissionOptions } from './admission.ts';
import type { Demands } from './demands.ts';
import type { MeasuredUse } from './measured-use.ts';
import type { ReplacedRunsOptions } from './replaced-runs.ts';
import { SchedulingState, type SchedulingStateDependencies } from './scheduling-state.ts';

/** The queue is checked this often even without an event, because backoffs and other conditions expire with time. */
const PUMP_PERIOD_MS = 500;
/** Events travel in the log, whose uncommitted bytes are limited for all. A tenant's larger ones wait for each other. */
export const LARGE_EVENTS = { fromLength: 4096, atOnce: 16 };

/** Why a run has not been placed yet. */
export interface WaitReason {
  /** The number of runs of the same tenant that are ahead of this run. */
  readonly ahead: number;
  /** The reason, as a clause. */
  readonly why: string;
  /** The estimated wait at the tenant's recent start rate. Absent if there is no estimate. */
  readonly turnInMs?: number;
}

export interface SchedulingLoopDependencies extends SchedulingStateDependencies {
  readonly term: () => number;
  /** Why no new run is accepted now; null if runs are accepted. */
  readonly backpressure?: () => string | null;
}

/** Whether a function waits for the run. */
const isAwaited = ({ callers, asyncEvent }: RunSpec): boolean =>
  callers !== undefined && asyncEvent === undefined;

export class SchedulingLoop {
  readonly demands: Demands;
  readonly measured: MeasuredUse;
  readonly #options: AdmissionOptions;
  readonly #deps: SchedulingLoopDependencies;
  readonly #state: SchedulingState;
  readonly #admission: Admission;
  readonly #dequeueRate: DequeueRate;
  readonly #largeEvents = new TenantSlots(LARGE_EVENTS.atOnce);
  #stops: Cancel[] = [];
  #pumpDue = false;
  #running = false;

  constructor(
    options: AdmissionOptions & SchedulerOptions & ReplacedRunsOptions,
    dependencies: SchedulingLoopDependencies,
  ) {
    const state = new SchedulingState(options, dependencies, {
      pump: () => this.pump(),
      pumpSoon: () => this.#pumpSoon(),
    });
    this.#options = options;
    this.#deps = dependencies;
    this.#state = state;
    this.demands = state.demands;
    this.measured = state.measured;
    this.#dequeueRate = new DequeueRate(dependencies.clock);
    this.#admission = new Admission(options, {
      stateStore: dependencies.stateStore,
      queued: () => state.queueLength(),
      queuedWithin: (tenant) => state.queuedWithin(tenant),
    });
  }

  start(): void {
    this.#running = true;
    for (const run of this.#deps.stateStore.activeRuns()) this.#state.track(run);
    this.#state.offers.start();
    const { stateStore, statusCache } = this.#deps;
    for (const { notice } of stateStore.members().flatMap(({ id }) => statusCache.get(id) ?? []))
      this.#state.health.heard(notice);
    this.#stops = [
      this.#deps.stateStore.onApplied((command, result) => this.#onApplied(command, result)),
      this.#deps.statusCache.onReceived((notice) => this.#onNodeStatus(notice)),
      this.#deps.clock.every(PUMP_PERIOD_MS, () => this.#tick()),
    ];
    this.pump();
  }

  stop(): void {
    this.#running = false;
    for (const stop of this.#stops.splice(0)) stop();
  }

  /** The LLC domains of the responsive members, with their free capacity. */
  domains(): readonly DomainOffer[] {
    return this.#state.offers.current().all;
  }

  /**
   * Whether another node can take a run that `from` could not start. A benchmark never moves. Neither does a run that
   * several nodes could not start, because the run itself is then at fault.
   */
  mayMove(run: Run, from: NodeId): boolean {
    const { unfit = [], spec } = run;
    if (spec.purpose === 'benchmark' || unfit.length + 1 >= MAX_UNFIT) return false;
    return this.#state.scheduler.hasOther(spec, new Set([from, ...unfit]));
  }

  /** A health warning about nodes that cannot start programs; null if there is none. */
  get healthWarning(): string | null {
    return this.#state.health.runtimes.healthWarning(this.#state.nameOf);
  }

  /** The current usage and queue length of a tenant, including its sub-tenants. */
  usageOf(tenant: string): Pick<TenantView, 'running' | 'ways' | 'queued' | 'wayMsToday'> {
    return { ...this.#state.shares.of(tenant), queued: this.#state.queuedWithin(tenant) };
  }

  /** Why a run is waiting; null if the run is not waiting. */
  waitOf(run: Run): WaitReason | null {
    const { spec } = run;
    const other = this.#state.blocked.reasonFor(run);
    if (other !== null) return { ahead: 0, why: other };
    const ahead = this.#state.queue.ahead(spec.id);
    if (ahead === null) return null;
    const limit = this.#state.shares.obstacle(spec) ?? this.#state.limits.obstacle(spec);
    const { why: lack, mayFitLater } = this.#state.scheduler.explainUnplaced(demandOf(run));
    const why = limit ?? lack;
    const paceMs = this.#state.queue.tenantQueueOf(spec.id)?.paceMs(this.#deps.clock.monotonicMs());
    return paceMs && mayFitLater ? { ahead, why, turnInMs: (ahead + 1) * paceMs } : { ahead, why };
  }

  freeWays(): number {
    return freeWaysOf(this.domains(), this.#deps.self);
  }

  queueLength(): number {
    return this.#state.queueLength();
  }

  /** How many more runs of the tenant `admit` would queue now. */
  queueRoom(tenant: string): number {
    return this.#admission.remaining(tenant);
  }

  /** How many runs of a schedule have not been placed yet. */
  backlogOf(scheduleId: string): number {
    return this.#state.backlog.lengthOf(scheduleId);
  }

  /** Commits a new run, placed or waiting. */
  async admit(spec: RunSpec): Promise<Answer<Run>> {
    const refusal = this.#deps.backpressure?.();
    if (refusal) return fail({ code: 'UNAVAILABLE', message: refusal, retryAfterSeconds: 5 });
    const candidate = createRun(spec, null);
    const isHeld =
      spec.after ??
      this.#state.replaced.holds(spec) ??
      this.#deps.awaitsBuild?.(spec) ??
      this.#state.backlog.holds(candidate);
    const assignment = isHeld ? null : this.#placeNow(candidate);
    // In the queue, the run would wait for a quota that its caller keeps until the run has ended.
    const deadlock = !assignment && isAwaited(spec) ? this.#state.shares.obstacle(spec) : null;
    if (deadlock !== null)
      return fail({ code: 'QUEUE_FULL', message: `${deadlock}: call without waiting, or try again later` });
    const full = assignment ? null : this.#admission.refusal(tenantOf(spec));
    const retryAfterSeconds = this.#dequeueRate.retryAfterSeconds(this.#options.queueLimit);
    if (full !== null) return fail({ code: 'QUEUE_FULL', message: full, retryAfterSeconds });
    const pending = { spec, assignment, isNew: true };
    const outcome = await this.#proposeFor(pending, { type: 'run-create', spec, assignment });
    if (!outcome.ok) return unavailable(outcome.error);
    if (!outcome.value.ok && outcome.value.code === 'STALE') return fail(STALE_KEY);
    const run = this.#deps.stateStore.run(outcome.value.runId ?? spec.id);
    if (!run) return fail({ code: 'NOT_FOUND', message: `there is no task ${spec.taskId}; upload it first` });
    return succeed(run);
  }

  /** Commits a new run only if it can start now on a node other than `except`. */
  async startElsewhere(candidate: Run, except: NodeId): Promise<boolean> {
    const assignment = this.#placeNow(candidate);
    // Undo a placement on the excluded node. The scheduler falls back to that node when no other node takes runs.
    if (assignment?.node === except) this.#state.invalidate(except);
    if (assignment === null || assignment.node === except) return false;
    const { spec } = candidate;
    const outcome = await this.#proposeFor(
      { spec, assignment, isNew: true },
      { type: 'run-create', spec, assignment },
    );
    return outcome.ok && outcome.value.ok;
  }

  /** Releases the capacity of a run that ended as a side effect of a command for another run. */
  retire(run: Run): void {
    this.#state.track(run);
    this.#state.forget(run.spec.id);
  }

  /** Stops an attempt on its node. The attempt's cache ways stay allocated until the node confirms. */
  abort({ spec, assignment }: Pick<Run, 'spec' | 'assignment'>): void {
    if (assignment === null) return;
    this.#state.offers.cancelled({ spec, assignment });
    this.#deps.dispatcher.cancel(assignment.node, spec.id, assignment);
  }

  /**
   * Places the queued runs that fit. The call is cheap if the queue is empty or nothing has changed. Large runs that
   * have waited too long are considered only on the periodic pass, and while a domain is reserved for such a run.
   */
  pump(considersStarving = this.#state.reservedDomains.size > 0): void {
    if (!this.#running || this.#state.isSettled) return;
    this.demands.offerCapacity();
    this.#state.isSettled = true;
    this.#state.reservedDomains.clear();
    if (this.#state.queue.size > 0) {
      const offers = this.#state.offers.current();
      const queue = considersStarving
        ? this.#state.queue.queue()
        : this.#state.queue.queue(() => offers.mostWays);
      for (const step of this.#state.scheduler.plan(queue, this.#state.reservedDomains))
        this.#assign(step.run, this.#assignment(step));
    }
    for (const { run, placement } of this.#state.pipeline.fill(this.#state.queue.queue()))
      this.#assign(run, this.#fenced(run, placement));
  }

  #assign({ spec }: Run, assignment: Assignment): void {
    const pending = { spec, assignment, isNew: false };
    this.#state.queue.tenantQueueOf(spec.id)?.noteStart(this.#deps.clock.monotonicMs());
    void this.#proposeFor(pending, { type: 'run-assign', runId: spec.id, assignment });
    this.#dequeueRate.record();
  }

  /** Places a new run, using only capacity that queued runs can neither use now nor have reserved. */
  #placeNow(candidate: Run): Assignment | null {
    this.pump();
    const { spec } = candidate;
    const obstacle = this.#state.shares.obstacle(spec) ?? this.#state.limits.obstacle(spec);
    if (obstacle !== null && !(isAwaited(spec) && this.demands.mayExceedQuota(spec))) return null;
    const [step] = this.#state.scheduler.plan([candidate], new Set(this.#state.reservedDomains));
    if (step !== undefined) return this.#assignment(step);
    const lane = this.#state.pipeline.find(candidate);
    return lane && this.#fenced(candidate, lane);
  }

  /**
   * Handles what expires with time: node heartbeats, backoffs, and the period in which runs may overtake a waiting
   * run.
   */
  #tick(): void {
    this.#state.offers.markUnresponsive();
    this.measured.expire();
    this.#state.waivers.review();
    this.#state.isSettled = false;
    this.#state.blocked.checkDue();
    this.#state.health.slow.expire();
    this.pump(true);
  }

  #fenced(run: Run, placement: WayPlacement, offers = this.#state.offers.current()): Assignment {
    const choice = this.#state.scheduler.choiceOf({ demand: run.spec, offers, placement });
    return {
      ...placement,
      ...(choice && { choice }),
      term: this.#deps.term(),
      attempt: run.attempts + 1,
      // The run may have been created by a master whose clock is ahead.
      atMs: Math.max(this.#deps.clock.nowMs(), run.spec.createdAtMs),
    };
  }

  #assignment(step: Step<Run>): Assignment {
    const { run, placement } = step;
    const explanation = this.#state.scheduler.explain(step);
    return {
      ...this.#fenced(run, this.#state.pipeline.open(run, placement), step.offers),
      explanation,
    };
  }

  async #proposeFor(pending: Pending & Pick<Run, 'assignment'>, command: Command): ReturnType<Propose> {
    const { spec, assignment } = pending;
    this.#state.pending.add(pending);
    if (assignment !== null) {
      this.#state.queue.leave(spec.id);
      this.#state.hold(spec, assignment, false);
      this.#state.invalidate(assignment.node);
    }
    try {
      const propose = (): ReturnType<Propose> => this.#deps.propose(command);
      const isLarge =
        command.type === 'run-create' && (command.spec.parameters?.length ?? 0) >= LARGE_EVENTS.fromLength;
      return await (isLarge ? this.#largeEvents.take(tenantOf(spec), propose) : propose());
    } finally {
      this.#state.pending.delete(spec.id, pending);
      if (assignment !== null) this.#state.invalidate(assignment.node);
      const run = this.#deps.stateStore.run(spec.id);
      if (run !== undefined) this.#state.track(run);
      else this.#state.release(spec.id);
    }
  }

  #onApplied(command: Command, result: ApplyResult): void {
    if (!result.ok) return;
    if (command.type === 'member-put' || command.type === 'member-admit')
      this.#state.invalidate(command.member.id);
    if (command.type === 'member-remove' || command.type === 'member-drain')
      this.#state.invalidate(command.id);
    if (command.type === 'member-remove') this.#state.health.remove(command.id);
    if (command.type === 'task-delete') this.#state.pipeline.forgetTask(command.taskId);
    if (command.type === 'task-limit') this.#limitsChanged(command.taskId);
    if (changesFunctions(command.type)) this.#state.followVersions();
    const runId = command.type === 'run-create' ? command.spec.id : 'runId' in command ? command.runId : null;
    if (runId === null) return;
    const run = this.#deps.stateStore.run(runId);
    if (command.type === 'run-create' || command.type === 'run-assign') {
      // The replicated state accounts for the run from now on.
      this.#state.pending.delete(runId);
      if (run === undefined) return;
      this.#state.track(run);
      if (run.assignment?.term === this.#deps.term()) void this.#deps.dispatcher.send(run);
      // The runs behind this run in the queue may be placeable now.
      if (run.state === 'queued') this.#pumpSoon();
      return;
    }
    if (run !== undefined) {
      this.#state.health.observe(command, run);
      if (command.type === 'run-finish') this.#state.pipeline.observe(run);
      if (command.type === 'run-cancel') this.abort(run);
      this.#state.track(run);
    }
    if (!run || isTerminal(run)) this.#state.forget(runId);
    this.#pumpSoon();
  }

  #limitsChanged(taskId: string): void {
    const { stateStore } = this.#deps;
    const keyOf = (id: string) => {
      const task = stateStore.task(id);
      return task && keyOfFunction(task);
    };
    const key = keyOf(taskId);
    this.#state.queue.sortAgain(({ spec }) => keyOf(spec.taskId) === key);
    this.#state.isSettled = false;
    this.#pumpSoon();
  }

  #onNodeStatus(notice: CapacityNotice): void {
    this.#state.offers.heard(notice);
    this.#state.health.heard(notice);
    this.#state.isSettled = false;
    this.#pumpSoon();
  }

  #pumpSoon(): void {
    if (this.#pumpDue) return;
    this.#pumpDue = true;
    this.#deps.clock.after(0, () => {
      this.#pumpDue = false;
      this.pump();
    });
  }
}
