/** A gateway's side of its loans: executes calls on slots that it borrows from the daemon. */

import { LRUCache } from 'lru-cache';
import type { Call, ExecutedCall } from '../../../../protocols/schema/invocation.ts';
import { notStarted } from '../../../../protocols/schema/invocation.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import { orNull } from '../../../base/lib/or-null.ts';
import type { Cancel } from '../../../base/lib/ports.ts';
import type { MeteredPace } from '../../../base/lib/turns.ts';
import { kindOf } from '../../host/granted-call.ts';
import { CallSampler } from '../../host/sampling/call-sampler.ts';
import type { HeldResult, LoanKind, LoanTerms } from '../../host/types.ts';
import { REPORT_MS, reportPeriodMs } from '../call-groups.ts';
import type { Borrowed, GatewayParts, Granted } from './borrowed.ts';
import { BorrowedProcess } from './borrowed-process.ts';
import { BorrowedServer } from './borrowed-server.ts';
import { LocalRoute } from './local-route.ts';
import type { ToBorrower } from './messages.ts';

const MAX_RETIRED = 256;

export interface BorrowerDependencies extends GatewayParts {
  readonly newPace: (task: Task) => MeteredPace;
}

export class Borrower {
  readonly #deps: BorrowerDependencies;
  /** By task id, for each kind of loan and for the calls of clients and of other nodes. */
  readonly #routes = [0, 1, 2, 3].map(() => new Map<string, LocalRoute>());
  readonly #requests = new Map<number, (terms: LoanTerms | null) => void>();
  readonly #loans = new Map<number, Borrowed>();
  /** By the kind of loan and the process. */
  readonly #processes = new Map<string, Borrowed>();
  /** The processes that were returned as unusable. The daemon may have lent them again before it heard that. */
  readonly #retired = new LRUCache<string, true>({ max: MAX_RETIRED });
  /** The checks that wait for their replies, oldest first. */
  readonly #checks: ((isStopped: boolean) => void)[] = [];
  readonly #sampler: CallSampler;
  #nextId = 0;
  #cancelReviews: Cancel | null = null;

  constructor(dependencies: BorrowerDependencies) {
    this.#deps = dependencies;
    this.#sampler = new CallSampler(dependencies.clock);
  }

  get hasLoans(): boolean {
    return this.#loans.size + this.#requests.size > 0;
  }

  nextId(): number {
    return this.#nextId++;
  }

  /** Executes a call on a standing loan. Resolves with null if the call has not started, and must queue in the daemon. */
  invoke(
    task: Task,
    call: Call,
    isForPeers: boolean,
    isAbandoned?: () => boolean,
  ): Promise<ExecutedCall | null> {
    const kind = kindOf(call);
    const routes = this.#routes[2 * Number(kind === 'server') + Number(isForPeers)] as Map<
      string,
      LocalRoute
    >;
    let route = routes.get(task.id);
    if (route === undefined) {
      route = new LocalRoute({ borrow: () => this.#borrow(task, kind, isForPeers), clock: this.#deps.clock });
      routes.set(task.id, route);
      this.#startReviews();
    }
    return route.invoke(call, isAbandoned);
  }

  /** @param onHead called when the streamed response of a sampled call begins */
  async runGranted(
    loan: number,
    task: Task,
    call: Call,
    granted: Granted,
    onHead: () => void,
  ): Promise<HeldResult> {
    const process = this.#open(loan, granted.terms, task);
    return process === null
      ? { result: notStarted("a gateway could not use the function's process"), handlerMs: 0 }
      : process.executeGranted(loan, call, granted, onHead);
  }

  receive(message: ToBorrower): void {
    if (message.type === 'lent') this.#requests.get(message.loan)?.(message.terms);
    else if (message.type === 'checked') this.#checks.shift()?.(message.isStopped);
    else this.#loans.get(message.loan)?.receive(message);
  }

  /** Sends the activity and the logs so far. */
  report(): void {
    for (const process of this.#processes.values()) process.report();
  }

  /** Returns each standing loan as soon as it has no call. */
  giveUp(): void {
    for (const process of this.#processes.values()) process.recall();
  }

  stop(): void {
    this.report();
    this.#cancelReviews?.();
  }

  #startReviews(): void {
    this.#cancelReviews ??= this.#deps.clock.every(REPORT_MS, () => this.#review());
  }

  /** One timer serves all loans, so that their reports reach the daemon together. */
  #review(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    // Timers are not exact, so a report that is almost due goes now.
    const periodMs = reportPeriodMs(this.#processes.size) - REPORT_MS / 2;
    for (const process of this.#processes.values()) process.review(nowMs, periodMs);
    for (const routes of this.#routes)
      for (const [taskId, route] of routes) if (!route.review(nowMs)) routes.delete(taskId);
    if (this.#processes.size > 0 || this.#routes.some(({ size }) => size > 0)) return;
    this.#cancelReviews?.();
    this.#cancelReviews = null;
  }

  #borrow(task: Task, kind: LoanKind, isForPeers: boolean): Promise<Borrowed | null> {
    const loan = this.nextId();
    return new Promise((resolve) => {
      // The process is opened synchronously, because the next message may already recall it.
      this.#requests.set(loan, (terms) => {
        this.#requests.delete(loan);
        const process = terms && this.#open(loan, terms, task);
        if (terms !== null) process?.add(loan, terms);
        resolve(process);
      });
      this.#deps.send({ type: 'borrow', loan, taskId: task.id, kind, isForPeers });
    });
  }

  /** Returns the process of a new loan. If it cannot be used, gives the loan back and returns null. */
  #open(loan: number, terms: LoanTerms, task: Task): Borrowed | null {
    const key = `${'pipes' in terms} ${terms.process}`;
    const known = this.#processes.get(key);
    const isRetired = known?.isUsable === false || this.#retired.has(key);
    const process = isRetired ? null : (known ?? orNull(() => this.#create(key, terms, task)));
    if (process === null)
      this.#deps.send({ type: 'returned', loan, state: isRetired ? 'unusable' : 'unopened' });
    else {
      this.#processes.set(key, process);
      this.#loans.set(loan, process);
      this.#startReviews();
    }
    return process;
  }

  #create(key: string, terms: LoanTerms, task: Task): Borrowed {
    const onReturned = (loan: number): void => {
      this.#loans.delete(loan);
      if (!process.isUsable) this.#retired.set(key, true);
      if (process.isReturned) this.#processes.delete(key);
    };
    const newPace = (): MeteredPace => this.#deps.newPace(task);
    const dependencies = {
      ...this.#deps,
      task,
      newPace,
      onReturned,
      check: this.#check,
      sampler: this.#sampler,
    };
    const process =
      'pipes' in terms ? new BorrowedProcess(terms, dependencies) : new BorrowedServer(terms, dependencies);
    return process;
  }

  readonly #check = (loan: number): Promise<boolean> =>
    new Promise((resolve) => {
      this.#checks.push(resolve);
      this.#deps.send({ type: 'check', loan });
    });
}
