/**
 * One call slot of a process, with all that a call needs: the function's budget, cache class and priority, and a process
 * that is not frozen. Every call executes on a loan.
 *
 * A loan for a call that has queued ends with that call, which the daemon counts. On a standing loan, a gateway executes
 * as many calls as it has, and reports them.
 *
 * After `LOAN_IDLE_MS` without a call, a function's last standing loan is parked: its process counts as idle and is
 * frozen, and the loan counts only for the budget. The gateway thaws the process for the next call and tells the daemon
 * meanwhile, so pauses and memory checks begin one message late. Any other use, an eviction and a new cache mask first
 * recall the loan. If a gateway crashes, its parked handlers start again. A function with a slowdown target is never
 * parked, because its calls must wait for their ways.
 */

import type { FinishedCache } from '../../../protocols/schema/invocation.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import { isSameCache } from '../../llc/classes/member.ts';
import type { ClassMember } from '../../llc/classes/types.ts';
import type { HandlerProcess } from '../../worker/handlers/handler-process.ts';
import type { ProcessBorrower } from '../../worker/handlers/process-loans.ts';
import type { Fault } from '../../worker/process/faults.ts';
import type { Workload } from '../../worker/workload.ts';
import { mayPark } from './loan-access.ts';
import type { ServerLog } from './server-log.ts';
import type { SiteDomains } from './site-domains.ts';
import type { SiteHealth } from './site-health.ts';
import type { SiteProcesses } from './site-processes.ts';
import {
  LOAN_IDLE_MS,
  type Loan,
  type LoanAccess,
  type LoanListener,
  type LoanTerms,
  type LoanUse,
  type LogChunk,
  type MeasuredCall,
  type SamplingTerms,
} from './types.ts';

/** Each message wakes the gateway, so only one in this many reports is answered with the use of the process. */
const REPORTS_PER_USE = 8;

export interface LoanDependencies {
  readonly domains: Pick<
    SiteDomains,
    'workload' | 'at' | 'enter' | 'enterCall' | 'hasGuaranteedWays' | 'sleepsOnWays'
  >;
  readonly processes: Pick<SiteProcesses, 'beginCall' | 'serverLogOf'>;
  /** See `CallRunner`. */
  readonly runner: {
    takeSlot(): Cancel;
    occupy(domain: number): Cancel;
    samplingTerms(
      process: HandlerProcess,
      workload: Workload,
      concurrency: number,
    ): SamplingTerms | undefined;
    addSample(call: MeasuredCall, wantsCpuTime: boolean): void;
  };
  readonly onLog: (chunk: LogChunk) => void;
}

export interface LoanOptions {
  readonly process: HandlerProcess;
  readonly access: LoanAccess;
  /** Gives the access up. */
  readonly release: Cancel;
  /** Absent if the daemon has the pipes, and executes the call itself. */
  readonly borrower: LoanListener | undefined;
  readonly concurrency: number;
  /** Absent if the loan is for one call. */
  readonly standing?: StandingEvents;
}

export interface StandingEvents {
  readonly health: Pick<SiteHealth, 'record'>;
  /** Called when the borrower has given the slot back. */
  onReturn(): void;
  /** Called when the loan has been recalled or has ended. */
  onClosing(loan: ProcessLoan): void;
  /** Whether the site has no other loan, and none is asked for. */
  isOnly(): boolean;
  /** @param calls the mean number of the borrower's calls in the process */
  onReport(loan: ProcessLoan, calls: number, idleSlots: number): void;
}

export class ProcessLoan implements Loan, ProcessBorrower {
  /** Resolves when the function's cache class is ready for the borrower's calls. */
  readonly ready: Promise<void>;
  /** The output of the process before its first call. */
  readonly initOutput: Uint8Array;
  /** Counts the loan as this share of a call in its domain's load. */
  weigh: (share: number) => void = () => undefined;
  /** Whether the slot had no call at the borrower's latest report. A borrower without calls sends no report. */
  isIdle = true;
  readonly #options: LoanOptions;
  readonly #deps: LoanDependencies;
  readonly #member: ClassMember;
  readonly #serverLog: ServerLog | null;
  readonly #cleanups: Cancel[];
  /** Ends what the loan has only while it is not parked. */
  #endWork: ((failedId: string | null) => FinishedCache | undefined) | null = null;
  #unpark: ((hasCall: boolean) => void) | null = null;
  /** The cache allocation that the borrower knows. Null until the loan is ready. */
  #cache: FinishedCache | null = null;

  #reports = 0;
  #isRecalled = false;
  #isPaused = false;

