/** A process whose pipes the daemon has lent to this gateway. The gateway has them for as long as it has any slot. */

import { isServer } from '../../../../protocols/schema/function.ts';
import type { Call, CallResult } from '../../../../protocols/schema/invocation.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import type { MeteredPace } from '../../../base/lib/turns.ts';
import type { Fault } from '../../../worker/process/faults.ts';
import { explainAbort } from '../../../worker/process/faults.ts';
import type { PipeReference } from '../../../worker/process/process-port.ts';
import { Session } from '../../../worker/process/session.ts';
import { CallLog } from '../../host/call-log.ts';
import type { CallContext, CallProcess } from '../../host/direct-call.ts';
import { DirectCall } from '../../host/direct-call.ts';
import type { LoanTerms } from '../../host/types.ts';
import type { BorrowedDependencies } from './borrowed.ts';
import { Borrowed } from './borrowed.ts';
import type { LoanEvent } from './messages.ts';
import type { LentPipes } from './paced-pipes.ts';

export class BorrowedProcess extends Borrowed implements CallProcess {
  readonly session: Session;
  readonly #pace: MeteredPace;
  /** Null once the pipes are closed. */
  #pipes: LentPipes | null;
  #unreadBytes = 0;
  #background: CallLog | null = null;

  /** @throws if the pipes cannot be opened */
  constructor(
    terms: LoanTerms & { readonly pipes: readonly PipeReference[] },
    dependencies: BorrowedDependencies,
  ) {
    super(terms, dependencies);
    const { send, ports, clock } = dependencies;
    this.#pace = dependencies.newPace();
    this.session = new Session(
      { tenant: tenantOf(dependencies.task), pace: this.#pace },
      {
        onReady: () => undefined,
        onRetire: () => this.retire(),
        onBusy: (isBusy) => send({ type: 'busy', loan: this.loan, isBusy }),
        onFault: (fault) => {
          send({ type: 'fault', loan: this.loan, fault });
          this.retire();
        },
        // Only a web server has calls that bypass its pipes. Other uses are loans that this gateway has just returned.
        hasOtherWork: () =>
          isServer(dependencies.task) && this.otherCalls + (dependencies.requestSlots?.()?.calls ?? 0) > 0,
        onOutput: (stream, bytes) => {
          this.#background ??= new CallLog(null, { onLog: this.onLog, clock });
          if (this.state === 'usable' && !this.#background.write(stream, bytes)) this.retire();
        },
      },
      'ready',
    );
    // Only frequent calls gain from saving two system calls, and a call with a target must not wait for that.
    const mayDelay = (): boolean => this.slots > 0 && !this.#pace.account.isUrgent;
    this.#pipes = ports.openPipes(
      terms,
      { session: this.session, pace: this.#pace, mayDelay },
      tenantOf(dependencies.task),
    );
    this.session.connect({
      send: (bytes) => this.#pipes?.send(bytes),
      drainOutput: () => this.#pipes?.drainOutput(),
      unreadBytes: () => this.#unreadBytes,
    });
  }

  get fault(): Fault | null {
    return this.ended?.fault ?? explainAbort(this.end, this.session.hasFullHeap);
  }

  override receive(event: LoanEvent): void {
    super.receive(event);
    if (event.type !== 'ended') return;
    this.#unreadBytes ||= this.#closePipes(false);
    this.session.close();
  }

  protected paceOfCall(): MeteredPace {
    return this.#pace;
  }

  protected start(call: Call, context: CallContext): Promise<CallResult> {
    this.#background?.resetLimits();
    if (this.calls === 1) {
      this.#background?.endLines();
      this.session.endLines();
    }
    return new DirectCall(call, this, context).start();
  }

  protected shrink(isLast: boolean): void {
    if (!isLast) return;
    // The daemon can reuse the process only at a frame boundary and with no call left in the pipe.
    if (this.#closePipes(this.state === 'usable') > 0 || this.session.isInsideFrame) this.state = 'unusable';
    this.#background?.endLines();
  }

  #closePipes(mayReuse: boolean): number {
    const unreadBytes = this.#pipes?.close(mayReuse) ?? 0;
    this.#pipes = null;
    return unreadBytes;
  }
}
