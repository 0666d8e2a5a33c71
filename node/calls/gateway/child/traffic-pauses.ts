/**
 * Pauses other tenants' heavy traffic while a call with a target is in progress. A gateway has the priority of such a
 * call, so on a node with few CPUs it would otherwise take CPU time from that call for other tenants' bytes.
 */
import type { Cancel, Clock } from '../../../base/lib/ports.ts';
import type { Turns } from '../../../base/lib/turns.ts';

/** With more CPUs, the call and the gateway rarely meet on one. */
export const MAX_CPUS = 4;
/** Traffic is heavy if it has taken this share of the loop's time since the previous call with a target. */
export const HEAVY_SHARE = 0.2;
/** Pauses take at most this share of the time, and none is longer than `mostMs`. */
export const PAUSES = { share: 0.2, mostMs: 10 };
/** A shorter pause is not worth its timer. */
const LEAST_MS = 1;
const NOTHING: Cancel = () => undefined;

interface Dependencies {
  readonly turns: Pick<Turns, 'pause' | 'resume' | 'pausableMs'>;
  readonly clock: Pick<Clock, 'monotonicMs' | 'after'>;
}

export class TrafficPauses {
  readonly #cpus: number;
  readonly #deps: Dependencies;
  #previous = { atMs: Number.NEGATIVE_INFINITY, pausableMs: 0 };
  #creditMs = 0;
  #isPaused = false;

  constructor(cpus: number, dependencies: Dependencies) {
    this.#cpus = cpus;
    this.#deps = dependencies;
  }

  /** Call this when a call with a target starts, and the returned function when it has ended. */
  begin(): Cancel {
    if (this.#isPaused || this.#cpus > MAX_CPUS) return NOTHING;
    const { turns, clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    const elapsedMs = nowMs - this.#previous.atMs;
    const isHeavy = turns.pausableMs - this.#previous.pausableMs > HEAVY_SHARE * elapsedMs;
    this.#previous = { atMs: nowMs, pausableMs: turns.pausableMs };
    this.#creditMs = Math.min(PAUSES.mostMs, this.#creditMs + PAUSES.share * elapsedMs);
    if (!isHeavy || this.#creditMs < LEAST_MS) return NOTHING;
    let isOver = false;
    const end = (): void => {
      if (isOver) return;
      isOver = true;
      cancel();
      this.#creditMs -= clock.monotonicMs() - nowMs;
      this.#isPaused = false;
      turns.resume();
    };
    const cancel = clock.after(this.#creditMs, end);
    this.#isPaused = true;
    turns.pause();
    return end;
  }
}
