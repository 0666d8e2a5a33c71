/**
 * The queue and its placement. Runs are admitted with a place at once when one is free, else they wait in the
 * runs table; whatever frees ways, or brings new ones, pumps the queue. Ways are reserved from the moment of
 * the proposal, so that two requests in flight never get the same ones. The file is long because each step of a run comes
 * by here, and has to leave all that follows the runs alike.
 */

import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import type { Command } from '../../../protocols/schema/command.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import {
  type Assignment,
  isPlaced,
  isTerminal,
  MAX_UNFIT,
  type Run,
  type RunSpec,
} from '../../../protocols/schema/run.ts';
import { lineageOf, tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Consensus, NodeId } from '../../consensus/types.ts';
import type { Cancel, Clock, Logger, Random } from '../../lib/ports.ts';
import type { CapacityBoard } from '../../membership/capacity-board.ts';
import { freeWaysOf } from '../../scheduler/capacity/cluster-capacity.ts';
import { OfferCache } from '../../scheduler/capacity/offer-cache.ts';
import type { DomainOffer } from '../../scheduler/capacity/offers.ts';
import { type Pending, PendingPlacements } from '../../scheduler/capacity/pending-placements.ts';
import { PoisonRunDetector } from '../../scheduler/filters/poison-runs.ts';
import { RuntimeFilter } from '../../scheduler/filters/runtime.ts';
import { FEW_DOMAINS, type OvercommitDependencies } from '../../scheduler/overcommit.ts';
import { type ExplainedStep, Placer } from '../../scheduler/placer.ts';
import { ConcurrencyLimits } from '../../scheduler/queue/concurrency-limits.ts';
import { DequeueRate } from '../../scheduler/queue/dequeue-rate.ts';
import { FairShare } from '../../scheduler/queue/fair-share.ts';
import { RunQueue } from '../../scheduler/queue/run-queue.ts';
import { SlowNodes } from '../../scheduler/scores/slow-nodes.ts';
import type { Placement } from '../../state/lent-ways.ts';
import { createRun } from '../../state/run-lifecycle.ts';
import type { Tables } from '../../state/tables.ts';
import { keyOfFunction } from '../../state/task-versions.ts';
import type { ApplyResult } from '../../state/types.ts';
import { STALE_KEY } from '../access/secret-service.ts';
import type { TenantView } from '../access/tenant-service.ts';
import { NodeFitness } from '../functions/node-fitness.ts';
import { type Propose, unavailable } from '../propose.ts';
import { BlockedRuns } from './blocked-runs.ts';
import type { Dispatcher } from './dispatcher.ts';

/** The queue is looked at this often even if nothing seems to have changed: suspicions end by time. */
const PUMP_PERIOD_MS = 500;

/**
 * So much of what others leave of the queue a tenant may have: whoever comes next finds room, however many runs one
 * hands in (dynamic thresholds; Choudhury and Hahne, 1998).
 */
const QUEUE_SHARE = 0.75;

/** Why a run has no place yet. */
export interface Wait {
  /** Runs of its tenant that come before it. */
  readonly ahead: number;
  /** A clause. */
  readonly why: string;
  /** Until its turn, if runs of its tenant go on starting as they did. Absent: nobody can say. */
  readonly turnInMs?: number;
}

export interface SchedulingLoopOptions {
  readonly queueLimit: number;
}

