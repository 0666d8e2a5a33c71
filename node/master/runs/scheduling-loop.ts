/**
 * Admits runs and places queued ones. A new run is placed at once if capacity is free, and otherwise waits in the run
 * table. Any event that frees or adds capacity triggers a placement pass. Capacity is reserved from the moment of the
 * proposal, so that concurrent requests never get the same ways.
 */

import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import type { Command } from '../../../protocols/schema/command.ts';
import { supports } from '../../../protocols/schema/features.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import {
  type Assignment,
  isPlaced,
  isTerminal,
  MAX_UNFIT,
  type Run,
  type RunSpec,
} from '../../../protocols/schema/run.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Consensus, NodeId } from '../../consensus/types.ts';
import type { Cancel, Clock, Logger, Random } from '../../lib/ports.ts';
import type { CapacityBoard } from '../../membership/capacity-board.ts';
import { freeWaysOf } from '../../scheduler/capacity/cluster-capacity.ts';
import { OfferCache } from '../../scheduler/capacity/offer-cache.ts';
import type { DomainOffer } from '../../scheduler/capacity/offers.ts';
import { type Pending, PendingPlacements } from '../../scheduler/capacity/pending-placements.ts';
import { type Demand, demandOf, isBestEffort } from '../../scheduler/demand.ts';
import { describeExplanation } from '../../scheduler/explanation-text.ts';
import { PoisonRunDetector } from '../../scheduler/filters/poison-runs.ts';
import { NodeHealth } from '../../scheduler/node-health.ts';
import type { Step } from '../../scheduler/plan.ts';
import { ConcurrencyLimits } from '../../scheduler/queue/concurrency-limits.ts';
import { DequeueRate } from '../../scheduler/queue/dequeue-rate.ts';
import { FairShare } from '../../scheduler/queue/fair-share.ts';
import { RunQueue } from '../../scheduler/queue/run-queue.ts';
import { Scheduler, type SchedulerOptions } from '../../scheduler/scheduler.ts';
import type { ClusterView } from '../../scheduler/types.ts';
import type { Placement } from '../../state/lent-ways.ts';
import { createRun } from '../../state/run-lifecycle.ts';
import type { Tables } from '../../state/tables.ts';
import { keyOfFunction } from '../../state/task-versions.ts';
import type { ApplyResult } from '../../state/types.ts';
import { STALE_KEY } from '../access/secret-service.ts';
import type { TenantView } from '../access/tenant-service.ts';
import { type Propose, unavailable } from '../propose.ts';
import { Admission, type AdmissionOptions } from './admission.ts';
import { BlockedRuns } from './blocked-runs.ts';
import { Demands } from './demands.ts';
import type { Dispatcher } from './dispatcher.ts';
import { MeasuredUse } from './measured-use.ts';
import { Pipeline } from './pipeline.ts';
import { USUAL_INTERPRETERS } from './submission.ts';

/** The queue is checked this often even without an event, because backoffs and other conditions expire with time. */
const PUMP_PERIOD_MS = 500;

/** `awaitsWays` examines this many of the oldest candidates. */
const EXAMINED_RUNS = 16;

/** Why a run has not been placed yet. */
export interface Wait {
  /** The number of runs of the same tenant that are ahead of it. */
  readonly ahead: number;
  /** The reason, as a clause. */
  readonly why: string;
  /** The estimated wait at the tenant's recent start rate. Absent if there is no estimate. */
  readonly turnInMs?: number;
}

