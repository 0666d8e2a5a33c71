/**
 * Watches how long the event loop is held up: heartbeats wait for it, so a master that is late again and again is soon
 * elected off. It rather hands over, which nobody waits for.
 */
import type { Cancel, Clock, Logger } from '../../lib/ports.ts';

const PERIOD_MS = 1_000;
/** Of the last so many periods so many late ones are too many for a master. */
const PERIODS = 10;
const LATE_PERIODS = 3;
/** So long after it health still tells. */
const TELL_MS = 60_000;
/** Where all machines are overloaded, handing over again and again would only cost more. */
const STAY_MS = 300_000;

export interface EventLoopMonitorOptions {
  /** Within which its followers have to hear a master. */
  readonly electionTimeoutMs: number;
}

export interface EventLoopMonitorDependencies {
  /** The longest that the event loop was held up since it was last asked, ms. */
  readonly readLag: () => number;
  /** False: this node doesn't lead, or nobody can take its place. */
  readonly handOver: () => boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class EventLoopMonitor {
  readonly #boundMs: number;
  readonly #deps: EventLoopMonitorDependencies;
  /** Times (monotonic) of late periods, the latest last. */
  #late: number[] = [];
  #worstMs = 0;
  #toldAtMs = Number.NEGATIVE_INFINITY;
  #handedOverAtMs = Number.NEGATIVE_INFINITY;
  #stop: Cancel | null = null;

  constructor({ electionTimeoutMs }: EventLoopMonitorOptions, dependencies: EventLoopMonitorDependencies) {
    this.#boundMs = electionTimeoutMs / 2;
    this.#deps = dependencies;
  }

  start(): void {
    // What a start holds up nobody waits for yet.
    this.#deps.readLag();
    this.#stop = this.#deps.clock.every(PERIOD_MS, () => this.#look());
  }

  stop(): void {
    this.#stop?.();
  }

  /** What the operator of this node must know of; null: nothing. */
  get trouble(): string | null {
    const last = this.#late.at(-1);
    if (last === undefined || this.#deps.clock.monotonicMs() - last > TELL_MS) return null;
    return `it is overloaded: its event loop was blocked for ${Math.round(this.#worstMs)} ms, and late heartbeats can cause an election`;
  }

  #look(): void {
    const { readLag, handOver, clock, logger } = this.#deps;
    const lagMs = readLag();
    if (lagMs < this.#boundMs) return;
    const now = clock.monotonicMs();
    if (this.trouble === null) this.#worstMs = 0;
    this.#worstMs = Math.max(this.#worstMs, lagMs);
    this.#late = [...this.#late.filter((at) => now - at < PERIODS * PERIOD_MS), now];
    if (now - this.#toldAtMs >= TELL_MS) {
      this.#toldAtMs = now;
      logger.warn({ ms: Math.round(lagMs) }, 'the event loop was blocked');
    }
    if (this.#late.length < LATE_PERIODS || now - this.#handedOverAtMs < STAY_MS) return;
    if (handOver()) this.#handedOverAtMs = now;
  }
}
