/** The status of each function, for the first page, the list and the function's own page. Pure. */

import type {
  CallOverview,
  Cluster,
  FailedDeploymentList,
  FunctionList,
  FunctionSummary,
  Task,
} from '../../../client/index.ts';
import type { ProblemCode } from '../../../protocols/schema/problem-codes.ts';
import { plural } from '../../base/lib/format.ts';
import { functionKey } from '../../base/lib/function-reference.ts';
import { pathOfTab, type Tab, titleOf } from './function-tabs.ts';
import type { FunctionCalls } from './shared/call-text.ts';

export type Failure = FailedDeploymentList['failed_deployments'][number];
type Named = Pick<Failure, 'tenant' | 'function_name'>;
type Summary = Pick<FunctionSummary, 'tenant' | 'name' | 'task_id' | 'health' | 'problems' | 'problem_codes'>;
export type ListedProblem = NonNullable<Cluster['health']['problems']>[number];

/** The health that the master reports. With an error, the value is an earlier response, which may no longer be true. */
export interface HealthReport {
  readonly value: (Pick<FunctionList, 'unreachable'> & { readonly functions: readonly Summary[] }) | null;
  readonly error: string | null;
}

/** The worst comes first. A function with `deploy failed` has no version, so the master reports no health for it. */
const STATUSES = ['failing', 'degraded', 'deploy failed', 'unknown', 'healthy', 'idle'] as const;
export type Status = (typeof STATUSES)[number];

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
  readonly status: Status;
  readonly problems: readonly string[];
  readonly codes?: readonly string[] | undefined;
}

export const keyOfFailure = ({ tenant, function_name: name }: Named): string => functionKey({ tenant, name });

/** Returns the functions by name. Those that the report does not cover have the status `unknown`. */
export function functionRows(
  newest: readonly Pick<Task, 'tenant' | 'name' | 'task_id'>[],
  report: HealthReport,
  failures: readonly (Named & Pick<Failure, 'superseded'>)[],
): readonly FunctionRow[] {
  const rows = new Map<string, FunctionRow>();
  const put = (row: Omit<FunctionRow, 'key'>) =>
    rows.set(functionKey(row), { ...row, key: functionKey(row) });
  // Each row replaces an earlier one of the same function.
  for (const { tenant, function_name: name, superseded } of failures)
    if (!superseded)
      put({ tenant, name, taskId: null, status: 'deploy failed', problems: ['it has no version yet'] });
  for (const { tenant, name, task_id: taskId } of newest)
    put({ tenant, name, taskId, status: 'unknown', problems: [] });
  const summaries = report.error === null ? (report.value?.functions ?? []) : [];
  for (const { tenant, name, task_id: taskId, health: status, problems, problem_codes: codes } of summaries)
    put({ tenant, name, taskId, status, problems, codes });
  return [...rows.values()].sort((a, b) => a.name.localeCompare(b.name) || a.tenant.localeCompare(b.tenant));
}

export interface Headline {
  readonly state: 'loading' | 'unknown' | 'empty' | 'unwell' | 'well';
  readonly title: string;
  readonly detail: string;
}

/**
 * Sums up the cluster. All is well only if it has no problem, and every function was checked with the calls of every
 * node.
 * @param problems the number of the cluster's problems
 */
export function headlineOf(
  problems: number,
  rows: readonly FunctionRow[],
  { value, error }: HealthReport,
): Headline {
  const counts = STATUSES.flatMap((status) => {
    const count = rows.filter((row) => row.status === status).length;
    return count === 0 ? [] : `${count} ${status}`;
  });
  const detail = error ?? (value === null || rows.length === 0 ? '' : `Functions: ${counts.join(', ')}`);
  if (problems > 0) return { state: 'unwell', title: plural(problems, 'problem'), detail };
  if (error !== null) return { state: 'unknown', title: 'Health cannot be read', detail };
  if (value === null) return { state: 'loading', title: 'Checking the functions…', detail };
  if (rows.length === 0) return { state: 'empty', title: 'No functions are deployed', detail };
  // A failed deploy or a few failed calls degrade a function, but are not on the cluster's list.
  const unwell = rows.filter((row) => row.problems.length > 0).length;
  if (unwell > 0) {
    const title = `${unwell} of ${plural(rows.length, 'function')} ${unwell === 1 ? 'needs' : 'need'} attention`;
    return { state: 'unwell', title, detail };
  }
  if (value.unreachable.length > 0 || rows.some(({ status }) => status === 'unknown'))
    return { state: 'unknown', title: 'Function health is only partly known', detail };
  // An idle function has not shown that it works.
  const isProven = rows.every(({ status }) => status === 'healthy');
  return {
    state: 'well',
    title: isProven ? 'All functions are healthy' : 'No function reports a problem',
    detail,
  };
}

/** The tab that has the details of a problem. Capacity, workers and volumes are under the instances. */
const TAB_OF: Readonly<Record<string, Tab>> = {
  'calls-failing': 'logs',
  'calls-failed': 'logs',
  'crash-loop': 'logs',
  'call-loop': 'logs',
  'route-broken': 'versions',
  'deploy-failed': 'versions',
  'alias-shut-out': 'versions',
  'events-failing': 'runs',
  'runs-failing': 'runs',
  'run-failed': 'runs',
  'failed-events': 'runs',
  'deliveries-failing': 'runs',
  'schedule-failing': 'runs',
  'work-overdue': 'runs',
} satisfies Partial<Record<ProblemCode, Tab>>;

export const tabOfProblem = (code = ''): Tab => TAB_OF[code] ?? 'instances';

interface Link {
  readonly title: string;
  readonly path: readonly string[];
}

const SCREEN_OF: Partial<Record<ListedProblem['kind'], Link>> = {
  schedule: { title: 'Schedules', path: ['triggers'] },
  trigger: { title: 'Triggers', path: ['triggers'] },
  domain: { title: 'Domains', path: ['domains'] },
  certificate: { title: 'Domains', path: ['domains'] },
};

/** Returns the screen that shows more about a problem, if there is one. */
export function linkOfProblem(
  { code, kind, tenant, name, id }: Omit<ListedProblem, 'message'>,
  newestIdOf: (named: { readonly tenant: string; readonly name: string }) => string | undefined,
): Link | null {
  if (kind === 'node' && id !== undefined) return { title: 'Node', path: ['nodes', id] };
  const taskId = kind === 'function' && tenant !== null && name !== null && newestIdOf({ tenant, name });
  const tab = tabOfProblem(code);
  return taskId ? { title: titleOf(tab), path: pathOfTab(taskId, tab) } : (SCREEN_OF[kind] ?? null);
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
