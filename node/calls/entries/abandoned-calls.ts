/**
 * Notices the calls whose clients have given up waiting for a response. A function that hangs would otherwise fail
 * only at its time limit, which can be hours away.
 */
import type { Clock } from '../../base/lib/ports.ts';
import type { Exchange } from '../http/exchange.ts';

/** A client that leaves earlier may have had other reasons. Monitors commonly wait five seconds. */
export const LEAST_PATIENCE_MS = 4_000;
/** A queued call is dropped within this time after its client has left, and that counts as its failure. */
export const DROP_MS = 1_000;

export class AbandonedCalls {
  readonly #clock: Pick<Clock, 'monotonicMs' | 'after'>;
  /** The number of calls that go on without a client, by version. */
  readonly #running = new Map<string, number>();

  constructor(clock: Pick<Clock, 'monotonicMs' | 'after'>) {
    this.#clock = clock;
  }

  /**
   * Calls `onFailed` if the client gives up while an earlier abandoned call still runs. A single one is no failure,
   * because some clients only start a long job.
   * @param onLeft is called at once whenever the client leaves without a response
   * @returns the function to call once the call has its result
   */
  watch(
    exchange: Pick<Exchange, 'onClose' | 'status' | 'isComplete'>,
    taskId: string,
    onFailed: () => void,
    onLeft?: () => void,
  ): () => void {
    const sinceMs = this.#clock.monotonicMs();
    let state: 'awaited' | 'abandoned' | 'ended' = 'awaited';
    exchange.onClose(() => {
      if (state === 'ended' || exchange.status !== null || !exchange.isComplete) return;
      onLeft?.();
      if (this.#clock.monotonicMs() - sinceMs < LEAST_PATIENCE_MS) return;
      this.#clock.after(DROP_MS, () => {
        if (state === 'ended') return;
        state = 'abandoned';
        if (this.#add(taskId, 1) > 1) onFailed();
      });
    });
    return () => {
      if (state === 'abandoned') this.#add(taskId, -1);
      state = 'ended';
    };
  }

  #add(taskId: string, change: number): number {
    const count = (this.#running.get(taskId) ?? 0) + change;
    if (count === 0) this.#running.delete(taskId);
    else this.#running.set(taskId, count);
    return count;
  }
}
