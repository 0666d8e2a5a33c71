/** A gateway's side of its loans: executes calls on processes that it borrows from the daemon. */
import { LRUCache } from 'lru-cache';
import type { Call, ExecutedCall } from '../../../protocols/schema/invocation.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { LoanTerms } from '../../worker/functions/types.ts';
import { type BorrowedDependencies, BorrowedProcess } from './borrowed-process.ts';
import { LocalRoute } from './local-route.ts';
import type { ToBorrower } from './messages.ts';

/** A function version is busy once it gets this many calls in one period, and stays busy through the next period. */
export const BUSY = { calls: 20, periodMs: 100 };
const MAX_COUNTED_VERSIONS = 1024;

export type BorrowerDependencies = BorrowedDependencies;

export class Borrower {
  readonly #deps: BorrowerDependencies;
  readonly #rates = new LRUCache<string, { calls: number; periodEndsAtMs: number; busyUntilMs: number }>({
    max: MAX_COUNTED_VERSIONS,
  });
  readonly #routes = new Map<string, LocalRoute>();
  readonly #requests = new Map<number, (terms: LoanTerms | null) => void>();
  readonly #loans = new Map<number, BorrowedProcess>();
  #nextLoan = 0;

  constructor(dependencies: BorrowerDependencies) {
    this.#deps = dependencies;
  }

  /**
   * Executes a call on a borrowed process. Resolves with null if the call has not started, and must be forwarded to the
   * daemon. Only a busy function borrows processes.
   */
  invoke(task: Pick<Task, 'id'>, call: Call): Promise<ExecutedCall | null> {
    return this.#countCall(task.id) ? this.#routeOf(task.id).invoke(call) : Promise.resolve(null);
  }

  receive(message: ToBorrower): void {
    const { loan } = message;
    if (message.type === 'lent') this.#requests.get(loan)?.(message.terms);
    else this.#loans.get(loan)?.recall(message.type === 'ended' ? message.end : null);
  }

  /** Counts a call, and returns whether the version is busy. */
  #countCall(taskId: string): boolean {
    const nowMs = this.#deps.clock.monotonicMs();
    let rate = this.#rates.get(taskId);
    if (rate === undefined) {
      rate = { calls: 0, periodEndsAtMs: 0, busyUntilMs: 0 };
      this.#rates.set(taskId, rate);
    }
    if (nowMs >= rate.periodEndsAtMs)
      Object.assign(rate, { calls: 0, periodEndsAtMs: nowMs + BUSY.periodMs });
    if (++rate.calls >= BUSY.calls) rate.busyUntilMs = rate.periodEndsAtMs + BUSY.periodMs;
    return nowMs < rate.busyUntilMs;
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

  #borrow(taskId: string, onChange: () => void): Promise<BorrowedProcess | null> {
    const loan = this.#nextLoan++;
    const onReturned = (): void => void this.#loans.delete(loan);
    return new Promise((resolve) => {
      // The process is opened synchronously, because the next message may already recall it.
      this.#requests.set(loan, (terms) => {
        this.#requests.delete(loan);
        const process = terms && BorrowedProcess.open(loan, terms, { ...this.#deps, onChange, onReturned });
        if (process !== null) this.#loans.set(loan, process);
        resolve(process);
      });
      this.#deps.send({ type: 'borrow', loan, taskId });
    });
  }
}
