import { once } from 'node:events';
import type { Command } from 'commander';
import type { Paths, RunDetail } from '../../client/index.ts';
import { FRAMES_TYPE, OutputReader } from '../../node/api/rest/output-frames.ts';
import { isValid } from '../../protocols/schema/check.ts';
import { HostLabel } from '../../protocols/schema/function-url.ts';
import type { ApiClient } from '../api-client.ts';
import { type ApiFlags, makeClient, wholeNumber, withApiOptions } from '../api-command.ts';
import { printAttemptOutput } from '../attempts.ts';
import { IDLE_TIMEOUT_MS } from '../event-stream.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { type FunctionLogOptions, printFunctionLogs, wantsRequests } from '../function-logs.ts';
import { looksLikeId, refuseEmpty, SHORTEST_ID } from '../ids.ts';
import { findRun } from '../lookup.ts';
import { passOn } from '../output.ts';
import { exitCodeOfRun, noteBinary, noteTruncated } from '../run-result.ts';
import { withRangeOptions } from '../time-range.ts';

/**
 * The number of attempts to reconnect to a run's output. Together they last long enough for a new master to be
 * elected.
 */
const REATTACH_TRIES = 20;
const REATTACH_PAUSE_MS = 250;
export const TRANSIENT_EXIT_CODES: ReadonlySet<number> = new Set([EXIT.UNREACHABLE, EXIT.NO_MASTER]);

const MORE = `
When it follows a run to the end, it exits like "fsched run": with 1 if the
program failed. A terminal shows control characters as �; pipes and files
receive the exact bytes.`;

export function registerLogs(program: Command): void {
  withRangeOptions(withApiOptions(program.command('logs [function|project|run]'), { patient: true }))
    .description('show the output or requests of functions, or the output of a run')
    .option('--function <name>', 'a function, even if its name is also a run id')
    .option('--project <name>', 'a project, even if a function has its name')
    .option('--requests', "list HTTP requests instead of the functions' output")
    .option('--status <list>', 'list the requests with a status such as 404,5xx,failed')
    .option('--slower-than <duration>', 'list the requests that took at least this long')
    .option('--request <id>', 'show only this call of a function, or this type of worker')
    .option('--search <text>', "show only a function's entries with this text")
    .option('--stderr', 'print standard error instead of standard output')
    .option('--attempt <n>', 'the output of this finished attempt, counted from 1')
    .option('-f, --follow', "follow a function's logs; a run is followed by default", true)
    .option('--no-follow', 'print the output so far and exit')
    .addHelpText('after', MORE)
    .action((wanted: string | undefined, flags: LogsFlags, command: Command) => {
      const [name, second] = [wanted, flags.function, flags.project].filter((each) => each !== undefined);
      const filter = flags.request ?? flags.search ?? flags.since ?? flags.until;
      const excludesRun = wanted === undefined || filter !== undefined || wantsRequests(flags);
      if (name === undefined || second !== undefined || (excludesRun && flags.attempt !== undefined))
        throw new CliError(
          EXIT.USAGE,
          'give either one FUNCTION or PROJECT, with filters such as --since TIME, or RUN [--attempt N]',
        );
      const follow = flags.follow && command.getOptionValueSource('follow') === 'cli';
      if (follow && flags.until !== undefined)
        throw new CliError(EXIT.USAGE, '--follow has no end, so it cannot be combined with --until');
      if (flags.stderr && wantsRequests(flags))
        throw new CliError(
          EXIT.USAGE,
          '--stderr selects output, so it cannot be combined with a list of requests',
        );
      const client = makeClient(flags);
      const show = (isProject: boolean): Promise<void> =>
        printFunctionLogs(client, { name, isProject }, { ...flags, follow });
      const showFunction = (): Promise<void> => show(false);
      const showRun = async (): Promise<void> =>
        followOutput(client, await findRun(client, name, 'read'), flags);
      if (wanted === undefined) return show(flags.project !== undefined);
      if (flags.attempt !== undefined) return showRun();
      const shown = excludesRun ? showFunction() : showEither(name, showFunction, showRun);
      return isValid(HostLabel, name) ? orElse(shown, () => show(true)) : shown;
    });
}

const isNotFound = (error: unknown): error is CliError =>
  error instanceof CliError && error.exitCode === EXIT.NOT_FOUND;

