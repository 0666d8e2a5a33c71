/**
 * The queue of a site, shared by the calls of all routers. It passes each call to a process on the best domain, scales
 * up while calls wait, and returns calls that have waited too long.
 */

import {
  type CallResult,
  NO_INSTANCE,
  type NotStarted,
  notStarted,
} from '../../../protocols/schema/invocation.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import { NO_MEMORY } from '../../worker/handlers/admission.ts';
import type { HandlerProcess } from '../../worker/handlers/handler-process.ts';
import type { Workload } from '../../worker/workload.ts';
import { CallQueue, type QueuedCall, type Target } from '../queue/call-queue.ts';
import type { CallRunner } from './call-runner.ts';
import { isReachable, kindOf } from './loan-access.ts';
import type { SiteDomains } from './site-domains.ts';
import type { SiteHealth } from './site-health.ts';
import { LOAN_WAIT_MS, type SiteLoans } from './site-loans.ts';
import type { SiteProcesses, StartFailure } from './site-processes.ts';
import type { SiteScaler } from './site-scaler.ts';
import type { Budget, RoutedCall } from './types.ts';

/**
 * The longest wait in the queue. After that the call goes back to its router, which may know of a free process by
 * then.
 */
const MAX_WAIT_MS = 1000;
/** The period of scaling decisions while calls queue. */
const SCALE_MS = 10;
const FIRST_LOAD_SCALE_MS = 250;

const BUSY = notStarted('all instances of the function are busy');
/** The router drops a call whose client has gone, and does not hold its return against this node. */
const RETURN: Target<NotStarted, RoutedCall> = { execute: async () => ({ ...BUSY, waitedFor: 'process' }) };

/**
 * The state that exists once the site has received its workload, which describes how to start the
 * function.
 */
export interface Running {
  workload: Workload;
  readonly domains: SiteDomains;
  readonly processes: SiteProcesses;
  readonly scaler: SiteScaler;
  readonly runner: CallRunner;
  readonly loans: SiteLoans;
}

/** The site changes this state, and its queue reads it. */
export interface SiteState {
  running: Running | null;
  budget: Budget;
}

/** The parts of a running site that its queue uses. */
interface Parts {
  readonly workload: Workload;
  readonly processes: Pick<SiteProcesses, 'all' | 'restarts' | 'count' | 'choose' | 'parkedSlots'>;
  readonly scaler: Pick<SiteScaler, 'isShortOfMemory' | 'grow' | 'noteWait' | 'forgetWaits'>;
  readonly runner: Pick<CallRunner, 'executing' | 'run'>;
  readonly loans: Pick<SiteLoans, 'slots' | 'waitingSinceMs' | 'grant' | 'recallFor'>;
}

type SiteView = { readonly running: Parts | null; readonly budget: Budget };

interface SiteQueueDependencies {
  readonly clock: Clock;
  /** Reports that this node cannot start the function. */
  readonly onUnfit: (problem: string) => void;
  readonly health: Pick<SiteHealth, 'record' | 'isEjectedFor'>;
  readonly onCallEnd: () => void;
}

export class SiteQueue {
  readonly #site: SiteView;
  readonly #deps: SiteQueueDependencies;
  readonly #queue: CallQueue<NotStarted, RoutedCall>;
  #readyAtMs = 0;
  #cancelScale: Cancel | null = null;

