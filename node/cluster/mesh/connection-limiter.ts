/**
 * A bounded set of connection slots, shared fairly among source addresses. A newcomer is never refused: when all slots
 * are taken, the newcomer evicts the oldest occupant of the source that has the most slots. A source that takes or
 * holds many slots therefore evicts only its own occupants and cannot lock out other sources.
 */
export class ConnectionLimiter<T> {
  readonly #capacity: number;
  /** Occupants by source, in order of arrival. */
  readonly #occupants = new Map<string, Set<T>>();
  #count = 0;

  constructor(places: number) {
    this.#capacity = places;
  }

  get size(): number {
    return this.#count;
  }

  /** Adds an occupant. Returns the evicted occupant, or null if a slot was free. */
  enter(source: string, occupant: T): T | null {
    const ofSource = this.#occupants.get(source) ?? new Set();
    if (ofSource.has(occupant)) return null;
    ofSource.add(occupant);
    this.#occupants.set(source, ofSource);
    this.#count += 1;
    if (this.#count <= this.#capacity) return null;
    const [most, rival] = this.#largest(source);
    const [longest] = rival;
    if (longest === undefined) return null;
    this.leave(most, longest);
    return longest;
  }

  leave(source: string, occupant: T): void {
    const ofSource = this.#occupants.get(source);
    if (ofSource?.delete(occupant) !== true) return;
    this.#count -= 1;
    if (ofSource.size === 0) this.#occupants.delete(source);
  }

  /**
   * The source with the most occupants. In a tie, a source other than `source` is chosen, so that the newcomer is not
   * evicted.
   */
  #largest(source: string): [string, ReadonlySet<T>] {
    let found: [string, ReadonlySet<T>] = [source, this.#occupants.get(source) ?? new Set()];
    for (const [other, ofSource] of this.#occupants) {
      const isLarger =
        ofSource.size > found[1].size || (ofSource.size === found[1].size && found[0] === source);
      if (isLarger) found = [other, ofSource];
    }
    return found;
  }
}
