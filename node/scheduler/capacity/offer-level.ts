/**
 * Offers that are equally good but for their free CPUs, each an item that knows its place: to add one, to take one out
 * and to find the best takes the same time however many there are.
 */
import type { DomainOffer } from './offers.ts';

export interface Slot {
  offer: DomainOffer;
  /** Where it stands; null: nowhere. */
  level: Level | null;
  place: number;
}

export class Level {
  /** By free CPUs, rounded up. */
  readonly #slots: Slot[][] = [];
  #mostCpus = 0;

  /** Of any of them. */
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

  /** While its offer is the one with which it was added. */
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
   * One with the most free CPUs. Of equals the one that was used last: what it has in memory and on disk may serve again.
   */
  firstOf(isWanted: (offer: DomainOffer) => boolean, leastCpus = 0): DomainOffer | undefined {
    for (let cpus = this.#mostCpus; cpus >= leastCpus; cpus--) {
      const found = this.#slots[cpus]?.findLast(({ offer }) => isWanted(offer));
      if (found !== undefined) return found.offer;
    }
    return undefined;
  }
}
