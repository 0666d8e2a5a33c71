/** Which slowdown target applies to a function, and what is missing to guarantee that limit. Pure. */

import { seesCache } from '../../../predictor/types.ts';
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import type { Profile, Task } from '../../../protocols/schema/task.ts';
import { lineageOf, tenantOf } from '../../../protocols/schema/tenant.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';

/** The slowdown target of a run: its own limit, or else its function's. Null means best effort. */
export const slowdownLimit = (
  { settings }: Pick<Task, 'settings'>,
  { maxSlowdown }: { readonly maxSlowdown: number | null },
): number | null => maxSlowdown ?? settings?.maxSlowdown ?? null;

/** Whether live work leads to predictions in this cluster. */
export const clusterObserves = (nodes: readonly Pick<CapacityNotice, 'observes'>[]): boolean =>
  nodes.some(({ observes }) => observes);

/** The limits on cache ways of a function's tenant and its ancestors, from the top. */
export const wayQuotas = (
  { tenants }: Pick<StateStore, 'tenants'>,
  task: Pick<Task, 'tenant'>,
): { tenant: string; ways: number }[] =>
  lineageOf(tenantOf(task)).map((tenant) => ({
    tenant,
    ways: tenants.get(tenant)?.limits.ways ?? Number.POSITIVE_INFINITY,
  }));

export interface GuaranteeFacts {
  readonly profiles: readonly Pick<Profile, 'profiler' | 'interference'>[];
  readonly nodes: readonly Pick<CapacityNotice, 'enforcement' | 'observes'>[];
  /** The cache ways that one call needs. Null if no partition meets the limit, and undefined if that is unknown. */
  readonly neededWays: number | null | undefined;
  /** The tightest limit on cache ways of the function's tenant; infinite without a limit. */
  readonly wayLimit: number;
}

/** Returns deployment warnings about what is missing to guarantee the function's slowdown target, if it has one. */
export function missingForGuarantee(
  { name, settings }: Pick<Task, 'name' | 'settings'>,
  { profiles, nodes, neededWays, wayLimit }: GuaranteeFacts,
): string[] {
  if (settings?.maxSlowdown === undefined) return [];
  const warnings: string[] = [];
  const isPartitioned = nodes.some(({ enforcement }) => enforcement !== 'unenforced');
  const needsBenchmark = !clusterObserves(nodes);
  const benchmark = `the cluster does not observe live work, so run "fsched benchmark ${name} --event JSON"`;
  if (isPartitioned && neededWays === null)
    warnings.push(
      `max_slowdown ${settings.maxSlowdown} cannot be met: ${name} is predicted to be slower than that in any partition, so its calls get CPU priority and all ways outside the system reserve; raise the limit`,
    );
  else if (isPartitioned && (neededWays ?? 0) > wayLimit)
    warnings.push(
      `max_slowdown cannot be met${profiles.some(seesCache) ? '' : ' unless it proves to need less cache'}: a call of ${name} needs ${neededWays} cache ways, but its tenant may have ${wayLimit}; raise the tenant's limit`,
    );
  if (needsBenchmark && isPartitioned && !profiles.some(seesCache))
    warnings.push(
      `${name} has no cache curve, so each of its calls claims a whole cache for max_slowdown, leaves other work only the system reserve, and its durable runs are best effort: ${benchmark}`,
    );
  if (
    needsBenchmark &&
    !isPartitioned &&
    !profiles.some((profile) => seesCache(profile) || profile.interference?.measured)
  )
    warnings.push(
      `max_slowdown gives the calls of ${name} CPU priority, but cache time sharing also needs its sensitivity: ${benchmark}`,
    );
  if (isPartitioned && !nodes.some(({ enforcement }) => enforcement === 'enforced'))
    warnings.push(
      'max_slowdown gives calls CPU priority, but their partitions are only emulated, because no node uses resctrl',
    );
  return warnings;
}
