/**
 * One call slot that a gateway uses for as many calls as it has. The loan is counted like a call in progress, so
 * budgets, cache classes and freezing treat it as they treat any call. A parked loan counts only for the budget.
 */

import type { FinishedCache } from '../../../protocols/schema/invocation.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import { isSameCache } from '../../llc/classes/member.ts';
import type { ClassMember } from '../../llc/classes/types.ts';
import type { HandlerProcess } from '../../worker/handlers/handler-process.ts';
import type { ProcessBorrower } from '../../worker/handlers/process-loans.ts';
import type { Fault } from '../../worker/process/faults.ts';
import type { CallRunner } from './call-runner.ts';
import { mayPark } from './granted-call.ts';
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
} from './types.ts';

/** Each message wakes the gateway, so only one in this many reports is answered with the use of the process. */
const REPORTS_PER_USE = 8;

export interface LoanDependencies {
  readonly domains: Pick<SiteDomains, 'workload' | 'at' | 'enter' | 'hasGuaranteedWays' | 'sleepsOnWays'>;
  readonly processes: Pick<SiteProcesses, 'beginCall' | 'serverLogOf'>;
  readonly runner: Pick<CallRunner, 'takeSlot' | 'occupy' | 'samplingTerms' | 'addSample'>;
  readonly health: Pick<SiteHealth, 'record'>;
  readonly onLog: (chunk: LogChunk) => void;
  /** Called when a borrower has given a slot back. */
  readonly onReturn: () => void;
}

interface LoanOptions {
  readonly process: HandlerProcess;
  readonly access: LoanAccess;
  /** Gives the access up. */
  readonly release: Cancel;
  readonly borrower: LoanListener;
  readonly concurrency: number;
}

export interface LoanEvents {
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

  /** Counts the loan as this share of a call in its domain's load. */
  weigh: (share: number) => void = () => undefined;
  /** Whether the slot had no call at the borrower's latest report. A borrower without calls sends no report. */
  isIdle = true;
  readonly #options: LoanOptions;
  readonly #deps: LoanDependencies & LoanEvents;
  readonly #member: ClassMember;
  readonly #serverLog: ServerLog | null;
  readonly #cleanups: Cancel[];
  /** Ends what the loan has only while it is not parked. */
  #endWork: Cancel | null = null;
  #unpark: ((hasCall: boolean) => void) | null = null;
  /** The cache allocation that the borrower knows. Null until the loan is ready. */
  #cache: FinishedCache | null = null;

  #reports = 0;
  #isRecalled = false;
  #isPaused = false;

