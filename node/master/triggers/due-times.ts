/** Computes when a schedule is due, and which due time to handle next. Pure. */
import type { Schedule, ScheduleState } from '../../../protocols/schema/schedule.ts';
import { type CronExpression, parseCron } from '../../base/lib/cron.ts';
import { memoized } from '../../base/lib/memoized.ts';

/** A run that is this late still counts as on time, to allow for an election or a briefly full queue. */
export const ON_TIME_MS = 60_000;
/**
 * With `missed: all`, a missed due time that is older than this gets no run, unless it is the schedule's latest due
 * time.
 */
const CATCH_UP_MS = 86_400_000;

/**
 * Parses a schedule's expression. Returns null if an earlier release accepted the expression and this release rejects
 * it.
 */
const expressionOf = memoized((schedule: Schedule): CronExpression | null => {
  const read = parseCron(schedule);
  return read.ok ? read.value : null;
});

/**
 * The first due time that is not yet handled, or null. It is cached, because every schedule is checked each second.
 */
export const nextDue = memoized(
  (state: ScheduleState): number | null => expressionOf(state.schedule)?.after(state.settledAtMs) ?? null,
);

export interface DueStep {
  readonly dueAtMs: number;
  /** Whether it is too late to create the run. */
  readonly isMissed: boolean;
}

/** The next due time to handle, or null if nothing is due. Handling it also marks all earlier due times as handled. */
export function dueStep(state: ScheduleState, nowMs: number): DueStep | null {
  const { missed } = state.schedule;
  const expression = expressionOf(state.schedule);
  const first = nextDue(state);
  if (state.paused || expression === null || first === null || first > nowMs) return null;
  const latest = Math.max(first, expression.until(nowMs) ?? first);
  if (missed !== 'all')
    return { dueAtMs: latest, isMissed: missed === 'skip' && latest < nowMs - ON_TIME_MS };
  const sinceMs = nowMs - CATCH_UP_MS;
  const oldest = first < sinceMs ? (expression.after(sinceMs) ?? latest) : first;
  return { dueAtMs: Math.min(oldest, latest), isMissed: false };
}
