/** Gathers the kind, health, URL and recent calls of functions. */

import { setImmediate } from 'node:timers/promises';
import type { Task as TaskJson } from '../../../client/index.ts';
import { succeed } from '../../../protocols/schema/outcome.ts';
import {
  describeProblem,
  MAX_LISTED_PROBLEMS,
  ofFunction,
  type Problem,
} from '../../../protocols/schema/problem.ts';
import type { RouteSet } from '../../../protocols/schema/route-set.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { functionKey, namesIn } from '../../base/lib/function-reference.ts';
import { unwrap } from '../../calls/http/errors.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { failedEventCounts } from '../../cluster/store/history/failed-events.ts';
import { endedWarnings } from '../../master/functions/ended-references.ts';
import { deletedWarning } from '../../master/volumes/condition.ts';
import { isBad } from '../health/run-state.ts';
import { healthOf, remarksOf } from '../health/verdict.ts';
import { hasOnlyWorkers } from '../health/workers.ts';
import { viewTask } from '../service/task-views.ts';
import type { RouteContext } from './routes/context.ts';
import type { FunctionSummaryJson } from './schemas/functions.ts';
import { presentTaskDetail } from './schemas/tasks.ts';

/** Thousands of functions must not hold up the event loop. */
const FUNCTIONS_PER_TURN = 50;

/**
 * @param newest the newest version of each function
 * @param within the tenant whose functions the caller may see; null for all
 */
export async function examine(
  newest: readonly Task[],
  within: string | null,
  { master, stateStore, cluster, invoker, clock, functionUrlOf }: RouteContext,
): Promise<{ functions: FunctionSummaryJson[]; unreachable: string[] }> {
  const [tallies, found] = await Promise.all([
    invoker.activity.tallies(within),
    master.run(async ({ finder }) => {
      await finder.search();
      return succeed(cluster.problemsOfMaster() ?? []);
    }),
  ]);
  const { failures, workers, conditions } = unwrap(
    await master.run(async ({ functions, budgets, volumes }) =>
      succeed({
        failures: functions.service.failures.list(),
        workers: budgets.workers.statuses(),
        conditions: volumes.health.conditions(),
      }),
    ),
  );
  const keyOf = ({ subject, functionName }: Problem): string =>
    `${subject.kind === 'volume' ? 'volume ' : ''}${subject.tenant}/${functionName ?? (subject.kind === 'volume' ? subject.name : '')}`;
  const problemsBy = Map.groupBy(unwrap(found), keyOf);
  const failedDeploys = new Set(
    failures.flatMap(({ superseded, stage, tenant, functionName: name }) =>
      // At these stages a deploy is refused, which says nothing about the function's code.
      superseded || stage === 'inspect' || stage === 'commit' ? [] : functionKey({ tenant, name }),
    ),
  );
  const failedEvents = Map.groupBy(failedEventCounts(stateStore), functionKey);
  const working = new Set(workers.flatMap(({ task, running }) => (running > 0 ? task.id : [])));
  const lastRuns = lastRunsOf(newest, stateStore);
  const volumeKeys = new Set(conditions.map(({ volume }) => functionKey(volume)));
  const routeSets = routeSetsByFunction(stateStore);

  function summaryOf(stored: Task): FunctionSummaryJson {
    const key = functionKey(stored);
    const task = presentTaskDetail(viewTask(stateStore, stored, clock.nowMs()), functionUrlOf);
    const { tenant, name } = task;
    const tally = tallies.byFunction.get(key) ?? null;
    const lastRun = lastRuns.get(key);
    const volumes = stored.settings?.volumes?.flatMap(({ name: volume }): readonly Problem[] => {
      const details = deletedWarning({ tenant, name: volume });
      if (volumeKeys.has(`${tenant}/${volume}`)) return problemsBy.get(`volume ${tenant}/${volume}`) ?? [];
      return [{ ...ofFunction('volume-deleted', stored, details), isOutage: true }];
    });
    const listed = [...(volumes ?? []), ...(problemsBy.get(key) ?? [])];
    const recent = {
      tally: tally?.serving ?? tally,
      hasFailedDeploy: failedDeploys.has(key),
      hasFailedRun: lastRun !== undefined && isBad(lastRun.state),
      failedEvents: (failedEvents.get(key) ?? []).reduce((sum, { count }) => sum + count, 0),
    };
    const problems = [
      ...listed.slice(0, MAX_LISTED_PROBLEMS),
      ...endedWarnings(stored, (caller) => stateStore.endedReferences.of(caller)).map((details) =>
        ofFunction('permission-ended', stored, details),
      ),
      ...remarksOf(recent, listed).map(({ code, details }) => ofFunction(code, stored, details)),
    ];
    const hasWorked = Boolean(recent.tally?.calls) || lastRun !== undefined || working.has(stored.id);
    const routeSet = routeSets.get(key);
    return {
      tenant,
      name,
      version: task.version,
      task_id: task.task_id,
      kind: kindOf(task),
      health: healthOf(problems, hasWorked),
      problems: problems.map((each) => describeProblem(each, 'function')),
      problem_codes: problems.map(({ code }) => code),
      ...(volumes && {
        volume_warnings: volumes.map(({ details, isOutage = false }) => ({
          message: details,
          unavailable: isOutage,
        })),
      }),
      url: task.function_url ?? task.configured_url?.address ?? (routeSet ? functionUrlOf(routeSet) : null),
      calls: tally?.calls ?? 0,
      errors: tally ? tally.errors + tally.badResponses : 0,
    };
  }

  const functions: FunctionSummaryJson[] = [];
  for (const stored of newest)
    if (functions.push(summaryOf(stored)) % FUNCTIONS_PER_TURN === 0) await setImmediate();
  return { functions, unreachable: tallies.unreachable };
}

/** Returns the first route set that leads to each function, by `functionKey`. */
function routeSetsByFunction(stateStore: StateStore): ReadonlyMap<string, RouteSet> {
  const first = new Map<string, RouteSet>();
  for (const set of stateStore.routeSets.all().toReversed())
    for (const { functionName = '' } of set.routes)
      for (const name of namesIn(functionName)) first.set(functionKey({ tenant: set.tenant, name }), set);
  return first;
}

function kindOf(task: Pick<TaskJson, 'deployment' | 'settings'>): FunctionSummaryJson['kind'] {
  const handler = task.deployment?.handler;
  if (!handler) return 'program';
  if (hasOnlyWorkers(task)) return 'workers';
  return handler.runtime === 'http' ? 'server' : 'handler';
}

/** Returns the last run of each function's serving versions that succeeded or failed, by `functionKey`. */
function lastRunsOf(newest: readonly Task[], stateStore: StateStore): ReadonlyMap<string, Run> {
  const keys = new Map(newest.map((task) => [task.id, functionKey(task)]));
  for (const alias of stateStore.aliases.all())
    for (const id of [alias.taskId, alias.canary?.taskId])
      if (id) keys.set(id, functionKey({ tenant: alias.tenant, name: alias.functionName }));
  const last = new Map<string, Run>();
  for (const run of stateStore.finishedRuns()) {
    const key = keys.get(run.spec.taskId);
    if (key && run.spec.purpose === 'run' && (run.state === 'succeeded' || isBad(run.state)))
      last.set(key, run);
  }
  return last;
}
