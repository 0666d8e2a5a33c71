/**
 * A process whose pipes the daemon has lent to this gateway. Calls use the same session, time limits and log rules as
 * in the daemon.
 *
 * A long call must not keep a recalled process from the calls that its other slots could serve. The gateway then hands
 * the pipes over, and the daemon relays the frames of the calls that remain.
 */
import type { Call, CallResult } from '../../../../protocols/schema/invocation.ts';
import type { Cancel } from '../../../base/lib/ports.ts';
import { explainAbort, type Fault } from '../../../worker/handlers/faults.ts';
import type { PipeReference } from '../../../worker/handlers/process-port.ts';
import { Session } from '../../../worker/handlers/session.ts';
import { CallLog } from '../../host/call-log.ts';
import { type CallContext, type CallProcess, DirectCall } from '../../host/direct-call.ts';
import type { LoanTerms } from '../../host/types.ts';
import { Borrowed, type BorrowedDependencies } from './borrowed.ts';
import type { LoanEvent } from './messages.ts';
import type { LentPipes } from './ordered-pipes.ts';

/** After a recall, the calls in progress get this long to finish before the pipes are handed over. */
export const HANDOVER_MS = 10;

type PipeTerms = LoanTerms & { readonly pipes: readonly PipeReference[] };

export class BorrowedProcess extends Borrowed implements CallProcess {
  readonly session: Session;
  readonly resident = null;
  protected readonly loan: number;
  /** Null once the pipes are closed or handed over. */
  #pipes: LentPipes | null;
  #isServing = true;
  /** The slots that the daemon counts for this loan after a handover. Null before. */
  #keptSlots: number | null = null;
  #cancelHandover: Cancel | undefined;
  #unreadBytes = 0;
  #background: CallLog | null = null;

  /** Opens a lent process. If its pipes cannot be opened, gives the process back to the daemon and returns null. */
  static open(loan: number, terms: PipeTerms, dependencies: BorrowedDependencies): BorrowedProcess | null {
    try {
      return new BorrowedProcess(loan, terms, dependencies);
    } catch {
      dependencies.send({ type: 'returned', loan, state: 'unopened' });
      return null;
    }
  }

  private constructor(loan: number, terms: PipeTerms, dependencies: BorrowedDependencies) {
    super(terms, dependencies);
    const { send, ports, clock } = dependencies;
    this.loan = loan;
    this.session = new Session(
      {
        onReady: () => undefined,
        onRetire: () => this.retire(),
        onFault: (fault) => {
          send({ type: 'fault', loan, fault });
          this.retire();
        },
        onOutput: (stream, bytes) => {
          this.#background ??= new CallLog(null, { onLog: this.onLog, clock });
          if (this.state === 'usable' && !this.#background.write(stream, bytes)) this.retire();
        },
      },
      'ready',
    );
    this.#pipes = ports.openPipes(terms.pipes, this.session);
    this.session.connect({
      send: (bytes) =>
        this.#pipes === null ? send({ type: 'write', loan, bytes }) : this.#pipes.send(bytes),
      drainOutput: () => this.#pipes?.drainOutput(),
      unreadBytes: () => this.#unreadBytes,
    });
  }

  get slots(): number {
    return this.#isServing ? this.terms.slots : 0;
  }

  get fault(): Fault | null {
    return this.ended?.fault ?? explainAbort(this.end, this.session.hasFullHeap);
  }

  override receive(event: LoanEvent): void {
    if (event.type === 'frame') this.session.onFrame(event.frame);
    else if (event.type === 'recalled') this.recall();
    else if (event.type === 'ended') {
      this.ended = event.end;
      this.retire();
      this.#unreadBytes = this.#closePipes();
      this.session.close();
    } else super.receive(event);
  }

  protected start(call: Call, context: CallContext): Promise<CallResult> {
    this.#background?.resetLimits();
    if (this.uses.call === 0) {
      this.#background?.endLines();
      this.session.endLines();
    }
    return new DirectCall(call, this, context).start();
  }

  protected giveUp(): void {
    this.#isServing = false;
    if (this.terms.slots > 1 && this.pending > 0)
      this.#cancelHandover ??= this.deps.clock.every(HANDOVER_MS, () => this.#handOver());
  }

  protected settle(): void {
    if (this.#isServing || this.isReturned) return;
    if (this.pending > 0) return void this.#shrink();
    this.#cancelHandover?.();
    // The daemon can reuse the process only at a frame boundary and with no call left in the pipe.
    if (this.#closePipes() > 0 || this.session.isInsideFrame) this.state = 'unusable';
    this.#background?.endLines();
    this.finish();
    this.giveBack(this.loan);
  }

  #closePipes(): number {
    const pipes = this.#pipes;
    this.#pipes = null;
    return pipes?.close() ?? 0;
  }

  #handOver(): void {
    const pipes = this.#pipes;
    pipes?.flush();
    if (pipes === null || this.session.isInsideFrame || pipes.hasUnwritten() || this.uses.call === 0) return;
    this.#cancelHandover?.();
    this.#pipes = null;
    pipes.detach();
    this.deps.send({ type: 'handover', loan: this.loan, callIds: this.session.executingIds });
    this.#keptSlots = Number.POSITIVE_INFINITY;
    this.#shrink();
  }

  #shrink(): void {
    if (this.#keptSlots === null || this.#keptSlots === this.pending) return;
    this.#keptSlots = this.pending;
    this.deps.send({ type: 'shrunk', loan: this.loan, slots: this.pending, state: this.state });
  }
}
