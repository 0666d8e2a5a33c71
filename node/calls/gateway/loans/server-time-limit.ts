/** The time limit of one request to a web server. Pauses of the server's process do not count. */

import { afterUnpaused } from '../../../base/lib/paused-time.ts';
import type { Cancel } from '../../../base/lib/ports.ts';
import type { CallContext } from '../../host/direct-call.ts';

/**
 * How long a response may wait for its client. The kernel's buffers can hide a slow client's progress for that long. The
 * client's node ends a client that has stopped reading much sooner, so this matters only if that node is lost.
 */
export const MAX_CLIENT_WAIT_MS = 3_600_000;

type Terms = Pick<CallContext, 'clock' | 'pauses' | 'timeLimitMs' | 'limitsInactivity'>;

export class ServerTimeLimit {
  /** Whether the response is held back until its client has read more. */
  isHeld = false;
  readonly #terms: Terms;
  readonly #onExpired: () => void;
  #activeAtMs: number;
  #cancel: Cancel;

  constructor(terms: Terms, onExpired: () => void) {
    this.#terms = terms;
    this.#onExpired = onExpired;
    this.#activeAtMs = this.#nowMs();
    this.#cancel = this.#wait(terms.timeLimitMs);
  }

  /** Notes that bytes have passed in either direction. */
  noteActivity(): void {
    if (this.#terms.limitsInactivity) this.#activeAtMs = this.#nowMs();
  }

  setHeld(isHeld: boolean): void {
    this.isHeld = isHeld;
    this.noteActivity();
  }

  cancel(): void {
    this.#cancel();
  }

  #nowMs(): number {
    return this.#terms.clock.monotonicMs() - (this.#terms.pauses?.pausedMs ?? 0);
  }

  #wait(delayMs: number): Cancel {
    return afterUnpaused(this.#terms.clock, this.#terms.pauses, delayMs, () => this.#check());
  }

  #check(): void {
    const { timeLimitMs, limitsInactivity } = this.#terms;
    const allowedMs = this.isHeld ? Math.max(timeLimitMs, MAX_CLIENT_WAIT_MS) : timeLimitMs;
    const leftMs = limitsInactivity ? this.#activeAtMs + allowedMs - this.#nowMs() : 0;
    if (leftMs > 0) this.#cancel = this.#wait(Math.min(leftMs, timeLimitMs));
    else this.#onExpired();
  }
}
