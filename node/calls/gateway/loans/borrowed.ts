/**
 * The call slots that a gateway has on one process. Each is a loan. Most are standing loans, on which the gateway
 * executes any call of the function: it counts those calls, measures a sample of them, and reports this. They are
 * interchangeable, so a recalled slot goes back as soon as any is free, and a long call pins only one. The other loans
 * are each granted for one call, which the daemon counts. Without calls, the last standing loan is parked.
 *
 * The daemon still owns the process, so the daemon kills the process and reports its exit.
 */

import assert from 'node:assert/strict';
import type {
  Call,
  CallResult,
  ExecutedCall,
  FailedCall,
  FinishedCache,
} from '../../../../protocols/schema/invocation.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import { Deadlines } from '../../../base/lib/deadlines.ts';
import { PausedTime } from '../../../base/lib/paused-time.ts';
import { type Cancel, type Clock, systemMs } from '../../../base/lib/ports.ts';
import type { MeteredPace } from '../../../base/lib/turns.ts';
import { mayHaveSize } from '../../../code/runtimes/event-size.ts';
import { isSameCache, least, withSharers } from '../../../llc/classes/member.ts';
import { instanceIdOf, residentName } from '../../../worker/process/instance-apis.ts';
import type { Frozen } from '../../../worker/process/process-port.ts';
import { errorChunk } from '../../host/call-log.ts';
import type { CallContext } from '../../host/direct-call.ts';
import type { CallSampler } from '../../host/sampling/call-sampler.ts';
import type { ProcessReading } from '../../host/sampling/measurement.ts';
import { Measurement } from '../../host/sampling/measurement.ts';
import type { HeldResult, LoanEnd, LoanTerms, LogChunk } from '../../host/types.ts';
import type { Origins } from '../instances/origins.ts';
import { sampleSizeAside } from '../sample-size.ts';
import { LoanTally } from './loan-tally.ts';
import type { LoanEvent, Order, ToLender } from './messages.ts';
import type { LoanPorts } from './ports.ts';

/** A process that logs more characters than this between two reports loses its standing loans, which slows it down. */
export const MAX_LOG_CHARS = 1024 ** 2;
/** The gateway keeps as many slots as it has needed at once in this time. */
export const DEMAND_MS = 1000;
const MAX_UNSENT_BATCHES = 16;
const NO_OUTPUT = new Uint8Array();

export interface GatewayParts {
  readonly ports: LoanPorts;
  readonly send: (message: ToLender) => void;
  /** Returns the number of message batches that the daemon has not read yet. */
  readonly unsentBatches: () => number;
  readonly origins?: Pick<Origins, 'begin'>;
  readonly clock: Clock;
}

export interface BorrowedDependencies extends GatewayParts {
  readonly task: Task;
  /** Returns a new pace on the account of the function. */
  readonly newPace: () => MeteredPace;
  readonly onReturned: (loan: number) => void;
  readonly reviewSoon: () => void;
  /** For the pipes of a web server, returns the slots that this gateway has for that process's HTTP requests. */
  readonly requestSlots?: () => { readonly loans: number; readonly calls: number } | undefined;
  /** Asks the daemon whether the process of a loan has been stopped. */
  readonly check: (loan: number) => Promise<boolean>;
  readonly sampler: CallSampler;
}

/** One cache allocation in a list that leads to the present, so that a call can find those that it has had. */
interface CachePeriod {
  readonly cache: FinishedCache;
  next: CachePeriod | null;
}

function leastSince({ cache, next }: CachePeriod): FinishedCache {
  if (next === null) return cache;
  let { sharers = 0, ...had } = cache;
  for (let period: CachePeriod | null = next; period !== null; period = period.next) {
    const { sharers: others = 0, ...later } = period.cache;
    had = least(had, later);
    sharers = Math.max(sharers, others);
  }
  return withSharers(had, sharers);
}

