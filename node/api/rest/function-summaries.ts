/** Gathers the kind, health, URL and recent calls of functions. */

import { setImmediate } from 'node:timers/promises';
import pMap from 'p-map';
import type { FunctionStats, Task as TaskJson } from '../../../client/index.ts';
import { FEATURES } from '../../../protocols/schema/features.ts';
import {
  describeProblem,
  MAX_LISTED_PROBLEMS,
  ofFunction,
  type Problem,
} from '../../../protocols/schema/problem.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { functionKey, refersTo } from '../../base/lib/function-reference.ts';
import { unwrap } from '../../calls/http/errors.ts';
import { endedWarnings } from '../../master/functions/ended-references.ts';
import { deletedWarning } from '../../master/volumes/condition.ts';
import { isBad } from '../health/run-state.ts';
import { countBadResponses, healthOf, remarksOf } from '../health/verdict.ts';
import { hasOnlyWorkers } from '../health/workers.ts';
import type { RestBackend } from './backend.ts';
import { toJson } from './json.ts';
import type { RouteContext } from './routes/context.ts';
import type { FunctionSummaryJson } from './schemas/functions.ts';
import { presentTaskDetail } from './schemas/tasks.ts';

/** The statistics of each function cost one request to every node. */
const STATS_AT_ONCE = 8;
const UNCHECKED = `its workers cannot be checked below feature level ${FEATURES.workHealth.level}`;

/**
 * @param newest the newest version of each function
 * @param within the tenant whose functions the caller may see; null for all
 */
export async function examine(
  newest: readonly Task[],
  within: string | null,
  { backend, functionUrlOf }: Pick<RouteContext, 'backend' | 'functionUrlOf'>,
): Promise<{ functions: FunctionSummaryJson[]; unreachable: string[] }> {
  const [overview, found] = await Promise.all([
    backend.invoker.activity.overview(within),
    backend.searchProblems(),
  ]);
  const active = new Set([...overview.functions, ...(overview.refused ?? [])].map(functionKey));
  const keyOf = ({ subject, functionName }: Problem): string =>
    `${subject.kind === 'volume' ? 'volume ' : ''}${subject.tenant}/${functionName ?? (subject.kind === 'volume' ? subject.name : '')}`;
  const problemsBy = Map.groupBy(unwrap(found), keyOf);
  const deploys = unwrap(await backend.failedDeploys()).filter(({ superseded }) => !superseded);
  const failedEvents = Map.groupBy(backend.asyncEvents().failed, functionKey);
  const types = backend.processTypes();
  const isUnchecked = !types.ok && types.error.code === 'CONFLICT';
  const working = new Set(
    (isUnchecked ? [] : unwrap(types)).flatMap(({ task, running }) => (running > 0 ? task.id : [])),
  );
  const lastRuns = lastRunsOf(backend);
  const volumeKeys = new Set(backend.volumeConditions().map(({ volume }) => functionKey(volume)));

  async function summaryOf(stored: Task): Promise<FunctionSummaryJson> {
    // Thousands of idle functions must not hold up the event loop.
    await setImmediate();
    const key = functionKey(stored);
    const task = presentTaskDetail(
      backend.task(stored.id) ?? { task: stored, profiles: [], drift: null },
      functionUrlOf,
    );
    const { tenant, name } = task;
    const stats: FunctionStats | null = active.has(key)
      ? toJson(await backend.invoker.activity.stats(stored))
      : null;
    const lastRun = lastRuns.get(key);
    const volumes = stored.settings?.volumes?.flatMap(({ name: volume }): readonly Problem[] => {
      const details = deletedWarning({ tenant, name: volume });
      if (volumeKeys.has(`${tenant}/${volume}`)) return problemsBy.get(`volume ${tenant}/${volume}`) ?? [];
      return [{ ...ofFunction('volume-deleted', stored, details), isOutage: true }];
    });
    const listed = [...(volumes ?? []), ...(problemsBy.get(key) ?? [])];
    const recent = {
      stats,
      hasFailedDeploy: deploys.some((each) => each.tenant === tenant && each.functionName === name),
      hasFailedRun: lastRun !== undefined && isBad(lastRun.state),
      failedEvents: (failedEvents.get(key) ?? []).reduce((sum, { count }) => sum + count, 0),
    };
    const problems = [
      ...listed.slice(0, MAX_LISTED_PROBLEMS),
      ...endedWarnings(stored, (caller) => backend.endedReferences(caller)).map((details) =>
        ofFunction('permission-ended', stored, details),
      ),
      ...remarksOf(recent, listed).map(({ code, details }) => ofFunction(code, stored, details)),
    ];
    const hasWorked = Boolean(stats?.total.calls) || lastRun !== undefined || working.has(stored.id);
    const hasWorkers = Object.values(task.settings?.scale ?? {}).some(Boolean);
    const routeSet = backend
      .routeSets()
      .find((set) => set.tenant === tenant && set.routes.some((route) => refersTo(name, route.functionName)));
    return {
      tenant,
      name,
      version: task.version,
      task_id: task.task_id,
      kind: kindOf(task),
      health: healthOf(problems, hasWorked),
      problems: [
        ...problems.map((each) => describeProblem(each, 'function')),
        ...(isUnchecked && hasWorkers ? [UNCHECKED] : []),
      ],
      problem_codes: problems.map(({ code }) => code),
      ...(volumes && {
        volume_warnings: volumes.map(({ details, isOutage = false }) => ({
          message: details,
          unavailable: isOutage,
        })),
      }),
      url: task.function_url ?? task.configured_url?.address ?? (routeSet ? functionUrlOf(routeSet) : null),
      calls: stats?.total.calls ?? 0,
      errors: stats ? stats.total.errors + countBadResponses(stats) : 0,
    };
  }

  const functions = await pMap(newest, summaryOf, { concurrency: STATS_AT_ONCE });
  return { functions, unreachable: [...overview.unreachable] };
}

function kindOf(task: Pick<TaskJson, 'deployment' | 'settings'>): FunctionSummaryJson['kind'] {
  const handler = task.deployment?.handler;
  if (!handler) return 'program';
  if (hasOnlyWorkers(task)) return 'workers';
  return handler.runtime === 'http' ? 'server' : 'handler';
}

/** Returns the last run of each function that succeeded or failed, by `functionKey`. */
function lastRunsOf(backend: RestBackend): ReadonlyMap<string, Run> {
  const keys = new Map(backend.tasks().map((task) => [task.id, functionKey(task)]));
  const last = new Map<string, Run>();
  for (const run of backend.finishedRuns()) {
    const key = keys.get(run.spec.taskId);
    if (key && run.spec.purpose === 'run' && (run.state === 'succeeded' || isBad(run.state)))
      last.set(key, run);
  }
  return last;
}
