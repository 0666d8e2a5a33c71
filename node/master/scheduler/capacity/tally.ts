/** Sums amounts by key. Each run contributes to one key until it is released. */
export class Tally<Key> {
  readonly #sums = new Map<Key, number>();
  readonly #held = new Map<string, { readonly key: Key; readonly amount: number }>();

  get isEmpty(): boolean {
    return this.#held.size === 0;
  }

  of(key: Key): number {
    return this.#sums.get(key) ?? 0;
  }

  /**
   * Replaces the run's previous contribution.
   * @param amount an integer, so that sums return to exactly zero
   */
  hold(runId: string, key: Key, amount = 1): void {
    this.release(runId);
    if (amount === 0) return;
    this.#held.set(runId, { key, amount });
    this.#sums.set(key, this.of(key) + amount);
  }

  release(runId: string): void {
    if (this.#held.size === 0) return;
    const held = this.#held.get(runId);
    if (held === undefined) return;
    this.#held.delete(runId);
    const left = this.of(held.key) - held.amount;
    if (left > 0) this.#sums.set(held.key, left);
    else this.#sums.delete(held.key);
  }
}
