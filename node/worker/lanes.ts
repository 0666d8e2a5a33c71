/**
 * A lane is a node's queue of short runs that share one reservation of CPU, memory and cache ways. The reservation
 * covers only one attempt, so the attempts of a lane run one at a time.
 */
import type { Cancel, Clock } from '../base/lib/ports.ts';

/**
 * If one attempt of a lane (a queue of short runs) runs for this long, the attempts queued behind it go back to the
 * master.
 */
export const MAX_TURN_MS = 500;
/**
 * The limit on an attempt's total wait in a lane's queue. It exceeds MAX_TURN_MS, because the master has no faster
 * node to offer when CPUs are contended.
 */
export const MAX_LANE_WAIT_MS = 3000;

export interface Turn {
  /**
   * Resolves with true when all earlier turns have ended, or with false if the wait times out or this turn is
   * withdrawn.
   */
  readonly granted: Promise<boolean>;
  /** Stops waiting. It has no effect on a turn that was granted. */
  withdraw(): void;
  /** Lets the next attempt start. It may be called more than once. */
  end(): void;
}

interface Lane {
  /** The turns of the lane in arrival order. The first entry is the current turn. */
  readonly turns: Set<(isGranted: boolean) => void>;
  progressAtMs: number;
}

export class Lanes {
  readonly #clock: Pick<Clock, 'after' | 'monotonicMs'>;
  readonly #lanes = new Map<string, Lane>();

  constructor(clock: Pick<Clock, 'after' | 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Joins the queue of a lane. The caller must `end` the turn, whether or not it was granted. */
  enter(id: string): Turn {
    const enteredAtMs = this.#clock.monotonicMs();
    const lane: Lane = this.#lanes.get(id) ?? { turns: new Set(), progressAtMs: enteredAtMs };
    this.#lanes.set(id, lane);
    const { promise: granted, resolve } = Promise.withResolvers<boolean>();
    const withdraw = (): void => resolve(false);
    let cancelCheck: Cancel | undefined;
    const check = (): void => {
      const untilMs = Math.min(
        Math.max(lane.progressAtMs, enteredAtMs) + MAX_TURN_MS,
        enteredAtMs + MAX_LANE_WAIT_MS,
      );
      const leftMs = untilMs - this.#clock.monotonicMs();
      if (leftMs > 0) cancelCheck = this.#clock.after(leftMs, check);
      else withdraw();
    };
    if (lane.turns.add(resolve).size === 1) resolve(true);
    else check();
    void granted.then(() => cancelCheck?.());
    const end = (): void => {
      const [holder] = lane.turns;
      if (!lane.turns.delete(resolve)) return;
      if (holder === resolve) lane.progressAtMs = this.#clock.monotonicMs();
      const [first] = lane.turns;
      if (first === undefined) this.#lanes.delete(id);
      else first(true);
    };
    return { granted, withdraw, end };
  }
}
