import type { Policy } from '../policy.ts';
import { waitingAlone } from '../workload.ts';
import { lookAhead } from './look-ahead.ts';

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
