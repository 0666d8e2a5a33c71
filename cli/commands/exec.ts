import { setTimeout as delay } from 'node:timers/promises';
import type { Command } from 'commander';
import type { RunDetail } from '../../client/index.ts';
import { OutputReader } from '../../node/api/rest/output-frames.ts';
import { reportedExitStatus } from '../../protocols/schema/run.ts';
import type { ApiClient } from '../api-client.ts';
import { type ApiFlags, durationSeconds, makeClient, repeatable, withApiOptions } from '../api-command.ts';
import { EXIT, messageOf } from '../exit-codes.ts';
import { note, show } from '../output.ts';
import { noteTruncated } from '../run-result.ts';
import { awaitRun, failUnfinished, failWithRun, noteUnlimitedWait } from '../run-wait.ts';
import { onInterrupt } from '../signals.ts';
import { throughElections } from '../upload.ts';
import { copyOutput } from './logs.ts';
import { describeWait } from './runs.ts';

/** A run that has waited this long is reported, with the reason. */
const WAIT_NOTICE_MS = 2_000;
/** The longest wait for the last output and exit status of a cancelled command, beyond its grace period. */
const REPORT_MS = 5_000;
const DEFAULT_GRACE_SECONDS = 2;
const POLL_MS = 100;

const MORE = `
FUNCTION is NAME, NAME@VERSION or NAME@ALIAS. The command gets that version's
code or image, dependencies, variables, secrets and network. It has no standard
input and no shell, and it is never started twice. fsched exits with the
command's status. Ctrl-C sends it SIGTERM, and SIGKILL after the grace period.

Examples:
  fsched exec shop -- python manage.py clearsessions
  fsched exec shop@3 -- sh -c 'ls static | wc -l'`;

interface ExecFlags extends ApiFlags {
  readonly timeLimit?: string;
}

export function registerExec(program: Command): void {
  const command = program
    .command('exec <function> <command...>')
    .usage('[options] <function> -- <command...>')
    .description("run a one-off command in a function's environment")
    .option('--time-limit <time>', 'stop the command after this time (default: 1h)');
  withApiOptions(command, { patient: true }).addHelpText('after', MORE).action(exec);
}

async function exec(name: string, command: string[], flags: ExecFlags): Promise<void> {
  const client = makeClient(flags);
  const limit =
    flags.timeLimit === undefined
      ? {}
      : { time_limit_seconds: durationSeconds('--time-limit', flags.timeLimit) };
  const request = { path: { name }, body: { command, ...limit }, headers: repeatable() };
  const submitted = throughElections(() => client.post('/functions/{name}/exec', request));
  let interruptedBy: NodeJS.Signals | undefined;
  const forget = onInterrupt(async (signal) => {
    interruptedBy = signal;
    try {
      const { run_id } = await submitted;
      await throughElections(() => client.post('/runs/cancel', { body: { run_ids: [run_id] } }));
    } catch (error) {
      note(`the command could not be stopped: ${messageOf(error)}`);
    }
  });
  try {
    const { run_id: id } = await submitted;
    const run = await follow(client, id, flags).catch((cause) => failWithRun(id, cause));
    show(flags, run, () => []);
    for (const stream of ['stdout', 'stderr'] as const) noteTruncated(run.result, stream);
    // A failure that the program itself reported needs no comment.
    const isOwnStatus = run.state === 'failed' && reportedExitStatus(run.error) !== null;
    if (run.state !== 'succeeded' && !isOwnStatus && interruptedBy === undefined)
      note(`run ${id} ${run.state}: ${run.error}`);
    process.exitCode = exitCodeOf(run, interruptedBy);
  } finally {
    forget();
  }
}

function exitCodeOf({ state, result }: RunDetail, interruptedBy: NodeJS.Signals | undefined): number {
  if (state === 'succeeded') return EXIT.OK;
  if (state === 'timed_out') return EXIT.TIMED_OUT;
  if (state === 'lost') return EXIT.NODE_FAILED;
  if (state === 'cancelled' && interruptedBy !== undefined)
    return interruptedBy === 'SIGTERM' ? EXIT.TERMINATED : EXIT.INTERRUPTED;
  return result?.exit_status || EXIT.FAILED;
}

/** A cancelled run has a result at once, but its exit status and output only once its node has reported them. */
const hasExited = ({ result }: RunDetail): boolean => (result?.exit_status ?? null) !== null;

/** Streams the run's output, and returns the run once its program has ended. */
async function follow(client: ApiClient, id: string, flags: ApiFlags): Promise<RunDetail> {
  const done = new AbortController();
  const { signal } = done;
  const streams = flags.json ? [] : (['stdout', 'stderr'] as const);
  const readers = { stdout: new OutputReader(), stderr: new OutputReader() };
  const copy = () =>
    Promise.all(
      streams.map((stream) =>
        copyOutput(
          client,
          id,
          { stream, follow: true },
          { to: process[stream], reader: readers[stream], signal },
        ),
      ),
    ).catch(failUnfinished);
  const followed = Promise.all([awaitEnd(client, id, flags, signal), copy()]);
  // If one of these fails, the others must not keep the command alive.
  followed.catch(() => done.abort());
  const [run] = await followed;
  // The streams of a cancelled run end at once, before what the program writes during its grace period.
  if (run.state === 'cancelled' && hasExited(run)) await copy();
  return run;
}

async function awaitEnd(
  client: ApiClient,
  id: string,
  flags: ApiFlags,
  signal: AbortSignal,
): Promise<RunDetail> {
  const early = await awaitRun(client, id, performance.now() + WAIT_NOTICE_MS, signal);
  if (early.finished_at === null) noteUnlimitedWait(flags);
  if (early.waits !== null) note(`run ${id} waits: ${describeWait(early.waits)}`);
  let run = early.finished_at === null ? await awaitRun(client, id, Number.POSITIVE_INFINITY, signal) : early;
  const isStopping = (): boolean => run.state === 'cancelled' && run.node !== null && !hasExited(run);
  if (!isStopping()) return run;
  const task = await client.get('/tasks/{task_id}', { path: { task_id: run.task_id } }).catch(() => null);
  const untilMs =
    performance.now() + 1000 * (task?.settings?.grace_seconds ?? DEFAULT_GRACE_SECONDS) + REPORT_MS;
  while (isStopping() && performance.now() < untilMs) {
    await delay(POLL_MS);
    run = await awaitRun(client, id, untilMs);
  }
  return run;
}
