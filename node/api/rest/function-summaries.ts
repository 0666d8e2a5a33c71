/** Gathers the kind, health, URL and recent calls of functions. */

import { setImmediate } from 'node:timers/promises';
import pMap from 'p-map';
import type { FunctionStats, Task as TaskJson } from '../../../client/index.ts';
import { FEATURES } from '../../../protocols/schema/features.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { functionKey, refersTo } from '../../base/lib/function-reference.ts';
import { unwrap } from '../../calls/http/errors.ts';
import { shutOutAdvice } from '../../calls/routing/successor.ts';
import { endedWarnings } from '../../master/functions/ended-references.ts';
import { isRefused } from '../../master/functions/pinned-aliases.ts';
import { deletedWarning, stopsFunction } from '../../master/volumes/condition.ts';
import { isBad } from '../health/run-state.ts';
import { type Alarm, alarmOf, countBadResponses, healthOf } from '../health/verdict.ts';
import { hasOnlyWorkers } from '../health/workers.ts';
import type { RestBackend } from './backend.ts';
import { toJson } from './json.ts';
import type { RouteContext } from './routes/context.ts';
import type { FunctionSummaryJson } from './schemas/functions.ts';
import { presentTaskDetail } from './schemas/tasks.ts';

/** The statistics of each function cost one request to every node. */
const STATS_AT_ONCE = 8;
const UNCHECKED = `its workers cannot be checked below feature level ${FEATURES.workHealth.level}`;

export type SummaryContext = Pick<RouteContext, 'backend' | 'functionUrlOf'>;

interface Examined {
  readonly summary: FunctionSummaryJson;
  readonly alarm: Alarm;
}

/**
 * @param newest the newest version of each function
 * @param within the tenant whose functions the caller may see; null for all
 */
export async function examine(
  newest: readonly Task[],
  within: string | null,
  { backend, functionUrlOf }: SummaryContext,
): Promise<{ functions: Examined[]; unreachable: string[] }> {
  const overview = await backend.invoker.activity.overview(within);
  const active = new Set([...overview.functions, ...(overview.refused ?? [])].map(functionKey));
  const deploys = unwrap(await backend.failedDeploys());
  const { failed, outlets } = backend.asyncEvents();
  const failedEvents = Map.groupBy(failed, functionKey);
  const types = backend.processTypes();
  const isUnchecked = !types.ok && types.error.code === 'CONFLICT';
  const workers = Map.groupBy(isUnchecked ? [] : unwrap(types), ({ task }) => task.id);
  const lastRuns = lastRunsOf(backend);
  const conditions = backend.volumeConditions();

  async function summaryOf(stored: Task): Promise<Examined> {
    // Thousands of idle functions must not hold up the event loop.
    await setImmediate();
    const key = functionKey(stored);
    const task = presentTaskDetail(
      backend.task(stored.id) ?? { task: stored, profiles: [], drift: null },
      functionUrlOf,
    );
    const { tenant, name } = task;
    const isOwn = (each: { readonly tenant: string; readonly functionName: string }): boolean =>
      each.tenant === tenant && each.functionName === name;
    const stats: FunctionStats | null = active.has(key)
      ? toJson(await backend.invoker.activity.stats(stored))
      : null;
    const lastRun = lastRuns.get(key);
    const volumes = stored.settings?.volumes?.flatMap((mount) => {
      const found = conditions.find(({ volume }) => volume.tenant === tenant && volume.name === mount.name);
      if (found === undefined) return { message: deletedWarning({ ...mount, tenant }), unavailable: true };
      return found.warning ? { message: found.warning, unavailable: stopsFunction(found) } : [];
    });
    const sources = {
      stats,
      deploys: deploys.filter(isOwn),
      events: {
        total: (failedEvents.get(key) ?? []).reduce((sum, { count }) => sum + count, 0),
        destinations: outlets.filter(({ outlet }) => isOwn(outlet)),
      },
      runs: lastRun ? [lastRun] : [],
      workers: workers.get(stored.id) ?? [],
      aliases: backend
        .aliases({ tenant, name })
        .filter(({ alias }) =>
          isRefused(alias, { task: (id) => backend.task(id)?.task, taskNamed: () => stored }),
        )
        .map(({ alias }) => shutOutAdvice(alias)),
      references: endedWarnings(stored, (caller) => backend.endedReferences(caller)),
      volumes,
    };
    const { health, problems } = healthOf(sources);
    const hasWorkers = Object.values(task.settings?.scale ?? {}).some(Boolean);
    const routeSet = backend
      .routeSets()
      .find((set) => set.tenant === tenant && set.routes.some((route) => refersTo(name, route.functionName)));
    const summary = {
      tenant,
      name,
      version: task.version,
      task_id: task.task_id,
      kind: kindOf(task),
      health,
      problems: [...problems, ...(isUnchecked && hasWorkers ? [UNCHECKED] : [])],
      ...(volumes && { volume_warnings: volumes }),
      url: task.function_url ?? task.configured_url?.address ?? (routeSet ? functionUrlOf(routeSet) : null),
      calls: stats?.total.calls ?? 0,
      errors: stats ? stats.total.errors + countBadResponses(stats) : 0,
    };
    return { summary, alarm: alarmOf(sources) };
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
