/**
 * The queue of a site, shared by the calls of all routers. It passes each call to a process on the best domain, scales
 * up while calls wait, and returns calls that have waited too long.
 */
import type { Dispatch } from '../../../protocols/schema/attempt.ts';
import { type Call, type CallResult, notStarted } from '../../../protocols/schema/invocation.ts';
import { CallQueue, type QueuedCall } from '../../base/lib/call-queue.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import { NO_MEMORY } from '../../worker/handlers/admission.ts';
import type { HandlerProcess } from '../../worker/handlers/handler-process.ts';
import type { CallRunner } from './call-runner.ts';
import type { SiteDomains } from './site-domains.ts';
import type { SiteLoans } from './site-loans.ts';
import type { SiteProcesses, StartFailure } from './site-processes.ts';
import type { SiteScaler } from './site-scaler.ts';
import type { Budget } from './types.ts';

/**
 * The longest wait in the queue. After that the call goes back to its router, which may know of a free process by
 * then.
 */
const MAX_WAIT_MS = 1000;
/** The period of scaling decisions while calls queue. */
const SCALE_MS = 10;
const FIRST_LOAD_SCALE_MS = 250;

export const NO_INSTANCE = notStarted('no instance of the function is ready');
const BUSY = 'all instances of the function are busy';

interface Waiting extends QueuedCall {
  /** Set if the call was queued again because its process ended without reading it. */
  readonly isRepeated?: true;
  readonly resolve: (result: CallResult) => void;
}

/**
 * The state that exists once the site has received its dispatch, the master's description of how to start the
 * function.
 */
export interface Running {
  order: Dispatch;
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
  readonly order: Dispatch;
  readonly processes: Pick<SiteProcesses, 'all' | 'restarts' | 'count' | 'choose'>;
  readonly scaler: Pick<SiteScaler, 'isShortOfMemory' | 'grow' | 'noteWait' | 'forgetWaits'>;
  readonly runner: Pick<CallRunner, 'executing' | 'run'>;
  readonly loans: Pick<SiteLoans, 'slots' | 'waitingSinceMs' | 'grant' | 'recallFor'>;
}

type SiteView = { readonly running: Parts | null; readonly budget: Budget };

interface SiteQueueDependencies {
  readonly clock: Clock;
  /** Reports that this node cannot start the function. */
  readonly onUnfit: (problem: string) => void;
  readonly onCallEnd: () => void;
}

export class SiteQueue {
  readonly #site: SiteView;
  readonly #deps: SiteQueueDependencies;
  readonly #queue = new CallQueue<Waiting>();
  #readyAtMs = 0;
  #cancelScale: Cancel | null = null;

  constructor(site: SiteView, dependencies: SiteQueueDependencies) {
    this.#site = site;
    this.#deps = dependencies;
  }

  get executing(): number {
    return this.#site.running?.runner.executing ?? 0;
  }

  get length(): number {
    return this.#queue.length;
  }

  call(call: Call): Promise<CallResult> {
    return new Promise((resolve) => {
      const waiting = { call, sinceMs: this.#deps.clock.monotonicMs(), resolve };
      if (this.#queue.offer(waiting)) this.pump();
      else resolve(notStarted(BUSY));
    });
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

  /** Ends all queued calls, because no process could start. */
  failStart(failure: StartFailure): void {
    if ('problem' in failure) this.#deps.onUnfit(failure.problem);
    for (const { call, resolve } of this.#queue.takeAll())
      resolve(
        'problem' in failure
          ? notStarted(failure.problem)
          : {
              type: 'error',
              ...failure.fault,
              durationMs: 0,
              ...(call.wantsLogTail && { logTail: failure.output }),
            },
      );
  }

  /** Starts as many queued calls and loans as the budget allows, and scales up for the others. */
  pump(): void {
    const { busy, concurrency } = this.#site.budget;
    if (busy === 0) for (const { resolve } of this.#queue.takeAll()) resolve(NO_INSTANCE);
    const running = this.#site.running;
    while (running !== null) {
      running.loans.grant(
        running.order,
        this.#site.budget,
        this.#queue.first?.sinceMs ?? Number.POSITIVE_INFINITY,
      );
      if (this.#queue.length === 0 || this.executing >= busy * concurrency) break;
      const process = running.processes.choose(concurrency);
      const waiting = process && this.#queue.take();
      if (!waiting) break;
      void this.#execute(running, process, waiting);
    }
    const waitingSinceMs = this.#queue.first?.sinceMs;
    if ((waitingSinceMs ?? running?.loans.waitingSinceMs) === undefined) return;
    if (running !== null && waitingSinceMs !== undefined) {
      const waitedMs = this.#deps.clock.monotonicMs() - waitingSinceMs;
      if (waitedMs >= SCALE_MS || this.executing <= running.loans.slots)
        running.loans.recallFor(this.#queue.length, waitedMs);
    }
    // Under a steady backlog, scaling runs on a timer. If no call is executing, scale at once.
    if (this.#cancelScale === null || this.executing === 0) this.#scale();
  }

  #scale(): void {
    const { clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    const sinceMs = this.#queue.first?.sinceMs ?? this.#site.running?.loans.waitingSinceMs;
    this.cancelScaling();
    if (sinceMs === undefined) return;
    // While only the first process loads there is nothing to decide, and hundreds of sites may be in that state.
    const { ready = 0, loading = 0 } = this.#site.running?.processes.count() ?? {};
    this.#cancelScale = clock.after(ready === 0 && loading > 0 ? FIRST_LOAD_SCALE_MS : SCALE_MS, () => {
      this.#cancelScale = null;
      this.pump();
    });
    if (this.#site.running !== null) {
      const { order, processes, scaler } = this.#site.running;
      const { initFault } = processes.restarts;
      const hasNone = processes.all.length === 0;
      if (hasNone && initFault !== null && processes.restarts.delayMs(nowMs) > 0)
        this.failStart({ fault: initFault, output: new Uint8Array() });
      else
        scaler.grow(
          order,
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
    if (isStuck) this.failStart({ problem: NO_MEMORY });
    const result: CallResult =
      ready + loading + this.executing === 0
        ? NO_INSTANCE
        : {
            type: 'not-started',
            message: BUSY,
            waitedFor: ready + this.executing === 0 ? 'start' : 'process',
          };
    for (const { resolve, sinceMs } of this.#queue.takeAll((each) => nowMs - each.sinceMs >= MAX_WAIT_MS)) {
      // The call comes back as a new one, so its wait must count now.
      this.#site.running?.scaler.noteWait(nowMs - Math.max(sinceMs, this.#readyAtMs));
      resolve(result);
    }
  }

  async #execute({ order, scaler, runner }: Parts, process: HandlerProcess, waiting: Waiting): Promise<void> {
    scaler.noteWait(this.#deps.clock.monotonicMs() - Math.max(waiting.sinceMs, this.#readyAtMs));
    const result = await runner.run(waiting, process, order, this.#site.budget);
    // If the process died before it read the call, retry the call once instead of failing it.
    if (result.type === 'not-started' && process.state === 'ended' && !waiting.isRepeated)
      this.#queue.putBack({ ...waiting, isRepeated: true });
    else waiting.resolve(result);
    this.pump();
    this.#deps.onCallEnd();
  }
}
