/** The processes that a gateway has borrowed for one function version. */
import type { Call, ExecutedCall } from '../../../../protocols/schema/invocation.ts';
import { type BackOffRange, backOff } from '../../../base/lib/back-off.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import { LOAN_IDLE_MS } from '../../host/types.ts';
import { ShortQueue, type Supply } from '../short-queue.ts';
import type { Borrowed } from './borrowed.ts';

/** The pause after the daemon has taken a process back. It grows while the daemon refuses to lend one. */
export const BORROW_BACKOFF: BackOffRange = { firstMs: 250, longestMs: 2000 };

export interface Slot {
  readonly process: Borrowed;
  /** Whether the calls of this node's clients are better served on another node. */
  readonly isOnlyForPeers: boolean;
}

interface RouteDependencies {
  /** Borrows one more slot. */
  readonly borrow: (isForPeers: boolean, isSpare: boolean) => Promise<Slot | null>;
  readonly clock: Pick<Clock, 'monotonicMs' | 'after'>;
}

export class LocalRoute {
  /** Set this when a call has had a process that can be parked. The next review borrows one for later calls. */
  wantsSpare = false;
  readonly #deps: RouteDependencies;
  readonly #queue: ShortQueue;
  #processes: Borrowed[] = [];
  #isBorrowing = false;
  /** Whether the latest call came from another node. */
  #isForPeers = false;
  /** Until then, clients may not use the slots. If they still should not, the daemon recalls the slots later. */
  #onlyForPeersUntilMs = Number.NEGATIVE_INFINITY;
  /** Whether the pause after a refusal applies only to clients. */
  #mayBorrowForPeers = false;
  #borrowAtMs = Number.NEGATIVE_INFINITY;
  #refusals = 0;
  /** When a call last had to wait. A loan is worth its cost only if it would last from one call to the next. */
  #wantedAtMs = Number.NEGATIVE_INFINITY;
  #idleMs = LOAN_IDLE_MS.bestEffort;

  constructor(dependencies: RouteDependencies) {
    this.#deps = dependencies;
    this.#queue = new ShortQueue({
      acquire: () => this.#acquire(),
      expectSlots: () => this.#expectSlots(),
      clock: dependencies.clock,
    });
  }

  /** Whether the route needs no review until its next call. */
  get isParked(): boolean {
    return this.#processes.length > 0 && this.#processes.every(({ isParked }) => isParked);
  }

  /** Executes a call on a borrowed process. Resolves with null if the call has not started and must queue in the daemon. */
  invoke(call: Call, isForPeers: boolean, isAbandoned?: () => boolean): Promise<ExecutedCall | null> {
    if (!isForPeers && this.#deps.clock.monotonicMs() < this.#onlyForPeersUntilMs)
      return Promise.resolve(null);
    this.#isForPeers = isForPeers;
    return this.#queue.invoke(call, isAbandoned);
  }

  /** Forgets the returned processes. Returns false if the route has nothing left to remember. */
  review(nowMs: number): boolean {
    if (this.#processes.some(({ isReturned }) => isReturned))
      this.#processes = this.#processes.filter(({ isReturned }) => !isReturned);
    if (this.wantsSpare && nowMs >= this.#borrowAtMs) {
      this.wantsSpare = false;
      if (this.#slots() === 0 && !this.#isBorrowing) void this.#borrow(true);
    }
    const untilMs = Math.max(this.#borrowAtMs, this.#wantedAtMs + LOAN_IDLE_MS.bestEffort);
    return this.#processes.length + this.#queue.length > 0 || this.#isBorrowing || nowMs < untilMs;
  }

  #slots(): number {
    return this.#processes.reduce((sum, { slots }) => sum + slots, 0);
  }

  /** Prefers the least busy process, and then the most recently used, so that surplus processes are returned. */
  #acquire(): ReturnType<Supply['acquire']> {
    let best: Borrowed | undefined;
    for (const each of this.#processes)
      if (
        each.freeSlots > 0 &&
        (!best || (each.freeSlots - best.freeSlots || each.usedAtMs - best.usedAtMs) > 0)
      )
        best = each;
    return best ? (call, sinceMs) => best.execute(call, sinceMs) : null;
  }

  #expectSlots(): number {
    const nowMs = this.#deps.clock.monotonicMs();
    const slots = this.#slots();
    const isFrequent = slots > 0 || nowMs - this.#wantedAtMs < this.#idleMs;
    this.#wantedAtMs = nowMs;
    const mayBorrow = nowMs >= this.#borrowAtMs || (this.#isForPeers && this.#mayBorrowForPeers);
    if (isFrequent && !this.#isBorrowing && mayBorrow) void this.#borrow();
    // Calls wait for the first slot. If they queued in the daemon, it would take that slot back.
    return slots === 0 && this.#isBorrowing ? Number.POSITIVE_INFINITY : slots;
  }

  async #borrow(isSpare = false): Promise<void> {
    this.#isBorrowing = true;
    const isForPeers = this.#isForPeers;
    const slot = await this.#deps.borrow(isForPeers, isSpare);
    this.#mayBorrowForPeers = slot === null && !isForPeers;
    this.#isBorrowing = false;
    if (slot === null && isSpare) return this.#pause(0);
    // Without a process, every call costs the daemon more than a request for one.
    if (slot === null) return this.#pause(backOff(BORROW_BACKOFF, this.#slots() && this.#refusals++));
    const { process } = slot;
    if (slot.isOnlyForPeers)
      this.#onlyForPeersUntilMs = this.#deps.clock.monotonicMs() + BORROW_BACKOFF.longestMs;
    this.#refusals = 0;
    this.#idleMs = process.idleMs;
    process.onChange.add(this.#onRecall);
    if (!this.#processes.includes(process)) this.#processes.push(process);
    this.#queue.dispatch();
    if (this.#queue.length > 0) this.#expectSlots();
    else if (isSpare) process.parkSpare();
  }

  readonly #onRecall = (): void => this.#pause(BORROW_BACKOFF.firstMs);

  #pause(forMs: number): void {
    this.#borrowAtMs = this.#deps.clock.monotonicMs() + forMs;
    if (this.#slots() === 0) this.#queue.forwardAll();
  }
}
