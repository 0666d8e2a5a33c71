/**
 * A handler process whose pipes the daemon has lent to this gateway. Calls use the same session, time limits and log
 * rules as in the daemon. The daemon still owns the process, so the daemon kills the process and reports its exit.
 */
import type { Call, ExecutedCall } from '../../../protocols/schema/invocation.ts';
import type { Cancel, Clock } from '../../lib/ports.ts';
import { CallLog, errorChunk } from '../../worker/functions/call-log.ts';
import { type CallProcess, DirectCall } from '../../worker/functions/direct-call.ts';
import type { LoanEnd, LoanTerms, LogChunk } from '../../worker/functions/types.ts';
import { explainAbort, type Fault } from '../../worker/handlers/faults.ts';
import { Session } from '../../worker/handlers/session.ts';
import { LoanTally } from './loan-tally.ts';
import type { ToLender } from './messages.ts';
import type { LentPipes } from './ordered-pipes.ts';
import type { LoanPorts } from './ports.ts';

export const REPORT_MS = 50;
/** A borrowed process is returned to the daemon after this long without a call. */
export const UNUSED_MS = 50;
/**
 * A process that logs more characters than this between two activity reports is returned to the daemon, which has the
 * rules for dropping logs.
 */
export const MAX_LOG_CHARS = 1024 ** 2;
const MAX_UNSENT_BATCHES = 16;
const NO_OUTPUT = new Uint8Array();

export interface BorrowedDependencies {
  readonly ports: LoanPorts;
  readonly send: (message: ToLender) => void;
  /** Returns the number of message batches that the daemon has not read yet. */
  readonly unsentBatches: () => number;
  readonly clock: Clock;
}

interface Dependencies extends BorrowedDependencies {
  /** Called when the process stops taking calls for any reason other than its idle timeout. */
  readonly onChange: () => void;
  readonly onReturned: () => void;
}

export class BorrowedProcess implements CallProcess {
  readonly session: Session;
  readonly uses = { call: 0 };
  readonly resident = null;
  readonly startupMs = null;
  usedAtMs: number;
  readonly #loan: number;
  readonly #terms: LoanTerms;
  readonly #deps: Dependencies;
  readonly #pipes: LentPipes;
  readonly #tally: LoanTally;
  readonly #cancelReports: Cancel;
  #state: 'serving' | 'recalled' | 'returned' = 'serving';
  #isUsable = true;
  #ended: LoanEnd | null = null;
  /**
   * The number of calls whose result has not been added to the activity report yet. This count decreases later than
   * `uses`.
   */
  #pending = 0;
  #unreadBytes = 0;
  #background: CallLog | null = null;

  /** Opens a lent process. If its pipes cannot be opened, gives the process back to the daemon and returns null. */
  static open(loan: number, terms: LoanTerms, dependencies: Dependencies): BorrowedProcess | null {
    try {
      return new BorrowedProcess(loan, terms, dependencies);
    } catch {
      dependencies.send({ type: 'returned', loan, state: 'unopened' });
      return null;
    }
  }

  private constructor(loan: number, terms: LoanTerms, dependencies: Dependencies) {
    const { clock, send, ports } = dependencies;
    this.#loan = loan;
    this.#terms = terms;
    this.#deps = dependencies;
    this.usedAtMs = clock.monotonicMs();
    this.#tally = new LoanTally(this.usedAtMs);
    this.session = new Session(
      {
        onReady: () => undefined,
        onRetire: () => this.retire(),
        onFault: (fault) => {
          send({ type: 'fault', loan, fault });
          this.retire();
        },
        onOutput: (stream, bytes) => {
          this.#background ??= new CallLog(null, this.#onLog);
          if (this.#isUsable && !this.#background.write(stream, bytes)) this.retire();
        },
      },
      'ready',
    );
    this.#pipes = ports.openPipes(terms.pipes, this.session);
    this.#cancelReports = clock.every(REPORT_MS, () => this.#review());
    this.session.connect({ ...this.#pipes, unreadBytes: () => this.#unreadBytes });
  }

  get slots(): number {
    return this.#state === 'serving' ? this.#terms.slots : 0;
  }

  get freeSlots(): number {
    return this.slots - this.uses.call;
  }

  get isReturned(): boolean {
    return this.#state === 'returned';
  }

  get fault(): Fault | null {
    return this.#ended?.fault ?? explainAbort(this.end, this.session.hasFullHeap);
  }

  get end(): LoanEnd['end'] {
    return this.#ended?.end ?? null;
  }

  /** Executes a call. Resolves with null if the handler has certainly not seen the call. */
  async execute(call: Call, queuedAtMs: number): Promise<ExecutedCall | null> {
    const { clock } = this.#deps;
    const { timeLimitMs, cache } = this.#terms;
    this.#background = null;
    this.#pending += 1;
    const context = { clock, timeLimitMs, queuedAtMs, onLog: this.#onLog, initOutput: NO_OUTPUT };
    const result = await new DirectCall(call, this, context).start();
    if (result.type === 'error') this.#tally.addLog(errorChunk(call.requestId, result.error));
    if (result.type !== 'not-started') this.#tally.addCall(result, this.usedAtMs - queuedAtMs);
    this.#pending -= 1;
    this.#returnIfDone();
    return result.type === 'not-started' ? null : Object.assign(result, { cache });
  }

  acquire(): void {
    this.#tally.account(this.uses.call++, this.#deps.clock.monotonicMs());
  }

  release(): void {
    this.usedAtMs = this.#deps.clock.monotonicMs();
    this.#tally.account(this.uses.call--, this.usedAtMs);
  }

  retire(): void {
    this.#isUsable = false;
    this.recall(null);
  }

  /**
   * Stops taking calls, and returns the process to the daemon once the calls in progress have finished.
   * @param end how the process ended, or null if it is still alive
   */
  recall(end: LoanEnd | null): void {
    if (this.#state === 'returned' || this.#ended !== null) return;
    this.#state = 'recalled';
    this.#deps.onChange();
    if (end !== null) {
      this.#ended = end;
      this.#unreadBytes = this.#pipes.close();
      this.session.close();
    }
    // Return the process in a microtask. This method may run during a read of the pipes, and the pipes must not be
    // closed mid-read.
    queueMicrotask(() => this.#returnIfDone());
  }

  readonly #onLog = (chunk: LogChunk): void => {
    if (this.#tally.addLog(chunk) > MAX_LOG_CHARS && this.#state === 'serving') this.recall(null);
  };

  #review(): void {
    const { clock, unsentBatches } = this.#deps;
    this.#report();
    if (this.#state !== 'serving') return;
    if (unsentBatches() > MAX_UNSENT_BATCHES) this.recall(null);
    else if (this.#pending === 0 && clock.monotonicMs() - this.usedAtMs >= UNUSED_MS)
      this.#state = 'recalled';
    this.#returnIfDone();
  }

  #report(): void {
    this.#tally.account(this.uses.call, this.#deps.clock.monotonicMs());
    this.#deps.send({ type: 'report', loan: this.#loan, report: this.#tally.take() });
  }

  #returnIfDone(): void {
    if (this.#state !== 'recalled' || this.#pending > 0) return;
    this.#state = 'returned';
    this.#cancelReports();
    // The daemon can reuse the process only at a frame boundary and with no call left in the pipe.
    const isClean = this.#ended === null && this.#pipes.close() === 0 && !this.session.isInsideFrame;
    this.#report();
    const state = isClean && this.#isUsable ? 'usable' : 'unusable';
    this.#deps.send({ type: 'returned', loan: this.#loan, state });
    this.#deps.onReturned();
  }
}
