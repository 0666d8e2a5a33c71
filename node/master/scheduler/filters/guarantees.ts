/** Filters for what a guaranteed demand (one with dedicated cache ways) needs besides free ways. */
import { hasFreeClosid, rangeOn } from '../capacity/offers.ts';
import { isBestEffort } from '../demand.ts';
import type { Accepts, Filter } from '../types.ts';

const enforces: Accepts = ({ isEnforced }) => isEnforced === true;

export const enforcement: Filter = {
  kind: 'soft',
  code: 'unenforced',
  text: 'could not enforce its slowdown target',
  key: () => 'enforced',
  create: ({ offers }) => ({
    prepare: (demand) =>
      demand.choice && !isBestEffort(demand) && offers().counts.enforced > 0 ? enforces : null,
  }),
};

export const freeClosids: Filter = {
  kind: 'capacity',
  code: 'free-closids',
  text: 'had no CLOSID free for a partition',
  waitText: 'no CLOSID is free for a partition',
  create: () => ({ prepare: (demand) => (isBestEffort(demand) ? null : hasFreeClosid) }),
};

/**
 * Checks the tenant's limit on cache ways again for each domain. The queue checks only the ways chosen at submission,
 * and the run may need more ways on a smaller cache.
 */
export const tenantWayLimit: Filter = {
  kind: 'gate',
  code: 'tenant-ways',
  text: 'would have needed more ways than its tenant had left',
  waitText: 'its tenant has too few ways left',
  isSelective: true,
  key: ({ tenant = '' }) => tenant,
  create: ({ tenantWays }) => ({
    prepare: (demand) => {
      const room = demand.waysFor && !isBestEffort(demand) ? tenantWays?.(demand) : null;
      return room ? (domain) => Math.min(rangeOn(domain, demand).wanted, room.limit) <= room.free : null;
    },
  }),
};
