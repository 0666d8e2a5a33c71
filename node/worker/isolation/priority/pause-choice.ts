/** Decides which neighbours are paused while calls with a target compute, and for how long they may be. */
import type { PriorityPolicy } from './types.ts';

/** Measured loads are slightly above or below a whole number of CPUs. */
const CPU_TOLERANCE = 0.25;
/** Sums that are kept up to date gather rounding errors. */
const ROUNDING = 1e-9;
/** An empty budget is used again once it is this full, because many short pauses would protect no whole call. */
const RESUME_OF_CAPACITY = 0.25;

export interface Neighbour {
  readonly policy: PriorityPolicy;
  /** The CPUs that it is expected to use during a call. */
  readonly busyCpus: number;
  /** Whether it has the idle policy, and so gives up a CPU at once. */
  readonly isStuckLow: boolean;
  setPaused(reason: 'protection', isPaused: boolean): void;
}

export interface Room {
  readonly pressure: number;
  /** The CPUs that the calls do not need. */
  readonly cpus: number;
}

interface Demand {
  pressure: number;
  cpus: number;
  /** The CPUs that the kernel would not give to the calls first. */
  competingCpus: number;
}

interface Entry extends Readonly<Demand> {
  readonly neighbour: Neighbour;
  /** Among equals, the latest is paused first. */
  readonly arrival: number;
  isPaused: boolean;
}

const NOTHING: Readonly<Demand> = { pressure: 0, cpus: 0, competingCpus: 0 };

/** Neighbours from the lightest to the heaviest, and their summed demand. */
class Ranking implements Demand {
  readonly entries: Entry[] = [];
  pressure = 0;
  cpus = 0;
  competingCpus = 0;

  add(entry: Entry): void {
    this.entries.splice(this.#rankOf(entry), 0, entry);
    this.#count(entry, 1);
  }

  delete(entry: Entry): void {
    this.entries.splice(this.#rankOf(entry), 1);
    this.#count(entry, -1);
  }

  #count({ pressure, cpus, competingCpus }: Demand, sign: number): void {
    this.pressure += sign * pressure;
    this.cpus += sign * cpus;
    this.competingCpus += sign * competingCpus;
  }

  #rankOf({ pressure, cpus, arrival }: Entry): number {
    let low = 0;
    for (let high = this.entries.length; low < high;) {
      const middle = (low + high) >> 1;
      const other = this.entries[middle] as Entry;
      if ((other.pressure - pressure || other.cpus - cpus || other.arrival - arrival) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/**
 * Lets the lightest neighbours run as far as there is room, and pauses the others. The order and the sums are kept up
 * to date, so that a choice does not visit the neighbours that keep running.
 */
export class PauseChoice {
  readonly #hasWeights: boolean;
  readonly #areAllHeavy: boolean;
  readonly #entries = new Map<Neighbour, Entry>();
  readonly #running = new Ranking();
  readonly #paused = new Ranking();
  #arrivals = 0;

  /** @param hasWeights whether the kernel's weights already give the calls their CPUs */
  constructor(hasWeights: boolean, areAllHeavy = false) {
    this.#areAllHeavy = areAllHeavy;
    this.#hasWeights = hasWeights;
  }

  get hasNeighbours(): boolean {
    return this.#entries.size > 0;
  }

  get hasPauses(): boolean {
    return this.#paused.entries.length > 0;
  }

  /** Adds a neighbour, or reads its demand again. */
  set(neighbour: Neighbour): void {
    const before = this.#entries.get(neighbour);
    if (before !== undefined) this.#rankingOf(before).delete(before);
    const { policy, busyCpus, isStuckLow } = neighbour;
    const entry = {
      neighbour,
      pressure: (this.#areAllHeavy ? 1 : (policy.pressure ?? 1)) * busyCpus,
      cpus: busyCpus,
      competingCpus: this.#hasWeights || isStuckLow ? 0 : busyCpus,
      arrival: before?.arrival ?? this.#arrivals++,
      isPaused: before?.isPaused ?? false,
    };
    this.#entries.set(neighbour, entry);
    this.#rankingOf(entry).add(entry);
  }

  /** Forgets a neighbour, and ends its pause. */
  delete(neighbour: Neighbour): void {
    const entry = this.#entries.get(neighbour);
    if (entry === undefined) return;
    this.#entries.delete(neighbour);
    this.#rankingOf(entry).delete(entry);
    neighbour.setPaused('protection', false);
  }

  /** Pauses and resumes at most `limit` neighbours. Returns false if that may not have been enough. */
  fit(room: Room, limit: number): boolean {
    const moved = new Set<Entry>();
    while (moved.size < limit) {
      const entry = this.#nextToPause(room);
      if (entry === undefined) break;
      this.#move(entry, moved);
    }
    for (let rank = 0; moved.size < limit;) {
      const entry = this.#paused.entries[rank];
      if (entry === undefined || this.#isHeavyWith(entry, room)) break;
      if (this.#isCrowdedWith(entry, room)) rank++;
      else this.#move(entry, moved);
    }
    for (const { neighbour, isPaused } of moved) neighbour.setPaused('protection', isPaused);
    return moved.size < limit;
  }

  /** Whether some are paused for their pressure, and not only for their CPUs. */
  sharesCache(room: Room): boolean {
    return this.#paused.entries.findLast((entry) => this.#isHeavyWith(entry, room)) !== undefined;
  }

  /** The CPUs that the pauses leave idle. */
  costCpus(room: Room): number {
    const { cpus } = this.#running;
    return Math.min(room.cpus, cpus + this.#paused.cpus) - Math.min(room.cpus, cpus);
  }

  #nextToPause(room: Room): Entry | undefined {
    const { entries } = this.#running;
    const heaviest = entries.at(-1);
    if (heaviest?.pressure && this.#isHeavyWith(NOTHING, room)) return heaviest;
    return this.#isCrowdedWith(NOTHING, room)
      ? entries.findLast(({ competingCpus }) => competingCpus > 0)
      : undefined;
  }

  #isHeavyWith(more: Demand, room: Room): boolean {
    const cpus = this.#running.cpus + more.cpus;
    // Neighbours that wait for a CPU put no pressure on the cache.
    const onCpus = cpus > room.cpus ? room.cpus / cpus : 1;
    return (this.#running.pressure + more.pressure) * onCpus > room.pressure + ROUNDING;
  }

  #isCrowdedWith(more: Demand, room: Room): boolean {
    return this.#running.competingCpus + more.competingCpus > room.cpus + CPU_TOLERANCE;
  }

  #rankingOf({ isPaused }: Entry): Ranking {
    return isPaused ? this.#paused : this.#running;
  }

  #move(entry: Entry, moved: Set<Entry>): void {
    this.#rankingOf(entry).delete(entry);
    entry.isPaused = !entry.isPaused;
    this.#rankingOf(entry).add(entry);
    if (!moved.delete(entry)) moved.add(entry);
  }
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
