/** Runs long work in slices, and limits the share of the event loop that each tenant's work takes. */
import { KeyedMutex } from './mutex.ts';
import type { Clock } from './ports.ts';
import type { Steps } from './steps.ts';

export const SLICE_MS = 0.4;
/** The share of the event loop's time that a tenant gets once it has used up its burst. */
export const SHARE = 0.25;
/** A slice that took longer was probably descheduled, which is not the tenant's doing. */
export const MAX_CHARGE_MS = 20;

export class Pacer {
  readonly #burstMs: number;
  readonly #clock: Pick<Clock, 'monotonicMs' | 'after' | 'soon'>;
  readonly #turns = new KeyedMutex<string | null>();
  /** When each tenant's past work will have been only its share of the elapsed time. */
  readonly #paidAtMs = new Map<string | null, number>();

  /** @param burstMs the work that a tenant may do without pauses after it has been idle */
  constructor(burstMs: number, clock: Pick<Clock, 'monotonicMs' | 'after' | 'soon'>) {
    this.#burstMs = burstMs;
    this.#clock = clock;
  }

  /**
   * The first step runs at once and is free, so small work never waits. After that, a tenant gets at most one slice in
   * each turn of the event loop, and its jobs take turns.
   * @param tenant null for the cluster's operator, whose work is sliced but never paused
   */
  async run<Result>(tenant: string | null, steps: Steps<Result>): Promise<Result> {
    let step = steps.next();
    while (!step.done) step = await this.#turns.take(tenant, () => this.#slice(tenant, steps));
    return step.value;
  }

  async #slice<Result>(tenant: string | null, steps: Steps<Result>): Promise<IteratorResult<void, Result>> {
    const clock = this.#clock;
    const paidAtMs = this.#paidAtMs.get(tenant) ?? Number.NEGATIVE_INFINITY;
    const pauseMs = paidAtMs - clock.monotonicMs() - this.#burstMs / SHARE;
    await new Promise<void>((resume) => (pauseMs > 0 ? clock.after(pauseMs, resume) : clock.soon(resume)));
    const startedAtMs = clock.monotonicMs();
    try {
      for (;;) {
        const step = steps.next();
        if (step.done || clock.monotonicMs() - startedAtMs >= SLICE_MS) return step;
      }
    } finally {
      const costMs = Math.min(MAX_CHARGE_MS, clock.monotonicMs() - startedAtMs);
      if (tenant !== null) this.#paidAtMs.set(tenant, Math.max(paidAtMs, startedAtMs) + costMs / SHARE);
    }
  }
}
