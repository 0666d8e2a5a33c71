/** How many objects of each kind a cluster may have, and each tenant's share of them. Pure. */
import { MAX_EVENT_SOURCES } from '../../../protocols/schema/event-source.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { TenantPool } from '../../base/lib/tenant-shares.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';

export const CLUSTER_LIMITS = {
  /** Every node holds all schedules in memory. */
  schedules: 1_000,
  /** Every webhook is checked whenever a run finishes. */
  webhooks: 100,
  /** The master opens separate broker connections for each trigger. */
  triggers: 100,
  'event sources': MAX_EVENT_SOURCES,
};

type Kind = keyof typeof CLUSTER_LIMITS;
export type LimitedTables = Pick<StateStore, 'schedules' | 'webhooks' | 'triggers' | 'eventSources'>;

const OWNERS: Readonly<Record<Kind, (tables: LimitedTables) => readonly string[]>> = {
  schedules: ({ schedules }) => schedules.all().map(({ schedule }) => tenantOf(schedule)),
  webhooks: ({ webhooks }) => webhooks.definitions().map(tenantOf),
  triggers: ({ triggers }) => triggers.all().map(({ settings }) => settings.tenant),
  'event sources': ({ eventSources }) => eventSources.all().map(({ settings }) => settings.tenant),
};

/**
 * Why the tenant may not have `added` more objects; null if it may. A tenant above its share can still replace what it
 * has.
 */
export function limitRefusal(tables: LimitedTables, kind: Kind, tenant: string, added = 1): string | null {
  if (added <= 0) return null;
  const limit = CLUSTER_LIMITS[kind];
  const owners = OWNERS[kind](tables);
  if (owners.length + added <= limit) return null;
  const pool = new TenantPool(limit);
  for (const owner of owners) pool.add(owner, 1);
  return added > pool.remaining(tenant)
    ? `tenant ${tenant} would exceed its share of the cluster's limit of ${limit} ${kind}; delete some first`
    : null;
}
