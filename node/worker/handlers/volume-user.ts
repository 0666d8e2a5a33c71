/** How a resident process gives up its volumes. */
import type { Clock } from '../../base/lib/ports.ts';
import { EVICTED, type Fault, INSTANCE_STOPPED } from '../process/faults.ts';
import type { VolumeUser } from '../process/volumes.ts';

/** New calls wait meanwhile, and a WebSocket would never end. */
export const DRAIN_MS = 10_000;
const LEAST_TURN_MS = 1000;
const WANTED_MS = 250;

/** See `HandlerProcess`. */
interface Process {
  readonly runs: number;
  readonly startupMs: number | null;
  readonly isUnused: boolean;
  readonly gone: Promise<void>;
  stop(fault: Fault): void;
  retire(): void;
  holdAwake(isHeld: boolean, reason: 'volume'): void;
}

export class ResidentVolumeUser implements VolumeUser {
  /** The durable runs that execute beside its calls. */
  joinedRuns = 0;
  readonly #process: Process;
  readonly #clock: Clock;
  readonly #createdAtMs: number;
  #wantedAtMs = Number.NEGATIVE_INFINITY;
  #isLeaving = false;

  constructor(process: Process, clock: Clock) {
    this.#process = process;
    this.#clock = clock;
    this.#createdAtMs = clock.monotonicMs();
  }

  get hasRun(): boolean {
    return this.joinedRuns + this.#process.runs > 0;
  }

  get isStarting(): boolean {
    const { startupMs } = this.#process;
    return startupMs === null || this.#clock.monotonicMs() < this.#createdAtMs + startupMs + LEAST_TURN_MS;
  }

  get isWanted(): boolean {
    return this.#clock.monotonicMs() - this.#wantedAtMs < WANTED_MS;
  }

  noteWanted(): void {
    this.#wantedAtMs = this.#clock.monotonicMs();
  }

  setShared(isShared: boolean): void {
    this.#process.holdAwake(isShared, 'volume');
  }

  giveWay(): void {
    const process = this.#process;
    if (this.#isLeaving) return;
    this.#isLeaving = true;
    if (process.isUnused) process.stop(EVICTED);
    else process.retire();
    void process.gone.then(this.#clock.after(DRAIN_MS, () => process.stop(INSTANCE_STOPPED)));
  }
}
