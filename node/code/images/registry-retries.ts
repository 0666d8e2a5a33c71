/** Decides when a failed request to a registry is repeated. */
import { LRUCache } from 'lru-cache';
import { formatSeconds } from '../../base/lib/format.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { ImageError } from './errors.ts';

const RETRY_DELAYS_MS = [200, 1000];
/** The longest `Retry-After` that a pull waits for. After a longer one, pulls fail until that time has passed. */
const MAX_WAIT_MS = 60_000;
const MAX_HOLD_MS = 3_600_000;
const MAX_HOLDS = 1024;

export interface RetriedRequest<T> {
  /** Requests with the same key share a `Retry-After`. */
  readonly key: string;
  readonly signal: AbortSignal;
  readonly send: () => Promise<T>;
  /** The most bytes that were received so far. An attempt that raises this number does not count as failed. */
  readonly progress?: () => number;
}

/** A node has one instance, so that a `Retry-After` also holds back other layers and later pulls. */
export class RegistryRetries {
  readonly #clock: Clock;
  readonly #holds = new LRUCache<string, { readonly untilMs: number; readonly cause: ImageError }>({
    max: MAX_HOLDS,
  });

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async run<T>({ key, signal, send, progress = () => 0 }: RetriedRequest<T>): Promise<T> {
    for (let failures = 0; ;) {
      await this.#awaitHold(key, signal);
      const before = progress();
      try {
        return await send();
      } catch (error) {
        if (!(error instanceof ImageError) || error.code !== 'UNREACHABLE' || signal.aborted) throw error;
        this.#hold(key, error);
        if (progress() > before) failures = 0;
        const delayMs = RETRY_DELAYS_MS[failures++];
        if (delayMs === undefined) throw error;
        await pause(this.#clock, delayMs, signal);
      }
    }
  }

  #hold(key: string, cause: ImageError): void {
    const untilMs = this.#clock.monotonicMs() + Math.min(cause.retryAfterMs, MAX_HOLD_MS);
    if (untilMs > (this.#holds.get(key)?.untilMs ?? this.#clock.monotonicMs()))
      this.#holds.set(key, { untilMs, cause });
  }

  async #awaitHold(key: string, signal: AbortSignal): Promise<void> {
    const hold = this.#holds.get(key);
    const waitMs = (hold?.untilMs ?? 0) - this.#clock.monotonicMs();
    if (hold === undefined || waitMs <= 0) return;
    if (waitMs > MAX_WAIT_MS)
      throw new ImageError(
        'UNREACHABLE',
        `${hold.cause.message}; it accepts requests again in ${formatSeconds(Math.ceil(waitMs / 1000))}`,
      );
    await pause(this.#clock, waitMs, signal);
  }
}
