/** Policies that use no curves. Pure. */
import type { Policy } from '../policy.ts';

/** No partitions at all. */
export const SHARED: Policy = {
  name: 'shared LRU',
  divide: (tenants, { ways }) => [{ members: [...tenants.keys()], ways }],
};

/** One equal partition per function, limited by the number of classes of service. */
export const EQUAL: Policy = {
  name: 'equal shares',
  divide: (tenants, { ways, classes }) => {
    const count = Math.min(tenants.length, classes, ways);
    return Array.from({ length: count }, (_, i) => ({
      members: [...tenants.keys()].filter((member) => member % count === i),
      ways: Math.floor(ways / count) + (i < ways % count ? 1 : 0),
    }));
  },
};

/**
 * Returns a policy that gives each function the ways that the named predictor requests, regardless of other functions.
 * If the requests exceed the cache, the masks overlap so that all ways are equally loaded. The CASY scheduler
 * allocates like this, and the original Fsched does not reserve ways either.
 */
export const asAsked = (name: string): Policy => ({
  name,
  divide: (tenants, { ways }) => {
    const asked = tenants.map((tenant) => Math.min(ways, tenant.asked.get(name) ?? ways));
    const fits = asked.reduce((sum, each) => sum + each, 0) <= ways;
    if (!fits) return [{ members: [...tenants.keys()], ways, most: asked }];
    return asked.map((each, member) => ({ members: [member], ways: each }));
  },
});