  constructor(options: LoanOptions, dependencies: LoanDependencies & LoanEvents) {
    const { process, borrower } = options;
    const { domains, processes, runner } = dependencies;
    this.#options = options;
    this.#deps = dependencies;

    processes.beginCall(process);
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
      borrower.onUse(process.uses.call);
    });
  }

  get isParked(): boolean {
    return this.#unpark !== null;
  }

  get terms(): LoanTerms {
    const { process, access, concurrency, borrower } = this.#options;
    const { workload } = this.#deps.domains;
    const cache = this.#cache ?? this.#member.current;
    const sampling = this.#deps.runner.samplingTerms(process, workload, concurrency);
    const { timeLimitMs, limitsInactivity, maxSlowdown, guaranteedWays } = workload.policy;
    const idleMs = LOAN_IDLE_MS[(maxSlowdown ?? guaranteedWays) === undefined ? 'bestEffort' : 'guaranteed'];
    return {
      ...access,
      process: process.id,
      timeLimitMs,
      limitsInactivity,
      idleMs,
      cache,
      sampling,
      mayPark: mayPark(workload, borrower.kind),
    };
  }

  get process(): HandlerProcess {
    return this.#options.process;
  }

  get gateway(): LoanListener['gateway'] {
    return this.#options.borrower.gateway;
  }

  get isStopped(): boolean {
    return this.#options.process.isStopped();
  }

  onRecall(): void {
    if (this.#isRecalled) return;
    this.#isRecalled = true;
    this.#deps.onClosing(this);
    this.#options.borrower.onRecall();
  }

  readonly onEnd: ProcessBorrower['onEnd'] = (end) => this.#options.borrower.onEnd(end);

  /** Tells the borrower if the cache allocation of its calls has changed. */
  reviewCache(): void {
    const { current } = this.#member;
    if (this.#cache === null || isSameCache(current, this.#cache)) return;
    this.#cache = current;
    this.#options.borrower.onCache(current);
    // The next call may have to wait for a mask.
    if (this.isParked) this.onRecall();
  }

  park(unusedMs: number): void {
    const { process, borrower } = this.#options;
    if (this.#isRecalled || process.uses.call > 1 || !this.#deps.isOnly()) return void this.onRecall();
    this.isIdle = true;
    this.#endWork?.();
    // The time limit of the next call would not run otherwise.
    if (this.#isPaused) borrower.onPause(false);
    this.#isPaused = false;
    this.#unpark = process.park(unusedMs, (frozen) => {
      // The next call's output can arrive before the news of it, and must find its limit renewed.
      this.#deps.processes.beginCall(process);
      borrower.onFrozen(frozen);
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
    idleSlots,
    inputSize,
    ...activity
  }: LoanUse): void {
    const { process, borrower } = this.#options;
    const { processes, runner, health, onLog, onReport } = this.#deps;
    process.addActivity(activity);
    for (const chunk of logs) onLog(chunk);
    if (this.isParked) return;
    for (const failure of failures) this.#serverLog?.link(failure);
    if (sample !== null) runner.addSample(sample, this.terms.sampling?.wantsCpuTime === true);
    health.record(activity.calls, failedCalls, activity.callMs / Math.max(1, activity.calls));
    onReport(this, activity.callMs / Math.max(1, periodMs), idleSlots);
    if (process.resident?.priority?.pausesNeighbours) this.onRecall();
    if (++this.#reports % REPORTS_PER_USE === 0) borrower.onUse(process.uses.call);
    if (activity.calls > 0) processes.beginCall(process);
    if (activity.calls > 0 || inputSize > 0)
      process.resident?.observed?.noteWork(this.#deps.domains.workload, inputSize, true);
  }

  kill(fault: Fault): void {
    this.#options.process.kill(fault);
  }

  close(state: 'usable' | 'unusable', unusedMs = 0): void {
    const { process, release } = this.#options;
    this.#deps.onClosing(this);
    for (const cleanup of this.#cleanups) cleanup();
    this.#endWork?.();
    this.#unpark?.(false);
    if (state === 'unusable') process.retire();
    release();
    process.release('call', unusedMs);
    this.#deps.onReturn();
  }

  /** Resolves when the function's cache class is ready. */
  #beginWork(): Promise<unknown> {
    const { process, borrower } = this.#options;
    const { domains, runner } = this.#deps;
    const { workload } = this.#deps.domains;
    const domain = domains.at(process.workload.domain);
    const vacate = runner.occupy(domain.id);
    const endLog = this.#serverLog?.begin();
    const priority = process.resident?.priority;
    priority?.follow(workload.policy);
    const endPriority = priority?.begin('call');
    process.resident?.observed?.noteWork(workload, undefined, true);
    const unwatch = priority?.watchPauses((isPaused) => {
      this.#isPaused = isPaused;
      borrower.onPause(isPaused);
    });
    const { span, leave, weigh } = domains.enter(domain, process);
    this.weigh = weigh;
    this.#endWork = () => {
      this.#endWork = null;
      if (span instanceof Promise) void span.then((begun) => begun.end());
      else span.end();
      vacate();
      leave();
      endLog?.(null);
      unwatch?.();
      endPriority?.();
    };
    return Promise.resolve(span);
  }
}
