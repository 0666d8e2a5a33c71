/** A gateway's side of its loans: executes calls on processes that it borrows from the daemon. */
import type { Call, ExecutedCall } from '../../../../protocols/schema/invocation.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import type { Cancel } from '../../../base/lib/ports.ts';
import { CallSampler } from '../../host/sampling/call-sampler.ts';
import type { LoanKind, LoanTerms } from '../../host/types.ts';
import { REPORT_MS, reportPeriodMs } from '../call-groups.ts';
import type { Borrowed, GatewayParts } from './borrowed.ts';
import { BorrowedProcess } from './borrowed-process.ts';
import { BorrowedServer } from './borrowed-server.ts';
import { LocalRoute } from './local-route.ts';
import type { ToBorrower } from './messages.ts';

export type BorrowerDependencies = GatewayParts;

export class Borrower {
  readonly #deps: BorrowerDependencies;
  readonly #routes = { pipes: new Map<string, LocalRoute>(), slot: new Map<string, LocalRoute>() };
  readonly #requests = new Map<number, (terms: LoanTerms | null) => void>();
  readonly #loans = new Map<number, Borrowed>();
  /** By the path of their socket. */
  readonly #servers = new Map<string, BorrowedServer>();
  /** The checks that wait for their replies, oldest first. */
  readonly #checks: ((isStopped: boolean) => void)[] = [];
  readonly #sampler: CallSampler;
  #nextLoan = 0;
  #cancelReviews: Cancel | null = null;

  constructor(dependencies: BorrowerDependencies) {
    this.#deps = dependencies;
    this.#sampler = new CallSampler(dependencies.clock);
  }

  /**
   * Executes a call on a borrowed process. Resolves with null if the call has not started, and must be forwarded to the
   * daemon.
   */
  invoke({ id }: Pick<Task, 'id'>, call: Call): Promise<ExecutedCall | null> {
    return this.#routeOf(id, call.stream?.request ? 'slot' : 'pipes').invoke(call);
  }

  receive(message: ToBorrower): void {
    if (message.type === 'lent') this.#requests.get(message.loan)?.(message.terms);
    else if (message.type === 'checked') this.#checks.shift()?.(message.isStopped);
    else this.#loans.get(message.loan)?.receive(message);
  }

  #routeOf(taskId: string, kind: LoanKind): LocalRoute {
    const { clock } = this.#deps;
    let route = this.#routes[kind].get(taskId);
    if (route === undefined) {
      route = new LocalRoute({ borrow: (onChange) => this.#borrow(taskId, kind, onChange), clock });
      this.#routes[kind].set(taskId, route);
      this.#cancelReviews ??= clock.every(REPORT_MS, () => this.#review());
    }
    return route;
  }

  /** One timer serves all loans, so that their reports reach the daemon together. */
  #review(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    const processes = new Set(this.#loans.values());
    // Timers are not exact, so a report that is almost due goes now.
    const periodMs = reportPeriodMs(processes.size) - REPORT_MS / 2;
    for (const process of processes) process.review(nowMs, periodMs);
    const { pipes, slot } = this.#routes;
    for (const routes of [pipes, slot])
      for (const [taskId, route] of routes) if (!route.review(nowMs)) routes.delete(taskId);
    if (pipes.size + slot.size > 0) return;
    this.#cancelReviews?.();
    this.#cancelReviews = null;
  }

  #borrow(taskId: string, kind: LoanKind, onChange: () => void): Promise<Borrowed | null> {
    const loan = this.#nextLoan++;
    return new Promise((resolve) => {
      // The process is opened synchronously, because the next message may already recall it.
      this.#requests.set(loan, (terms) => {
        this.#requests.delete(loan);
        const process = terms && this.#open(loan, terms, onChange);
        if (process !== null) this.#loans.set(loan, process);
        resolve(process);
      });
      this.#deps.send({ type: 'borrow', loan, taskId, kind });
    });
  }

  #open(loan: number, terms: LoanTerms, onChange: () => void): Borrowed | null {
    const onReturned = (returned: number): void => {
      if ('server' in terms && this.#loans.get(returned)?.isReturned) this.#servers.delete(terms.server.path);
      this.#loans.delete(returned);
    };
    const dependencies = { ...this.#deps, onChange, onReturned, check: this.#check, sampler: this.#sampler };
    if ('pipes' in terms) return BorrowedProcess.open(loan, terms, dependencies);
    const known = this.#servers.get(terms.server.path);
    known?.add(loan, terms);
    const server = known ?? new BorrowedServer(loan, terms, dependencies);
    this.#servers.set(terms.server.path, server);
    return server;
  }

  readonly #check = (loan: number): Promise<boolean> =>
    new Promise((resolve) => {
      this.#checks.push(resolve);
      this.#deps.send({ type: 'check', loan });
    });
}
