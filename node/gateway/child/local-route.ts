/**
 * The calls of one function version in a gateway. A call waits here only for a moment. Any real backlog goes to the
 * daemon, which has the bounded queue, starts processes, and knows the other nodes.
 */
import type { Call, ExecutedCall } from '../../../protocols/schema/invocation.ts';
import type { Cancel, Clock } from '../../lib/ports.ts';
import type { BorrowedProcess } from './borrowed-process.ts';

/** A call queues if it can expect a process within the first time, and is forwarded after the second. */
export const WAIT_MS = { expected: 5, longest: 25 };
/** The time after a refusal or a recall in which it borrows nothing. */
export const BORROW_BACKOFF_MS = 250;

export type Borrowed = Pick<BorrowedProcess, 'freeSlots' | 'slots' | 'isReturned' | 'usedAtMs' | 'execute'>;

interface RouteDependencies {
  /** @param onChange called when the process stops taking calls */
  readonly borrow: (onChange: () => void) => Promise<Borrowed | null>;
  /** It has no process and no call, and must not be used again. */
  readonly onUnused: () => void;
  readonly clock: Pick<Clock, 'monotonicMs' | 'every'>;
}

interface Waiting {
  readonly call: Call;
  readonly sinceMs: number;
  readonly resolve: (result: ExecutedCall | null) => void;
}

export class LocalRoute {
  readonly #deps: RouteDependencies;
  readonly #queue: Waiting[] = [];
  readonly #cancelSweep: Cancel;
  #processes: Borrowed[] = [];
  #isBorrowing = false;
  #borrowAtMs = Number.NEGATIVE_INFINITY;
  #meanDurationMs = 0;

  constructor(dependencies: RouteDependencies) {
    this.#deps = dependencies;
    this.#cancelSweep = dependencies.clock.every(WAIT_MS.longest / 2, () => this.#sweep());
  }

  /** Resolves with null if the call has not started and must be forwarded. */
  invoke(call: Call): Promise<ExecutedCall | null> {
    return new Promise((resolve) => {
      const sinceMs = this.#deps.clock.monotonicMs();
      this.#queue.push({ call, sinceMs, resolve });
      this.#pump();
      if (this.#queue.length === 0) return;
      if (!this.#isBorrowing && sinceMs >= this.#borrowAtMs) void this.#borrow();
      const slots = this.#slots();
      // Forwarded calls would queue at the daemon behind the first loan, and have it recalled at once.
      const mayWait =
        slots === 0
          ? this.#isBorrowing
          : (this.#queue.length * this.#meanDurationMs) / slots <= WAIT_MS.expected;
      if (!mayWait) this.#queue.pop()?.resolve(null);
    });
  }

  #slots(): number {
    return this.#processes.reduce((sum, { slots }) => sum + slots, 0);
  }

  /** Prefers the least busy process, and among equals the most recently used, so that surplus ones go back. */
  #pump(): void {
    while (this.#queue.length > 0) {
      let best: Borrowed | undefined;
      for (const each of this.#processes)
        if (
          each.freeSlots > 0 &&
          (!best || (each.freeSlots - best.freeSlots || each.usedAtMs - best.usedAtMs) > 0)
        )
          best = each;
      const waiting = best && this.#queue.shift();
      if (!best || !waiting) return;
      void best.execute(waiting.call, waiting.sinceMs).then((result) => {
        if (result !== null) this.#meanDurationMs += (result.durationMs - this.#meanDurationMs) / 16;
        this.#pump();
        waiting.resolve(result);
      });
    }
  }

  async #borrow(): Promise<void> {
    this.#isBorrowing = true;
    const process = await this.#deps.borrow(() => this.#backOff());
    this.#isBorrowing = false;
    if (process === null) return this.#backOff();
    this.#processes.push(process);
    this.#pump();
  }

  #backOff(): void {
    this.#borrowAtMs = this.#deps.clock.monotonicMs() + BORROW_BACKOFF_MS;
    if (this.#slots() === 0) for (const { resolve } of this.#queue.splice(0)) resolve(null);
  }

  #sweep(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    while (nowMs - (this.#queue[0]?.sinceMs ?? nowMs) >= WAIT_MS.longest) this.#queue.shift()?.resolve(null);
    this.#processes = this.#processes.filter(({ isReturned }) => !isReturned);
    if (this.#processes.length + this.#queue.length > 0 || this.#isBorrowing || nowMs < this.#borrowAtMs)
      return;
    this.#cancelSweep();
    this.#deps.onUnused();
  }
}
