/**
 * fsched's own policy, built from the production code of the master and the nodes. Each function gets its chosen ways
 * as a dedicated partition if the cache has enough ways for all functions. Otherwise, `divideWays` divides the cache
 * among them.
 */
import { chooseWays } from '../../../../../predictor/choose-ways.ts';
import { type Demand, divideWays } from '../../../../../predictor/sharing/divide-ways.ts';
import type { Policy, Tenant } from '../policy.ts';

type Asking = Demand & { readonly ways: number };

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
};
