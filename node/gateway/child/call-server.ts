/**
 * Serves one call in a gateway. The call runs on a handler process borrowed from the daemon if possible, and is
 * otherwise forwarded to the daemon.
 */
import type { Call } from '../../../protocols/schema/invocation.ts';
import type { Clock, Random } from '../../lib/ports.ts';
import { type CallResponse, presentCall } from '../../rest/call-response.ts';
import type { CallHead } from '../call-head.ts';
import type { Borrower } from '../loans/borrower.ts';
import type { Ask } from '../messages.ts';
import { Directory } from './directory.ts';
import { Grants } from './grants.ts';

interface CallServerDependencies {
  readonly borrower: Pick<Borrower, 'invoke'>;
  readonly clock: Clock;
  readonly ask: Ask;
  readonly random: Random;
}

export class CallServer {
  readonly #deps: CallServerDependencies;
  readonly #grants: Grants;
  readonly #directory: Directory;

  constructor(dependencies: CallServerDependencies) {
    this.#deps = dependencies;
    this.#grants = new Grants(dependencies);
    this.#directory = new Directory(dependencies);
  }

  /** Serves a call. Resolves with null if the call has not started and the daemon must respond instead. */
  async serve(connection: string, head: CallHead, event: Buffer): Promise<CallResponse | null> {
    const tenant = this.#grants.spend(head) ?? (await this.#grants.renew(head));
    if (tenant === null) return null;
    const { name, traceparent } = head;
    const requestId = this.#deps.random.id();
    const call: Call = traceparent === undefined ? { requestId, event } : { requestId, event, traceparent };
    const drawn = this.#directory.draw({ name, tenant });
    if (drawn !== null) {
      const { taskId, qualifier, version } = drawn;
      const result = await this.#deps.borrower.invoke(
        { id: taskId },
        qualifier ? { ...call, qualifier } : call,
      );
      if (result !== null) return presentCall(result, requestId, version);
    }
    return this.#deps.ask('forward', { connection, name, tenant, taskId: drawn?.taskId, call });
  }

  invalidate(): void {
    this.#grants.invalidate();
    this.#directory.invalidate();
  }
}
