/** Finds the schedules, events and other runs that fail, and the work that is overdue to start. Pure. */
import { MAX_FAILURE_LENGTH, type Sample } from '../../../protocols/schema/call-outcomes.ts';
import {
  functionNameIn,
  MAX_LISTED_PROBLEMS,
  ofFunction,
  type Problem,
} from '../../../protocols/schema/problem.ts';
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

/** Whether the run says something about its function. */
export const hasOutcome = ({ state, spec }: Run): boolean =>
  spec.rivalOf === undefined && ['succeeded', 'failed', 'timed_out', 'lost'].includes(state);

/** @param runs in the order in which they finished */
function judgeRuns(
  runs: readonly Run[],
  noun: string,
  isFinal: boolean,
): (Episode & { details: string }) | null {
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
  return { ...episode, details: describeEpisode(episode, noun, cause) };
}

export function ofRuns(code: 'events-failing' | 'runs-failing', task: Task, runs: readonly Run[]): Finding {
  const isEvent = code === 'events-failing';
  const found = judgeRuns(runs, isEvent ? 'event' : 'run', isEvent);
  if (found === null) return runs.length > 0 ? undefined : null;
  return { ...ofFunction(code, task, found.details), isTentative: found.isTentative };
}

export function ofSchedule(
  { schedule, paused, lastRun, lastSkipped }: ScheduleState,
  runs: readonly Run[],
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
  const found = judgeRuns(runs, 'run', true);
  if (found === null) return runs.length > 0 ? undefined : null;
  return { ...problem, details: found.details, isTentative: found.isTentative };
}

/** Other runs may wait for long, because a batch queue is meant to. */
export function findOverdue(
  active: Iterable<Run>,
  nowMs: number,
  taskOf: (id: string) => Task | undefined,
  reasonOf: (run: Run) => string | undefined,
): Problem[] {
  const oldest = new Map<string, { readonly run: Run; readonly task: Task; readonly isTimed: boolean }>();
  const working = new Set<string>();
  for (const run of active) {
    const { spec, notBeforeMs = 0 } = run;
    const isTimed = ['build', 'release', 'exec'].includes(spec.purpose) || scheduleIdOf(spec) !== null;
    const task = isTimed || spec.asyncEvent !== undefined ? taskOf(spec.taskId) : undefined;
    if (task === undefined) continue;
    const key = functionKey(task);
    if (isPlaced(run)) working.add(key);
    const waitedMs = nowMs - Math.max(spec.createdAtMs, notBeforeMs);
    const isOverdue = run.state === 'queued' && waitedMs >= OVERDUE_MS[isTimed ? 'timed' : 'event'];
    if (isOverdue && spec.after === undefined && Number(isTimed) > Number(oldest.get(key)?.isTimed ?? -1))
      oldest.set(key, { run, task, isTimed });
  }
  return [...oldest].flatMap(([key, { run, task, isTimed }], at) => {
    if (!isTimed && working.has(key)) return [];
    const minutes = Math.floor((nowMs - run.spec.createdAtMs) / 60_000);
    // Each reason takes a pass over the queue.
    const reason = (at < MAX_LISTED_PROBLEMS && reasonOf(run)) || 'it is queued';
    return ofFunction(
      'work-overdue',
      task,
      `run ${run.spec.id} has waited ${minutes} min to start: ${reason}`,
    );
  });
}
