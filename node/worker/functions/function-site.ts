/**
 * A site is one function version on the LLC domains of one node. It queues calls from all routers in one queue, and
 * passes each to a process on the best domain.
 * The file is long because every event affects the same queue: a call, a result, a new budget or dispatch, or a
 * process that starts or ends.
 */
import type { Dispatch } from '../../../protocols/schema/attempt.ts';
import { lastIdleTimeoutMs } from '../../../protocols/schema/function.ts';
import type { CallSample } from '../../../protocols/schema/instance.ts';
import { type Call, type CallResult, notStarted } from '../../../protocols/schema/invocation.ts';
import type { PreloadStatus } from '../../../protocols/schema/preload.ts';
import { CallQueue, type QueuedCall } from '../../lib/call-queue.ts';
import type { Cancel, Clock } from '../../lib/ports.ts';
import type { Topology } from '../../llc/types.ts';
import type { CoRunnerTracker } from '../co-runners.ts';
import { NO_MEMORY } from '../handlers/admission.ts';
import { INSTANCE_STOPPED } from '../handlers/faults.ts';
import type { HandlerProcess } from '../handlers/handler-process.ts';
import { isInterchangeable, type ProcessPool, scalingOf } from '../handlers/process-pool.ts';
import { CallRunner } from './call-runner.ts';
import { type SiteDomain, SiteDomains, type SiteDomainsDependencies } from './site-domains.ts';
import { SiteLoans } from './site-loans.ts';
import { LOADING, preloadStep } from './site-preload.ts';
import { SiteProcesses, type StartFailure } from './site-processes.ts';
import { SiteScaler } from './site-scaler.ts';
import {
  type Borrower,
  type Budget,
  type Excess,
  type Loan,
  NO_BUDGET,
  type ProcessView,
  type Site,
  type SiteListener,
} from './types.ts';

/**
 * The longest wait in the queue. After that the call goes back to its router, which may know of a free process by
 * then.
 */
const MAX_WAIT_MS = 1000;
/** The period of scaling decisions while calls queue. */
const SCALE_MS = 10;
const FIRST_LOAD_SCALE_MS = 250;
/**
 * The minimum idle timeout, so that a process survives the gaps between consecutive calls even if the function sets 0.
 */
const MIN_IDLE_MS = 1000;
/** A process counts as in use for this long after a call. */
const IN_USE_MS = 10_000;

export const NO_INSTANCE = notStarted('no instance of the function is ready');
/** Stands for a domain that this node does not have. */
const NO_DOMAIN = { cpus: [], ways: 0, wayBytes: 0 };
const BUSY = 'all instances of the function are busy';

export interface SiteDependencies extends SiteDomainsDependencies {
  readonly pool: ProcessPool;
  readonly topology: Pick<Topology, 'domains'>;
  readonly coRunners: CoRunnerTracker;
  readonly clock: Clock;
}

interface Waiting extends QueuedCall {
  /** Set if the call was queued again because its process ended without reading it. */
  readonly isRepeated?: true;
  readonly resolve: (result: CallResult) => void;
}

/**
 * The state that exists once the site has received its dispatch, the master's description of how to start the
 * function.
 */
interface Running {
  order: Dispatch;
  readonly domains: SiteDomains;
  readonly processes: SiteProcesses;
  readonly scaler: SiteScaler;
  readonly runner: CallRunner;
  readonly loans: SiteLoans;
}

export class FunctionSite implements Site {
  readonly #listener: SiteListener;
  readonly #deps: SiteDependencies & { readonly onClosed: () => void };
  readonly #domainIds: readonly number[] | undefined;
  readonly #queue = new CallQueue<Waiting>();
  #running: Running | null = null;
  #budget = NO_BUDGET;
  #readyAtMs = 0;
  #needsPreload = false;
  #isShrinking = false;
  #cancelScale: Cancel | null = null;
  #closed: Promise<void> | null = null;

  /** @param domainIds the domains that the site may use; by default, that of its first dispatch */
  constructor(
    listener: SiteListener,
    domainIds: readonly number[] | undefined,
    dependencies: SiteDependencies & { readonly onClosed: () => void },
  ) {
    this.#listener = listener;
    this.#domainIds = domainIds;
    this.#deps = dependencies;
  }