  constructor(site: SiteView, dependencies: SiteQueueDependencies) {
    this.#site = site;
    this.#deps = dependencies;
    this.#queue = new CallQueue({
      acquire: (call) => this.#acquire(call),
      onEnd: () => {
        this.pump();
        dependencies.onCallEnd();
      },
      refusalFor: () => BUSY,
      clock: dependencies.clock,
    });
  }

  get executing(): number {
    return this.#site.running?.runner.executing ?? 0;
  }

  get length(): number {
    return this.#queue.length;
  }

  call(call: RoutedCall): Promise<CallResult> {
    const result = this.#queue.submit(call);
    this.pump();
    return result;
  }

  /** Restarts the measurement of waits, because a new process has become ready. */
  noteReady(): void {
    this.#readyAtMs = this.#deps.clock.monotonicMs();
    this.#site.running?.scaler.forgetWaits();
    this.cancelScaling();
  }

  /** Cancels the next scaling decision. `pump` makes one at once if calls still wait. */
  cancelScaling(): void {
    this.#cancelScale?.();
    this.#cancelScale = null;
  }

  /** Ends all queued calls, because no process could start. They get the function's error only if it fails elsewhere too. */
  async failStart(failure: StartFailure): Promise<void> {
    if ('problem' in failure) {
      this.#deps.onUnfit(failure.problem);
      return this.#queue.refuse(() => notStarted(failure.problem));
    }
    const { fault, output } = failure;
    const isEjected = await this.#deps.health.isEjectedFor(fault);
    if (this.#site.running?.processes.restarts.initFault === null) return;
    this.#queue.refuse(({ call }) =>
      isEjected
        ? notStarted(`its handler failed to load on one node (${fault.error.type})`)
        : { type: 'error', ...fault, durationMs: 0, ...(call.wantsLogTail && { logTail: output }) },
    );
  }

  /** Starts as many queued calls and loans as the budget allows, and scales up for the others. */
  pump(): void {
    if (this.#site.budget.busy === 0) this.#queue.refuse(() => NO_INSTANCE);
    const running = this.#site.running;
    this.#queue.dispatch();
    if (this.#queue.length === 0) this.#grantLoans();
    const waitingSinceMs = this.#queue.sinceMs;
    if ((waitingSinceMs ?? running?.loans.waitingSinceMs) === undefined) return;
    if (running !== null && waitingSinceMs !== undefined) {
      const waitedMs = this.#deps.clock.monotonicMs() - waitingSinceMs;
      if (waitedMs >= SCALE_MS || this.executing <= running.loans.slots)
        running.loans.recallFor(this.#queue.length, waitedMs);
    }
    // Under a steady backlog, scaling runs on a timer. If no call is executing, scale at once.
    if (this.#cancelScale === null || this.executing === 0) this.#scale();
  }

  /** Serves the requests for loans that are older than all queued calls. */
  #grantLoans(): void {
    const { running, budget } = this.#site;
    running?.loans.grant(budget, this.#queue.sinceMs ?? Number.POSITIVE_INFINITY);
  }

  #acquire(call: RoutedCall): Target<NotStarted, RoutedCall> | null {
    const { running, budget } = this.#site;
    if (call.holder?.isAbandoned) return RETURN;
    this.#grantLoans();
    if (running === null || this.executing >= budget.busy * budget.concurrency) return null;
    const isOwn = (each: HandlerProcess): boolean =>
      isReachable(each, kindOf(call), call.holder?.gateway ?? null);
    const process =
      running.processes.choose(budget.concurrency, isOwn) ?? running.processes.choose(budget.concurrency);
    return process && { execute: (queued) => this.#execute(running, process, queued) };
  }

  #scale(): void {
    const { clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    const sinceMs = this.#queue.sinceMs ?? this.#site.running?.loans.waitingSinceMs;
    this.cancelScaling();
    if (sinceMs === undefined) return;
    // While only the first process loads there is nothing to decide, and hundreds of sites may be in that state.
    const { ready = 0, loading = 0 } = this.#site.running?.processes.count() ?? {};
    this.#cancelScale = clock.after(ready === 0 && loading > 0 ? FIRST_LOAD_SCALE_MS : SCALE_MS, () => {
      this.#cancelScale = null;
      this.pump();
    });
    if (this.#site.running !== null) {
      const { workload, processes, scaler } = this.#site.running;
      const { initFault } = processes.restarts;
      const hasNone = processes.all.length === 0;
      if (hasNone && initFault !== null && processes.restarts.delayMs(nowMs) > 0)
        void this.failStart({ fault: initFault, output: new Uint8Array() });
      // A parked slot is on its way back.
      else if (this.#queue.length > 1 || processes.parkedSlots === 0 || nowMs - sinceMs >= LOAN_WAIT_MS)
        scaler.grow(
          workload,
          this.#site.budget,
          Math.max(1, this.#queue.length),
          nowMs - Math.max(sinceMs, this.#readyAtMs),
        );
    }
    if (nowMs - sinceMs >= MAX_WAIT_MS) this.#returnOverdue(nowMs);
  }

  #returnOverdue(nowMs: number): void {
    const { ready = 0, loading = 0 } = this.#site.running?.processes.count() ?? {};
    const isStuck =
      this.#site.running?.processes.all.length === 0 && this.#site.running.scaler.isShortOfMemory;
    if (isStuck) void this.failStart({ problem: NO_MEMORY });
    const result: NotStarted =
      ready + loading + this.executing === 0
        ? NO_INSTANCE
        : { ...BUSY, waitedFor: ready + this.executing === 0 ? 'start' : 'process' };
    this.#queue.refuse(({ sinceMs }) => {
      if (nowMs - sinceMs < MAX_WAIT_MS) return null;
      // The router resends the call as a new one, so record its wait so far for the scaler now.
      this.#site.running?.scaler.noteWait(nowMs - Math.max(sinceMs, this.#readyAtMs));
      return result;
    });
  }

  async #execute(
    parts: Parts,
    process: HandlerProcess,
    queued: QueuedCall<RoutedCall>,
  ): Promise<CallResult | null> {
    const { workload, scaler, runner } = parts;
    scaler.noteWait(this.#deps.clock.monotonicMs() - Math.max(queued.sinceMs, this.#readyAtMs));
    const isPassedOn = !isReachable(process, kindOf(queued.call), queued.call.holder?.gateway ?? null);
    const result = await runner.run(queued, process, workload, this.#site.budget);
    if (isPassedOn) return result;
    if (result.type === 'error' || (result.type === 'value' && !result.isNeutral))
      this.#deps.health.record(1, Number(result.type === 'error'), result.durationMs);
    // If the process died before it read the call, retry the call once instead of failing it.
    return result.type === 'not-started' && process.state === 'ended' && queued.returns === 0 ? null : result;
  }
}
