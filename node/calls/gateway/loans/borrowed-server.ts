/**
 * The slots of one web server's process that the daemon has lent to this gateway. Each slot is a loan, but the slots
 * are interchangeable: a recalled slot goes back as soon as any slot is free, so a long request pins only one.
 */
import {
  type Call,
  type CallResult,
  type FailedCall,
  notStarted,
} from '../../../../protocols/schema/invocation.ts';
import type { Cancel } from '../../../base/lib/ports.ts';
import type { Fault } from '../../../worker/handlers/faults.ts';
import type { ServerAddress, ServerPort } from '../../../worker/handlers/process-port.ts';
import type { CallContext } from '../../host/direct-call.ts';
import { ServerCall, type ServerProcess } from '../../host/server-call.ts';
import type { LoanTerms } from '../../host/types.ts';
import { Borrowed, type BorrowedDependencies } from './borrowed.ts';
import type { LoanEvent } from './messages.ts';

/** The gateway keeps as many slots as it has needed at once in this many reviews. */
export const DEMAND_PERIODS = 20;

type ServerTerms = LoanTerms & { readonly server: ServerAddress };

interface Dependencies extends BorrowedDependencies {
  /** Asks the daemon whether the process of a loan has been stopped. */
  readonly check: (loan: number) => Promise<boolean>;
}

const NOTHING: Cancel = () => undefined;

export class BorrowedServer extends Borrowed implements ServerProcess {
  /** The daemon counts the requests, from the reports. */
  readonly session = { served: 1 };
  readonly #port: ServerPort;
  readonly #check: Dependencies['check'];
  /** The loans that may take requests, and those that wait for a request to end. Both have the oldest first. */
  readonly #open: number[] = [];
  readonly #due: number[] = [];
  /** The most simultaneous requests in each recent period. The current period is first. */
  readonly #peaks = [0];

  constructor(loan: number, terms: ServerTerms, dependencies: Dependencies) {
    super(terms, dependencies);
    this.#port = dependencies.ports.openServer(terms.server);
    this.#check = dependencies.check;
    this.#open.push(loan);
  }

  get slots(): number {
    return this.#open.length;
  }

  get server(): ServerPort | null {
    return this.ended === null ? this.#port : null;
  }

  get fault(): Fault | null {
    return this.ended?.fault ?? null;
  }

  protected get loan(): number {
    return this.#open[0] ?? this.#due[0] ?? 0;
  }

  /** Adds a slot of the same process. */
  add(loan: number, terms: ServerTerms): void {
    this.terms = terms;
    this.setCache(terms.cache);
    (this.state === 'usable' ? this.#open : this.#due).push(loan);
  }

  override receive(event: LoanEvent): void {
    if (event.type === 'ended') {
      this.ended = event.end;
      this.retire();
    } else if (event.type !== 'recalled') super.receive(event);
    else if (this.#open.includes(event.loan)) {
      this.#due.push(...this.#open.splice(this.#open.indexOf(event.loan), 1));
      this.deps.onChange();
      this.settle();
    }
  }

  beginRequest(): Cancel {
    this.#peaks[0] = Math.max(this.#peaks[0] ?? 0, this.uses.call);
    return NOTHING;
  }

  isStopped(): boolean | Promise<boolean> {
    return this.ended !== null || this.#check(this.loan);
  }

  protected start({ stream, traceparent }: Call, context: CallContext): Promise<CallResult> {
    if (!stream?.request) return Promise.resolve(notStarted('the call is not an HTTP request'));
    const request = { stream, head: stream.request, traceparent };
    return new ServerCall(request, this, context).start();
  }

  protected override onError(requestId: string, result: FailedCall, queuedAtMs: number): void {
    const { clock } = this.deps;
    // This process can be descheduled at any point since the response. In this order, that only widens the interval.
    const endedAtMs = clock.nowMs();
    const sentAtMs = Math.floor(endedAtMs - (clock.monotonicMs() - queuedAtMs)) - 1;
    this.tally.addFailure({ requestId, sentAtMs, endedAtMs });
    super.onError(requestId, result, queuedAtMs);
  }

  override review(nowMs: number, periodMs: number): void {
    this.#due.push(...this.#open.splice(Math.max(1, ...this.#peaks)));
    this.#peaks.unshift(this.uses.call);
    this.#peaks.splice(DEMAND_PERIODS);
    super.review(nowMs, periodMs);
  }

  protected giveUp(): void {
    this.#due.push(...this.#open.splice(0));
  }

  protected settle(): void {
    const count = Math.min(this.#due.length, this.#open.length + this.#due.length - this.pending);
    if (count <= 0) return;
    this.#port.keepIdle(Math.max(0, this.freeSlots));
    if (this.#open.length === 0 && count === this.#due.length) this.finish();
    for (const loan of this.#due.splice(0, count)) this.giveBack(loan);
  }
}
