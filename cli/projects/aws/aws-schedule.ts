/** Translates EventBridge schedule expressions to fsched schedules that fire at the same times, or rejects them. */
import { parseCron } from '../../../node/base/lib/cron.ts';
import { ProjectError } from '../reading/document.ts';

interface Field {
  readonly title: string;
  readonly first: number;
  readonly last: number;
  readonly names?: readonly string[];
  /** Added to each value: AWS counts Sunday as 1, and cron as 0. */
  readonly shift?: number;
}

const MINUTE: Field = { title: 'minute', first: 0, last: 59 };
const HOUR: Field = { title: 'hour', first: 0, last: 23 };
const DAY: Field = { title: 'day of the month', first: 1, last: 31 };
const MONTH: Field = {
  title: 'month',
  first: 1,
  last: 12,
  names: 'JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC'.split(' '),
};
const WEEKDAY: Field = {
  title: 'day of the week',
  first: 1,
  last: 7,
  names: 'SUN MON TUE WED THU FRI SAT'.split(' '),
  shift: -1,
};

export function translateSchedule(expression: string): string {
  const [, kind, body = ''] = /^(rate|cron)\(\s*(.*?)\s*\)$/.exec(expression.trim()) ?? [];
  if (kind === undefined)
    throw new ProjectError(`${expression} is not supported; write rate(...) or cron(...)`);
  const cron = kind === 'rate' ? `rate(${body.replace(/\s+/, ' ')})` : translateCron(body.toUpperCase());
  const timetable = parseCron({ cron, timezone: 'UTC' });
  if (!timetable.ok) throw new ProjectError(timetable.error);
  return cron;
}

function translateCron(body: string): string {
  const fields = body.split(/\s+/);
  const [minute = '', hour = '', day = '', month = '', weekday = '', year] = fields;
  if (fields.length !== 6)
    throw new ProjectError(`cron(${body}) needs six fields, the last of which is the year`);
  if (year !== '*')
    throw new ProjectError(`cron(${body}) is limited to certain years, which is not supported`);
  if ((day === '?') === (weekday === '?'))
    throw new ProjectError(`cron(${body}) needs ? in exactly one of its two day fields`);
  return [
    translateField(minute, MINUTE),
    translateField(hour, HOUR),
    translateDay(day),
    translateField(month, MONTH),
    translateWeekday(weekday),
  ].join(' ');
}

function translateDay(text: string): string {
  if (text === '?') return '*';
  if (text === 'L' || text === 'LW') return text;
  return /^\d+W$/.test(text) ? `${numberOf(text.slice(0, -1), DAY)}W` : translateField(text, DAY);
}

function translateWeekday(text: string): string {
  if (text === '?') return '*';
  if (text === 'L') return '6';
  const [, weekday, which] = /^(\d|[A-Z]{3})(L|#[1-5])$/.exec(text) ?? [];
  return weekday === undefined ? translateField(text, WEEKDAY) : `${numberOf(weekday, WEEKDAY) - 1}${which}`;
}

function translateField(text: string, field: Field): string {
  const shown = (value: number): number => value + (field.shift ?? 0);
  const translatePart = (part: string): string => {
    const match = /^(?:\*|(\w+)(?:-(\w+))?)(?:\/([1-9]\d?))?$/.exec(part);
    if (match === null) throw new ProjectError(`${part} is not a valid ${field.title}`);
    const [, from, to, step] = match;
    if (from === undefined) return part;
    const start = numberOf(from, field);
    const end = to === undefined ? (step === undefined ? start : field.last) : numberOf(to, field);
    if (start === end) return String(shown(start));
    if (start < end) return `${shown(start)}-${shown(end)}${step === undefined ? '' : `/${step}`}`;
    // A range such as FRI-MON wraps around, which cron does not allow.
    const size = field.last - field.first + 1;
    const length = Math.floor((end + size - start) / Number(step ?? 1)) + 1;
    const nth = (n: number): number => ((start - field.first + n * Number(step ?? 1)) % size) + field.first;
    return Array.from({ length }, (_, n) => shown(nth(n))).join(',');
  };
  return text.split(',').map(translatePart).join(',');
}

function numberOf(text: string, { title, first, last, names = [] }: Field): number {
  const value = /^\d+$/.test(text)
    ? Number(text)
    : names.includes(text)
      ? names.indexOf(text) + 1
      : Number.NaN;
  if (value >= first && value <= last) return value;
  throw new ProjectError(`${text} is not supported as the ${title}, which is ${first} to ${last}`);
}
