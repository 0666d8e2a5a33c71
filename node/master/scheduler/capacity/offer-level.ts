/**
 * A set of offers with equal free ways, grouped by free CPUs. Each slot records its own position, so adding, removing
 * and finding the best offer take time independent of the number of offers.
 */
import type { DomainOffer } from './offers.ts';

export interface Slot {
  offer: DomainOffer;
  /** The level that contains this slot, if any. */
  level: Level | null;
  place: number;
}

export class Level {
  /** Indexed by free CPUs, rounded up. */
  readonly #slots: Slot[][] = [];
  #mostCpus = 0;

  /** The most free CPUs of any offer in this level, rounded up. */
  get mostCpus(): number {
    return this.#mostCpus;
  }

  add(slot: Slot): void {
    const freeCpus = Math.ceil(slot.offer.freeCpus);
    while (this.#slots.length <= freeCpus) this.#slots.push([]);
    const equal = this.#slots[freeCpus] ?? [];
    slot.level = this;
    slot.place = equal.push(slot) - 1;
    this.#mostCpus = Math.max(this.#mostCpus, freeCpus);
  }

  /** Removes a slot. Its offer must still have the same free CPUs as when the slot was added. */
  remove(slot: Slot): void {
    const equal = this.#slots[Math.ceil(slot.offer.freeCpus)] ?? [];
    const last = equal.pop();
    if (last !== undefined && last !== slot) {
      equal[slot.place] = last;
      last.place = slot.place;
    }
    slot.level = null;
    while (this.#mostCpus > 0 && this.#slots[this.#mostCpus]?.length === 0) this.#mostCpus -= 1;
  }

  /**
   * Returns the offer with the most free CPUs that `isWanted` accepts. Ties go to the most recently used offer, whose
   * node's memory and disk caches may still be warm.
   */
  firstOf(isWanted: (offer: DomainOffer) => boolean, leastCpus = 0): DomainOffer | undefined {
    for (let cpus = this.#mostCpus; cpus >= leastCpus; cpus--) {
      const found = this.#slots[cpus]?.findLast(({ offer }) => isWanted(offer));
      if (found !== undefined) return found.offer;
    }
    return undefined;
  }
}
