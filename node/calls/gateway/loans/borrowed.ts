/**
 * What a gateway does for any process that it has borrowed: it counts and logs the calls, tracks their cache, measures
 * a sample of them, and reports all this. The daemon still owns the process, so the daemon kills the process and
 * reports its exit.
 */
import type {
  Call,
  CallResult,
  ExecutedCall,
  FailedCall,
  FinishedCache,
} from '../../../../protocols/schema/invocation.ts';
import { PausedTime } from '../../../base/lib/paused-time.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import { isSameCache, least, withSharers } from '../../../llc/classes/member.ts';
import { errorChunk } from '../../host/call-log.ts';
import type { CallContext } from '../../host/direct-call.ts';
import type { CallSampler } from '../../host/sampling/call-sampler.ts';
import { Measurement, type ProcessReading } from '../../host/sampling/measurement.ts';
import type { LoanEnd, LoanTerms, LogChunk } from '../../host/types.ts';
import { LoanTally } from './loan-tally.ts';
import type { LoanEvent, ToLender } from './messages.ts';
import type { LoanPorts } from './ports.ts';

/**
 * A process that logs more characters than this between two activity reports is returned to the daemon, which has the
 * rules for dropping logs.
 */
export const MAX_LOG_CHARS = 1024 ** 2;
const MAX_UNSENT_BATCHES = 16;
const NO_OUTPUT = new Uint8Array();

export interface GatewayParts {
  readonly ports: LoanPorts;
  readonly send: (message: ToLender) => void;
  /** Returns the number of message batches that the daemon has not read yet. */
  readonly unsentBatches: () => number;
  readonly clock: Clock;
}

export interface BorrowedDependencies extends GatewayParts {
  /** Called when the process loses slots for any reason other than a lack of calls. */
  readonly onChange: () => void;
  readonly onReturned: (loan: number) => void;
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
    [had, sharers] = [least(had, later), Math.max(sharers, others)];
  }
  return withSharers(had, sharers);
}

export abstract class Borrowed {
  readonly uses = { call: 0 };
  readonly startupMs = null;
  usedAtMs: number;
  isReturned = false;
  protected terms: LoanTerms;
  protected readonly deps: BorrowedDependencies;
  protected readonly tally: LoanTally;
  /** The number of calls whose result is not in the tally yet. This count decreases later than `uses`. */
  protected pending = 0;
  protected state: 'usable' | 'unusable' = 'usable';
  protected ended: LoanEnd | null = null;
  readonly #pauses: PausedTime;
  #cache: CachePeriod;
  /** The slots of the process that the daemon and other gateways use. */
  #otherCalls = 0;

  constructor(terms: LoanTerms, dependencies: BorrowedDependencies) {
    this.terms = terms;
    this.#pauses = new PausedTime(dependencies.clock);
    this.deps = dependencies;
    this.usedAtMs = dependencies.clock.monotonicMs();
    this.tally = new LoanTally(this.usedAtMs);
    this.#cache = { cache: terms.cache, next: null };
  }

  /** How many calls the process may have now. */
  abstract get slots(): number;
  /** The loan under which the process reports. */
  protected abstract get loan(): number;
  protected abstract start(call: Call, context: CallContext): Promise<CallResult>;
  /** Stops taking calls, and returns all loans once the calls in progress have finished. */
  protected abstract giveUp(): void;
  /** Returns the loans that are due. */
  protected abstract settle(): void;

  get freeSlots(): number {
    return this.slots - this.uses.call;
  }

  get idleMs(): number {
    return this.terms.idleMs;
  }

  get end(): LoanEnd['end'] {
    return this.ended?.end ?? null;
  }

