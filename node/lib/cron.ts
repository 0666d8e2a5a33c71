/** Cron expressions as moments. */
import { Cron } from 'croner';
import { fail, type Outcome, succeed } from '../../protocols/schema/outcome.ts';
import type { Schedule } from '../../protocols/schema/schedule.ts';

/** The moments of an expression in its time zone, milliseconds since the Unix epoch. */
export interface CronExpression {
  /** The first after `atMs`; null: there is none any more. */
  after(atMs: number): number | null;
  /** The last until `atMs`. */
  until(atMs: number): number | null;
}

/** Five fields or a nickname: with dates and seconds croner would take more than is promised. */
const EXPRESSION = /^(@[a-z]+|\S+( +\S+){4})$/i;

/** The error is a clause that says what is wrong and what to write. */
export function readTimetable({
  cron,
  timezone,
}: Pick<Schedule, 'cron' | 'timezone'>): Outcome<CronExpression, string> {
  const advice = 'write minute, hour, day of the month, month and day of the week, such as "*/5 * * * *"';
  if (!EXPRESSION.test(cron)) return fail(`${JSON.stringify(cron)} is not a cron expression: ${advice}`);
  if (!isTimeZone(timezone))
    return fail(`there is no time zone ${JSON.stringify(timezone)}: write one such as Europe/Berlin or UTC`);
  try {
    const times = new Cron(cron, { timezone, mode: '5-part', fixedTimeRule: 'no-wildcard' });
    return succeed({
      after: (atMs) => times.nextRun(new Date(atMs))?.getTime() ?? null,
      // The moment that is given doesn't count.
      until: (atMs) => times.previousRuns(1, new Date(atMs + 1))[0]?.getTime() ?? null,
    });
  } catch (error) {
    const why = (error as Error).message.replace(/^CronPattern: /, '');
    return fail(`${JSON.stringify(cron)} is not a cron expression (${why}): ${advice}`);
  }
}

function isTimeZone(timeZone: string): boolean {
  try {
    new Intl.DateTimeFormat('en', { timeZone });
    return true;
  } catch {
    return false;
  }
}