export interface SchedulingLoopDependencies {
  readonly self: NodeId;
  readonly consensus: Pick<Consensus<ApplyResult>, 'status'>;
  readonly tables: Tables;
  readonly board: CapacityBoard;
  readonly dispatcher: Dispatcher;
  readonly propose: Propose;
  readonly term: () => number;
  /** The predicted behavior of a run on a cache; null if there is no prediction. */
  readonly expected: NonNullable<ClusterView['expected']>;
  /** Why a run has to wait for its dependencies to be built; null if it does not. */
  readonly awaitsBuild?: (spec: RunSpec) => string | null;
  /** Why no new run is accepted now; null if it is. */
  readonly backpressure?: () => string | null;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export class SchedulingLoop {
  readonly demands: Demands;
  readonly measured: MeasuredUse;
  readonly #options: AdmissionOptions;
  readonly #deps: SchedulingLoopDependencies;
  readonly #pending = new PendingPlacements();
  readonly #health: NodeHealth;
  readonly #admission: Admission;
  readonly #suspects: PoisonRunDetector;
  readonly #shares: FairShare;
  readonly #limits: ConcurrencyLimits;
  readonly #waiting: RunQueue;
  readonly #deferred: BlockedRuns;
  readonly #drain: DequeueRate;
  readonly #offers: OfferCache;
  readonly #scheduler: Scheduler;
  readonly #pipeline: Pipeline;
  readonly #nameOf = (node: NodeId): string => this.#deps.tables.member(node)?.name ?? node;
  /** The domains that the last plan reserved for starving runs, and that are draining. */
  readonly #kept = new Set<string>();
  /** The runs in the queue that need exclusive ways, oldest first. */
  readonly #exclusive = new Map<string, Run>();
  /** True while nothing has changed since the last plan, so that planning again would have no effect. */
  #isSettled = false;
  #stops: Cancel[] = [];
  #pumpDue = false;
  #running = false;

  constructor(options: AdmissionOptions & SchedulerOptions, dependencies: SchedulingLoopDependencies) {
    this.#options = options;
    this.#deps = dependencies;
    this.#health = new NodeHealth(USUAL_INTERPRETERS, dependencies);
    this.#shares = new FairShare({ tenants: dependencies.tables.tenants, clock: dependencies.clock });
    this.#limits = new ConcurrencyLimits(dependencies);
    this.#waiting = new RunQueue(this.#shares, this.#limits);
    const suspects = new PoisonRunDetector({
      ...dependencies,
      fitsOther: (demand, than) => this.#scheduler.fitsOther(demand, than),
      hasOther: (run, than) => this.#scheduler.feasible(demandOf(run), than) !== null,
    });
    this.#suspects = suspects;
    const holds = (run: Run): string | null =>
      suspects.holds(run) ?? dependencies.awaitsBuild?.(run.spec) ?? null;
    this.#deferred = new BlockedRuns({ ...dependencies, holds, onReady: (run) => this.#follow(run) });
    this.#drain = new DequeueRate(dependencies.clock);
    const measured = new MeasuredUse({
      ...dependencies,
      changed: (nodes) => {
        for (const node of nodes) this.#touch(node);
        this.#isSettled = false;
        this.#pumpSoon();
      },
    });
    this.measured = measured;
    this.#offers = new OfferCache({ ...dependencies, pending: this.#pending.lent, measured });
    const { tables, board, clock, expected } = dependencies;
    this.#scheduler = new Scheduler(options, {
      clock,
      expected,
      measurements: measured,
      health: this.#health,
      poison: suspects,
      nameOf: this.#nameOf,
      offers: () => this.#offers.current(),
      node: (id) => board.get(id)?.notice,
      profiles: (taskId) => tables.profiles(taskId),
      tenantWays: (demand) => this.#shares.wayRoom(tenantOf(demand)),
      credit: (node) => this.#creditOf(node),
    });
    this.#admission = new Admission(options, {
      tables,
      queued: () => this.queueLength(),
      queuedWithin: (tenant) => this.#queuedWithin(tenant),
    });
    this.demands = new Demands({
      scheduler: this.#scheduler,
      shares: this.#shares,
      pending: this.#pending,
      limits: this.#limits,
      queue: this.#waiting,
      kept: this.#kept,
      pump: () => this.pump(),
      changed: (node) => {
        this.#touch(node);
        this.#pumpSoon();
      },
    });
    this.#pipeline = new Pipeline({
      ...dependencies,
      scheduler: this.#scheduler,
      demands: this.demands,
      measured,
      kept: this.#kept,
    });
  }

  start(): void {
    this.#running = true;
    for (const run of this.#deps.tables.activeRuns()) this.#follow(run);
    this.#offers.start();
    const { tables, board } = this.#deps;
    for (const { notice } of tables.members().flatMap(({ id }) => board.get(id) ?? []))
      this.#health.heard(notice);
    this.#stops = [
      this.#deps.tables.onApplied((command, result) => this.#onApplied(command, result)),
      this.#deps.board.onHeard((notice) => this.#onHeard(notice)),
      this.#deps.clock.every(PUMP_PERIOD_MS, () => this.#lookAgain()),
    ];
    this.pump();
  }

  stop(): void {
    this.#running = false;
    for (const stop of this.#stops.splice(0)) stop();
  }

  /** The LLC domains of the responsive members, with their free capacity. */
  domains(): readonly DomainOffer[] {
    return this.#offers.current().all;
  }

  /**
   * Whether another node can take a run that `from` could not start. A benchmark never moves. Neither does a run that
   * several nodes could not start, because the run itself is then at fault.
   */
  mayMove(run: Run, from: NodeId): boolean {
    const { unfit = [], spec } = run;
    if (spec.purpose === 'benchmark' || unfit.length + 1 >= MAX_UNFIT) return false;
    return this.#scheduler.hasOther(spec, new Set([from, ...unfit]));
  }

  /** A health warning about nodes that cannot start programs; null if there is none. */
  get trouble(): string | null {
    return this.#health.runtimes.trouble(this.#nameOf);
  }

  /** The current usage and queue length of a tenant, including its sub-tenants. */
  has(tenant: string): Pick<TenantView, 'running' | 'ways' | 'queued' | 'wayMsToday'> {
    return { ...this.#shares.of(tenant), queued: this.#queuedWithin(tenant) };
  }

  #queuedWithin(tenant: string): number {
    return this.#waiting.within(tenant) + this.#deferred.within(tenant) + this.#pending.within(tenant);
  }

  /** Why a run is waiting; null if it is not. */
  waitOf(run: Run): Wait | null {
    const { spec } = run;
    const other = this.#deferred.whyOf(run);
    if (other !== null) return { ahead: 0, why: other };
    const ahead = this.#waiting.ahead(spec.id);
    if (ahead === null) return null;
    const limit = this.#shares.obstacle(spec) ?? this.#limits.obstacle(spec);
    const { why: lack, hasChance } = this.#scheduler.whyNot(demandOf(run));
    const why = limit ?? lack;
    const paceMs = this.#waiting.partyOf(spec.id)?.paceMs(this.#deps.clock.monotonicMs());
    return paceMs && hasChance ? { ahead, why, turnInMs: (ahead + 1) * paceMs } : { ahead, why };
  }

  wayRoom(tenant: string): ReturnType<FairShare['wayRoom']> {
    return this.#shares.wayRoom(tenant);
  }

  /** Whether a guaranteed run or a benchmark waits for exclusive ways that other work holds on the domain. */
  awaitsWays(domain: DomainOffer): boolean {
    return this.#exclusive
      .values()
      .take(EXAMINED_RUNS)
      .some(
        (run) => this.#limits.obstacle(run.spec) === null && this.#scheduler.lacksWays(demandOf(run), domain),
      );
  }

  freeWays(): number {
    return freeWaysOf(this.domains(), this.#deps.self);
  }

  /** The number of queued runs, including those that are proposed but not yet committed. */
  queueLength(): number {
    return this.#deps.tables.queueLength + this.#pending.waiting;
  }

  /** How many more runs of the tenant `admit` would queue now. */
  queueRoom(tenant: string): number {
    return this.#admission.room(tenant);
  }

  /** Commits a new run, placed or waiting. */
  async admit(spec: RunSpec): Promise<Answer<Run>> {
    const refusal = this.#deps.backpressure?.();
    if (refusal) return fail({ code: 'UNAVAILABLE', message: refusal, retryAfterSeconds: 5 });
    const candidate = createRun(spec, null);
    const assignment =
      spec.after === undefined && !this.#deps.awaitsBuild?.(spec) ? this.#placeNow(candidate) : null;
    const full = assignment ? null : this.#admission.refusal(tenantOf(spec));
    const retryAfterSeconds = this.#drain.retryAfterSeconds(this.#options.queueLimit);
    if (full !== null) return fail({ code: 'QUEUE_FULL', message: full, retryAfterSeconds });
    const pending = { spec, assignment, isNew: true };
    const outcome = await this.#proposeFor(pending, { type: 'run-create', spec, assignment });
    if (!outcome.ok) return unavailable(outcome.error);
    if (!outcome.value.ok && outcome.value.code === 'STALE') return fail(STALE_KEY);
    const run = this.#deps.tables.run(outcome.value.runId ?? spec.id);
    if (!run) return fail({ code: 'NOT_FOUND', message: `there is no task ${spec.taskId}; upload it first` });
    return succeed(run);
  }

  /** Commits a new run only if it can start now on a node other than `except`. */
  async startElsewhere(candidate: Run, except: NodeId): Promise<boolean> {
    const assignment = this.#placeNow(candidate);
    // Undo the plan: soft filters fall back to that node when no other takes runs.
    if (assignment?.node === except) this.#touch(except);
    if (assignment === null || assignment.node === except) return false;
    const { spec } = candidate;
    const outcome = await this.#proposeFor(
      { spec, assignment, isNew: true },
      { type: 'run-create', spec, assignment },
    );
    return outcome.ok && outcome.value.ok;
  }

  /** Releases a run that ended through a command for another run. */
  retire(run: Run): void {
    this.#follow(run);
    this.#over(run.spec.id);
  }

  /** Stops an attempt on its node. Its ways stay allocated until the node confirms. */
  abort({ spec, assignment }: Pick<Run, 'spec' | 'assignment'>): void {
    if (assignment === null) return;
    this.#offers.cancelled({ spec, assignment });
    this.#deps.dispatcher.cancel(assignment.node, spec.id, assignment);
  }

  /**
   * Places the queued runs that fit. It is cheap if the queue is empty or nothing has changed. Starving large runs are
   * considered only on the periodic pass, and while a domain is reserved for one.
   */
  pump(looksForStarving = this.#kept.size > 0): void {
    if (!this.#running || this.#isSettled) return;
    this.demands.offerCapacity();
    this.#isSettled = true;
    this.#kept.clear();
    if (this.#waiting.size > 0) {
      const offers = this.#offers.current();
      const queue = looksForStarving ? this.#waiting.queue() : this.#waiting.queue(() => offers.mostWays);
      for (const step of this.#scheduler.plan(queue, this.#kept))
        this.#assign(step.run, this.#assignment(step));
    }
    for (const { run, placement } of this.#pipeline.fill(this.#waiting.queue()))
      this.#assign(run, this.#fenced(run, placement));
  }

  #assign({ spec }: Run, assignment: Assignment): void {
    const pending = { spec, assignment, isNew: false };
    this.#waiting.partyOf(spec.id)?.noteStart(this.#deps.clock.monotonicMs());
    void this.#proposeFor(pending, { type: 'run-assign', runId: spec.id, assignment });
    this.#drain.note();
  }

  #creditOf(node: NodeId): number {
    const { dispatcher } = this.#deps;
    return dispatcher.isSuspect(node) ? 0 : dispatcher.credit(node) - this.#pending.lent.runsOn(node);
  }

  /** Places a new run on the capacity that queued runs neither take nor have reserved. */
  #placeNow(candidate: Run): Assignment | null {
    this.pump();
    if ((this.#shares.obstacle(candidate.spec) ?? this.#limits.obstacle(candidate.spec)) !== null)
      return null;
    const [step] = this.#scheduler.plan([candidate], new Set(this.#kept));
    if (step !== undefined) return this.#assignment(step);
    const lane = this.#pipeline.find(candidate);
    return lane && this.#fenced(candidate, lane);
  }

  /** Handles what expires with time: node heartbeats, backoffs, and the period in which runs may overtake another. */
  #lookAgain(): void {
    this.#offers.lookForSilent();
    this.measured.expire();
    this.#isSettled = false;
    this.#deferred.look();
    this.#health.slow.look();
    this.pump(true);
  }

  /** Invalidates a node's offers after its capacity or its allocations have changed. */
  #touch(node: NodeId): void {
    this.#offers.touch(node);
    this.#isSettled = false;
  }

  /**
   * Brings the queue and the reservations in line with a run's committed state, unless a proposal for it is pending.
   */
  #follow(run: Run): void {
    const { spec, assignment } = run;
    if (assignment !== null) this.#touch(assignment.node);
    if (isTerminal(run)) this.#waiting.forget(spec.id);
    else this.#waiting.see(run);
    if (this.#pending.has(spec.id)) return;
    if (isPlaced(run) && assignment !== null) {
      this.#hold(spec, assignment, true);
      this.#suspects.place(run, assignment.node);
    } else this.#release(spec.id);
    const isWaiting = run.state === 'queued' && !this.#deferred.take(run);
    if (isWaiting) this.#waiting.put(run);
    else this.#waiting.leave(spec.id);
    if (isWaiting && !isBestEffort(spec)) this.#exclusive.set(spec.id, run);
    else this.#exclusive.delete(spec.id);
    this.#isSettled = false;
  }

  #fenced(run: Run, placement: Placement, offers = this.#offers.current()): Assignment {
    const choice =
      supports(this.#deps.tables.featureLevel, 'cachePlacement') &&
      this.#scheduler.choiceOf({ demand: run.spec, offers, placement });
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
    const explanation = this.#scheduler.explain(step);
    return {
      ...this.#fenced(run, this.#pipeline.open(run, placement), step.offers),
      ...(supports(this.#deps.tables.featureLevel, 'reasonCodes')
        ? { explanation }
        : { reason: describeExplanation(explanation, run.spec) }),
    };
  }

  async #proposeFor(pending: Pending, command: Command): ReturnType<Propose> {
    const { spec, assignment } = pending;
    this.#pending.add(pending);
    if (assignment !== null) {
      this.#waiting.leave(spec.id);
      this.#hold(spec, assignment, false);
      this.#touch(assignment.node);
    }
    try {
      return await this.#deps.propose(command);
    } finally {
      this.#pending.delete(spec.id, pending);
      if (assignment !== null) this.#touch(assignment.node);
      const run = this.#deps.tables.run(spec.id);
      if (run !== undefined) this.#follow(run);
      else this.#release(spec.id);
    }
  }

  #hold(spec: Demand, placement: Placement, isCommitted: boolean): void {
    if (this.#pipeline.hold(spec, placement, isCommitted)) return;
    this.measured.hold(spec, placement);
    this.#shares.hold(spec, placement.ways);
    this.#scheduler.reserve(spec, placement);
    this.#limits.hold(spec);
  }

  #release(runId: string): void {
    this.#pipeline.release(runId);
    this.measured.release(runId);
    this.#shares.release(runId);
    this.#scheduler.unreserve(runId);
    this.#limits.release(runId);
  }

  #onApplied(command: Command, result: ApplyResult): void {
    if (!result.ok) return;
    if (command.type === 'member-put' || command.type === 'member-admit') this.#touch(command.member.id);
    if (command.type === 'member-remove' || command.type === 'member-drain') this.#touch(command.id);
    if (command.type === 'member-remove') this.#health.remove(command.id);
    if (command.type === 'task-delete') this.#pipeline.forgetTask(command.taskId);
    if (command.type === 'task-limit') this.#limitsChanged(command.taskId);
    const runId = command.type === 'run-create' ? command.spec.id : 'runId' in command ? command.runId : null;
    if (runId === null) return;
    const run = this.#deps.tables.run(runId);
    if (command.type === 'run-create' || command.type === 'run-assign') {
      // The replicated state accounts for the run from now on.
      this.#pending.delete(runId);
      if (run === undefined) return;
      this.#follow(run);
      if (run.assignment?.term === this.#deps.term()) void this.#deps.dispatcher.send(run);
      // Runs behind this one may be placeable now.
      if (run.state === 'queued') this.#pumpSoon();
      return;
    }
    if (run !== undefined) {
      this.#health.observe(command, run);
      if (command.type === 'run-finish') this.#pipeline.observe(run);
      if (command.type === 'run-cancel') this.abort(run);
      this.#follow(run);
    }
    if (!run || isTerminal(run)) this.#over(runId);
    this.#pumpSoon();
  }

  #over(runId: string): void {
    this.#deps.dispatcher.forget(runId);
    this.#exclusive.delete(runId);
    this.#deferred.over(runId);
    this.#suspects.forget(runId);
  }

  #limitsChanged(taskId: string): void {
    const { tables } = this.#deps;
    const keyOf = (id: string) => {
      const task = tables.task(id);
      return task && keyOfFunction(task);
    };
    const key = keyOf(taskId);
    this.#waiting.sortAgain(({ spec }) => keyOf(spec.taskId) === key);
    this.#isSettled = false;
    this.#pumpSoon();
  }

  #onHeard(notice: CapacityNotice): void {
    this.#offers.heard(notice);
    this.#health.heard(notice);
    this.#isSettled = false;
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
