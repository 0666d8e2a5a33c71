/** What runs add up to by some key, each for as long as it has its place. */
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
   * Instead of what that run counted for.
   * @param amount a whole number, so that nothing is left over when all are gone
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
