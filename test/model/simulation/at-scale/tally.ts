/** Streaming statistics for a simulated day, so that finished runs need not be retained. */

/** An exact histogram of integers, which is small when many values repeat. */
export class Tally {
  readonly #counts = new Map<number, number>();
  #count = 0;
  #sum = 0;

  add(value: number): void {
    const whole = Math.round(value);
    this.#counts.set(whole, (this.#counts.get(whole) ?? 0) + 1);
    this.#count += 1;
    this.#sum += whole;
  }

  get count(): number {
    return this.#count;
  }

  get mean(): number {
    return this.#count === 0 ? 0 : this.#sum / this.#count;
  }

  /** @param share the fraction of values at or below the result: 0.5 gives the median */
  quantile(share: number): number {
    let left = Math.max(1, Math.ceil(share * this.#count));
    for (const value of [...this.#counts.keys()].sort((one, other) => one - other)) {
      left -= this.#counts.get(value) ?? 0;
      if (left <= 0) return value;
    }
    return 0;
  }
}

/**
 * Jain's fairness index: 1 if all shares are equal, and 1/n if one of n has everything (Jain, Chiu and Hawe, 1984).
 */
export function fairness(shares: readonly number[]): number {
  const sum = shares.reduce((total, each) => total + each, 0);
  const squares = shares.reduce((total, each) => total + each * each, 0);
  return squares === 0 ? 1 : (sum * sum) / (shares.length * squares);
}
