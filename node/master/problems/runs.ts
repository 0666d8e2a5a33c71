/** Finds the schedules, events and other runs that fail, the work that is overdue to start, and loops. Pure. */

import { MAX_FAILURE_LENGTH, type Sample } from '../../../protocols/schema/call-outcomes.ts';
import { callerOf, SUSPECTED_LOOP } from '../../../protocols/schema/callers.ts';
import { functionNameIn, ofFunction, type Problem } from '../../../protocols/schema/problem.ts';
import { isPlaced, type Run } from '../../../protocols/schema/run.ts';
import type { ScheduleState } from '../../../protocols/schema/schedule.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { shortened } from '../../../protocols/schema/text.ts';
import { functionKey } from '../../base/lib/function-reference.ts';
import { type Episode, judge } from '../../calls/routing/outage-rule.ts';
import { count, sampleAt } from '../../calls/routing/outcome-log.ts';
import { scheduleIdOf } from '../scheduler/demand.ts';
import { UNFINISHED } from '../triggers/cron-runner.ts';
import { describeEpisode, type Finding } from './calls.ts';

export const OVERDUE_MS = { timed: 60_000, event: 300_000 };
/** A scheduled run hangs once it has taken `factor` times as long as any success, or `unknownMs` if there was none. */
export const HANGING = { factor: 10, leastMs: 90_000, unknownMs: 300_000 };

/** What is needed to judge the runs that have not finished. */
export interface Present {
  readonly nowMs: number;
  /** Why a queued run waits. */
  readonly reasonOf: (run: Run) => string;
}

/** Whether the run says something about its function. */
export const hasOutcome = ({ state, spec }: Run): boolean =>
  spec.rivalOf === undefined && ['succeeded', 'failed', 'timed_out', 'lost'].includes(state);

/** @param runs in the order in which they finished */
function judgeRuns(
  runs: readonly Run[],
  noun: string,
  isFinal: boolean,
): (Episode & { details: string; runId: string }) | null {
  const samples: Sample[] = [];
  let latestMs = 0;
  for (const { state, finishedAtMs } of runs) {
    latestMs = Math.max(latestMs, finishedAtMs ?? 0);
    count(sampleAt(samples, latestMs), 1, Number(state !== 'succeeded'));
  }
  const { episode } = judge(samples, isFinal);
  const last = runs.findLast(({ state }) => state !== 'succeeded');
  if (episode === null || last === undefined) return null;
  const cause = `${shortened(last.error ?? last.state, MAX_FAILURE_LENGTH)} (run ${last.spec.id})`;
  return { ...episode, details: describeEpisode(episode, noun, cause), runId: last.spec.id };
}

export function ofRuns(code: 'events-failing' | 'runs-failing', task: Task, runs: readonly Run[]): Finding {
  const isEvent = code === 'events-failing';
  const found = judgeRuns(runs, isEvent ? 'event' : 'run', isEvent);
  if (found === null) return runs.length > 0 ? undefined : null;
  return { ...ofFunction(code, task, found.details), runId: found.runId, isTentative: found.isTentative };
}

const hasWaited = ({ state, spec, notBeforeMs = 0 }: Run, limitMs: number, nowMs: number): boolean =>
  state === 'queued' &&
  spec.after === undefined &&
  nowMs - Math.max(spec.createdAtMs, notBeforeMs) >= limitMs;

const minutesSince = (atMs: number, nowMs: number): number => Math.floor((nowMs - atMs) / 60_000);

const describeWait = (run: Run, { nowMs, reasonOf }: Present): string =>
  `run ${run.spec.id} has waited ${minutesSince(run.spec.createdAtMs, nowMs)} min to start: ${reasonOf(run)}`;

/** Returns a run that takes far longer than usual, if a later time has come and no later run has succeeded. */
function findHanging(active: readonly Run[], finished: readonly Run[], dueAtMs: number, nowMs: number) {
  const successes = finished.filter(({ state }) => state === 'succeeded');
  const longestMs = successes.reduce(
    (most, { startedAtMs, finishedAtMs }) => Math.max(most, (finishedAtMs ?? 0) - (startedAtMs ?? nowMs)),
    0,
  );
  const limitMs =
    successes.length > 0 ? Math.max(HANGING.leastMs, HANGING.factor * longestMs) : HANGING.unknownMs;
  return active.find(
    ({ state, startedAtMs, spec: { createdAtMs } }) =>
      state === 'running' &&
      nowMs - (startedAtMs ?? nowMs) >= limitMs &&
      dueAtMs > createdAtMs &&
      successes.every(({ spec }) => spec.createdAtMs < createdAtMs),
  );
}

