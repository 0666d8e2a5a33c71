/** The flags `--since` and `--until` of a function's logs and statistics. */
import type { Command } from 'commander';
import { parseDuration } from '../node/daemon/config/values.ts';
import { readNumber } from '../protocols/input/number.ts';
import { CliError, EXIT } from './exit-codes.ts';

export interface RangeFlags {
  readonly since?: string;
  readonly until?: string;
}

export const withRangeOptions = (command: Command): Command =>
  command
    .option('--since <time>', 'start: an age (12h) or a time (2025-01-31T22:00)')
    .option('--until <time>', 'end, in the same form; times without a zone are local');

const TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?)(Z|[+-]\d\d:\d\d)?)?$/i;
const parseAge = parseDuration(0, 10 * 365 * 86_400_000);

function timeOf(flag: string, text: string, nowMs: number): string {
  const [, day, time = '00:00', zone = ''] = TIME.exec(text) ?? [];
  // Date.parse would read February 30 as a day in March.
  const isDay = day !== undefined && new Date(day).toJSON()?.startsWith(day);
  const age = readNumber(text).ok ? null : parseAge(text);
  const atMs = isDay ? Date.parse(`${day}T${time}${zone}`) : age?.ok ? nowMs - age.value : Number.NaN;
  if (Number.isNaN(atMs))
    throw new CliError(
      EXIT.USAGE,
      `${flag}: expected an age such as 12h, or a time such as 2025-01-31T22:00`,
    );
  return new Date(atMs).toISOString();
}

/** Converts the flags to REST query parameters. */
export function rangeOf({ since, until }: RangeFlags, nowMs = Date.now()): RangeFlags {
  const range = {
    ...(since !== undefined && { since: timeOf('--since', since, nowMs) }),
    ...(until !== undefined && { until: timeOf('--until', until, nowMs) }),
  };
  if (range.since !== undefined && range.until !== undefined && range.since > range.until)
    throw new CliError(EXIT.USAGE, '--since is later than --until; swap them');
  return range;
}