  constructor(options: LoanOptions, dependencies: LoanDependencies) {
    const { process, borrower, standing } = options;
    const { domains, processes, runner } = dependencies;
    this.#options = options;
    this.#deps = dependencies;
    this.initOutput = processes.beginCall(process);
    process.acquire('call');
    this.#member = domains.at(process.workload.domain).member;
    this.#serverLog = processes.serverLogOf(process);
    this.#cleanups = [
      this.#member.watch(() => this.reviewCache()),
      runner.takeSlot(),
      process.addBorrower(this),
    ];
    this.ready = this.#beginWork().then(() => {
      this.#cache = this.#member.current;
      // Any use recalls a parked slot, which is then back before the borrower hears this.
      if (standing || process.uses.call > 1) borrower?.onUse(process.uses.call - process.parkedSlots);
    });
  }

  get isParked(): boolean {
    return this.#unpark !== null;
  }

  get terms(): LoanTerms {
    const { process, access, concurrency, standing } = this.#options;
    const { workload } = this.#deps.domains;
    const cache = this.#cache ?? this.#member.current;
    const sampling = standing && this.#deps.runner.samplingTerms(process, workload, concurrency);
    const { timeLimitMs, limitsInactivity, maxSlowdown, guaranteedWays } = workload.policy;
    const idleMs = LOAN_IDLE_MS[(maxSlowdown ?? guaranteedWays) === undefined ? 'bestEffort' : 'guaranteed'];
    return {
      ...access,
      process: process.id,
      timeLimitMs,
      limitsInactivity,
      idleMs: standing ? idleMs : 0,
      cache,
      sampling,
      mayPark: mayPark(workload, 'server' in access ? 'server' : 'pipes'),
    };
  }

  get process(): HandlerProcess {
    return this.#options.process;
  }

  get gateway(): LoanListener['gateway'] | undefined {
    return this.#options.borrower?.gateway;
  }

  get isStopped(): boolean {
    return this.#options.process.isStopped();
  }

  onRecall(): void {
    const { borrower, standing } = this.#options;
    if (this.#isRecalled || !standing) return;
    this.#isRecalled = true;
    standing.onClosing(this);
    borrower?.onRecall();
  }

  readonly onEnd: ProcessBorrower['onEnd'] = (end) => this.#options.borrower?.onEnd(end);

  /** Tells the borrower if the cache allocation of its calls has changed. */
  reviewCache(): void {
    const { current } = this.#member;
    if (this.#cache === null || isSameCache(current, this.#cache)) return;
    this.#cache = current;
    this.#options.borrower?.onCache(current);
    // The next call may have to wait for a mask.
    if (this.isParked) this.onRecall();
  }

  park(unusedMs: number): void {
    const { process, borrower, standing } = this.#options;
    if (this.#isRecalled || process.uses.call > 1 || !standing?.isOnly()) return void this.onRecall();
    this.isIdle = true;
    this.#endWork?.(null);
    // The time limit of the next call would not run otherwise.
    if (this.#isPaused) borrower?.onPause(false);
    this.#isPaused = false;
    this.#unpark = process.park(unusedMs, (frozen) => {
      // The next call's output can arrive before the news of it, and must find its limit renewed.
      this.#deps.processes.beginCall(process);
      borrower?.onFrozen(frozen);
    });
  }

  wake(): void {
    if (this.#unpark === null) return;
    this.#unpark(true);
    this.#unpark = null;
    this.#deps.processes.beginCall(this.process);
    void this.#beginWork();
  }

  report({
    logs,
    failures,
    sample,
    periodMs,
    failedCalls,
    neutralCalls,
    idleSlots,
    inputSize,
    ...activity
  }: LoanUse): void {
    const { process, borrower, standing } = this.#options;
    const { processes, runner, onLog } = this.#deps;
    for (const chunk of logs) onLog(chunk);
    if (!standing) return;
    process.addActivity(activity);
    if (this.isParked) return;
    for (const failure of failures) this.#serverLog?.link(failure);
    if (sample !== null) runner.addSample(sample, this.terms.sampling?.wantsCpuTime === true);
    const meanMs = activity.callMs / Math.max(1, activity.calls);
    standing.health.record(activity.calls - neutralCalls, failedCalls, meanMs);
    standing.onReport(this, activity.callMs / Math.max(1, periodMs), idleSlots);
    if (process.resident?.priority?.pausesNeighbours) this.onRecall();
    if (++this.#reports % REPORTS_PER_USE === 0) borrower?.onUse(process.uses.call);
    if (activity.calls > 0) processes.beginCall(process);
    if (activity.calls > 0 || inputSize > 0)
      process.resident?.observed?.noteWork(this.#deps.domains.workload, inputSize, true);
  }

  noteBusy(isBusy: boolean): void {
    this.#options.process.noteBusy(isBusy);
  }

  kill(fault: Fault): void {
    this.#options.process.kill(fault);
  }

  close(state: 'usable' | 'unusable', unusedMs = 0): void {
    const { process, standing } = this.#options;
    this.#isRecalled = true;
    standing?.onClosing(this);
    if (state === 'unusable') process.retire();
    if (!standing) return;
    this.end(null, unusedMs);
    standing.onReturn();
  }

  /**
   * Frees the slot, and returns the least cache allocation that it has had.
   * @param failedId the id of the loan's one call, if that has failed
   */
  end(failedId: string | null, unusedMs = 0): FinishedCache {
    const { process, release } = this.#options;
    for (const cleanup of this.#cleanups) cleanup();
    const cache = this.#endWork?.(failedId) ?? this.#member.current;
    this.#unpark?.(false);
    release();
    process.release('call', unusedMs);
    return cache;
  }

  /** Resolves when the function's cache class is ready. */
  async #beginWork(): Promise<void> {
    const { process, borrower, standing } = this.#options;
    const { domains, runner } = this.#deps;
    const { workload } = domains;
    const domain = domains.at(process.workload.domain);
    const vacate = runner.occupy(domain.id);
    const endLog = this.#serverLog?.begin();
    const priority = process.resident?.priority;
    priority?.follow(workload.policy);
    const endPriority = priority?.begin('call');
    if (standing) process.resident?.observed?.noteWork(workload, undefined, true);
    const unwatch =
      borrower &&
      priority?.watchPauses((isPaused) => {
        this.#isPaused = isPaused;
        borrower.onPause(isPaused);
      });
    const stay = standing ? domains.enter(domain, process) : domains.enterCall(domain, process);
    let { span } = stay;
    this.weigh = stay.weigh;
    this.#endWork = (failedId) => {
      this.#endWork = null;
      const cache = span instanceof Promise ? void span.then((begun) => begun.end()) : span.end();
      vacate();
      stay.leave();
      endLog?.(failedId);
      unwatch?.();
      endPriority?.();
      return cache;
    };
    span = await span;
  }
}
