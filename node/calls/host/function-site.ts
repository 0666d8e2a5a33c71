/**
 * A site is one function version on the LLC domains of one node. It keeps its processes in line with its
 * workload and its budget. `site-queue.ts` passes calls to them.
 */

import type { CallSample } from '../../../protocols/schema/budget.ts';
import { lastIdleTimeoutMs } from '../../../protocols/schema/function.ts';
import type { CallResult } from '../../../protocols/schema/invocation.ts';
import type { PreloadStatus } from '../../../protocols/schema/preload.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { Topology } from '../../llc/types.ts';
import type { CoRunnerTracker } from '../../worker/co-runners.ts';
import type { ProcessPool } from '../../worker/handlers/process-pool.ts';
import { INSTANCE_STOPPED } from '../../worker/process/faults.ts';
import type { Workload } from '../../worker/workload.ts';
import { isInterchangeable } from '../../worker/workload.ts';
import { CallRunner } from './call-runner.ts';
import { viewOf } from './process-view.ts';
import type { CallSampler } from './sampling/call-sampler.ts';
import { type SiteDomain, SiteDomains, type SiteDomainsDependencies } from './site-domains.ts';
import { SiteHealth } from './site-health.ts';
import { SiteLoans } from './site-loans.ts';
import { LOADING, preloadStep } from './site-preload.ts';
import { SiteProcesses, type StartFailure } from './site-processes.ts';
import { type Running, SiteQueue, type SiteState } from './site-queue.ts';
import { SiteScaler } from './site-scaler.ts';
import {
  type Budget,
  type Excess,
  type Loan,
  type LoanListener,
  NO_BUDGET,
  type ProcessView,
  type RoutedCall,
  type SiteListener,
} from './types.ts';
import { type WorkerState, workerStateOf } from './worker-state.ts';

/**
 * The minimum idle timeout, so that a process survives the gaps between consecutive calls even if the function sets 0.
 */
const MIN_IDLE_MS = 1000;
/** A process counts as in use for this long after a call. */
const IN_USE_MS = 10_000;

/** Stands for a domain that this node does not have. */
const NO_DOMAIN = { cpus: [], ways: 0, wayBytes: 0 };

export interface SiteDependencies extends SiteDomainsDependencies {
  readonly pool: ProcessPool;
  readonly topology: Pick<Topology, 'domains'>;
  readonly coRunners: CoRunnerTracker;
  readonly sampler: CallSampler;
  readonly onClosed: () => void;
  readonly clock: Clock;
}

/** Without this delay, minimums that together exceed the node's memory would evict each other without a pause. */
export const REPLACE_MINIMUM_MS = 60_000;

export class FunctionSite {
  readonly #listener: SiteListener;
  readonly #deps: SiteDependencies;
  readonly #domainIds: readonly number[];
  readonly #state: SiteState = { running: null, budget: NO_BUDGET };
  readonly #queue: SiteQueue;
  readonly #health: SiteHealth;
  #needsPreload = false;
  /** When to replace a process of the minimum that was evicted, or taken by a durable run. */
  #replaceAtMs = Number.POSITIVE_INFINITY;
  #isShrinking = false;
  /** Since when the site has held more of a scarce budget than it has. */
  #overdrawnAtMs: number | null = null;
  #closed: Promise<void> | null = null;

