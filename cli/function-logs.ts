/** Prints the output or the requests of the direct calls of a function, or of all functions of a project. */
import type { FunctionLog, RequestLog } from '../client/index.ts';
import { formatSeconds } from '../node/base/lib/format.ts';
import { parseDuration } from '../node/daemon/config/values.ts';
import { isValid } from '../protocols/schema/check.ts';
import { StatusFilter } from '../protocols/schema/request-log.ts';
import { printable, printableJson, printableLines } from '../protocols/schema/text.ts';
import type { ApiClient } from './api-client.ts';
import { CliError, EXIT } from './exit-codes.ts';
import { type LogPage, readLogs } from './log-reader.ts';
import { type RangeFlags, rangeOf } from './time-range.ts';

export interface FunctionLogOptions extends RangeFlags {
  readonly search?: string;
  readonly follow: boolean;
  readonly json?: boolean;
  readonly request?: string;
  readonly stderr?: boolean;
  readonly requests?: boolean;
  readonly status?: string;
  readonly slowerThan?: string;
}

type Output = FunctionLog['entries'][number];
type Request = RequestLog['entries'][number];

export const wantsRequests = ({ requests, status, slowerThan }: FunctionLogOptions): boolean =>
  (requests ?? status ?? slowerThan) !== undefined;

/** @param label the function's name and a space, in a project's log */
const prefixOf = ({ at, node, version, request_id: id }: Output | Request, label: string): string =>
  `${at} ${node} ${label}v${version} ${(id ?? '-').slice(0, 8).padEnd(8)}`;

function formatOutput(entry: Output, label: string): string {
  const prefix = `${prefixOf(entry, label)} ${entry.stream.padEnd(6)} `;
  return printableLines(
    entry.text
      .replace(/\r?\n$/, '')
      .split(/\r\n?|\n/)
      .map((line) => prefix + line)
      .join('\n'),
  );
}

function formatRequest(entry: Request, label: string): string {
  const { status, duration_ms: ms, method, path, failed } = entry;
  const remark = failed && status < 500 ? ' (failed)' : '';
  return printable(
    `${prefixOf(entry, label)} ${status} ${formatSeconds(ms / 1000).padStart(7)} ${method} ${path}${remark}`,
  );
}

const printLine = (line: string): void => void process.stdout.write(`${line}\n`);
const jsonOf = (entry: object): string => printableJson(JSON.stringify(entry));

export function printLogEntry(entry: Output, json = false): void {
  printLine(json ? jsonOf(entry) : formatOutput(entry, ''));
}

function requestFiltersOf({ status, slowerThan }: FunctionLogOptions): {
  status?: string;
  min_duration_ms?: number;
} {
  if (status !== undefined && !isValid(StatusFilter, status))
    throw new CliError(EXIT.USAGE, '--status: expected a list such as 404,5xx,failed');
  const duration = slowerThan === undefined ? undefined : parseDuration(0, 365 * 86_400_000)(slowerThan);
  if (duration?.ok === false) throw new CliError(EXIT.USAGE, `--slower-than: ${duration.error}`);
  return { ...(status !== undefined && { status }), ...(duration && { min_duration_ms: duration.value }) };
}

/** A project lists its functions as they were deployed, and one of them may have been deleted since. */
function emptyIfDeleted(error: unknown): LogPage<never> {
  if (error instanceof CliError && error.exitCode === EXIT.NOT_FOUND)
    return { entries: [], cursor: '', more: false };
  throw error;
}

/**
 * With a start time, a search text or a request id, it prints every matching entry. Otherwise it begins with the newest
 * page of each function.
 */
export async function printFunctionLogs(
  client: ApiClient,
  { name, isProject }: { readonly name: string; readonly isProject: boolean },
  options: FunctionLogOptions,
): Promise<void> {
  const { since, search, request, follow, json, stderr } = options;
  const filters = {
    ...rangeOf(options),
    ...(search !== undefined && { search }),
    ...requestFiltersOf(options),
  };
  const isFiltered = Object.keys(filters).length > 0;
  const project = isProject ? await client.get('/projects/{name}', { path: { name } }) : undefined;
  const functions = project?.functions.map((each) => each.name) ?? [name];
  const width = Math.max(...functions.map(({ length }) => length));
  const print = <Entry extends object>(
    entry: Entry,
    owner: string,
    format: (entry: Entry, label: string) => string,
  ): void => {
    if (json) printLine(jsonOf(isProject ? { function_name: owner, ...entry } : entry));
    else printLine(format(entry, isProject ? `${owner.padEnd(width)} ` : ''));
  };
  const orEmpty = <Entry>(page: Promise<LogPage<Entry>>): Promise<LogPage<Entry>> =>
    isProject ? page.catch(emptyIfDeleted) : page;
  const extent = (since ?? search) !== undefined ? 'all' : request === undefined ? 'newest' : 'auto';
  const query = { ...filters, request_id: request };
  if (wantsRequests(options))
    return readLogs<Request>({
      what: 'requests',
      functions,
      extent,
      follow,
      load: (owner, page) =>
        orEmpty(
          client.get('/functions/{name}/requests', { path: { name: owner }, query: { ...query, ...page } }),
        ),
      print: (entry, owner) => print(entry, owner, formatRequest),
      empty:
        isFiltered || request ? `no logged request of ${name} matches` : `${name} has no recent requests`,
    });
  return readLogs<Output>({
    what: 'logs',
    functions,
    extent,
    follow,
    load: (owner, page) =>
      orEmpty(client.get('/functions/{name}/logs', { path: { name: owner }, query: { ...query, ...page } })),
    print(entry, owner) {
      if (!stderr || entry.stream !== 'stdout') print(entry, owner, formatOutput);
    },
    empty:
      isFiltered || request
        ? `no log entry of ${name} matches`
        : `${name} has no recent logs of direct calls; for a durable run, use "fsched logs RUN"`,
  });
}
