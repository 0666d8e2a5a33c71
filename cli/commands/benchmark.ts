import { type Command, Option } from 'commander';
import type { Benchmark, BenchmarkProgress, BenchmarkRequest, Task } from '../../client/index.ts';
import type { ApiClient } from '../api-client.ts';
import {
  type ApiFlags,
  collect,
  durationMs,
  durationSeconds,
  flagOf,
  makeClient,
  repeatable,
  wholeNumber,
  withApiOptions,
} from '../api-command.ts';
import { encodeJson } from '../api-request.ts';
import { BenchmarkWatch } from '../benchmark-watch.ts';
import { readEvent } from '../event.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { findTask } from '../lookup.ts';
import { drawProgress, note, show } from '../output.ts';
import { describeProfile, describeRecommendation, plotProfile } from '../profile-table.ts';
import { type FileFlags, filesOf, withFileOptions } from '../run-files.ts';
import { onInterrupt } from '../signals.ts';
import { writeSubmission } from '../submit-batch.ts';
import { throughElections } from '../upload.ts';

export interface ExecuteFlags extends ApiFlags, FileFlags {
  readonly command?: string;
  readonly timeLimit?: string;
}

/** The options that `run` and `benchmark` share. */
export const withExecuteOptions = (command: Command): Command =>
  withApiOptions(withFileOptions(command), { patient: true })
    .option(
      '--command <command>',
      "command that starts the file (default: the task's, else by file extension)",
    )
    .option('--time-limit <time>', "time limit, such as 90s (default: the function's)");

/** The `--command` flag, or else the task's command, which comes from its upload, extension or `#!` line. */
function commandFor(task: Task, given: string | undefined): string {
  const command = given ?? task.command;
  if (command !== null) return command;
  throw new CliError(
    EXIT.USAGE,
    `no command is known for ${task.file_name}: give --command, such as --command python3`,
  );
}

