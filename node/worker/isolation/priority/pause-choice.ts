/** Decides which neighbours are paused while calls with a target compute, and for how long they may be. Pure. */
import type { PriorityPolicy } from './types.ts';

/** Measured loads are slightly above or below a whole number of CPUs. */
const CPU_TOLERANCE = 0.25;
/** An empty budget is used again once it is this full, because many short pauses would protect no whole call. */
const RESUME_OF_CAPACITY = 0.25;

export interface Neighbour {
  readonly policy: PriorityPolicy;
  /** The CPUs that it is expected to use during a call. */
  readonly busyCpus: number;
  /** Whether it has the idle policy, and so gives up a CPU at once. */
  readonly isStuckLow: boolean;
}

export interface PauseChoice<N> {
  readonly paused: ReadonlySet<N>;
  /** Whether some are paused for their pressure, and not only for their CPUs. */
  readonly sharesCache: boolean;
  /** The CPUs that the pause leaves idle. */
  readonly costCpus: number;
}

export interface Room {
  readonly pressure: number;
  /** The CPUs that the calls do not need. */
  readonly cpus: number;
  /** Whether the kernel's weights already give the calls their CPUs. */
  readonly hasWeights: boolean;
}

/** Lets the lightest neighbours run as far as there is room, and pauses the others. */
export function choosePauses<N extends Neighbour>(neighbours: readonly N[], room: Room): PauseChoice<N> {
  const pressureOf = ({ policy }: N): number => policy.pressure ?? 1;
  const paused = new Set<N>();
  const kept = { pressure: 0, cpus: 0, competingCpus: 0 };
  let allCpus = 0;
  let sharesCache = false;
  for (const each of neighbours.toSorted((a, b) => pressureOf(a) * a.busyCpus - pressureOf(b) * b.busyCpus)) {
    const pressure = kept.pressure + pressureOf(each) * each.busyCpus;
    const cpus = kept.cpus + each.busyCpus;
    const competingCpus = kept.competingCpus + (room.hasWeights || each.isStuckLow ? 0 : each.busyCpus);
    // Neighbours that wait for a CPU put no pressure on the cache.
    const isHeavy = pressure * (cpus > room.cpus ? room.cpus / cpus : 1) > room.pressure;
    allCpus += each.busyCpus;
    sharesCache ||= isHeavy;
    if (isHeavy || competingCpus > room.cpus + CPU_TOLERANCE) paused.add(each);
    else Object.assign(kept, { pressure, cpus, competingCpus });
  }
  return { paused, sharesCache, costCpus: Math.min(room.cpus, allCpus) - Math.min(room.cpus, kept.cpus) };
}

/** A token bucket that can be overdrawn, because a pause is paid for when it has happened. */
export class PauseBudget {
  readonly #capacity: number;
  #left: number;
  isAvailable = true;

  constructor(capacity: number) {
    this.#capacity = capacity;
    this.#left = capacity;
  }

  get isFull(): boolean {
    return this.#left === this.#capacity;
  }

  add(amount: number): void {
    this.#left = Math.min(this.#capacity, Math.max(-this.#capacity, this.#left + amount));
    this.isAvailable = this.#left > (this.isAvailable ? 0 : RESUME_OF_CAPACITY * this.#capacity);
  }
}
