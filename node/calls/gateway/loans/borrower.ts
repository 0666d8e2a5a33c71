/** A gateway's side of its loans: executes calls on slots that it borrows from the daemon. */

import { LRUCache } from 'lru-cache';
import type { Call, ExecutedCall } from '../../../../protocols/schema/invocation.ts';
import { notStarted } from '../../../../protocols/schema/invocation.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import { GRID_MS, onGrid } from '../../../base/lib/grid.ts';
import { orNull } from '../../../base/lib/or-null.ts';
import type { Cancel } from '../../../base/lib/ports.ts';
import type { MeteredPace } from '../../../base/lib/turns.ts';
import { kindOf } from '../../host/loan-access.ts';
import { CallSampler } from '../../host/sampling/call-sampler.ts';
import type { HeldResult, LoanKind, LoanTerms } from '../../host/types.ts';
import { CALLS_PER_REPORT, REPORT_MS, reportPeriodMs } from '../call-groups.ts';
import type { Borrowed, GatewayParts, Granted } from './borrowed.ts';
import { BorrowedProcess } from './borrowed-process.ts';
import { BorrowedServer } from './borrowed-server.ts';
import { LocalRoute, type Slot } from './local-route.ts';
import type { ToBorrower } from './messages.ts';

const MAX_RETIRED = 256;

const isAwake = ({ isParked }: { readonly isParked: boolean }): boolean => !isParked;

export interface BorrowerDependencies extends GatewayParts {
  readonly newPace: (task: Task) => MeteredPace;
}

export class Borrower {
  readonly #deps: BorrowerDependencies;
  /** By task id. */
  readonly #routes = { pipes: new Map<string, LocalRoute>(), server: new Map<string, LocalRoute>() };
  readonly #requests = new Map<number, (reply: Extract<ToBorrower, { type: 'lent' }>) => void>();
  readonly #loans = new Map<number, Borrowed>();
  /** By the kind of loan and the process. */
  readonly #processes = new Map<string, Borrowed>();
  /** The processes that were returned as unusable. The daemon may have lent them again before it heard that. */
  readonly #retired = new LRUCache<string, true>({ max: MAX_RETIRED });
  /** The checks that wait for their replies, oldest first. */
  readonly #checks: ((isStopped: boolean) => void)[] = [];
  readonly #sampler: CallSampler;
  #isLeaving = false;
  #nextId = 0;
  #nextReview: { readonly isSoon: boolean; readonly cancel: Cancel } | null = null;
  #callsSinceReview = 0;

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
    this.#expectReview(++this.#callsSinceReview >= 2 * CALLS_PER_REPORT);
    return this.#routeOf(task, kindOf(call)).invoke(call, isForPeers, isAbandoned);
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
    if (process === null)
      return { result: notStarted("a gateway could not use the function's process"), handlerMs: 0 };
    const held = await process.executeGranted(loan, call, granted, onHead);
    if (granted.terms.mayPark && !this.#isLeaving) this.#routeOf(task, kindOf(call)).wantsSpare = true;
    return held;
  }

  receive(message: ToBorrower): void {
    if (message.type === 'lent') this.#requests.get(message.loan)?.(message);
    else if (message.type === 'checked') this.#checks.shift()?.(message.isStopped);
    else this.#loans.get(message.loan)?.receive(message);
  }

