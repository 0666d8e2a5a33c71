/**
 * The scaling and queueing rules of a function. The master and each node derive these rules from their own copy of the
 * cluster state. Pure.
 */
import { DEFAULT_SCALING, type Scaling } from '../../../protocols/schema/function.ts';
import type { Call } from '../../../protocols/schema/invocation.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { lineageOf, tenantOf } from '../../../protocols/schema/tenant.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { keyOfFunction } from '../../cluster/state/task-versions.ts';
import type { BudgetRules } from '../host/budget.ts';
import { MAX_QUEUED_CALLS } from '../queue/call-queue.ts';
import type { ResolvedTask } from './types.ts';

/** The period of load reports and of retries. */
export const TICK_MS = 500;

/**
 * How long a stopping node still takes calls while its functions load elsewhere. Service managers may allow a stop as
 * little as 10 s.
 */
export const STOP_HANDOVER_MS = 5_000;

export interface Policy extends Scaling, BudgetRules {
  readonly maxQueued: number;
}

export function policyOf(
  stateStore: Pick<StateStore, 'maxRunning'> & {
    tenants: Pick<StateStore['tenants'], 'get'>;
  },
  task: Task,
): Policy {
  const scaling = task.settings?.scaling ?? DEFAULT_SCALING;
  const hasOwnLimit = stateStore.maxRunning(keyOfFunction(task)) !== null;
  const quotas = lineageOf(tenantOf(task)).flatMap((name) => stateStore.tenants.get(name)?.limits ?? []);
  const isLimited =
    hasOwnLimit || quotas.some((quota) => (quota.runs ?? quota.ways ?? quota.waySecondsPerDay) !== null);
  return {
    ...scaling,
    minInstances: Math.min(scaling.minInstances, ...quotas.flatMap(({ runs }) => runs ?? [])),
    // A function's own concurrency limit may protect a resource such as a database. The limit must therefore bound
    // calls as well as processes, so each process takes one call at a time.
    concurrency: hasOwnLimit ? 1 : scaling.concurrency,
    isLimited,
    hasWayLimit: quotas.some(({ ways }) => ways !== null),
    isReserved: task.needs?.cpus !== undefined,
    // Allow at least one queued call, because a call waits in the queue during a cold start.
    maxQueued: Math.max(1, Math.min(MAX_QUEUED_CALLS, ...quotas.flatMap(({ queued }) => queued ?? []))),
  };
}

/** Returns the call as the version's process gets it: with the qualifier that the caller named, and no stream for Python. */
export function callFor(task: ResolvedTask, call: Call): Call {
  const qualified = task.selection ? { ...call, qualifier: task.selection.qualifier } : call;
  const isPython = task.deployment?.handler?.runtime === 'python';
  return call.stream && isPython ? { ...qualified, stream: undefined } : qualified;
}