/** Parses the SIZE argument. Returns undefined if the node should take the size from the event or the input files. */
export function sizeOf(
  size: string | undefined,
  flags: FileFlags & { readonly event?: unknown },
): number | undefined {
  if ((size ?? flags.event ?? flags.input) === undefined)
    throw new CliError(EXIT.USAGE, 'give a SIZE, an --event or an --input');
  if (/^[{@]/.test(size ?? ''))
    throw new CliError(EXIT.USAGE, 'SIZE must be a number: pass an event with --event');
  return flagOf('SIZE', size, wholeNumber);
}

/** The body of a request to run or benchmark. */
export const executeBody = async (
  client: ApiClient,
  task: Task,
  inputSize: number | undefined,
  flags: ExecuteFlags & { readonly event?: unknown },
): Promise<Omit<BenchmarkRequest, 'profiler' | 'executions'>> => ({
  command: commandFor(task, flags.command),
  task_id: task.task_id,
  input_size: inputSize,
  time_limit_seconds: flagOf('--time-limit', flags.timeLimit, durationSeconds),
  ...(await filesOf(client, flags)),
});

export function registerBenchmark(program: Command): void {
  withExecuteOptions(program.command('benchmark <task> [size]'))
    .description('measure how cache and neighbours affect a function, and give advice')
    .option('--event <json>', 'the event: JSON, @FILE or @-; repeat it to measure several sizes', collect)
    .addOption(
      new Option('--profiler <profiler>', 'measurement method; auto selects the best available')
        .choices(['auto', 'resctrl', 'cachegrind', 'wallclock'])
        .default('auto'),
    )
    .option(
      '--executions <count>',
      'maximum measured executions (default: as many as the curve needs)',
      (count) => wholeNumber('--executions', count),
    )
    .option(
      '--rounds <count>',
      'time a handler in this many rounds of four calls, alone and beside neighbours (4 to 200; default: what the executions leave)',
      (count) => wholeNumber('--rounds', count),
    )
    .addHelpText('after', MORE)
    .action(benchmark);
}

const MORE = `
A benchmark executes the function several times, including its side effects. A
terminal shows the curve as it is measured. Ctrl-C cancels the benchmark and
leaves earlier profiles unchanged.

A handler without --size-from needs no SIZE. Give it one typical event: that
profile applies to all of its calls.

Examples:
  fsched benchmark sort 100000
  fsched benchmark thumbnail --event '{"width": 200}'
  fsched benchmark recommend --event '{"item": 7}'`;

interface BenchmarkFlags extends ExecuteFlags {
  readonly profiler: BenchmarkRequest['profiler'];
  readonly executions?: number;
  readonly rounds?: number;
  readonly event?: readonly string[];
}

async function benchmark(wanted: string, size: string | undefined, flags: BenchmarkFlags): Promise<void> {
  const inputSize = sizeOf(size, flags);
  const events = await Promise.all((flags.event ?? []).map((event) => readEvent('--event', event)));
  if (inputSize !== undefined && events.length > 1)
    throw new CliError(
      EXIT.USAGE,
      'SIZE describes one event: benchmark them separately, or deploy with --size-from',
    );
  const client = makeClient(flags);
  const task = await findTask(client, wanted, 'read');
  refuseUnsizedRepeats(task, events);
  const { profiler, executions, rounds } = flags;
  const body = { ...(await executeBody(client, task, inputSize, flags)), profiler, executions, rounds };
  for (const event of events.length === 0 ? [undefined] : events) {
    const answer = await runBenchmark(
      client,
      inputSize,
      body,
      event,
      flagOf('--timeout', flags.timeout, durationMs),
    );
    const measured = inputSize ?? answer.exec_time.input_size;
    const profile = await newestProfile(client, task.task_id, measured);
    const { recommendation = null, interference = null } =
      (await explain(client, task.task_id, measured)) ?? {};
    if (rounds !== undefined && profile?.interference === undefined)
      note(
        '--rounds had no effect: nothing was timed beside neighbours, which needs an upgraded cluster and a free cache',
      );
    show(flags, { ...answer, profile, interference, recommendation }, ({ message }) => [
      message,
      ...(profile === null ? [] : [...plotProfile(profile), ...describeProfile(profile)]),
      ...(recommendation === null ? [] : describeRecommendation(recommendation)),
    ]);
  }
}

/**
 * Rejects a benchmark of several events that have no input size. A handler has only one profile for all such events,
 * so each event's result would overwrite the previous result.
 */
function refuseUnsizedRepeats({ name, deployment, settings }: Task, events: readonly string[]): void {
  if (!deployment?.handler || settings?.size_from !== undefined) return;
  if (events.filter((event) => JSON.parse(event)?.input_size === undefined).length > 1)
    throw new CliError(
      EXIT.USAGE,
      `${name} has no input size to tell these events apart: give one typical event, or deploy with --size-from`,
    );
}

/**
 * Fetches the prediction and advice for a benchmarked size. Returns null if the master is unreachable, because the
 * benchmark has succeeded either way.
 */
async function explain(client: ApiClient, taskId: string, inputSize: number) {
  try {
    const query = { task_id: taskId, input_size: inputSize };
    return await client.get('/predictor/explain', { query });
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    note(`the profile is stored, but there is no recommendation: ${error.message}`);
    return null;
  }
}

/** Shows the curve as it is measured. An interrupt disconnects, which makes the node cancel the benchmark. */
async function runBenchmark(
  client: ApiClient,
  inputSize: number | undefined,
  request: BenchmarkRequest,
  event: string | undefined,
  timeoutMs: number | undefined,
): Promise<Benchmark> {
  const { task_id: taskId } = request;
  const body = encodeJson(writeSubmission(request, event));
  const draw = drawProgress();
  await using _watch = await BenchmarkWatch.begin(client, { taskId, inputSize, draw });
  const interrupted = new AbortController();
  const forget = onInterrupt(() => interrupted.abort());
  const { signal } = interrupted;
  const ended = timeoutMs === undefined ? signal : AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]);
  try {
    const headers = { ...repeatable(), prefer: 'respond-async, wait=20' };
    const poll = (): Promise<Benchmark | BenchmarkProgress> =>
      client.post('/controller/task/benchmark', { body, headers, signal: ended });
    let answer = await poll();
    while ('poll_within_seconds' in answer) answer = await throughElections(poll);
    return answer;
  } catch (cause) {
    if (!signal.aborted) throw cause;
    const message = 'interrupted: the node cancels the benchmark and discards its measurements';
    throw new CliError(EXIT.INTERRUPTED, message, { cause });
  } finally {
    forget();
  }
}

/** Finds the profile that the benchmark just created: the newest one for this input size. */
async function newestProfile(client: ApiClient, taskId: string, inputSize: number) {
  const { profiles } = await client.get('/tasks/{task_id}', { path: { task_id: taskId } });
  const ofSize = profiles.filter((profile) => profile.input_size === inputSize);
  return ofSize.toSorted((a, b) => Date.parse(b.measured_at) - Date.parse(a.measured_at))[0] ?? null;
}
