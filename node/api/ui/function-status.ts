/** The rows of the function list, with each function's status. Pure. */

import type { CallOverview, FailedDeploymentList, Task } from '../../../client/index.ts';
import { plural } from '../../base/lib/format.ts';
import { functionKey } from '../../base/lib/function-reference.ts';
import type { FunctionCalls } from './shared/call-text.ts';

export type Failure = FailedDeploymentList['failed_deployments'][number];
type Version = Pick<Task, 'tenant' | 'name' | 'task_id' | 'deployment'>;
type Calls = Pick<FunctionCalls, 'tenant' | 'name' | 'errors' | 'rejected'> & {
  readonly cache: readonly { readonly instances: number }[];
};
type Named = Pick<Failure, 'tenant' | 'function_name'>;
type Failed = Named & Pick<Failure, 'superseded'>;

const NO_CALLS: Omit<FunctionCalls, 'tenant' | 'name' | 'task_id'> = {
  calls: 0,
  errors: 0,
  rejected: 0,
  calls_per_second: 0,
  last_rejected_at: null,
  guarantee: { enforced: 0, emulated: 0, missed: 0 },
  cache: [],
};

export interface FunctionRow {
  readonly key: string;
  readonly tenant: string;
  readonly name: string;
  /** The newest version. Null if the function has only failed deploys. */
  readonly taskId: string | null;
  readonly status: string;
  readonly hasProblem: boolean;
}

export const keyOfFailure = ({ tenant, function_name: name }: Named): string => functionKey({ tenant, name });

/**
 * @param calls null while they are not known
 * @param refused requests that were not admitted. They count as rejected, but any client can cause them, so they are
 * no problem of the function.
 * @param events the newest failed events
 */
export function functionRows(
  newest: readonly Version[],
  calls: readonly Calls[] | null,
  failures: readonly Failed[],
  refused: CallOverview['refused'] = [],
  events: readonly Named[] = [],
): readonly FunctionRow[] {
  const callsByKey = new Map(calls?.map((each) => [functionKey(each), each]));
  const refusedByKey = new Map(refused.map((each) => [functionKey(each), each.count]));
  const withEvents = new Set(events.map(keyOfFailure));
  const rows = new Map<string, FunctionRow>();
  for (const failure of failures.filter(({ superseded }) => !superseded)) {
    const key = keyOfFailure(failure);
    const { tenant, function_name: name } = failure;
    rows.set(key, { key, tenant, name, taskId: null, status: 'deploy failed', hasProblem: true });
  }
  for (const { tenant, name, task_id: taskId, deployment } of newest) {
    const key = functionKey({ tenant, name });
    const { errors = 0, rejected = 0, cache = [] } = callsByKey.get(key) ?? {};
    const instances = cache.reduce((sum, held) => sum + held.instances, 0);
    const unstarted = rejected + (refusedByKey.get(key) ?? 0);
    const notes = [
      rows.get(key)?.status,
      errors > 0 && plural(errors, 'error'),
      unstarted > 0 && `${unstarted} rejected`,
      withEvents.has(key) && 'failed events',
    ];
    const resting = deployment?.handler == null ? 'program' : calls === null ? '' : 'idle';
    const state = instances > 0 ? `${instances} running` : resting;
    const status = [state, ...notes].filter(Boolean).join(', ');
    const hasProblem = rows.has(key) || withEvents.has(key) || errors + rejected > 0;
    rows.set(key, { key, tenant, name, taskId, status, hasProblem });
  }
  return [...rows.values()].sort((a, b) => a.name.localeCompare(b.name) || a.tenant.localeCompare(b.tenant));
}

/** Adds the requests that were not admitted to `rejected`, and lists the functions that had only such requests. */
export function withRefused(
  functions: readonly FunctionCalls[],
  refused: NonNullable<CallOverview['refused']>,
  newestIdOf: (key: string) => string | null,
): readonly FunctionCalls[] {
  const rows = new Map(functions.map((each) => [functionKey(each), each]));
  for (const { tenant, name, count } of refused) {
    const key = functionKey({ tenant, name });
    const row = rows.get(key) ?? { ...NO_CALLS, tenant, name, task_id: newestIdOf(key) };
    rows.set(key, { ...row, rejected: row.rejected + count });
  }
  return [...rows.values()].sort((a, b) => b.rejected - a.rejected);
}

/** Each word must occur in the name, the tenant or the status. */
export function filterRows(rows: readonly FunctionRow[], filter: string): readonly FunctionRow[] {
  const words = filter.toLowerCase().split(/\s+/);
  return rows.filter(({ name, tenant, status }) => {
    const text = `${name} ${tenant === 'default' ? '' : tenant} ${status}`.toLowerCase();
    return words.every((word) => text.includes(word));
  });
}