export abstract class Borrowed {
  usedAtMs: number;
  /** Each is called when the process loses standing loans for any reason other than a lack of calls. */
  readonly onChange = new Set<() => void>();
  protected terms: LoanTerms;
  protected readonly deps: BorrowedDependencies;
  protected readonly tally: LoanTally;
  protected state: 'usable' | 'unusable' = 'usable';
  protected ended: LoanEnd | null = null;
  /** The slots of the process that the daemon and other gateways use. */
  protected otherCalls = 0;
  readonly #pauses: PausedTime;
  readonly #deadlines: Deadlines;
  readonly #callClock: CallContext['clock'];
  /** The standing loans that may take calls, and those that wait for a call to end. Both have the oldest first. */
  readonly #open: number[] = [];
  readonly #due: number[] = [];
  readonly #granted = new Set<number>();
  /** The number of calls on standing loans. */
  #pending = 0;
  /** The most of those since the last review, and between the recent reviews before that. */
  #peak = 0;
  #peaks: { readonly calls: number; readonly untilMs: number }[] = [];
  #cache: CachePeriod;
  #parked: { readonly loan: number; readonly frozen?: Frozen } | null = null;

  constructor(terms: LoanTerms, dependencies: BorrowedDependencies) {
    this.terms = terms;
    this.#pauses = new PausedTime(dependencies.clock);
    this.#deadlines = new Deadlines(dependencies.clock);
    this.#callClock = {
      after: this.#deadlines.after,
      monotonicMs: () => dependencies.clock.monotonicMs(),
      nowMs: () => dependencies.clock.nowMs(),
      systemMs: () => systemMs(dependencies.clock),
    };
    this.deps = dependencies;
    this.usedAtMs = dependencies.clock.monotonicMs();
    this.tally = new LoanTally(this.usedAtMs);
    this.#cache = { cache: terms.cache, next: null };
  }

  /** @param context has the pace that `paceOfCall` has returned */
  protected abstract start(call: Call, context: CallContext): Promise<CallResult>;
  /** Returns the pace at which the response of the next call is read. */
  protected abstract paceOfCall(): MeteredPace;
  /** Called before loans are returned. @param isLast whether none will remain */
  protected abstract shrink(isLast: boolean): void;

  /** The number of standing loans that may take calls. */
  get slots(): number {
    return this.#open.length;
  }

  get freeSlots(): number {
    return this.#open.length - this.#pending;
  }

  get isReturned(): boolean {
    return this.loans === 0;
  }

  get loans(): number {
    return this.#open.length + this.#due.length + this.#granted.size;
  }

  get isParked(): boolean {
    return this.#parked !== null;
  }

  get isUsable(): boolean {
    return this.state === 'usable';
  }

  get idleMs(): number {
    return this.terms.idleMs;
  }

  get end(): LoanEnd['end'] {
    return this.ended?.end ?? null;
  }

  get calls(): number {
    return this.#pending + this.#granted.size;
  }

  /** The loan under which the process reports. Only a standing loan can report calls. */
  protected get loan(): number {
    return this.#open[0] ?? this.#due[0] ?? this.#granted.values().next().value ?? 0;
  }

  /** Adds a standing loan. */
  add(loan: number, terms: LoanTerms): void {
    if (this.#open.length + this.#due.length === 0) this.usedAtMs = this.deps.clock.monotonicMs();
    this.terms = terms;
    this.#setCache(terms.cache);
    (this.state === 'usable' ? this.#open : this.#due).push(loan);
  }

  /** Executes a call on a standing loan. Resolves with null if the process has certainly not seen the call. */
  async execute(call: Call, queuedAtMs: number): Promise<ExecutedCall | null> {
    const { clock } = this.deps;
    const { timeLimitMs, limitsInactivity } = this.terms;
    assert(this.freeSlots > 0, 'a call needs a free slot');
    this.#wake();
    this.tally.account(this.#pending++, clock.monotonicMs());
    this.#peak = Math.max(this.#peak, this.#pending);
    const isWarm = this.tally.totalCallMs > 0;
    const measurement = this.#measure();
    const onHead = measurement ? () => measurement.noteHead() : undefined;
    const running = this.#run(call, { timeLimitMs, limitsInactivity, onHead, initOutput: NO_OUTPUT });
    const endSize = mayHaveSize(this.deps.task, call.event)
      ? this.tally.addSize((await sampleSizeAside(this.deps.task, call.event, this.deps.newPace())) ?? 0)
      : null;
    const { result, handlerMs } = await running;
    endSize?.();
    const executed = result.type === 'not-started' ? null : result;
    if (executed?.type === 'error') this.onError(call.requestId, executed, queuedAtMs);
    if (executed !== null && measurement !== null) {
      const cpuMs = measurement.stop();
      if (executed.type === 'value' && executed.cache && isWarm)
        void this.#addSample(call.event, cpuMs, executed.cache);
      Object.assign(executed, { timing: measurement.timing(handlerMs) });
    }
    if (executed !== null) this.tally.addCall(executed);
    this.usedAtMs = clock.monotonicMs();
    this.tally.account(this.#pending--, this.usedAtMs);
    this.#settle();
    return executed;
  }

  /** Executes the one call of a granted loan, and returns the loan. */
  async executeGranted(
    loan: number,
    call: Call,
    { terms, grant }: Granted,
    onHead: () => void,
  ): Promise<HeldResult> {
    const { traceparent, initOutput, coldStartMs, isSampled } = grant;
    this.#granted.add(loan);
    this.#setCache(terms.cache);
    const held = await this.#run(traceparent === undefined ? call : { ...call, traceparent }, {
      timeLimitMs: terms.timeLimitMs,
      limitsInactivity: terms.limitsInactivity,
      isCold: coldStartMs !== null,
      onHead: isSampled ? onHead : undefined,
      initOutput,
    });
    if (coldStartMs !== null && held.result.type !== 'not-started')
      Object.assign(held.result, { coldStartMs });
    this.shrink(this.loans === 1);
    this.report();
    this.#granted.delete(loan);
    this.#giveBack(loan);
    return held;
  }

  receive(event: LoanEvent): void {
    if (event.type === 'paused') this.#pauses.record(event.isPaused);
    else if (event.type === 'frozen') this.#parked &&= { ...this.#parked, frozen: event.frozen };
    else if (event.type === 'cache') this.#setCache(event.cache);
    else if (event.type === 'use')
      this.otherCalls = Math.max(0, event.uses - this.loans - (this.deps.requestSlots?.()?.loans ?? 0));
    else if (event.type === 'ended') {
      this.ended = event.end;
      this.retire();
    } else if (this.#open.includes(event.loan)) {
      this.#due.push(...this.#open.splice(this.#open.indexOf(event.loan), 1));
      for (const listener of this.onChange) listener();
      this.#settle();
    }
  }

  /**
   * Reports, and returns what is no longer needed. Call this regularly until the process is returned.
   * @param periodMs the time between reports
   */
  review(nowMs: number, periodMs: number): void {
    if (this.isParked) return void this.report();
    this.tally.account(this.#pending, nowMs);
    if (this.tally.isDue(nowMs, periodMs)) this.report();
    const isIdle = this.#pending === 0 && nowMs - this.usedAtMs >= this.idleMs;
    this.#peaks = this.#peaks.filter(({ untilMs }) => untilMs > nowMs - DEMAND_MS);
    this.#peaks.push({ calls: this.#peak, untilMs: nowMs });
    this.#peak = this.#pending;
    if (this.slots > 0 && this.deps.unsentBatches() > MAX_UNSENT_BATCHES) this.recall();
    else
      this.#due.push(
        ...this.#open.splice(
          isIdle
            ? Number(this.terms.mayPark === true)
            : Math.max(1, ...this.#peaks.map(({ calls }) => calls)),
        ),
      );
    this.#settle();
    if (isIdle && this.slots > 0) this.#park(nowMs);
  }

  /** Parks a loan that was borrowed for later calls, unless one has come. A durable run can take only a parked process. */
  parkSpare(): void {
    if (this.terms.mayPark && this.slots === 1 && this.calls === 0 && !this.isParked)
      this.#park(this.deps.clock.monotonicMs());
  }

  /** Sends the activity and the logs so far, if there are any. */
  report(): void {
    this.tally.account(this.#pending, this.deps.clock.monotonicMs());
    if (this.tally.isEmpty) return;
    const use = { ...this.tally.take(), idleSlots: Math.max(0, this.freeSlots) };
    this.deps.send({ type: 'report', loan: this.loan, use });
  }

  retire(): void {
    this.state = 'unusable';
    this.recall();
  }

  /** Returns all standing loans once their calls have finished. */
  recall(): void {
    this.#due.push(...this.#open.splice(0));
    for (const listener of this.onChange) listener();
    // This method may run during a read of the pipes, and the pipes must not be closed mid-read.
    queueMicrotask(() => this.#settle());
  }

  protected onError(requestId: string, { error }: FailedCall, _queuedAtMs: number): void {
    this.onLog(errorChunk(requestId, error));
  }

  protected readonly onLog = (chunk: LogChunk): void => {
    if (this.tally.addLog(chunk) > MAX_LOG_CHARS && this.slots > 0) this.recall();
    if (this.isParked) this.deps.reviewSoon();
  };

  #park(nowMs: number): void {
    const { loan } = this;
    this.report();
    this.#parked = { loan };
    this.#deadlines.rest();
    this.deps.send({ type: 'parked', loan, unusedMs: nowMs - this.usedAtMs });
  }

  /** The daemon thaws the process too, so a freeze that is still in progress only delays the call. */
  #wake(): void {
    if (this.#parked === null) return;
    const { loan, frozen } = this.#parked;
    this.#parked = null;
    if (frozen !== undefined) this.deps.ports.thaw(frozen);
    // The pause must not count in the next report's period.
    this.report();
    this.tally.take();
    this.deps.send({ type: 'woken', loan });
  }

  async #run(
    call: Call,
    given: Omit<CallContext, 'clock' | 'pauses' | 'onLog' | 'pace'>,
  ): Promise<HeldResult> {
    const { clock } = this.deps;
    const period = this.#cache;
    const pace = this.paceOfCall();
    const startedAtMs = clock.monotonicMs() - pace.waitedMs;
    let handlerMs: number | undefined;
    const elapsedMs = (): number => Math.max(0, clock.monotonicMs() - pace.waitedMs - startedAtMs);
    const onHead =
      given.onHead &&
      ((): void => {
        handlerMs ??= elapsedMs();
        given.onHead?.();
      });
    const { timeLimitMs, limitsInactivity, isCold, initOutput } = given;
    const context = {
      clock: this.#callClock,
      timeLimitMs,
      limitsInactivity,
      isCold,
      pauses: this.#pauses,
      onLog: this.onLog,
      onHead,
      initOutput,
      pace,
    };
    const endOrigin = this.deps.task.settings?.calls && this.#noteOrigin(call);
    const result = await this.start(call, context);
    endOrigin?.();
    if (result.type === 'not-started') return { result, handlerMs: 0 };
    (result as { cache?: FinishedCache }).cache = leastSince(period);
    return { result, handlerMs: Math.min(result.durationMs, handlerMs ?? elapsedMs()) };
  }

  #noteOrigin({ requestId: id, traceparent, callers }: Call): Cancel | undefined {
    return this.deps.origins?.begin(instanceIdOf(residentName(this.terms.process)), {
      id,
      traceparent,
      callers,
    });
  }

  async #addSample(event: Uint8Array, cpuMs: number, cache: FinishedCache): Promise<void> {
    const inputSize = await sampleSizeAside(this.deps.task, event, this.deps.newPace());
    this.tally.sample = { inputSize, cpuMs, cache };
  }

  #settle(): void {
    const count = Math.min(this.#due.length, this.#open.length + this.#due.length - this.#pending);
    if (count <= 0) return;
    const isLastStanding = this.#open.length === 0 && count === this.#due.length;
    this.shrink(isLastStanding && this.#granted.size === 0);
    if (isLastStanding) this.report();
    for (const loan of this.#due.splice(0, count)) this.#giveBack(loan);
  }

  #setCache(cache: FinishedCache): void {
    if (isSameCache(cache, this.#cache.cache)) return;
    this.#cache.next = { cache, next: null };
    this.#cache = this.#cache.next;
  }

  #giveBack(loan: number): void {
    if (this.#parked?.loan === loan) this.#parked = null;
    const unusedMs = this.deps.clock.monotonicMs() - this.usedAtMs;
    this.deps.send({ type: 'returned', loan, state: this.state, unusedMs });
    this.#deadlines.rest();
    this.deps.onReturned(loan);
  }

  /** Starts to measure the next call, if it is drawn. */
  #measure(): Measurement | null {
    const { sampler, ports, clock } = this.deps;
    const { sampling } = this.terms;
    const weight = sampling && sampler.draw(sampling.taskId);
    if (!weight) return null;
    const read = (): ProcessReading => {
      this.tally.account(this.#pending, clock.monotonicMs());
      return {
        callMs: this.tally.totalCallMs,
        pausedMs: this.#pauses.pausedMs,
        otherCalls: this.otherCalls + this.#granted.size,
        sample: ports.sample(sampling.pid),
      };
    };
    return new Measurement({ ...sampling, weight }, { read, sampler, clock });
  }
}

export type Granted = Pick<Extract<Order, { type: 'run' }>, 'terms' | 'grant'>;
