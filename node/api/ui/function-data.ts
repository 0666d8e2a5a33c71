/** The requests that several tabs of a function's page share. Only the open tab sends them. */
import { useMemo } from 'preact/hooks';
import type {
  Alias,
  FunctionLog,
  FunctionStats,
  ProcessTypeList,
  RouteSet,
  RunList,
  Task,
} from '../../../client/index.ts';
import { isWorkerCrash } from '../health/workers.ts';
import { bodyOf, fsched } from './api.ts';
import { headersFor } from './function-names.ts';
import { type Loaded, POLL_MS, useApi } from './use-api.ts';

const SAMPLED_RUNS = 100;

type LogEntry = FunctionLog['entries'][number];

/** Loads the call statistics of all versions of a function. The value stays null for a plain program. */
export function useStats(task: Task): Loaded<FunctionStats> {
  // Use the task id: a lookup by name would fail if the newest version is a plain program.
  const params = { path: { name: task.task_id } };
  const ask = (signal: AbortSignal) =>
    fsched.GET('/functions/{name}/stats', { params, headers: headersFor(task), signal });
  return useApi(task.deployment?.handler ? ask : null, [], POLL_MS);
}

/**
 * Follows the log for the newest crash of a worker. Each process type is read separately, so that the output of calls
 * and of other types does not push a crash off the page. The value stays null without process types.
 */
export function useLastCrash(
  task: Task,
  types: readonly string[],
): Loaded<{ readonly crash: LogEntry | undefined }> {
  const log = useMemo(
    (): { cursors: Map<string, string>; crash?: LogEntry } => ({ cursors: new Map() }),
    [types.join()],
  );
  const loadType = async (type: string, signal: AbortSignal) => {
    const params = {
      path: { name: task.task_id },
      query: { cursor: log.cursors.get(type) ?? '', request_id: type },
    };
    const { cursor, entries } = await bodyOf(
      fsched.GET('/functions/{name}/logs', { params, headers: headersFor(task), signal }),
    );
    log.cursors.set(type, cursor);
    const crash = entries.findLast(isWorkerCrash);
    if (crash && (!log.crash || Date.parse(crash.at) > Date.parse(log.crash.at))) log.crash = crash;
  };
  const loadNewer = async (signal: AbortSignal) => {
    await Promise.all(types.map((type) => loadType(type, signal)));
    return { data: { crash: log.crash }, response: new Response() };
  };
  return useApi(types.length > 0 ? loadNewer : null, [log], POLL_MS);
}

/** The value stays null for a version without a scale. */
export function useProcessTypes(task: Task): Loaded<ProcessTypeList> {
  const params = { query: { function_name: task.name } };
  const ask = (signal: AbortSignal) =>
    fsched.GET('/process-types', { params, headers: headersFor(task), signal });
  return useApi(task.settings?.scale ? ask : null, [task.task_id], POLL_MS);
}

/** Loads the newest runs of all versions. */
export function useRuns(task: Task): Loaded<RunList> {
  const params = { query: { function_name: task.name, limit: SAMPLED_RUNS } };
  return useApi((signal) => fsched.GET('/runs', { params, headers: headersFor(task), signal }), [], POLL_MS);
}

/** @param changes a counter that reloads the aliases when it changes */
export function useAliases(task: Task, changes = 0): Loaded<{ readonly aliases: readonly Alias[] }> {
  const params = { query: { function_name: task.name } };
  return useApi(
    (signal) => fsched.GET('/aliases', { params, headers: headersFor(task), signal }),
    [changes],
    POLL_MS,
  );
}

export const useRouteSets = (task: Task): Loaded<{ readonly route_sets: readonly RouteSet[] }> =>
  useApi((signal) => fsched.GET('/routes', { headers: headersFor(task), signal }), [], 5 * POLL_MS);