/** Tries `other` if `shown` finds nothing. If neither does, the error is that of `shown`. */
async function orElse(shown: Promise<void>, other: () => Promise<void>): Promise<void> {
  try {
    await shown;
  } catch (first) {
    if (!isNotFound(first)) throw first;
    await other().catch((error: unknown) => Promise.reject(isNotFound(error) ? first : error));
  }
}

/**
 * An id as long as the CLI prints it selects a run first. Any other word selects a function first, because a name such
 * as `db` is also the prefix of one in 256 run ids. If neither exists, the error is that of the likelier one.
 */
async function showEither(
  text: string,
  showFunction: () => Promise<void>,
  showRun: () => Promise<void>,
): Promise<void> {
  refuseEmpty({ kind: 'run', text, purpose: 'read' });
  const isId = looksLikeId(text) && text.length >= SHORTEST_ID.run;
  let failure: CliError | undefined;
  for (const show of isId ? [showRun, showFunction] : [showFunction, showRun]) {
    try {
      return await show();
    } catch (error) {
      if (!isNotFound(error)) throw error;
      if (show === (looksLikeId(text) ? showRun : showFunction)) failure = error;
    }
  }
  throw failure;
}

interface LogsFlags extends ApiFlags, FunctionLogOptions {
  readonly function?: string;
  readonly project?: string;
  readonly attempt?: string;
}

async function followOutput(client: ApiClient, found: RunDetail, flags: LogsFlags): Promise<void> {
  const { run_id: id } = found;
  // A build writes all its output to standard error.
  const stream = flags.stderr || found.purpose === 'build' ? 'stderr' : 'stdout';
  if (flags.attempt !== undefined)
    return printAttemptOutput(client, found, wholeNumber('--attempt', flags.attempt), stream);
  await copyOutput(client, id, { stream, follow: flags.follow });
  const run = await findRun(client, id, 'read');
  noteTruncated(run.result, stream);
  if (!flags.follow) return;
  if (stream === 'stderr') noteBinary('standard error', run.result?.stderr_base64);
  else noteBinary('standard output', run.result?.stdout_base64);
  if (run.finished_at !== null) process.exitCode = exitCodeOfRun(run.state);
}

interface CopyOptions {
  readonly to?: NodeJS.WritableStream & { readonly isTTY?: boolean };
  readonly signal?: AbortSignal;
  /** The reader of an earlier call, to continue after what that call printed. */
  readonly reader?: OutputReader;
  /** The time without a heartbeat after which it reconnects. */
  readonly idleMs?: number;
}

/**
 * Prints a run's output. If the serving node dies while the run continues, it reconnects and skips what was printed.
 */
export async function copyOutput(
  client: ApiClient,
  id: string,
  query: Paths['/runs/{run_id}/output']['get']['parameters']['query'],
  { to = process.stdout, signal, reader = new OutputReader(), idleMs = IDLE_TIMEOUT_MS }: CopyOptions = {},
): Promise<void> {
  const write = passOn(to);
  for (let failures = 0; ;) {
    try {
      const headers = { accept: `${FRAMES_TYPE}, */*;q=0.5` };
      const asked = { path: { run_id: id }, query, headers, ...(signal && { signal }) };
      const response = await client.open('get', '/runs/{run_id}/output', asked);
      response.setTimeout(idleMs, () => response.destroy(new Error('the output stalled')));
      for await (const fresh of reader.read(response)) {
        failures = 0;
        if (write(fresh)) continue;
        // No heartbeat is read while a pager holds the output.
        if (!response.complete) response.setTimeout(0);
        await once(to, 'drain');
        if (!response.complete) response.setTimeout(idleMs);
      }
      return;
    } catch (cause) {
      const failure = cause instanceof CliError ? cause : client.explain(cause);
      if (!TRANSIENT_EXIT_CODES.has(failure.exitCode)) throw failure;
      failures += 1;
      if (failures > REATTACH_TRIES) {
        throw new CliError(
          EXIT.UNREACHABLE,
          `the output stream was interrupted; run "fsched logs ${id}" again`,
          {
            cause,
          },
        );
      }
      await new Promise((resolve) => setTimeout(resolve, REATTACH_PAUSE_MS));
    }
  }
}
