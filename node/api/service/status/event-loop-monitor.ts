/**
 * Monitors event loop lag. Lag delays heartbeats, so a master that is repeatedly late will soon lose an election. Such
 * a master transfers leadership first, which avoids the downtime of an election.
 */

import { AFTERMATH_MS } from '../../../../protocols/schema/problem-codes.ts';
import { PeriodicService } from '../../../base/lib/periodic.ts';
import type { Clock, Logger } from '../../../base/lib/ports.ts';

const PERIOD_MS = 1_000;
/**
 * A master transfers leadership when its event loop lagged in LATE_PERIODS of the last PERIODS measurement periods.
 */
const PERIODS = 10;
const LATE_PERIODS = 3;
/** Minimum time between transfers. If every machine is overloaded, repeated transfers only add load. */
const MIN_TRANSFER_INTERVAL_MS = 300_000;

export interface EventLoopMonitorOptions {
  /** The time within which followers must receive a heartbeat from the master. */
  readonly electionTimeoutMs: number;
}

export interface EventLoopMonitorDependencies {
  /** The longest event loop delay since the previous call, in milliseconds. */
  readonly readLag: () => number;
  /** Starts a leadership transfer. Returns false if this node is not the leader or has no successor. */
  readonly transferLeadership: () => boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class EventLoopMonitor extends PeriodicService {
  readonly #boundMs: number;
  readonly #deps: EventLoopMonitorDependencies;
  /** The monotonic times of the periods in which the event loop lagged, oldest first. */
  #late: number[] = [];
  #worstMs = 0;
  #warnedAtMs = Number.NEGATIVE_INFINITY;
  #transferredAtMs = Number.NEGATIVE_INFINITY;

  constructor({ electionTimeoutMs }: EventLoopMonitorOptions, dependencies: EventLoopMonitorDependencies) {
    super(dependencies.clock, PERIOD_MS);
    this.#boundMs = electionTimeoutMs / 2;
    this.#deps = dependencies;
  }

  override start(): void {
    // Discard the lag from startup, when no peer depended on this node yet.
    this.#deps.readLag();
    super.start();
  }

  /** A health warning for the operator, or null. */
  get healthWarning(): string | null {
    const last = this.#late.at(-1);
    if (last === undefined || this.#deps.clock.monotonicMs() - last > AFTERMATH_MS) return null;
    return `it is overloaded: its event loop was blocked for ${Math.round(this.#worstMs)} ms, and late heartbeats can cause an election`;
  }

  protected tick(): void {
    const { readLag, transferLeadership, clock, logger } = this.#deps;
    const lagMs = readLag();
    if (lagMs < this.#boundMs) return;
    const now = clock.monotonicMs();
    if (this.healthWarning === null) this.#worstMs = 0;
    this.#worstMs = Math.max(this.#worstMs, lagMs);
    this.#late = [...this.#late.filter((at) => now - at < PERIODS * PERIOD_MS), now];
    if (now - this.#warnedAtMs >= AFTERMATH_MS) {
      this.#warnedAtMs = now;
      logger.warn({ ms: Math.round(lagMs) }, 'the event loop was blocked');
    }
    if (this.#late.length < LATE_PERIODS || now - this.#transferredAtMs < MIN_TRANSFER_INTERVAL_MS) return;
    if (transferLeadership()) this.#transferredAtMs = now;
  }
}
