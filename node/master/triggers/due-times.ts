/** Computes when a schedule is due, and which due time to handle next. Pure. */
import type { Schedule, ScheduleState } from '../../../protocols/schema/schedule.ts';
import { type CronExpression, readTimetable } from '../../lib/cron.ts';

/** A run that is this late still counts as on time, to allow for an election or a briefly full queue. */
const ON_TIME_MS = 60_000;
/** With `missed: all`, older due times are not caught up, except for the latest one. */
const MAKE_UP_MS = 86_400_000;

const timetables = new WeakMap<Schedule, CronExpression | null>();

/** Null for an expression that an earlier release accepted and this one rejects. */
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

/**
 * The first due time that is not yet handled, or null. It is cached, because every schedule is checked each second.
 */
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
  /** Whether it is too late to create the run. */
  readonly isMissed: boolean;
}

/** The next due time to handle, which also settles all earlier ones; null if nothing is due. */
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
