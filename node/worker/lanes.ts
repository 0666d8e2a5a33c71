/** Serializes the attempts of each lane, because the master reserved CPU, memory and ways for only one of them. */
import type { Clock } from '../lib/ports.ts';

/** After this wait an attempt goes back to the master, so that a slow run does not hold up those behind it. */
export const MAX_LANE_WAIT_MS = 500;

export interface Turn {
  /** True when all earlier turns have ended. False after `MAX_LANE_WAIT_MS`, or when it is withdrawn. */
  readonly granted: Promise<boolean>;
  /** Stops waiting. It has no effect on a turn that was granted. */
  withdraw(): void;
  /** Lets the next attempt start. It may be called more than once. */
  end(): void;
}

export class Lanes {
  readonly #clock: Pick<Clock, 'after'>;
  /** In arrival order. The first entry of a lane has the turn. */
  readonly #lanes = new Map<string, Set<(isGranted: boolean) => void>>();

  constructor(clock: Pick<Clock, 'after'>) {
    this.#clock = clock;
  }

  /** The caller must `end` the turn, whether or not it was granted. */
  enter(id: string): Turn {
    const lane = this.#lanes.get(id) ?? new Set();
    this.#lanes.set(id, lane);
    const { promise: granted, resolve } = Promise.withResolvers<boolean>();
    const withdraw = (): void => resolve(false);
    if (lane.add(resolve).size === 1) resolve(true);
    else void granted.then(this.#clock.after(MAX_LANE_WAIT_MS, withdraw));
    const end = (): void => {
      if (!lane.delete(resolve)) return;
      const [first] = lane;
      if (first === undefined) this.#lanes.delete(id);
      else first(true);
    };
    return { granted, withdraw, end };
  }
}
