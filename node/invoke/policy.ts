/** Rules that the master, the routers and the hosts each derive from their own copy of the state. Pure. */
import { DEFAULT_SCALING, type Scaling } from '../../protocols/schema/function.ts';
import type { Instance } from '../../protocols/schema/instance.ts';
import type { Task } from '../../protocols/schema/task.ts';
import { lineageOf, tenantOf } from '../../protocols/schema/tenant.ts';
import type { Tables } from '../state/tables.ts';
import { keyOfFunction } from '../state/task-versions.ts';

/** The period of load reports and of retries. */
export const TICK_MS = 500;
/** Limits on the queue of one function version at one node. */
export const MAX_QUEUED_CALLS = 1024;
export const MAX_QUEUED_BYTES = 64 * 1024 ** 2;

export interface Policy extends Scaling {
  /** Whether a quota or concurrency limit applies. These count allocations, so only active instances take calls. */
  readonly isLimited: boolean;
  readonly maxQueued: number;
}

export function policyOf(tables: Pick<Tables, 'tenants' | 'maxRunning'>, task: Task): Policy {
  const scaling = task.settings?.scaling ?? DEFAULT_SCALING;
  const hasOwnLimit = tables.maxRunning(keyOfFunction(task)) !== null;
  const quotas = lineageOf(tenantOf(task)).flatMap((name) => tables.tenants.get(name)?.limits ?? []);
  return {
    ...scaling,
    minInstances: Math.min(scaling.minInstances, ...quotas.flatMap(({ runs }) => runs ?? [])),
    // The function's own limit protects something like a database, so it must bound calls and not only instances.
    concurrency: hasOwnLimit ? 1 : scaling.concurrency,
    isLimited:
      hasOwnLimit || quotas.some((quota) => (quota.runs ?? quota.ways ?? quota.waySecondsPerDay) !== null),
    // A cold start needs one place in the queue.
    maxQueued: Math.max(1, Math.min(MAX_QUEUED_CALLS, ...quotas.flatMap(({ queued }) => queued ?? []))),
  };
}

export const takesCalls = ({ state }: Instance, { isLimited }: Policy): boolean =>
  state === 'active' || (state !== 'draining' && !isLimited);