  /** Executes a call. Resolves with null if the process has certainly not seen the call. */
  async execute(call: Call, queuedAtMs: number): Promise<ExecutedCall | null> {
    const { clock } = this.deps;
    const [{ timeLimitMs, sampling }, period] = [this.terms, this.#cache];
    this.pending += 1;
    const isWarm = this.tally.totalCallMs > 0;
    const measurement = this.#measure();
    const context = {
      clock,
      timeLimitMs,
      pauses: this.#pauses,
      queuedAtMs,
      onLog: this.onLog,
      onHead: measurement ? () => measurement.noteHead() : undefined,
      initOutput: NO_OUTPUT,
    };
    const result = await this.start(call, context);
    const executed =
      result.type === 'not-started' ? null : Object.assign(result, { cache: leastSince(period) });
    if (executed?.type === 'error') this.onError(call.requestId, executed, queuedAtMs);
    let endedAtMs = this.usedAtMs;
    if (executed !== null && measurement !== null) {
      const cpuMs = measurement.stop();
      endedAtMs = clock.monotonicMs();
      if (executed.type === 'value' && isWarm && sampling?.wantsCpuTime)
        this.tally.sample = { event: Buffer.from(call.event), cpuMs, cache: executed.cache };
      Object.assign(executed, { timing: measurement.timing(executed.durationMs) });
    }
    if (executed !== null) this.tally.addCall(executed, (call.stream?.beganAtMs ?? endedAtMs) - queuedAtMs);
    this.pending -= 1;
    this.settle();
    return executed;
  }

  receive(event: LoanEvent): void {
    if (event.type === 'paused') this.#pauses.record(event.isPaused);
    else if (event.type === 'cache') this.setCache(event.cache);
    else if (event.type === 'use')
      this.#otherCalls = Math.max(0, event.uses - Math.max(this.slots, this.pending));
  }

  /**
   * Reports, and returns what is no longer needed. Call this every REPORT_MS until the process is returned.
   * @param periodMs the time between reports
   */
  review(nowMs: number, periodMs: number): void {
    this.tally.account(this.uses.call, nowMs);
    if (this.tally.isDue(nowMs, periodMs)) this.#report();
    if (this.slots > 0 && this.deps.unsentBatches() > MAX_UNSENT_BATCHES) this.recall();
    else if (this.pending === 0 && nowMs - this.usedAtMs >= this.idleMs) this.giveUp();
    this.settle();
  }

  acquire(): void {
    this.tally.account(this.uses.call++, this.deps.clock.monotonicMs());
  }

  release(): void {
    this.usedAtMs = this.deps.clock.monotonicMs();
    this.tally.account(this.uses.call--, this.usedAtMs);
  }

  retire(): void {
    this.state = 'unusable';
    this.recall();
  }

  protected recall(): void {
    if (this.isReturned) return;
    this.giveUp();
    this.deps.onChange();
    // This method may run during a read of the pipes, and the pipes must not be closed mid-read.
    queueMicrotask(() => this.settle());
  }

  protected setCache(cache: FinishedCache): void {
    if (isSameCache(cache, this.#cache.cache)) return;
    this.#cache.next = { cache, next: null };
    this.#cache = this.#cache.next;
  }

  protected onError(requestId: string, { error }: FailedCall, _queuedAtMs: number): void {
    this.onLog(errorChunk(requestId, error));
  }

  protected readonly onLog = (chunk: LogChunk): void => {
    if (this.tally.addLog(chunk) > MAX_LOG_CHARS && this.slots > 0) this.recall();
  };

  /** Sends the final report. Call this before the last loan is returned. */
  protected finish(): void {
    this.isReturned = true;
    this.#report();
  }

  protected giveBack(loan: number): void {
    const unusedMs = this.deps.clock.monotonicMs() - this.usedAtMs;
    this.deps.send({ type: 'returned', loan, state: this.state, unusedMs });
    this.deps.onReturned(loan);
  }

  /** Starts to measure the next call, if it is drawn. */
  #measure(): Measurement | null {
    const { sampler, ports, clock } = this.deps;
    const { sampling } = this.terms;
    const weight = sampling && sampler.draw(sampling.taskId);
    if (!weight) return null;
    const read = (): ProcessReading => {
      this.tally.account(this.uses.call, clock.monotonicMs());
      return {
        callMs: this.tally.totalCallMs,
        pausedMs: this.#pauses.pausedMs,
        otherCalls: this.#otherCalls,
        sample: ports.sample(sampling.pid),
      };
    };
    return new Measurement({ ...sampling, weight }, { read, sampler, clock });
  }

  #report(): void {
    this.tally.account(this.uses.call, this.deps.clock.monotonicMs());
    this.deps.send({ type: 'report', loan: this.loan, report: this.tally.take() });
  }
}
