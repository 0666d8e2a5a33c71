/**
 * The calls of one function version in a gateway. A call waits in the gateway only for a moment. Any real backlog goes
 * to the daemon, which has the bounded queue, starts processes, and knows the other nodes.
 */
import type { Call, ExecutedCall } from '../../../../protocols/schema/invocation.ts';
import type { Cancel, Clock } from '../../../base/lib/ports.ts';
import type { Borrowed } from './borrowed.ts';

/**
 * A call queues in the gateway if its expected wait is within `expected`. A call that has waited for `longest` is
 * forwarded to the daemon.
 */
export const WAIT_MS = { expected: 5, longest: 50 };
/**
 * Calls up to this duration may queue for `longest`. The daemon would spend about as much CPU time on relaying one as
 * its function does, and would recall a process for it, so forwarding only lengthens the queue.
 */
const SHORT_CALL_MS = 2;

export const mayQueue = (queued: number, meanDurationMs: number, slots: number): boolean =>
  (queued * meanDurationMs) / slots <= (meanDurationMs <= SHORT_CALL_MS ? WAIT_MS.longest : WAIT_MS.expected);

/** After the daemon refuses to lend a process or takes a process back, the route borrows no process for this long. */
export const BORROW_BACKOFF_MS = 250;
/** A longer call counts as this long in the mean duration, so that a stream does not distort it for many calls. */
const LONGEST_COUNTED_MS = 250;

interface RouteDependencies {
  /** Borrows a process, or one more slot of a web server. `onChange` is called when that process loses slots. */
  readonly borrow: (onChange: () => void) => Promise<Borrowed | null>;
  /** Called when the route has no processes and no calls left. The route must not be used again. */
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

  /** Executes a call on a borrowed process. Resolves with null if the call has not started and must be forwarded. */
  invoke(call: Call): Promise<ExecutedCall | null> {
    return new Promise((resolve) => {
      const sinceMs = this.#deps.clock.monotonicMs();
      this.#queue.push({ call, sinceMs, resolve });
      this.#pump();
      if (this.#queue.length === 0) return;
      if (!this.#isBorrowing && sinceMs >= this.#borrowAtMs) void this.#borrow();
      const slots = this.#slots();
      // Calls wait in the gateway until the first process has been borrowed. Forwarded calls would queue at the
      // daemon, which would then immediately take the lent process back.
      const mayWait =
        slots === 0 ? this.#isBorrowing : mayQueue(this.#queue.length, this.#meanDurationMs, slots);
      if (!mayWait) this.#queue.pop()?.resolve(null);
    });
  }

  #slots(): number {
    return this.#processes.reduce((sum, { slots }) => sum + slots, 0);
  }

  /**
   * Assigns queued calls to processes. Prefers the least busy process, and then the most recently used, so that
   * surplus processes stay unused and are returned to the daemon.
   */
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
        if (result !== null)
          this.#meanDurationMs +=
            (Math.min(LONGEST_COUNTED_MS, result.durationMs) - this.#meanDurationMs) / 16;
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
    if (!this.#processes.includes(process)) this.#processes.push(process);
    this.#pump();
    if (this.#queue.length > 0 && this.#deps.clock.monotonicMs() >= this.#borrowAtMs) void this.#borrow();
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
