/** Evaluates cron and rate expressions. */

import { Cron } from 'croner';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { Schedule } from '../../../protocols/schema/schedule.ts';
import { orNull } from './or-null.ts';

/** The times at which an expression fires in its time zone, in milliseconds since the Unix epoch. */
export interface CronExpression {
  /** Returns the first firing time after `atMs`, or null if there is none. */
  after(atMs: number): number | null;
  /** Returns the last firing time at or before `atMs`, or null if there is none. */
  until(atMs: number): number | null;
}

/** Five fields, or a nickname such as @daily. Croner would also accept dates and seconds, which are not supported. */
const EXPRESSION = /^(@[a-z]+|\S+( +\S+){4})$/i;

const RATE = /^rate\(([1-9]\d{0,5}) (minute|hour|day)s?\)$/;
const UNIT_MS: Readonly<Record<string, number>> = { minute: 60_000, hour: 3_600_000, day: 86_400_000 };

/** Whether the expression is a fixed period, such as rate(7 minutes). */
export const isRate = (cron: string): boolean => cron.startsWith('rate(');

/** Parses a rate. Periods count from the Unix epoch, so that replacing a schedule does not shift its firing times. */
function readRate(expression: string): Outcome<CronExpression, string> {
  const [, count, unit = ''] = RATE.exec(expression) ?? [];
  const periodMs = Number(count) * (UNIT_MS[unit] ?? 0);
  if (!(periodMs > 0))
    return fail(
      `${JSON.stringify(expression)} is not a rate: write minutes, hours or days, such as "rate(5 minutes)"`,
    );
  const until = (atMs: number): number => Math.floor(atMs / periodMs) * periodMs;
  return succeed({ until, after: (atMs) => until(atMs) + periodMs });
}

/** Parses an expression. A failure says what is wrong and what to write instead. */
export function parseCron({
  cron,
  timezone,
}: Pick<Schedule, 'cron' | 'timezone'>): Outcome<CronExpression, string> {
  const advice = 'write minute, hour, day of the month, month and day of the week, such as "*/5 * * * *"';
  if (!isRate(cron) && !EXPRESSION.test(cron))
    return fail(`${JSON.stringify(cron)} is not a cron expression: ${advice}`);
  if (!isTimeZone(timezone))
    return fail(`there is no time zone ${JSON.stringify(timezone)}: write one such as Europe/Berlin or UTC`);
  if (isRate(cron)) return readRate(cron);
  try {
    const times = new Cron(cron, { timezone, mode: '5-part', fixedTimeRule: 'no-wildcard' });
    return succeed({
      after: (atMs) => times.nextRun(new Date(atMs))?.getTime() ?? null,
      // `previousRuns` excludes the given time, so add a millisecond.
      until: (atMs) => times.previousRuns(1, new Date(atMs + 1))[0]?.getTime() ?? null,
    });
  } catch (error) {
    const why = (error as Error).message.replace(/^CronPattern: /, '');
    return fail(`${JSON.stringify(cron)} is not a cron expression (${why}): ${advice}`);
  }
}

function isTimeZone(timeZone: string): boolean {
  return orNull(() => new Intl.DateTimeFormat('en', { timeZone })) !== null;
}
