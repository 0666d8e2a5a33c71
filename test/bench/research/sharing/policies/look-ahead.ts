import type { Policy } from '../policy.ts';
import { waitingAlone } from '../workload.ts';

/**
 * UCP's lookahead algorithm (Qureshi and Patt, MICRO 2006). Each step gives a block of ways to the function that saves
 * most per way, considering blocks of every size. Pure.
 * @param costs indexed by function, and then by way count from 1
 * @param ways at least one per function
 */
export function lookAhead(costs: readonly (readonly number[])[], ways: number): number[] {
  const shares = costs.map(() => 1);
  let left = ways - costs.length;
  while (left > 0) {
    let best = { index: -1, more: 0, utility: 0 };
    for (const [index, cost] of costs.entries()) {
      const has = shares[index] ?? 1;
      for (let more = 1; more <= left && has + more <= cost.length; more += 1) {
        const utility = ((cost[has - 1] ?? 0) - (cost[has + more - 1] ?? 0)) / more;
        if (utility > best.utility) best = { index, more, utility };
      }
    }
    if (best.index < 0) break;
    shares[best.index] = (shares[best.index] ?? 0) + best.more;
    left -= best.more;
  }
  // No function gains from the remaining ways, so distribute them evenly.
  for (let i = 0; left > 0; i = (i + 1) % shares.length, left -= 1) shares[i] = (shares[i] ?? 0) + 1;
  return shares;
}

/**
 * Utility-based cache partitioning (Qureshi and Patt, MICRO 2006), which minimizes the total misses per second. Each
 * function gets its own class of service, even if the hardware has fewer.
 */
export const UCP: Policy = {
  name: 'UCP',
  divide: (tenants, { ways }) => {
    const misses = tenants.map(({ workload }) => waitingAlone(workload).slice(1));
    return lookAhead(misses, ways).map((share, member) => ({ members: [member], ways: share }));
  },
};
