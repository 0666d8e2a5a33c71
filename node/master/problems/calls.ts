/** Finds the functions whose calls fail. It asks each node for its suspects, and then for the samples of those. */

import { setImmediate } from 'node:timers/promises';
import pMap from 'p-map';
import {
  MAX_OUTCOME_VERSIONS,
  type NodeOutcomes,
  OUTCOMES_AT_ONCE,
  type OutcomeRequest,
} from '../../../protocols/schema/call-outcomes.ts';
import { lacksWebProcess } from '../../../protocols/schema/function.ts';
import { INTERVAL_MS } from '../../../protocols/schema/function-activity.ts';
import { functionNameIn, ofFunction, type Problem } from '../../../protocols/schema/problem.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { type QualifiedName, tenantOf } from '../../../protocols/schema/tenant.ts';
import { plural } from '../../base/lib/format.ts';
import { functionKey } from '../../base/lib/function-reference.ts';
import { type Episode, judge, mergeSamples } from '../../calls/routing/outage-rule.ts';
import { servingIds } from '../../cluster/state/serving.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';

export type FunctionState = Pick<StateStore, 'task' | 'taskNamed' | 'aliases' | 'routeSets'>;
/** Returns the responses of the members that have answered. */
export type AskOutcomes = (request: OutcomeRequest) => Promise<readonly NodeOutcomes[]>;

/** Calls that were in progress during a deploy end within this time. */
const REPLACED_MS = 60_000;
/** A node that hangs delays each batch by its timeout. */
const BATCHES_AT_ONCE = 4;

export function describeEpisode({ calls, failures }: Episode, noun: string, cause: string): string {
  return `${failures} of ${plural(calls, noun)} failed${cause && `; the last: ${cause}`}`;
}

/** What is known of one subject. Undefined means that it works, and null that nothing is known. */
export type Finding = Problem | null | undefined;

export const UNPROVEN = { details: 'it has failed, and nothing has succeeded since', isTentative: true };

export const nameOf = ({ subject }: Pick<Problem, 'subject'>): QualifiedName => ({
  tenant: subject.tenant ?? '',
  name: subject.name ?? '',
});

/** Strangers' tokens make these functions fail. If one is broken, the functions of its routes have the problem. */
function pureAuthorizers({ routeSets }: FunctionState): ReadonlySet<string> {
  const keysOf = (part: 'routes' | 'authorizers'): Set<string> =>
    new Set(
      routeSets
        .all()
        .flatMap(({ tenant, [part]: callers = [] }) =>
          callers.map(({ functionName = '' }) => functionKey({ tenant, name: functionNameIn(functionName) })),
        ),
    );
  return keysOf('authorizers').difference(keysOf('routes'));
}

function crashLoopsIn(overviews: readonly NodeOutcomes[], stateStore: FunctionState): Problem[] {
  const found = new Map<string, Problem>();
  for (const { taskId, reason } of overviews.flatMap(({ crashLoops = [] }) => crashLoops)) {
    const task = stateStore.task(taskId);
    if (!task || !servingIds(stateStore, { tenant: tenantOf(task), name: task.name }).includes(taskId))
      continue;
    const problem = ofFunction('crash-loop', task, `its always-on process keeps ending: ${reason}`);
    found.set(functionKey(task), { ...problem, isOutage: true });
  }
  return [...found.values()];
}