/** @param runs the schedule's runs that have an outcome, in the order in which they finished */
export function ofSchedule(
  { schedule, paused, lastRun, lastSkipped }: ScheduleState,
  runs: readonly Run[],
  active: readonly Run[],
  present: Present,
): Finding {
  if (paused) return undefined;
  const problem = {
    code: 'schedule-failing',
    subject: { kind: 'schedule', tenant: tenantOf(schedule), name: schedule.name },
    functionName: functionNameIn(schedule.functionName),
  } as const;
  const isSkipped = lastSkipped !== null && lastSkipped.dueAtMs > (lastRun?.dueAtMs ?? 0);
  // biome-ignore lint/plugin: The log stores only the text of a skip.
  if (isSkipped && !lastSkipped.reason.endsWith(UNFINISHED))
    return { ...problem, details: `its last time was skipped: ${lastSkipped.reason}` };
  const { nowMs } = present;
  const dueAtMs = Math.max(lastRun?.dueAtMs ?? 0, lastSkipped?.dueAtMs ?? 0);
  const hanging = findHanging(active, runs, dueAtMs, nowMs);
  if (hanging !== undefined) {
    const { id } = hanging.spec;
    const minutes = minutesSince(hanging.startedAtMs ?? nowMs, nowMs);
    const details = `run ${id} has not finished after ${minutes} min, and a later time is due; if it hangs, run "fsched cancel ${id}"`;
    return { ...problem, details };
  }
  const waiting = active.find((run) => hasWaited(run, OVERDUE_MS.timed, nowMs));
  if (waiting !== undefined) return { ...problem, details: describeWait(waiting, present) };
  const found = judgeRuns(runs, 'run', true);
  if (found === null) return runs.length > 0 ? undefined : null;
  return { ...problem, details: found.details, runId: found.runId, isTentative: found.isTentative };
}

/** Other runs may wait for long, because a batch queue is meant to. Scheduled ones count for their schedule. */
export function findOverdue(
  active: Iterable<Run>,
  taskOf: (id: string) => Task | undefined,
  present: Present,
): Problem[] {
  const oldest = new Map<string, { readonly run: Run; readonly task: Task; readonly isTimed: boolean }>();
  const working = new Set<string>();
  for (const run of active) {
    const { spec } = run;
    const isTimed = ['build', 'release', 'exec'].includes(spec.purpose);
    const task = isTimed || spec.asyncEvent !== undefined ? taskOf(spec.taskId) : undefined;
    if (task === undefined) continue;
    const key = functionKey(task);
    if (isPlaced(run)) working.add(key);
    const isOverdue =
      scheduleIdOf(spec) === null && hasWaited(run, OVERDUE_MS[isTimed ? 'timed' : 'event'], present.nowMs);
    if (isOverdue && Number(isTimed) > Number(oldest.get(key)?.isTimed ?? -1))
      oldest.set(key, { run, task, isTimed });
  }
  return [...oldest].flatMap(([key, { run, task, isTimed }]) =>
    !isTimed && working.has(key) ? [] : ofFunction('work-overdue', task, describeWait(run, present)),
  );
}

/** A loop is a problem for this long after its last run was submitted. */
export const LOOP_MS = 60_000;

/** Finds the functions whose gateways have marked their chains. See `LoopWatch`. */
export function findLoops(runs: readonly Run[], tasks: () => readonly Task[], nowMs: number): Problem[] {
  const suspects = new Set(
    runs.flatMap(({ spec: { callers = [], createdAtMs } }) =>
      callers[0] === SUSPECTED_LOOP && nowMs - createdAtMs < LOOP_MS ? callers.slice(1, 2) : [],
    ),
  );
  const details =
    'it may be in a loop: each event that it sends follows a call that an earlier one has caused';
  return suspects.size === 0
    ? []
    : tasks().flatMap((task) =>
        suspects.delete(callerOf({ tenant: tenantOf(task), name: task.name }))
          ? ofFunction('call-loop', task, details)
          : [],
      );
}
