/**
 * Pauses a webhook whose endpoint asks for fewer requests. Pauses are held in memory only, so a new master sends again
 * at once.
 */

import type { Clock } from '../../base/lib/ports.ts';
import type { PostFailure } from '../../base/net/http-client.ts';

/** Standard Webhooks recommends throttling after these HTTP statuses. */
const OVERLOADED: ReadonlySet<unknown> = new Set([429, 502, 504]);
const DEFAULT_PAUSE_MS = 5_000;
const MAX_PAUSE_MS = 86_400_000;

export class WebhookThrottle {
  readonly #clock: Clock;
  /** When each paused webhook resumes (monotonic time), by webhook id. */
  readonly #resumeAtMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  isPaused(id: string): boolean {
    const resumeAtMs = this.#resumeAtMs.get(id);
    if (resumeAtMs !== undefined && this.#clock.monotonicMs() < resumeAtMs) return true;
    this.#resumeAtMs.delete(id);
    return false;
  }

  record(id: string, { status, retryAfterMs }: PostFailure): void {
    const pauseMs = retryAfterMs ?? (OVERLOADED.has(status) ? DEFAULT_PAUSE_MS : null);
    if (pauseMs === null) return;
    const resumeAtMs = this.#clock.monotonicMs() + Math.min(pauseMs, MAX_PAUSE_MS);
    this.#resumeAtMs.set(id, Math.max(resumeAtMs, this.#resumeAtMs.get(id) ?? 0));
  }
}
