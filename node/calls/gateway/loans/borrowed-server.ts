/** The slots that the daemon has lent to this gateway for HTTP requests to one web server's process. */

import type { Call, CallResult, FailedCall } from '../../../../protocols/schema/invocation.ts';
import { notStarted } from '../../../../protocols/schema/invocation.ts';
import type { MeteredPace } from '../../../base/lib/turns.ts';
import type { Fault } from '../../../worker/process/faults.ts';
import type { ServerAddress, ServerPort } from '../../../worker/process/process-port.ts';
import type { CallContext } from '../../host/direct-call.ts';
import type { LoanTerms } from '../../host/types.ts';
import type { BorrowedDependencies } from './borrowed.ts';
import { Borrowed } from './borrowed.ts';
import type { ServerProcess } from './server-call.ts';
import { ServerCall } from './server-call.ts';

export class BorrowedServer extends Borrowed implements ServerProcess {
  readonly #port: ServerPort;

  constructor(terms: LoanTerms & { readonly server: ServerAddress }, dependencies: BorrowedDependencies) {
    super(terms, dependencies);
    this.#port = dependencies.ports.openServer(terms.server);
  }

  get server(): ServerPort | null {
    return this.ended === null ? this.#port : null;
  }

  get fault(): Fault | null {
    return this.ended?.fault ?? null;
  }

  isStopped(): boolean | Promise<boolean> {
    return this.ended !== null || this.deps.check(this.loan);
  }

  protected paceOfCall(): MeteredPace {
    return this.deps.newPace();
  }

  protected start({ stream, traceparent }: Call, context: CallContext): Promise<CallResult> {
    if (!stream?.request) return Promise.resolve(notStarted('the call is not an HTTP request'));
    const noticesAborts = this.deps.task.deployment?.handler?.fetch !== undefined;
    return new ServerCall(
      { stream, head: stream.request, traceparent, noticesAborts },
      this,
      context,
    ).start();
  }

  protected override onError(requestId: string, result: FailedCall, queuedAtMs: number): void {
    const { clock } = this.deps;
    // This process can be descheduled at any point since the response. In this order, that only widens the interval.
    const endedAtMs = clock.nowMs();
    const sentAtMs = Math.floor(endedAtMs - (clock.monotonicMs() - queuedAtMs)) - 1;
    this.tally.addFailure({ requestId, sentAtMs, endedAtMs });
    this.deps.reviewSoon();
    super.onError(requestId, result, queuedAtMs);
  }

  protected shrink(isLast: boolean): void {
    if (isLast) this.#port.close();
    else this.#port.keepIdle(Math.max(0, this.freeSlots));
  }
}