export interface SchedulingLoopDependencies {
  readonly self: NodeId;
  readonly consensus: Pick<Consensus<ApplyResult>, 'status'>;
  readonly tables: Tables;
  readonly board: CapacityBoard;
  readonly dispatcher: Dispatcher;
  readonly propose: Propose;
  readonly term: () => number;
  /** What is known of a run on a cache; null: nothing. */
  readonly expected: OvercommitDependencies['expected'];
  /** Why a run has to wait for its dependencies to be built; null if it does not. */
  readonly awaitsBuild?: (spec: RunSpec) => string | null;
  /** Why no new run is accepted now; null if it is. */
  readonly backpressure?: () => string | null;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export class SchedulingLoop {
  readonly #options: SchedulingLoopOptions;
  readonly #deps: SchedulingLoopDependencies;
  readonly #pending = new PendingPlacements();
  readonly #misfits: RuntimeFilter;
  readonly #fitness: NodeFitness;
  readonly #slow: SlowNodes;
  readonly #suspects: PoisonRunDetector;
  readonly #shares: FairShare;
  readonly #limits: ConcurrencyLimits;
  readonly #waiting: RunQueue;
  readonly #deferred: BlockedRuns;
  readonly #drain: DequeueRate;
  readonly #book: OfferCache;
  readonly #placer: Placer;
  /** Second attempts at runs that aren't over. */
  readonly #rivals = new Set<string>();
  /** Domains that run empty for somebody, as the last plan left them. */
  readonly #kept = new Set<string>();
  /** Whether that plan would find the same now. */
  #isSettled = false;
  #stops: Cancel[] = [];
  #pumpDue = false;
  #running = false;

  constructor(options: SchedulingLoopOptions, dependencies: SchedulingLoopDependencies) {
    this.#options = options;
    this.#deps = dependencies;
    this.#misfits = new RuntimeFilter(dependencies.clock);
    this.#fitness = new NodeFitness(dependencies);
    this.#slow = new SlowNodes(dependencies);
    this.#shares = new FairShare({ tenants: dependencies.tables.tenants, clock: dependencies.clock });
    this.#limits = new ConcurrencyLimits(dependencies);
    this.#waiting = new RunQueue(this.#shares, this.#limits);
    const suspects = new PoisonRunDetector({
      ...dependencies,
      offers: () => this.#book.current(),
      hasOther: (run, than) => this.#placer.hasOther(run, than),
    });
    this.#suspects = suspects;
    const holds = (run: Run): string | null =>
      suspects.holds(run) ?? dependencies.awaitsBuild?.(run.spec) ?? null;
    this.#deferred = new BlockedRuns({ ...dependencies, holds, onReady: (run) => this.#follow(run) });
    this.#drain = new DequeueRate(dependencies.clock);
    this.#book = new OfferCache({ ...dependencies, pending: this.#pending.lent });
    this.#placer = new Placer({
      ...dependencies,
      ...{ misfits: this.#misfits, fitness: this.#fitness, slow: this.#slow, suspects },
      offers: () => this.#book.current(),
      credit: (node) => this.#creditOf(node),
    });
  }

