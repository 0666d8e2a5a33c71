/** Runs long work in slices, and limits the share of the event loop that each top-level tenant's work takes. */

import { topTenantOf } from '../../../protocols/schema/tenant.ts';
import { KeyedMutex } from './mutex.ts';
import type { Clock } from './ports.ts';

/** Long work that yields about every 0.1 ms. Work on a small input ends without yielding. */
export type Pausable<Result> = Generator<void, Result, void>;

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
  async run<Result>(tenant: string | null, steps: Pausable<Result>): Promise<Result> {
    let step = steps.next();
    while (!step.done) {
      await this.turn(tenant);
      const startedAtMs = this.#clock.monotonicMs();
      do step = steps.next();
      while (!step.done && this.#clock.monotonicMs() - startedAtMs < SLICE_MS);
    }
    return step.value;
  }

  /** Resolves in the tenant's next slice. The slice lasts until the caller's promise callbacks wait for an event. */
  turn(tenant: string | null): Promise<void> {
    const top = tenant && topTenantOf(tenant);
    return new Promise((begin) => void this.#turns.take(top, () => this.#slice(top, begin)));
  }

  async #slice(tenant: string | null, begin: () => void): Promise<void> {
    const clock = this.#clock;
    const paidAtMs = this.#paidAtMs.get(tenant) ?? Number.NEGATIVE_INFINITY;
    const pauseMs = paidAtMs - clock.monotonicMs() - this.#burstMs / SHARE;
    if (pauseMs > 0) await new Promise<void>((resume) => clock.after(pauseMs, resume));
    let startedAtMs = 0;
    clock.soon(() => {
      startedAtMs = clock.monotonicMs();
      begin();
    });
    await new Promise<void>((end) => clock.soon(end));
    const costMs = Math.min(MAX_CHARGE_MS, clock.monotonicMs() - startedAtMs);
    if (tenant !== null) this.#paidAtMs.set(tenant, Math.max(paidAtMs, startedAtMs) + costMs / SHARE);
  }
}