  get order(): Dispatch | null {
    return this.#running?.order ?? null;
  }

  hasDomain(id: number): boolean {
    return this.#running?.domains.all.some((each) => each.id === id) === true;
  }

  get #executing(): number {
    return this.#running?.runner.executing ?? 0;
  }

  get calls(): number {
    return this.#executing + this.#queue.length;
  }

  get capacity(): number {
    const { busy, concurrency } = this.#budget;
    const useful = Math.min(busy, this.#running?.scaler.useful ?? 1) * concurrency;
    // Slots that are lent to a gateway reduce the capacity, but never below one process, because the site can take
    // them back.
    return Math.min(useful, Math.max(concurrency, useful - (this.#running?.loans.slots ?? 0)));
  }

  get processesInUse(): number {
    const sinceMs = this.#deps.clock.monotonicMs() - IN_USE_MS;
    return (this.#running?.processes.all ?? []).filter(
      ({ uses, session, usedAtMs }) => uses.call > 0 || (session.served > 0 && usedAtMs >= sinceMs),
    ).length;
  }

  get excess(): Excess {
    const { processes, busy, concurrency } = this.#budget;
    return {
      processes: (this.#running?.processes.all.length ?? 0) - processes,
      busy: Math.ceil(this.#executing / concurrency) - busy,
    };
  }

  setOrder(order: Dispatch): void {
    if (this.#closed !== null) return;
    const running = this.#running;
    if (running === null) this.#running = this.#open(order);
    else {
      const isOutdated = !isInterchangeable(running.order, order);
      if (isOutdated) running.processes.shrinkTo(0);
      this.#needsPreload ||= isOutdated;
      const hasNewTerms =
        order.timeLimitMs !== running.order.timeLimitMs ||
        order.guaranteedWays !== running.order.guaranteedWays ||
        (order.slowdowns === undefined) !== (running.order.slowdowns === undefined);
      if (hasNewTerms) running.loans.recallAll();
      running.order = order;
      running.domains.update(order);
    }
    this.review();
  }

  setBudget(budget: Budget): void {
    if (this.#closed !== null) return;
    const before = this.#budget;
    this.#budget = budget;
    if (this.#running !== null) this.#running.domains.mostWays = budget.mostWays;
    this.#needsPreload ||= budget.loaded > before.loaded;
    if (budget.processes < before.processes) this.#running?.processes.shrinkTo(budget.processes);
    const { processes, busy } = this.excess;
    this.#isShrinking = processes > 0 || busy > 0;
    const hasNewTerms = budget.concurrency !== before.concurrency || budget.mostWays !== before.mostWays;
    if (busy > 0 || hasNewTerms) this.recallLoans();
    this.#pump();
    this.#loadMinimum();
  }

  call(call: Call): Promise<CallResult> {
    return new Promise((resolve) => {
      const waiting = { call, sinceMs: this.#deps.clock.monotonicMs(), resolve };
      if (this.#queue.offer(waiting)) this.#pump();
      else resolve(notStarted(BUSY));
    });
  }

  async lend(borrower: Borrower): Promise<Loan | null> {
    const loan = this.#running?.loans.request(borrower) ?? null;
    this.#pump();
    return loan;
  }

  recallLoans(): void {
    this.#running?.loans.recallAll();
  }

  preload(count: number, sinceMs: number): PreloadStatus {
    const { processes, loaded } = this.#budget;
    if (this.#running === null || processes === 0) return LOADING;
    const status = preloadStep(this.#running, Math.min(processes, Math.max(1, count, loaded)), sinceMs);
    if (!('problem' in status)) return status;
    this.#listener.onUnfit(status.problem);
    return LOADING;
  }

  processes(): readonly ProcessView[] {
    const running = this.#running;
    return (running?.processes.all ?? []).flatMap((process) => {
      const { createdAtMs, takesWork, state, uses } = process;
      if (running === null || (!takesWork && uses.call === 0)) return [];
      const shown = !takesWork ? 'draining' : state === 'loading' || uses.call > 0 ? 'active' : 'idle';
      const { id: domain, member } = running.domains.at(process.order.domain);
      const [id, sample] = [idOf(process), () => process.resident?.sample() ?? null];
      return { id, domain, state: shown, cache: member.cache, calls: uses.call, createdAtMs, sample };
    });
  }

  stopProcess(id: string): boolean {
    const process = this.#running?.processes.all.find((each) => idOf(each) === id);
    process?.stop(INSTANCE_STOPPED);
    this.#needsPreload ||= process !== undefined;
    return process !== undefined;
  }

  /** Returns how many processes the site could keep busy, by the latest measurements and regardless of its budget. */
  usefulProcesses(): number {
    this.#running?.scaler.review(this.#running.order);
    return this.#running?.scaler.useful ?? 1;
  }

  takeSamples(): CallSample[] {
    return this.#running?.runner.takeSamples() ?? [];
  }

  /** Expires idle processes and reviews the scaling. Call this about once a second. */
  review(): void {
    if (this.#running === null || this.#closed !== null) return;
    const { order, processes, scaler } = this.#running;
    const [scaling, { loaded }] = [scalingOf(order), this.#budget];
    const sinceMs = (idleMs: number): number =>
      this.#deps.clock.monotonicMs() - Math.max(MIN_IDLE_MS, idleMs);
    // The last process may stay longer. It ends with the site's budget if its version is not current.
    processes.expire(sinceMs(scaling.idleTimeoutMs), Math.max(1, loaded));
    processes.expire(sinceMs(lastIdleTimeoutMs(scaling)), loaded);
    // If a durable run took one of the processes that the site must keep loaded, take that process back once it is
    // idle. Otherwise the process would expire in the pool.
    if (processes.all.length < this.#budget.loaded) scaler.adopt(1);
    scaler.review(order);
    this.#pump();
    this.#loadMinimum();
  }

  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async #close(): Promise<void> {
    this.#budget = NO_BUDGET;
    this.#cancelScale?.();
    this.#pump();
    const all = this.#running?.processes.all ?? [];
    for (const process of all) process.stop(INSTANCE_STOPPED);
    await Promise.all(all.map(({ gone }) => gone));
    await this.#running?.domains.close();
    this.#deps.onClosed();
  }

  #open(order: Dispatch): Running {
    const { pool, topology, coRunners, clock } = this.#deps;
    const { onLog, sizeOf } = this.#listener;
    const ids = this.#domainIds ?? [order.domain];
    const listed = ids.map((id) => topology.domains.find((each) => each.id === id) ?? { ...NO_DOMAIN, id });
    const domains = new SiteDomains(order, listed, this.#deps);
    domains.mostWays = this.#budget.mostWays;
    const onChange = this.#onChange.bind(this);
    // The call that showed the need goes first.
    const onSpread = (domain: SiteDomain): void => queueMicrotask(() => scaler.spread(domain, this.#budget));
    const countQueued = (): number => this.#queue.length;
    const processes = new SiteProcesses({ pool, domains, clock, onLog, onChange, onSpread, countQueued });
    const scaler = new SiteScaler({ pool, processes, domains, clock });
    const runner = new CallRunner({ domains, processes, coRunners, onLog, sizeOf, clock });
    const onReturn = (): void => {
      this.#pump();
      this.#noteShrunk();
    };
    const loans = new SiteLoans({ domains, processes, runner, onLog, onReturn, clock });
    return { order, domains, processes, scaler, runner, loans };
  }

  #onChange(event: 'ready' | 'lost' | 'crashed' | StartFailure): void {
    if (this.#running === null || this.#closed !== null) return;
    const { processes, scaler } = this.#running;
    if (event === 'ready') {
      this.#readyAtMs = this.#deps.clock.monotonicMs();
      scaler.forgetWaits();
      this.#cancelScale?.();
      this.#cancelScale = null;
    } else if (event === 'crashed') this.#needsPreload ||= processes.restarts.isEager;
    else if (typeof event === 'object' && !processes.all.some(({ takesWork }) => takesWork))
      this.#failStart(event);
    this.#pump();
    this.#loadMinimum();
    this.#noteShrunk();
  }

  #failStart(failure: StartFailure): void {
    if ('problem' in failure) this.#listener.onUnfit(failure.problem);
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

  #loadMinimum(): void {
    if (this.#needsPreload && this.#running !== null)
      this.#needsPreload = !this.#running.scaler.preload(this.#budget.loaded);
  }

  #noteShrunk(): void {
    if (this.#isShrinking && this.#closed === null) this.#listener.onShrunk();
  }

  #pump(): void {
    const { busy, concurrency } = this.#budget;
    if (busy === 0) for (const { resolve } of this.#queue.takeAll()) resolve(NO_INSTANCE);
    const running = this.#running;
    while (running !== null) {
      running.loans.grant(
        running.order,
        this.#budget,
        this.#queue.first?.sinceMs ?? Number.POSITIVE_INFINITY,
      );
      if (this.#queue.length === 0 || this.#executing >= busy * concurrency) break;
      const process = running.processes.choose(concurrency);
      const waiting = process && this.#queue.take();
      if (!waiting) break;
      void this.#execute(running, process, waiting);
    }
    const waitingSinceMs = this.#queue.first?.sinceMs;
    if ((waitingSinceMs ?? running?.loans.waitingSinceMs) === undefined) return;
    if (running !== null && waitingSinceMs !== undefined) {
      const waitedMs = this.#deps.clock.monotonicMs() - waitingSinceMs;
      if (waitedMs >= SCALE_MS || this.#executing <= running.loans.slots)
        running.loans.recallFor(this.#queue.length, waitedMs);
    }
    // Under a steady backlog, scaling runs on a timer. If no call is executing, scale at once.
    if (this.#cancelScale === null || this.#executing === 0) this.#scale();
  }

  #scale(): void {
    const { clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    const sinceMs = this.#queue.first?.sinceMs ?? this.#running?.loans.waitingSinceMs;
    this.#cancelScale?.();
    this.#cancelScale = null;
    if (sinceMs === undefined) return;
    // While only the first process loads there is nothing to decide, and hundreds of sites may be in that state.
    const { ready = 0, loading = 0 } = this.#running?.processes.count() ?? {};
    this.#cancelScale = clock.after(ready === 0 && loading > 0 ? FIRST_LOAD_SCALE_MS : SCALE_MS, () => {
      this.#cancelScale = null;
      this.#pump();
    });
    if (this.#running !== null) {
      const { order, processes, scaler } = this.#running;
      const { initFault } = processes.restarts;
      const hasNone = processes.all.length === 0;
      if (hasNone && initFault !== null && processes.restarts.delayMs(nowMs) > 0)
        this.#failStart({ fault: initFault, output: new Uint8Array() });
      else
        scaler.grow(
          order,
          this.#budget,
          Math.max(1, this.#queue.length),
          nowMs - Math.max(sinceMs, this.#readyAtMs),
        );
    }
    if (nowMs - sinceMs >= MAX_WAIT_MS) this.#returnOverdue(nowMs);
  }

  #returnOverdue(nowMs: number): void {
    const { ready = 0, loading = 0 } = this.#running?.processes.count() ?? {};
    const isStuck = this.#running?.processes.all.length === 0 && this.#running.scaler.isShortOfMemory;
    if (isStuck) this.#failStart({ problem: NO_MEMORY });
    const result: CallResult =
      ready + loading + this.#executing === 0
        ? NO_INSTANCE
        : {
            type: 'not-started',
            message: BUSY,
            waitedFor: ready + this.#executing === 0 ? 'start' : 'process',
          };
    for (const { resolve, sinceMs } of this.#queue.takeAll((each) => nowMs - each.sinceMs >= MAX_WAIT_MS)) {
      // The call comes back as a new one, so its wait must count now.
      this.#running?.scaler.noteWait(nowMs - Math.max(sinceMs, this.#readyAtMs));
      resolve(result);
    }
  }

  async #execute(
    { order, scaler, runner }: Running,
    process: HandlerProcess,
    waiting: Waiting,
  ): Promise<void> {
    scaler.noteWait(this.#deps.clock.monotonicMs() - Math.max(waiting.sinceMs, this.#readyAtMs));
    const result = await runner.run(waiting, process, order, this.#budget);
    // If the process died before it read the call, retry the call once instead of failing it.
    if (result.type === 'not-started' && process.state === 'ended' && !waiting.isRepeated)
      this.#queue.putBack({ ...waiting, isRepeated: true });
    else waiting.resolve(result);
    this.#pump();
    this.#noteShrunk();
  }
}

const idOf = ({ order }: HandlerProcess): string => order.runId.replace(/^resident/, '');
