/** Prints the logs of a function's direct invocations. */
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import type { FunctionLog } from '../client/index.ts';
import { describeGap } from '../node/api/ui/shared/gap-text.ts';
import { printableJson, printableLines } from '../protocols/schema/text.ts';
import type { ApiClient } from './api-client.ts';
import { note } from './output.ts';
import { type RangeFlags, rangeOf } from './time-range.ts';

const POLL_MS = 500;

export interface FunctionLogOptions extends RangeFlags {
  readonly search?: string;
  readonly follow: boolean;
  readonly json?: boolean;
  readonly request?: string;
  readonly stderr?: boolean;
}

function format({ at, node, version, request_id: id, stream, text }: FunctionLog['entries'][number]): string {
  const prefix = `${at} ${node} v${version} ${(id ?? '-').slice(0, 8).padEnd(8)} ${stream.padEnd(6)} `;
  return printableLines(
    text
      .replace(/\r?\n$/, '')
      .split(/\r\n?|\n/)
      .map((line) => prefix + line)
      .join('\n'),
  );
}

export function printLogEntry(entry: FunctionLog['entries'][number], json = false): void {
  process.stdout.write(`${json ? printableJson(JSON.stringify(entry)) : format(entry)}\n`);
}

/**
 * Prints a function's logs. With a start time, a search text or a request id, it prints every matching entry.
 * Otherwise it begins with the newest page.
 */
export async function printFunctionLogs(
  client: ApiClient,
  name: string,
  options: FunctionLogOptions,
): Promise<void> {
  const filters = { ...rangeOf(options), ...(options.search !== undefined && { search: options.search }) };
  const isFiltered = Object.keys(filters).length > 0;
  let isForward = (options.since ?? options.search) !== undefined;
  let hasEntries = false;
  for (let previous: FunctionLog | undefined; ;) {
    const log = await client.get('/functions/{name}/logs', {
      path: { name },
      query: {
        ...filters,
        request_id: options.request,
        cursor: previous?.cursor,
        ...(isForward && { from: 'oldest' as const }),
      },
    });
    if (log.more && !isForward && options.request !== undefined) {
      isForward = true;
      continue;
    }
    for (const missing of missingFrom(log))
      if (previous === undefined || !missingFrom(previous).includes(missing)) note(missing);
    if (log.more && !isForward) note('older entries are not shown; use --since to see them');
    for (const entry of log.entries.filter(({ stream }) => !options.stderr || stream !== 'stdout'))
      printLogEntry(entry, options.json);
    if (process.stdout.writableNeedDrain) await once(process.stdout, 'drain');
    hasEntries ||= log.entries.length > 0;
    previous = log;
    if (log.more && isForward) continue;
    if (!hasEntries)
      note(
        isFiltered
          ? `no log entry of ${name} matches`
          : `${name} has no recent logs of direct calls; for a durable run, use "fsched logs RUN"`,
      );
    if (!options.follow) return;
    hasEntries = true;
    isForward = true;
    await delay(POLL_MS);
  }
}

const missingFrom = ({ unreachable = [], gaps = [] }: Partial<FunctionLog>): string[] => [
  ...unreachable.map((node) => `node ${node} did not respond, so its logs are missing`),
  ...gaps.map((gap) => describeGap(gap, 'logs')),
];