  /** Sends the activity and the logs so far. */
  report(): void {
    for (const process of this.#processes.values()) process.report();
  }

  /** Returns each standing loan as soon as it has no call. */
  giveUp(): void {
    this.#isLeaving = true;
    for (const process of this.#processes.values()) process.recall();
  }

  stop(): void {
    this.report();
    this.#nextReview?.cancel();
  }

  #routeOf(task: Task, kind: LoanKind): LocalRoute {
    const routes = this.#routes[kind];
    let route = routes.get(task.id);
    if (route === undefined) {
      route = new LocalRoute({
        borrow: (isForPeers, isSpare) =>
          this.#borrow(task, { kind, isForPeers, ...(isSpare && { isSpare }) }),
        clock: this.#deps.clock,
      });
      routes.set(task.id, route);
    }
    return route;
  }

  /** @param isSoon false for a time at which the gateway wakes anyway */
  #expectReview(isSoon: boolean): void {
    const { clock } = this.#deps;
    if (this.#nextReview !== null && (this.#nextReview.isSoon || !isSoon)) return;
    this.#nextReview?.cancel();
    const delayMs = isSoon ? REPORT_MS : onGrid(clock.monotonicMs(), GRID_MS, GRID_MS);
    this.#nextReview = { isSoon, cancel: clock.after(delayMs, () => this.#review()) };
  }

  /** One timer serves all loans, so that their reports reach the daemon together. */
  #review(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    // Timers are not exact, so a report that is almost due goes now.
    const periodMs =
      reportPeriodMs(this.#processes.values().filter(isAwake).toArray().length) - REPORT_MS / 2;
    for (const process of this.#processes.values()) process.review(nowMs, periodMs);
    for (const routes of Object.values(this.#routes))
      for (const [taskId, route] of routes) if (!route.review(nowMs)) routes.delete(taskId);
    const isSoon = this.#processes.values().some(({ idleMs }) => idleMs > 0 && idleMs < GRID_MS);
    this.#nextReview = null;
    this.#callsSinceReview = 0;
    if ([this.#processes, ...Object.values(this.#routes)].some((all) => [...all.values()].some(isAwake)))
      this.#expectReview(isSoon);
  }

  #borrow(
    task: Task,
    wanted: { kind: LoanKind; isForPeers: boolean; isSpare?: boolean },
  ): Promise<Slot | null> {
    const loan = this.nextId();
    return new Promise((resolve) => {
      // The process is opened synchronously, because the next message may already recall it.
      this.#requests.set(loan, ({ terms, isOnlyForPeers = false }) => {
        this.#requests.delete(loan);
        const process = terms && this.#open(loan, terms, task);
        if (terms !== null) process?.add(loan, terms);
        resolve(process && { process, isOnlyForPeers });
      });
      this.#deps.send({ type: 'borrow', loan, taskId: task.id, ...wanted });
    });
  }

  /** Returns the process of a new loan. If it cannot be used, gives the loan back and returns null. */
  #open(loan: number, terms: LoanTerms, task: Task): Borrowed | null {
    const key = `${'pipes' in terms ? 'pipes' : 'server'} ${terms.process}`;
    const known = this.#processes.get(key);
    const isRetired = known?.isUsable === false || this.#retired.has(key);
    const process = isRetired ? null : (known ?? orNull(() => this.#create(key, terms, task)));
    if (process === null)
      this.#deps.send({ type: 'returned', loan, state: isRetired ? 'unusable' : 'unopened' });
    else {
      this.#processes.set(key, process);
      this.#loans.set(loan, process);
      this.#expectReview(terms.idleMs > 0 && terms.idleMs < GRID_MS);
    }
    return process;
  }

  #create(key: string, terms: LoanTerms, task: Task): Borrowed {
    const onReturned = (loan: number): void => {
      this.#loans.delete(loan);
      if (!process.isUsable) this.#retired.set(key, true);
      if (process.isReturned) this.#processes.delete(key);
      this.#expectReview(false);
    };
    const newPace = (): MeteredPace => this.#deps.newPace(task);
    const dependencies = {
      ...this.#deps,
      task,
      newPace,
      onReturned,
      reviewSoon: () => this.#expectReview(true),
      check: this.#check,
      sampler: this.#sampler,
    };
    const requestSlots = (): Borrowed | undefined => this.#processes.get(`server ${terms.process}`);
    const process: Borrowed =
      'pipes' in terms
        ? new BorrowedProcess(terms, { ...dependencies, requestSlots })
        : new BorrowedServer(terms, dependencies);
    return process;
  }

  readonly #check = (loan: number): Promise<boolean> =>
    new Promise((resolve) => {
      this.#checks.push(resolve);
      this.#deps.send({ type: 'check', loan });
    });
}
