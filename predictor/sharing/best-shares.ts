/** Finds the optimal division of cache ways among functions or groups, each of which gets dedicated ways. Pure. */

export interface Shares {
  /**
   * The number of cache ways assigned to each cost curve, in the order of the curves. Each curve gets at least one
   * way.
   */
  readonly shares: readonly number[];
  readonly cost: number;
}

/** Costs that differ by less than this are equal. The division with fewer ways then wins. */
const TIE = 1e-12;

/**
 * Divides `ways` among the curves so that the total cost is minimal. It uses dynamic programming, because cliffs
 * mislead a greedy search. Ways that bring no benefit stay free.
 * @param curves each function's or group's cost with 1, 2, … ways. Infinity forbids a way count.
 * @returns null if there are too few ways
 */
export function bestShares(curves: readonly ArrayLike<number>[], ways: number): Shares | null {
  // least[w] is the least cost of the curves so far with at most w ways in total.
  let least = new Float64Array(ways + 1);
  const taken: Uint16Array[] = [];
  for (const [i, curve] of curves.entries()) {
    const next = new Float64Array(ways + 1).fill(Number.POSITIVE_INFINITY);
    const chosen = new Uint16Array(ways + 1);
    // No later step builds on the last curve's results, so compute only its result for the full number of ways.
    for (let all = i === curves.length - 1 ? ways : 1; all <= ways; all += 1) {
      for (let share = 1; share <= Math.min(all, curve.length); share += 1) {
        const cost = (least[all - share] as number) + (curve[share - 1] as number);
        if (cost >= (next[all] as number) - TIE) continue;
        next[all] = cost;
        chosen[all] = share;
      }
    }
    least = next;
    taken.push(chosen);
  }
  const cost = least[ways] ?? Number.POSITIVE_INFINITY;
  if (cost === Number.POSITIVE_INFINITY) return null;
  let left = ways;
  const shares = taken.toReversed().map((chosen) => {
    const share = chosen[left] ?? 0;
    left -= share;
    return share;
  });
  return { shares: shares.toReversed(), cost };
}
