/**
 * Under load, delivers results in batches. Alternating between HTTP and the handlers' pipes for every call costs a
 * context switch and cold CPU caches each time. A call is delayed only while other calls are queued, and for at most
 * MAX_DELAY_MS.
 */
import type { Cancel, Clock } from '../../base/lib/ports.ts';

const MAX_DELAY_MS = 2;

export class ReplyBatch {
  readonly #clock: Pick<Clock, 'after'>;
  readonly #replies: (() => void)[] = [];
  #cancel: Cancel | null = null;

  constructor(clock: Pick<Clock, 'after'>) {
    this.#clock = clock;
  }

  /**
   * Delivers a reply now or with the next batch.
   * @param isBacklogged whether the instances have enough queued calls to stay busy while the reply is delayed
   */
  add(reply: () => void, isBacklogged: boolean): void {
    this.#replies.push(reply);
    if (isBacklogged) this.#cancel ??= this.#clock.after(MAX_DELAY_MS, () => this.#flush());
    else this.#flush();
  }

  #flush(): void {
    this.#cancel?.();
    this.#cancel = null;
    for (const reply of this.#replies.splice(0)) reply();
  }
}