/** @param open the problems of the last search, whose functions are examined even if no node suspects them */
export async function findFailingCalls(
  open: readonly Problem[],
  stateStore: FunctionState,
  ask: AskOutcomes,
): Promise<Problem[]> {
  const overviews = await ask({ taskIds: [], recovered: [] });
  const listed = overviews.flatMap(({ suspects }) => suspects);
  const suspects = Map.groupBy(
    listed.flatMap((id) => stateStore.task(id) ?? []).filter(({ staged }) => !staged),
    functionKey,
  );
  const named = [
    ...open.map(nameOf),
    ...[...suspects.values()].flat().map((task) => ({ ...task, tenant: tenantOf(task) })),
  ];
  const functions = [...new Map(named.map((each) => [functionKey(each), each]))].map(([key, each]) => {
    const serving = servingIds(stateStore, each);
    const ids = new Set([...serving, ...(suspects.get(key) ?? []).map(({ id }) => id)]);
    return { key, serving, ids: [...ids], newest: stateStore.taskNamed(each.name, each.tenant) };
  });
  const wanted = functions.flatMap(({ ids }) => ids);
  const batches = Map.groupBy(wanted, (_, at) => Math.floor(at / OUTCOMES_AT_ONCE)).values();
  const responses = await pMap(batches, (taskIds) => ask({ taskIds, recovered: [] }), {
    concurrency: BATCHES_AT_ONCE,
  });
  const byId = Map.groupBy(
    responses.flat().flatMap(({ versions }) => versions),
    ({ taskId }) => taskId,
  );
  const failedAtMs = new Map(open.map((each) => [functionKey(nameOf(each)), each.failedAtMs ?? 0]));
  const authorizers = pureAuthorizers(stateStore);
  const found = crashLoopsIn(overviews, stateStore);
  const recovered: OutcomeRequest['recovered'][number][] = [];
  for (const { key, serving, ids, newest } of functions) {
    await setImmediate();
    // The function may have been deleted while the nodes answered.
    if (newest === undefined || stateStore.task(newest.id) === undefined) continue;
    // An earlier version counts while callers still name it.
    const parts = [];
    for (const part of ids.flatMap((id) => byId.get(id) ?? [])) {
      const atMs = part.samples.findLast(({ calls }) => calls > 0)?.atMs ?? 0;
      if (serving.includes(part.taskId) || atMs > newest.createdAtMs + REPLACED_MS) parts.push(part);
      else recovered.push({ taskId: part.taskId, atMs: atMs + INTERVAL_MS });
    }
    if (lacksWebProcess(newest) || (authorizers.has(key) && !newest.settings?.url)) continue;
    const problem = examine(newest, parts, failedAtMs.get(key), recovered);
    if (problem !== null) found.push(problem);
  }
  if (recovered.length > 0) await ask({ taskIds: [], recovered: recovered.slice(0, MAX_OUTCOME_VERSIONS) });
  return found;
}

/**
 * @param openAtMs when the function failed, if it has a problem. The node that knows why may be away.
 * @param recovered takes the ends that the nodes must remember, because the node with the successes may be lost
 */
function examine(
  newest: Task,
  parts: NodeOutcomes['versions'],
  openAtMs: number | undefined,
  recovered: OutcomeRequest['recovered'][number][],
): Problem | null {
  const own = parts.filter(({ taskId }) => taskId === newest.id);
  const unanswered = own.find((each) => each.unanswered !== undefined)?.unanswered;
  if (unanswered !== undefined) {
    const answer = mergeSamples(own.flatMap(({ samples }) => samples)).findLast(
      ({ atMs, streak }) => streak > 0 && atMs >= unanswered.atMs,
    );
    if (answer === undefined)
      return {
        ...ofFunction('calls-failing', newest, `no answer since its deploy: ${unanswered.problem}`),
        isOutage: true,
        failedAtMs: unanswered.atMs,
      };
    recovered.push({ taskId: newest.id, atMs: answer.atMs });
  }
  const samples = mergeSamples(parts.flatMap((each) => each.samples));
  const { episode, end } = judge(samples);
  if (end !== null && !end.isEnd)
    for (const taskId of new Set(parts.map((each) => each.taskId)))
      recovered.push({ taskId, atMs: end.atMs });
  if (episode === null) {
    if (openAtMs === undefined) return null;
    const hasWorked = samples.some(
      ({ atMs, streak, isEnd }) => (streak > 0 || isEnd) && atMs + INTERVAL_MS > openAtMs,
    );
    return hasWorked
      ? null
      : {
          ...ofFunction('calls-failing', newest, ''),
          ...UNPROVEN,
          isWithoutSuccess: true,
          failedAtMs: openAtMs,
        };
  }
  const failedAtMs = (each: (typeof parts)[number]): number =>
    each.samples.findLast(({ failures }) => failures > 0)?.atMs ?? 0;
  const latest = parts.reduce((last, each) => (failedAtMs(each) > failedAtMs(last) ? each : last));
  const { isOutage, isTentative } = episode;
  return {
    ...ofFunction('calls-failing', newest, describeEpisode(episode, 'call', latest.cause)),
    failedAtMs: failedAtMs(latest),
    isOutage,
    isTentative,
  };
}
