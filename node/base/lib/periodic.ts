import type { Cancel, Clock } from './ports.ts';

/** A service that does its work at a fixed period, from `start` until `stop`. */
export abstract class PeriodicService {
  readonly #clock: Pick<Clock, 'every'>;
  readonly #periodMs: number;
  #cancel: Cancel | null = null;

  constructor(clock: Pick<Clock, 'every'>, periodMs: number) {
    this.#clock = clock;
    this.#periodMs = periodMs;
  }

  start(): void {
    this.#cancel = this.#clock.every(this.#periodMs, () => void this.tick());
  }

  stop(): void {
    this.#cancel?.();
  }

  /** The next tick does not wait for a returned promise, which must not reject. */
  protected abstract tick(): void | Promise<void>;
}
