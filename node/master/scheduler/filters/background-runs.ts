/**
 * Limits builds and simulations. Other work does not count their CPUs (see `runs/cpu-waivers.ts`), so they must count
 * each other's. Tenants share a domain's free CPUs as a pool with a reserve, so a second tenant starts at once.
 */
import { isWithin, tenantOf } from '../../../../protocols/schema/tenant.ts';
import { TenantPool } from '../../../base/lib/tenant-shares.ts';
import { keyOf } from '../capacity/offers.ts';
import { isBackground } from '../demand.ts';
import type { Filter } from '../types.ts';
import { hasFreeShare, MIN_FREE_MEMORY_SHARE } from './cpu-memory.ts';

export const backgroundRuns: Filter = {
  kind: 'gate',
  code: 'background-runs',
  text: 'had no room beside earlier builds and simulations',
  waitText: 'earlier builds or simulations have not finished, and there is no room for another',
  isSelective: true,
  key: tenantOf,
  create: ({ resources, node: statusOf, tenantSlots }) => {
    /** By run id. */
    const placed = new Map<string, { readonly domain: string; readonly tenant: string }>();
    return {
      prepare: (demand) => {
        if (placed.size === 0 || !isBackground(demand)) return null;
        // Only a tenant's first such run may take the last slot of its quota.
        const takesLastSlot = tenantSlots?.(demand).some(
          ({ tenant, room }) => room <= 1 && placed.values().some((each) => isWithin(each.tenant, tenant)),
        );
        if (takesLastSlot) return () => false;
        const byDomain = Map.groupBy(placed.values(), ({ domain }) => domain);
        return (domain) => {
          const here = byDomain.get(keyOf(domain)) ?? [];
          // A full domain passes, so that a starving build can reserve it.
          const pool = new TenantPool(Math.max(1, Math.floor(resources.freeCpus(domain))));
          for (const { tenant } of here) pool.add(tenant, 1);
          if (pool.remaining(tenantOf(demand)) < 1) return false;
          return here.length < domain.cpus || hasFreeShare(statusOf?.(domain.node), MIN_FREE_MEMORY_SHARE);
        };
      },
      reserver: {
        reserve: (demand, placement) => {
          if (isBackground(demand))
            placed.set(demand.id, { domain: keyOf(placement), tenant: tenantOf(demand) });
        },
        unreserve: (id) => void placed.delete(id),
      },
    };
  },
};
