/** When schedules are due, and what is to be done about it now. Pure. */
import type { Schedule, ScheduleState } from '../../../protocols/schema/schedule.ts';
import { type CronExpression, readTimetable } from '../../lib/cron.ts';

/** So late a run is still on time: another master may have been elected, or the queue been full for a moment. */
const ON_TIME_MS = 60_000;
/** With `missed: all` older times are not made up for, but the latest always is. */
const MAKE_UP_MS = 86_400_000;

const timetables = new WeakMap<Schedule, CronExpression | null>();

/** Null for an expression that an earlier version took and this one doesn't. */
function timetableOf(schedule: Schedule): CronExpression | null {
  let timetable = timetables.get(schedule);
  if (timetable === undefined) {
    const read = readTimetable(schedule);
    timetable = read.ok ? read.value : null;
    timetables.set(schedule, timetable);
  }
  return timetable;
}

const nextTimes = new WeakMap<ScheduleState, number | null>();

/** The first time that isn't settled; null: there is none. It is computed once, since all are asked for each second. */
export function nextDue(state: ScheduleState): number | null {
  let next = nextTimes.get(state);
  if (next === undefined) {
    next = timetableOf(state.schedule)?.after(state.settledAtMs) ?? null;
    nextTimes.set(state, next);
  }
  return next;
}

export interface DueStep {
  readonly dueAtMs: number;
  /** Too late to have a run. */
  readonly isMissed: boolean;
}

/** What is to be settled next, and all earlier times with it; null: nothing is due. */
export function dueStep(state: ScheduleState, nowMs: number): DueStep | null {
  const { missed } = state.schedule;
  const timetable = timetableOf(state.schedule);
  const first = nextDue(state);
  if (state.paused || timetable === null || first === null || first > nowMs) return null;
  const latest = Math.max(first, timetable.until(nowMs) ?? first);
  if (missed !== 'all')
    return { dueAtMs: latest, isMissed: missed === 'skip' && latest < nowMs - ON_TIME_MS };
  const sinceMs = nowMs - MAKE_UP_MS;
  const oldest = first < sinceMs ? (timetable.after(sinceMs) ?? latest) : first;
  return { dueAtMs: Math.min(oldest, latest), isMissed: false };
}
