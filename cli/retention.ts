/** The retention flags of `fsched tenants set`. They delete data, so an ambiguous value is refused. */
import type { Command } from 'commander';
import type { Tenant } from '../client/index.ts';
import { findAmbiguity } from '../node/daemon/config/ambiguity.ts';
import { formatDuration, parseCount, parseDuration, parseSize } from '../node/daemon/config/values.ts';
import { CliError, EXIT } from './exit-codes.ts';
import { formatBytes } from './format.ts';

const SETTINGS = [
  { key: 'keepRuns', flag: '--keep-runs', value: 'N', field: 'runs', parse: parseCount(1, 10_000_000) },
  {
    key: 'keepRunsFor',
    flag: '--keep-runs-for',
    value: 'TIME',
    field: 'seconds',
    parse: parseDuration(60_000, 3650 * 86_400_000),
  },
  {
    key: 'keepRunsBytes',
    flag: '--keep-runs-bytes',
    value: 'SIZE',
    field: 'bytes',
    parse: parseSize(1024 ** 2, 1024 ** 5),
  },
] as const;

export type RetentionFlags = Readonly<Partial<Record<(typeof SETTINGS)[number]['key'], string>>>;

export const withRetentionOptions = (command: Command): Command =>
  command
    .option('--keep-runs <n>', 'finished runs to keep, or inherit')
    .option('--keep-runs-for <time>', 'how long to keep finished runs, such as 30d, or inherit')
    .option(
      '--keep-runs-bytes <size>',
      'size limit for retained records, logs and return values, or inherit',
    );

export function retentionOf(flags: RetentionFlags, current: Tenant['retention']): Pick<Tenant, 'retention'> {
  if (SETTINGS.every(({ key }) => flags[key] === undefined)) return {};
  const retention = { ...current };
  for (const { flag, field, parse, ...option } of SETTINGS) {
    const text = flags[option.key];
    if (text === 'inherit') delete retention[field];
    if (text === undefined || text === 'inherit') continue;
    const parsed = parse(text);
    if (!parsed.ok) throw new CliError(EXIT.USAGE, `${flag}: ${parsed.error}`);
    const ambiguity = findAmbiguity(option, text, parsed.value);
    if (ambiguity !== null) throw new CliError(EXIT.USAGE, `${flag}: ${ambiguity.message}`);
    retention[field] = field === 'seconds' ? Math.ceil(parsed.value / 1000) : parsed.value;
  }
  return { retention };
}

export function describeRetention({
  name,
  retention: { runs, seconds, bytes } = {},
}: Tenant): readonly string[] {
  const limits = [
    runs && `${runs} runs`,
    seconds && formatDuration(seconds * 1000),
    bytes && formatBytes(bytes),
  ].filter(Boolean);
  return limits.length === 0 ? [] : [`retention of ${name}: ${limits.join(', ')}`];
}
