/**
 * fsched's own policy, built from the production code of the master and the nodes. Each function gets its chosen ways
 * as a dedicated partition if the cache has enough ways for all functions. Otherwise, `divideWays` divides the cache
 * among them.
 */
import { chooseWays } from '../../../choose-ways.ts';
import { type Demand, divideWays } from '../../../sharing/divide-ways.ts';
import { type BestEffortRun, gainOfJoining } from '../../../sharing/joining.ts';
import type { Cache, Policy, Tenant } from '../policy.ts';

type Asking = Demand & BestEffortRun;

const askingOf = ({ predictedCurve, maxSlowdown, waiting }: Tenant): Asking => ({
  predictedCurve,
  maxSlowdown,
  waiting,
  ways: chooseWays(predictedCurve, { maxSlowdown }).needed,
});

const askedBy = (all: readonly Asking[]): number => all.reduce((sum, { ways }) => sum + ways, 0);

export const FSCHED: Policy = {
  name: 'fsched',
  divide: (tenants, cache) => {
    const all = tenants.map(askingOf);
    const own = all.map((each) => ({ ...each, promised: each.ways }));
    const apart = askedBy(all) <= cache.ways ? divideWays(own, cache) : null;
    return (apart ?? divideWays(all, cache))?.shares ?? [];
  },
  place: (tenants, caches, most, cache) => {
    const placed = Array.from(
      { length: caches },
      () => [] as { readonly member: number; readonly asking: Asking }[],
    );
    for (const [member, tenant] of tenants.entries()) {
      const asking = askingOf(tenant);
      const open = placed.filter(({ length }) => length < most);
      host(open, asking, cache)?.push({ member, asking });
    }
    return placed.map((own) => own.map(({ member }) => member));
  },
};

/**
 * Picks a cache for a function: the best fit or, if no cache has enough free ways, the cache whose throughput gains
 * most.
 */
function host<T extends readonly { readonly asking: Asking }[]>(
  open: readonly T[],
  asking: Asking,
  { ways }: Cache,
): T | undefined {
  const options = open.map((own) => {
    const there = own.map((each) => each.asking);
    const left = ways - askedBy(there) - asking.ways;
    return { own, left, gain: left < 0 ? gainOfJoining(there, { ...asking, promised: null }, ways) : 0 };
  });
  const fitting = options.filter(({ left }) => left >= 0).toSorted((a, b) => a.left - b.left);
  return (fitting[0] ?? options.toSorted((a, b) => b.gain - a.gain)[0])?.own;
}
