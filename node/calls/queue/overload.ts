/**
 * Decides when a queue serves its newest call first, and when it refuses its oldest. Pure.
 *
 * This is adaptive LIFO with a controlled delay (Maurer, "Fail at Scale", ACM Queue, 2015). A long queue alone does not
 * start it, because patient clients want a burst served in full. Clients that give up do, and their waits set the delay.
 */
import type { Clock } from '../../base/lib/ports.ts';

export const GIVE_UPS = 3;
/** A client that leaves sooner has not left because of the queue. */
export const MIN_PATIENCE_MS = 100;
/**
 * Times as multiples of the clients' patience.
 * - `memory`: the overload ends after this long without a lost call.
 * - `standing`: calls are refused once the queue has been this long without a patient client, and never empty.
 * - `patient`: a client that still waits after this long is not one of those that give up.
 * - `shed`: a call that has waited this long is refused.
 */
const TIMES = { memory: 2, standing: 2, patient: 1.5, shed: 0.5 };
const MIN_MEMORY_MS = 1000;

export class Overload {
  #giveUps = 0;
  #patienceMs = 0;
  #lossAtMs = 0;
  /** Null if the queue has been empty since `sheds` was last called. */
  #standingSinceMs: number | null = null;

  /** Reads the clock only after clients have given up, because this is asked for every call. */
  isActive(clock: Pick<Clock, 'monotonicMs'>): boolean {
    if (this.#giveUps < GIVE_UPS) return false;
    this.#expire(clock.monotonicMs());
    return this.#giveUps > 0;
  }

  /**
   * Records a call whose client has left without a response.
   * @param executedMs the time in the handler. A call that mostly executed was not late because of the queue.
   */
  noteGiveUp(sinceMs: number, nowMs: number, executedMs: number): void {
    const waitedMs = nowMs - sinceMs;
    if (waitedMs < MIN_PATIENCE_MS || executedMs > waitedMs / 2) return;
    this.#expire(nowMs);
    this.#giveUps += 1;
    this.#patienceMs += (waitedMs - this.#patienceMs) / Math.min(8, this.#giveUps);
    this.#lossAtMs = nowMs;
  }

  noteEmpty(): void {
    this.#standingSinceMs = null;
  }

  /** Whether to refuse the oldest call, whose client still waits. Precondition: `isActive`. */
  sheds(sinceMs: number, nowMs: number): boolean {
    const waited = (nowMs - sinceMs) / this.#patienceMs;
    if (this.#standingSinceMs === null || waited > TIMES.patient) this.#standingSinceMs = nowMs;
    if (nowMs - this.#standingSinceMs < TIMES.standing * this.#patienceMs || waited < TIMES.shed)
      return false;
    this.#lossAtMs = nowMs;
    return true;
  }

  #expire(nowMs: number): void {
    if (nowMs - this.#lossAtMs < Math.max(MIN_MEMORY_MS, TIMES.memory * this.#patienceMs)) return;
    this.#giveUps = 0;
    this.#standingSinceMs = null;
  }
}
