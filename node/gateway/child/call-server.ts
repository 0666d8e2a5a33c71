/**
 * Serves one call in a gateway. The call runs on a handler process borrowed from the daemon if possible, and is
 * otherwise forwarded to the daemon.
 */
import type { Call } from '../../../protocols/schema/invocation.ts';
import type { Random } from '../../lib/ports.ts';
import { type CallResponse, presentCall } from '../../rest/call-response.ts';
import type { LoanEnd } from '../../worker/functions/types.ts';
import type { CallHead } from '../call-head.ts';
import type { Ask } from '../messages.ts';
import { type BorrowedDependencies, BorrowedProcess } from './borrowed-process.ts';
import { Directory } from './directory.ts';
import { Grants } from './grants.ts';
import { LocalRoute } from './local-route.ts';

interface CallServerDependencies extends BorrowedDependencies {
  readonly ask: Ask;
  readonly random: Random;
}

/**
 * A request to borrow a process, whose reply has not been handled yet. The daemon's message that recalls the process
 * can arrive before that reply.
 */
interface PendingLoan {
  recall: { readonly end: LoanEnd | null } | null;
}

export class CallServer {
  readonly #deps: CallServerDependencies;
  readonly #grants: Grants;
  readonly #directory: Directory;
  readonly #routes = new Map<string, LocalRoute>();
  readonly #loans = new Map<number, BorrowedProcess | PendingLoan>();
  #nextLoan = 0;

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
      const result = await this.#routeOf(taskId).invoke(qualifier ? { ...call, qualifier } : call);
      if (result !== null) return presentCall(result, requestId, version);
    }
    return this.#deps.ask('forward', { connection, name, tenant, taskId: drawn?.taskId, call });
  }

  invalidate(): void {
    this.#grants.invalidate();
    this.#directory.invalidate();
  }

  /** Recalls a borrowed process. `end` says how the process ended, or is null if the process is still alive. */
  recall(loan: number, end: LoanEnd | null): void {
    const known = this.#loans.get(loan);
    if (known instanceof BorrowedProcess) known.recall(end);
    else if (known !== undefined) known.recall = { end: end ?? known.recall?.end ?? null };
  }

  #routeOf(taskId: string): LocalRoute {
    let route = this.#routes.get(taskId);
    if (route === undefined) {
      route = new LocalRoute({
        borrow: (onChange) => this.#borrow(taskId, onChange),
        onUnused: () => this.#routes.delete(taskId),
        clock: this.#deps.clock,
      });
      this.#routes.set(taskId, route);
    }
    return route;
  }

  async #borrow(taskId: string, onChange: () => void): Promise<BorrowedProcess | null> {
    const loan = this.#nextLoan++;
    const pending: PendingLoan = { recall: null };
    this.#loans.set(loan, pending);
    const terms = await this.#deps.ask('borrow', { loan, taskId });
    this.#loans.delete(loan);
    if (terms === null) return null;
    const onReturned = (): void => void this.#loans.delete(loan);
    const process = BorrowedProcess.open(loan, terms, { ...this.#deps, onChange, onReturned });
    if (process === null) return null;
    this.#loans.set(loan, process);
    if (pending.recall !== null) process.recall(pending.recall.end);
    return process;
  }
}