  /** @param domainIds the domains that the site may use */
  constructor(listener: SiteListener, domainIds: readonly number[], dependencies: SiteDependencies) {
    this.#listener = listener;
    this.#domainIds = domainIds;
    this.#deps = dependencies;
    this.#health = new SiteHealth({ report: listener.onCondition, clock: dependencies.clock });
    this.#queue = new SiteQueue(this.#state, {
      health: this.#health,
      clock: dependencies.clock,
      onUnfit: (problem) => listener.onUnfit(problem),
      onCallEnd: () => this.#noteShrunk(),
    });
  }

  get workload(): Workload | null {
    return this.#state.running?.workload ?? null;
  }

  /** Precondition: the site is that of a worker. */
  get workerState(): WorkerState {
    return workerStateOf(this.#state.running, this.#deps.clock.monotonicMs());
  }

  /** Precondition: the site is that of a worker. */
  readWorkerCpuMs(): number | undefined {
    const [process] = this.#state.running?.processes.all ?? [];
    return process?.resident?.sample()?.cpuMs;
  }

  get ways(): SiteDomains['ways'] {
    return this.#state.running?.domains.ways;
  }

  hasDomain(id: number): boolean {
    return this.#state.running?.domains.all.some((each) => each.id === id) === true;
  }

  /** The number of calls that are queued or in progress. */
  get calls(): number {
    return this.#queue.executing + this.#queue.length;
  }

  /** Unlike `calls`, this leaves out a parked loan. */
  get hasWork(): boolean {
    return this.calls > (this.#state.running?.processes.parkedSlots ?? 0);
  }

  /** The time for which its present processes have had calls. */
  get busyMs(): number {
    return this.#state.running?.processes.all.reduce((sum, { activity }) => sum + activity.busyMs, 0) ?? 0;
  }

  /** How many simultaneous calls the site can usefully take. */
  get capacity(): number {
    const { busy, concurrency } = this.#state.budget;
    const useful = Math.min(busy, this.#state.running?.scaler.useful ?? 1) * concurrency;
    // Slots that are lent to a gateway reduce the capacity, but never below one process, because the site can take
    // them back.
    const lent = this.hasWork ? (this.#state.running?.loans.slots ?? 0) : 0;
    return Math.min(useful, Math.max(concurrency, useful - lent));
  }

  /** How many processes have had a call in the last few seconds. */
  get processesInUse(): number {
    const sinceMs = this.#deps.clock.monotonicMs() - IN_USE_MS;
    return (this.#state.running?.processes.all ?? []).filter(
      ({ isUnused, session, usedAtMs }) => !isUnused || (session.served > 0 && usedAtMs >= sinceMs),
    ).length;
  }

  get excess(): Excess {
    const { processes, busy, concurrency } = this.#state.budget;
    return {
      processes: (this.#state.running?.processes.all.length ?? 0) - processes,
      busy: Math.ceil(this.#queue.executing / concurrency) - busy,
    };
  }

  /**
   * Sets the workload from which processes are started. Calls wait until the site has one. A process that does not
   * match a new workload finishes its calls and stops.
   */
  setWorkload(workload: Workload): void {
    if (this.#closed !== null) return;
    const running = this.#state.running;
    if (running === null) this.#state.running = this.#open(workload);
    else {
      const isOutdated = !isInterchangeable(running.workload, workload);
      if (isOutdated) running.processes.shrinkTo(0);
      this.#needsPreload ||= isOutdated;
      const hasNewTerms =
        workload.policy.maxSlowdown !== running.workload.policy.maxSlowdown ||
        workload.policy.timeLimitMs !== running.workload.policy.timeLimitMs ||
        workload.policy.guaranteedWays !== running.workload.policy.guaranteedWays ||
        (workload.policy.slowdowns === undefined) !== (running.workload.policy.slowdowns === undefined);
      if (hasNewTerms) running.loans.recallAll();
      running.workload = workload;
      for (const { resident } of running.processes.all) resident?.priority?.follow(workload.policy);
      running.domains.update(workload);
    }
    this.review();
  }

  /** Applies a new budget. This never fails a call in progress. */
  setBudget(budget: Budget): void {
    if (this.#closed !== null) return;
    const before = this.#state.budget;
    this.#state.budget = budget;
    if (this.#state.running !== null) this.#state.running.domains.mostWays = budget.mostWays;
    this.#needsPreload ||= budget.loaded > before.loaded;
    if (budget.processes < before.processes) this.#state.running?.processes.shrinkTo(budget.processes);
    const { processes, busy } = this.excess;
    this.#isShrinking = processes > 0 || busy > 0;
    const hasNewTerms = budget.concurrency !== before.concurrency || budget.mostWays !== before.mostWays;
    if (busy > 0 || hasNewTerms) this.recallLoans();
    this.#queue.pump();
    this.#loadMinimum();
  }

  /** Never rejects. The queue, initialization and the call each have a time limit. */
  call(call: RoutedCall): Promise<CallResult> {
    this.#state.running?.loans.recallParked();
    return this.#queue.call(call);
  }

  /** Lends a slot to a gateway. Resolves with null if none can be spared soon. */
  async lend(borrower: LoanListener): Promise<Loan | null> {
    const loan = this.#state.running?.loans.request(borrower) ?? null;
    this.#queue.pump();
    return loan;
  }

  recallLoans(): void {
    this.#state.running?.loans.recallAll();
  }

  /** Starts loading up to `count` processes, within the budget. Call this repeatedly until the status is final. */
  preload(count: number, sinceMs: number): PreloadStatus {
    const { processes, loaded } = this.#state.budget;
    if (this.#state.running === null || processes === 0) return LOADING;
    const status = preloadStep(this.#state.running, Math.min(processes, Math.max(1, count, loaded)), sinceMs);
    if (!('problem' in status)) return status;
    this.#listener.onUnfit(status.problem);
    return LOADING;
  }

  processes(): readonly ProcessView[] {
    const { running } = this.#state;
    if (running === null) return [];
    const { processes, domains, loans } = running;
    return processes.all.flatMap(
      (each) => viewOf(each, domains.at(each.workload.domain).member.cache, loans.idleSlotsOf(each)) ?? [],
    );
  }

  /** Kills the process, and fails its calls. Returns false if this site has no such process. */
  stopProcess(id: string): boolean {
    const process = this.#state.running?.processes.all.find((each) => each.id === id);
    process?.stop(INSTANCE_STOPPED);
    this.#needsPreload ||= process !== undefined;
    return process !== undefined;
  }

  /** Returns how many processes the site could keep busy, by the latest measurements and regardless of its budget. */
  usefulProcesses(): number {
    this.#state.running?.scaler.review(this.#state.running.workload);
    return this.#state.running?.scaler.useful ?? 1;
  }

  takeSamples(): CallSample[] {
    return this.#state.running?.runner.takeSamples() ?? [];
  }

  /** Expires idle processes and reviews the scaling. Call this about once a second. */
  review(): void {
    if (this.#state.running === null || this.#closed !== null) return;
    const { workload, processes, scaler } = this.#state.running;
    const scaling = workload.policy.scaling;
    const { loaded } = this.#state.budget;
    const sinceMs = (idleMs: number): number =>
      this.#deps.clock.monotonicMs() - Math.max(MIN_IDLE_MS, idleMs);
    // The last process has a longer idle timeout. That of an old version stops earlier, when the site loses its
    // budget.
    processes.expire(sinceMs(scaling.idleTimeoutMs), Math.max(1, loaded));
    processes.expire(sinceMs(lastIdleTimeoutMs(scaling)), loaded);
    // If a durable run took one of the processes that the site must keep loaded, take that process back once it is
    // idle. Otherwise the process would expire in the pool.
    if (processes.all.length < this.#state.budget.loaded) scaler.adopt(1);
    scaler.review(workload);
    this.#limitExcess(this.#state.running);
    this.#queue.pump();
    this.#loadMinimum();
  }

  /** Stops all processes and releases the cache ways. Calls in progress fail. */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async #close(): Promise<void> {
    this.#state.budget = NO_BUDGET;
    this.#queue.cancelScaling();
    this.#queue.pump();
    for (const process of this.#state.running?.processes.all ?? [])
      if (process.volumeUser?.hasRun) process.disown();
    const all = this.#state.running?.processes.all ?? [];
    for (const process of all) process.stop(INSTANCE_STOPPED);
    await Promise.all(all.map(({ gone }) => gone));
    await this.#state.running?.domains.close();
    this.#deps.onClosed();
  }

  #open(workload: Workload): Running {
    const { pool, topology, coRunners, sampler, clock } = this.#deps;
    const { onLog, sizeOf, passTo } = this.#listener;
    const listed = this.#domainIds.map(
      (id) => topology.domains.find((each) => each.id === id) ?? { ...NO_DOMAIN, id },
    );
    const domains = new SiteDomains(workload, listed, this.#deps);
    domains.mostWays = this.#state.budget.mostWays;
    const onChange = this.#onChange.bind(this);
    // Spread to the other domain only after the call that triggered this has been dispatched.
    const onSpread = (domain: SiteDomain): void =>
      queueMicrotask(() => scaler.spread(domain, this.#state.budget));
    const countQueued = (): number => this.#queue.length;
    const processes = new SiteProcesses({ pool, domains, clock, onLog, onChange, onSpread, countQueued });
    const scaler = new SiteScaler({ pool, processes, domains, clock });
    const runner = new CallRunner({ domains, processes, coRunners, sampler, onLog, sizeOf, passTo, clock });
    const onReturn = (): void => {
      this.#queue.pump();
      this.#noteShrunk();
    };
    const loans = new SiteLoans({ domains, processes, runner, health: this.#health, onLog, onReturn, clock });
    return { workload, domains, processes, scaler, runner, loans };
  }

  #onChange(event: 'ready' | 'lost' | 'crashed' | StartFailure): void {
    if (this.#state.running === null || this.#closed !== null) return;
    const { workload, processes } = this.#state.running;
    if (event === 'ready') {
      this.#queue.noteReady();
      this.#health.noteLoaded();
    } else if (event === 'crashed') this.#needsPreload ||= processes.restarts.isEager;
    else if (event === 'lost') {
      this.#needsPreload ||= workload.process.volumes !== undefined;
      if (workload.policy.scaling.minInstances > 0)
        this.#replaceAtMs = Math.min(this.#replaceAtMs, this.#deps.clock.monotonicMs() + REPLACE_MINIMUM_MS);
    } else if (typeof event === 'object' && !processes.all.some(({ takesWork }) => takesWork))
      void this.#queue.failStart(event);
    this.#queue.pump();
    this.#loadMinimum();
    this.#noteShrunk();
  }

  /**
   * An active response may last for ever, but it must not block a deletion, a drain or other work under a limit. So
   * the time limit applies to the excess: after one period surplus processes are retired, and after another stopped.
   */
  #limitExcess({ workload, processes }: Running): void {
    const { budget } = this.#state;
    const { limitsInactivity, timeLimitMs } = workload.policy;
    const nowMs = this.#deps.clock.monotonicMs();
    const isOverdrawn = limitsInactivity && budget.isScarce && Math.max(...Object.values(this.excess)) > 0;
    this.#overdrawnAtMs = isOverdrawn ? (this.#overdrawnAtMs ?? nowMs) : null;
    if (this.#overdrawnAtMs === null || nowMs - this.#overdrawnAtMs < timeLimitMs) return;
    this.#overdrawnAtMs = nowMs;
    for (const process of processes.all) if (!process.takesWork) process.stop(INSTANCE_STOPPED);
    processes.shrinkTo(budget.busy);
  }

  #loadMinimum(): void {
    const { running, budget } = this.#state;
    if (running === null) return;
    const { workload, processes, scaler } = running;
    if (this.#deps.clock.monotonicMs() >= this.#replaceAtMs) {
      this.#replaceAtMs = Number.POSITIVE_INFINITY;
      this.#needsPreload = true;
    }
    // Do not replace an always-on instance that a durable run has borrowed: it keeps running, and returns afterwards.
    this.#needsPreload ||=
      workload.policy.alwaysOn === true &&
      this.#deps.pool.find(workload, ({ owner }) => owner === null) === null;
    // A worker starts only once the one that it replaces has ended.
    const ending =
      workload.job.kind !== 'worker' ? 0 : processes.all.filter(({ takesWork }) => !takesWork).length;
    if (this.#needsPreload) this.#needsPreload = !scaler.preload(budget.loaded - ending);
  }

  #noteShrunk(): void {
    if (this.#isShrinking && this.#closed === null) this.#listener.onShrunk();
  }
}
