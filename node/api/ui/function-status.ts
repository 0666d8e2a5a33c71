/** The rows of the function list, with each function's status. Pure. */
import type { FailedDeploymentList, Task } from '../../../client/index.ts';
import { plural } from '../../base/lib/format.ts';
import type { FunctionCalls } from './shared/call-text.ts';

export type Failure = FailedDeploymentList['failed_deployments'][number];
type Version = Pick<Task, 'tenant' | 'name' | 'task_id' | 'deployment'>;
type Calls = Pick<FunctionCalls, 'tenant' | 'name' | 'errors' | 'rejected'> & {
  readonly cache: readonly { readonly instances: number }[];
};
type Failed = Pick<Failure, 'tenant' | 'function_name' | 'superseded'>;

export interface FunctionRow {
  readonly key: string;
  readonly tenant: string;
  readonly name: string;
  /** The newest version. Null if the function has only failed deploys. */
  readonly taskId: string | null;
  readonly status: string;
  readonly hasProblem: boolean;
}

/**
 * Returns a key that identifies a function. The key includes the tenant, because names are unique only within a
 * tenant.
 */
export const functionKey = ({ tenant, name }: Pick<Task, 'tenant' | 'name'>): string => `${tenant}/${name}`;

export const keyOfFailure = ({ tenant, function_name: name }: Failed): string =>
  functionKey({ tenant, name });

/** @param calls null while they are not known */
export function functionRows(
  newest: readonly Version[],
  calls: readonly Calls[] | null,
  failures: readonly Failed[],
): readonly FunctionRow[] {
  const callsByKey = new Map(calls?.map((each) => [functionKey(each), each]));
  const rows = new Map<string, FunctionRow>();
  for (const failure of failures.filter(({ superseded }) => !superseded)) {
    const [key, { tenant, function_name: name }] = [keyOfFailure(failure), failure];
    rows.set(key, { key, tenant, name, taskId: null, status: 'deploy failed', hasProblem: true });
  }
  for (const { tenant, name, task_id: taskId, deployment } of newest) {
    const key = functionKey({ tenant, name });
    const { errors = 0, rejected = 0, cache = [] } = callsByKey.get(key) ?? {};
    const instances = cache.reduce((sum, held) => sum + held.instances, 0);
    const problems = [
      rows.get(key)?.status,
      errors > 0 && plural(errors, 'error'),
      rejected > 0 && `${rejected} rejected`,
    ].filter(Boolean);
    const resting = deployment?.handler == null ? 'program' : calls === null ? '' : 'idle';
    const state = instances > 0 ? `${instances} running` : resting;
    const status = [state, ...problems].filter(Boolean).join(', ');
    rows.set(key, { key, tenant, name, taskId, status, hasProblem: problems.length > 0 });
  }
  return [...rows.values()].sort((a, b) => a.name.localeCompare(b.name) || a.tenant.localeCompare(b.tenant));
}

/** Each word must occur in the name, the tenant or the status. */
export function filterRows(rows: readonly FunctionRow[], filter: string): readonly FunctionRow[] {
  const words = filter.toLowerCase().split(/\s+/);
  return rows.filter(({ name, tenant, status }) => {
    const text = `${name} ${tenant === 'default' ? '' : tenant} ${status}`.toLowerCase();
    return words.every((word) => text.includes(word));
  });
}
