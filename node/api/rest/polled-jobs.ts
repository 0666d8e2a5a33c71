/** Jobs that keep running only while a client waits for them, in one request or in a series of polling requests. */
import type { Cancel, Clock } from '../../base/lib/ports.ts';

/** A job is cancelled if its client does not poll again within this time. */
export const POLL_GRACE_MS = 30_000;

interface Job<T> {
  readonly result: Promise<T>;
  readonly cancelled: AbortController;
  waiters: number;
  cancelExpiry?: Cancel;
}

export class PolledJobs<T> {
  readonly #jobs = new Map<string, Job<T>>();
  readonly #clock: Clock;

  constructor(clock: Clock, stopping: AbortSignal) {
    this.#clock = clock;
    stopping.addEventListener('abort', () => {
      for (const [key, job] of this.#jobs) if (job.waiters === 0) this.#drop(key, job);
    });
  }

  /**
   * Starts the job unless it exists, and returns its result. Returns null if the job has not finished after `waitMs`.
   * @param hungUp cancels the job at once, unless another request is waiting for the job
   */
  async poll(
    key: string,
    start: (signal: AbortSignal) => Promise<T>,
    waitMs: number | null,
    hungUp: AbortSignal,
  ): Promise<T | null> {
    const cancelled = new AbortController();
    const job = this.#jobs.get(key) ?? { result: start(cancelled.signal), cancelled, waiters: 0 };
    this.#jobs.set(key, job);
    job.cancelExpiry?.();
    job.waiters += 1;
    const gaveUp = Promise.withResolvers<null>();
    const giveUp = (): void => gaveUp.resolve(null);
    const cancelTimer = waitMs === null ? null : this.#clock.after(waitMs, giveUp);
    hungUp.addEventListener('abort', giveUp);
    let isPending = false;
    try {
      const result = await Promise.race([job.result, gaveUp.promise]);
      isPending = result === null;
      return result;
    } finally {
      cancelTimer?.();
      job.waiters -= 1;
      if (!isPending) this.#jobs.delete(key);
      else if (job.waiters === 0 && hungUp.aborted) this.#drop(key, job);
      else if (job.waiters === 0)
        job.cancelExpiry = this.#clock.after(POLL_GRACE_MS, () => this.#drop(key, job));
    }
  }

  #drop(key: string, job: Job<T>): void {
    this.#jobs.delete(key);
    job.cancelExpiry?.();
    job.cancelled.abort();
  }
}