  start(): void {
    this.#running = true;
    for (const run of this.#deps.tables.activeRuns()) this.#follow(run);
    this.#book.start();
    for (const { notice } of this.#deps.tables
      .members()
      .flatMap(({ id }) => this.#deps.board.get(id) ?? [])) {
      this.#misfits.heard(notice);
      this.#fitness.update(notice);
    }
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

  /** The LLC domains of the members that are heard, with what is free. */
  domains(): readonly DomainOffer[] {
    return this.#book.current().all;
  }

  /**
   * Whether there is another node for a run that `from` could not start. A benchmark stays where it is, and what several
   * nodes can't start isn't their fault.
   */
  mayMove(run: Run, from: NodeId): boolean {
    const { unfit = [], spec } = run;
    if (spec.purpose === 'benchmark' || spec.pinnedTo !== null || unfit.length + 1 >= MAX_UNFIT) return false;
    const isOther = ({ node, takesRuns }: DomainOffer): boolean =>
      takesRuns !== false && node !== from && !unfit.includes(node);
    return this.domains().some(isOther);
  }

  /** What must be mended on other nodes; null: nothing. */
  get trouble(): string | null {
    const nameOf = (node: NodeId): string => this.#deps.tables.member(node)?.name ?? node;
    return this.#misfits.trouble(nameOf);
  }

  /** What the runs of a tenant have, and how many wait, with those of its parts. */
  has(tenant: string): Pick<TenantView, 'running' | 'ways' | 'queued' | 'wayMsToday'> {
    return { ...this.#shares.of(tenant), queued: this.#queuedWithin(tenant) };
  }

  #queuedWithin(tenant: string): number {
    return this.#waiting.within(tenant) + this.#deferred.within(tenant) + this.#pending.within(tenant);
  }

  /** What a run waits for; null: for nothing. */
  waitOf(run: Run): Wait | null {
    const { spec } = run;
    const other = this.#deferred.whyOf(run);
    if (other !== null) return { ahead: 0, why: other };
    const ahead = this.#waiting.ahead(spec.id);
    if (ahead === null) return null;
    const limit = this.#shares.obstacle(spec) ?? this.#limits.obstacle(spec);
    const { why: lack, hasChance } = this.#placer.whyNot(run);
    const why = limit ?? lack;
    const paceMs = this.#waiting.partyOf(spec.id)?.paceMs(this.#deps.clock.monotonicMs());
    return paceMs && hasChance ? { ahead, why, turnInMs: (ahead + 1) * paceMs } : { ahead, why };
  }

  freeWays(): number {
    return freeWaysOf(this.domains(), this.#deps.self);
  }

  /** Runs that wait, also those that are still on their way into the tables. */
  queueLength(): number {
    return this.#deps.tables.queueLength + this.#pending.waiting;
  }

  /** How many more runs of the tenant `admit` would queue now. */
  queueRoom(tenant: string): number {
    const { tenants } = this.#deps.tables;
    const lineage = lineageOf(tenant);
    const free = this.#options.queueLimit - this.queueLength();
    const own = this.#queuedWithin(lineage[0] ?? tenant);
    const share = tenants.isEmpty ? free : Math.ceil(QUEUE_SHARE * (free + own)) - own;
    const quotas = lineage.map(
      (name) => (tenants.get(name)?.limits.queued ?? Number.POSITIVE_INFINITY) - this.#queuedWithin(name),
    );
    return Math.max(0, Math.min(free, share, ...quotas));
  }

  /** Commits a new run, placed or waiting. */
  async admit(spec: RunSpec): Promise<Answer<Run>> {
    const refusal = this.#deps.backpressure?.();
    if (refusal) return fail({ code: 'UNAVAILABLE', message: refusal, retryAfterSeconds: 5 });
    const candidate = createRun(spec, null);
    const assignment =
      spec.after === undefined && !this.#deps.awaitsBuild?.(spec) ? this.#placeNow(candidate) : null;
    const full = assignment ? null : this.#fullQueueOf(spec);
    const retryAfterSeconds = this.#drain.retryAfterSeconds(this.#options.queueLimit);
    if (full !== null) return fail({ code: 'QUEUE_FULL', message: full, retryAfterSeconds });
    if (!assignment && this.queueLength() >= this.#options.queueLimit) {
      return fail({
        code: 'QUEUE_FULL',
        message: `the queue is full (${this.#options.queueLimit} runs wait for cache ways); try again later or add a node`,
        retryAfterSeconds,
      });
    }
    const pending = { spec, assignment, isNew: true };
    const outcome = await this.#proposeFor(pending, { type: 'run-create', spec, assignment });
    if (!outcome.ok) return unavailable(outcome.error);
    if (!outcome.value.ok && outcome.value.code === 'STALE') return fail(STALE_KEY);
    const run = this.#deps.tables.run(outcome.value.runId ?? spec.id);
    if (!run) return fail({ code: 'NOT_FOUND', message: `there is no task ${spec.taskId}; upload it first` });
    return succeed(run);
  }

  /**
   * Commits a second attempt at a run, on another node, if there is a place for it that nobody waits for. Of one that
   * isn't committed nothing is left.
   */
  async race({ assignment, unfit = [] }: Run, spec: RunSpec): Promise<boolean> {
    if (assignment === null) return false;
    const { node } = assignment;
    const candidate = { ...createRun(spec, null), unfit: [...unfit, node] };
    const own = this.#placeNow(candidate);
    // It is what is left where no other node takes runs.
    if (own?.node === node) this.#touch(node);
    if (own === null || own.node === node) return false;
    const pending = { spec, assignment: own, isNew: true };
    const outcome = await this.#proposeFor(pending, { type: 'run-create', spec, assignment: own });
    return outcome.ok && outcome.value.ok;
  }

  /** Why no more runs of its tenant may wait; null: this one may. */
  #fullQueueOf(spec: RunSpec): string | null {
    for (const name of lineageOf(tenantOf(spec))) {
      const most = this.#deps.tables.tenants.get(name)?.limits.queued ?? null;
      if (most !== null && this.#queuedWithin(name) >= most)
        return `${name} may have ${most} runs that wait, and has them: try again later`;
    }
    if (this.#deps.tables.tenants.isEmpty) return null;
    const [whole = ''] = lineageOf(tenantOf(spec));
    const own = this.#queuedWithin(whole);
    const left = this.#options.queueLimit - (this.queueLength() - own);
    return own < QUEUE_SHARE * left
      ? null
      : `${own} runs of ${whole} wait, and what is left of the queue is for other tenants: try again later`;
  }

  /**
   * Places what waits and fits. Cheap when nothing waits, or nothing has changed. Large runs that starve are looked for
   * from time to time, and while a domain is kept for one.
   */
  pump(looksForStarving = this.#kept.size > 0): void {
    if (!this.#running || this.#isSettled) return;
    this.#isSettled = true;
    this.#kept.clear();
    if (this.#waiting.size === 0) return;
    const offers = this.#book.current();
    const queue = looksForStarving ? this.#waiting.queue() : this.#waiting.queue(() => offers.mostWays);
    for (const step of this.#placer.plan(queue, this.#kept)) this.#assign(step);
    // Of many domains not each time that a run ends.
    if (looksForStarving || offers.size <= FEW_DOMAINS)
      for (const step of this.#placer.planCrowded(this.#waiting.queue(), this.#kept)) this.#assign(step);
  }

  #assign(step: ExplainedStep): void {
    const assignment = this.#assignment(step);
    const { spec } = step.run;
    const pending = { spec, assignment, isNew: false };
    this.#waiting.partyOf(spec.id)?.noteStart(this.#deps.clock.monotonicMs());
    void this.#proposeFor(pending, { type: 'run-assign', runId: spec.id, assignment });
    this.#drain.note();
  }

  #creditOf(node: NodeId): number {
    const { dispatcher } = this.#deps;
    return dispatcher.isSuspect(node) ? 0 : dispatcher.credit(node) - this.#pending.lent.runsOn(node);
  }

  /** Whoever waits comes before a new run; what is left, and isn't kept for them, it may have. */
  #placeNow(candidate: Run): Assignment | null {
    this.pump();
    if ((this.#shares.obstacle(candidate.spec) ?? this.#limits.obstacle(candidate.spec)) !== null)
      return null;
    const [step] = this.#placer.plan([candidate], new Set(this.#kept));
    return step === undefined ? null : this.#assignment(step);
  }

  /** Some things end by time alone: that a node was heard, that it is left alone, that runs may overtake another. */
  #lookAgain(): void {
    this.#book.lookForSilent();
    this.#isSettled = false;
    this.#deferred.look();
    this.#slow.look();
    this.pump(true);
  }

  /** What the node has, or what is lent of it, is no longer as it was. */
  #touch(node: NodeId): void {
    this.#book.touch(node);
    this.#isSettled = false;
  }

  /** Who waits and who has ways, as the tables have it and what is on its way there. */
  #follow(run: Run): void {
    const { spec, assignment } = run;
    if (assignment !== null) this.#touch(assignment.node);
    if (spec.rivalOf !== undefined && isPlaced(run)) this.#rivals.add(spec.id);
    if (isTerminal(run)) this.#waiting.forget(spec.id);
    else this.#waiting.see(run);
    if (this.#pending.has(spec.id)) return;
    if (isPlaced(run) && assignment !== null) {
      this.#hold(spec, assignment);
      this.#suspects.place(run, assignment.node);
    } else this.#release(spec.id);
    if (run.state === 'queued' && !this.#deferred.take(run)) this.#waiting.put(run);
    else this.#waiting.leave(spec.id);
    this.#isSettled = false;
  }

  #assignment({ run, placement, reason }: ExplainedStep): Assignment {
    return {
      ...placement,
      term: this.#deps.term(),
      attempt: run.attempts + 1,
      // The run may be of a master whose clock is ahead.
      atMs: Math.max(this.#deps.clock.nowMs(), run.spec.createdAtMs),
      reason,
    };
  }

  async #proposeFor(pending: Pending, command: Command): ReturnType<Propose> {
    const { spec, assignment } = pending;
    this.#pending.add(pending);
    if (assignment !== null) {
      this.#waiting.leave(spec.id);
      this.#hold(spec, assignment);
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

  #hold(spec: RunSpec, placement: Placement): void {
    this.#shares.hold(spec, placement.ways);
    this.#placer.hold(spec, placement);
    this.#limits.hold(spec);
  }

  #release(runId: string): void {
    this.#shares.release(runId);
    this.#placer.release(runId);
    this.#limits.release(runId);
  }

  #onApplied(command: Command, result: ApplyResult): void {
    if (!result.ok) return;
    if (command.type === 'member-put' || command.type === 'member-admit') this.#touch(command.member.id);
    if (command.type === 'member-remove' || command.type === 'member-drain') this.#touch(command.id);
    if (command.type === 'member-remove') {
      this.#misfits.heard({ node: command.id });
      this.#fitness.remove(command.id);
    }
    if (command.type === 'task-limit') this.#limitsChanged(command.taskId);
    const runId = command.type === 'run-create' ? command.spec.id : 'runId' in command ? command.runId : null;
    if (runId === null) return;
    const run = this.#deps.tables.run(runId);
    if (command.type === 'run-create' || command.type === 'run-assign') {
      // From now on the tables count it.
      this.#pending.delete(runId);
      if (run === undefined) return;
      this.#follow(run);
      if (run.assignment?.term === this.#deps.term()) void this.#deps.dispatcher.send(run);
      // Who waited for another run may find room now.
      if (run.state === 'queued') this.#pumpSoon();
      return;
    }
    this.#noteFitness(command, run);
    if (command.type === 'run-cancel' && run?.assignment) {
      this.#book.cancelled(run);
      this.#deps.dispatcher.cancel(run.assignment.node, runId, run.assignment);
    }
    if (run !== undefined) this.#follow(run);
    if (!run || isTerminal(run)) this.#over(runId);
    if (run && isTerminal(run)) this.#endRace(run);
    this.#pumpSoon();
  }

  #over(runId: string): void {
    this.#rivals.delete(runId);
    this.#deps.dispatcher.forget(runId);
    this.#deferred.over(runId);
    this.#suspects.forget(runId);
  }

  /** The attempt that has lost is ended on its node. */
  #endRace({ spec, rival }: Run): void {
    if (rival === undefined || !this.#rivals.has(rival.runId)) return;
    const second = this.#deps.tables.run(rival.runId);
    if (second === undefined) return;
    this.#follow(second);
    this.#over(rival.runId);
    const loser = rival.beaten === undefined ? second : { spec, assignment: rival.beaten };
    if (loser.assignment === null) return;
    this.#book.cancelled(loser);
    this.#deps.dispatcher.cancel(loser.assignment.node, loser.spec.id, loser.assignment);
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

  #noteFitness(command: Command, run: Run | undefined): void {
    const node = run?.assignment?.node;
    if (run === undefined || node === undefined) return;
    if (command.type === 'run-requeue' && command.unfit === true) {
      this.#deps.logger.warn({ run: run.spec.id, node, reason: command.reason }, 'node can not start a run');
      this.#misfits.add(run, node);
    }
    if (command.type === 'run-finish' && command.state === 'succeeded') {
      this.#misfits.ran(run, node);
      this.#slow.ran(run, node);
    }
  }

  #onHeard(notice: CapacityNotice): void {
    this.#book.heard(notice);
    this.#fitness.update(notice);
    this.#misfits.heard(notice);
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
