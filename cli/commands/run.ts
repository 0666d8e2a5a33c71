import type { Command } from 'commander';
import type { RunRequest } from '../../client/index.ts';
import type { ApiClient } from '../api-client.ts';
import { flagOf, makeClient, maxSlowdownOption, raceOption, repeatable } from '../api-command.ts';
import { encodeJson } from '../api-request.ts';
import { readEvent } from '../event.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { findTask, listRuns, nodeNames } from '../lookup.ts';
import { show, showProgress } from '../output.ts';
import { type DeliveryFlags, deliverProducts, outputDirOption } from '../run-products.ts';
import { exitCodeOfRun, noteEnd, showResult } from '../run-result.ts';
import { failWithRun, recoverable } from '../run-wait.ts';
import { readSecrets, type SecretFlags, secretOption } from '../secrets.ts';
import { untilInterrupted } from '../signals.ts';
import { writeSubmission } from '../submit-batch.ts';
import { type ExecuteFlags, executeBody, sizeOf, withExecuteOptions } from './benchmark.ts';
import { followRun } from './watch.ts';

const MORE = `
The program's output comes on standard output and standard error, then a line
about the run on standard error. At a terminal control characters are shown as
�; to a pipe or file all bytes go as they are. TASK is an id, the beginning of
one, or a function name. Ctrl-C leaves the run as it is and says how to follow
or end it. Ends with 1 when the program failed, 7 at its time limit.

What it waits for and writes is told as it happens, once it takes longer than a
second. A task that was never benchmarked, and has no runs to learn from, is run
only with --unmeasured; "fsched submit" runs it in any case.`;

export function registerRun(program: Command): void {
  withExecuteOptions(program.command('run <task> [size]'))
    .description('run a benchmarked task with an input size and wait for its end')
    .option('--event <json>', 'the event or parameters: JSON, @FILE or @-')
    .addOption(outputDirOption())
    .addOption(maxSlowdownOption())
    .addOption(secretOption())
    .addOption(raceOption())
    .option('--unmeasured', 'also if nothing is known of its need for cache: with an equal share')
    .option('--idempotency-key <key>', 'the same key again gets the same run')
    .addHelpText('after', MORE)
    .action(run);
}

/** The run of this request has no name before its answer: it is known if no other is like it. */
async function onlyRunOf(client: ApiClient, body: RunRequest): Promise<string | null> {
  const alike = (await listRuns(client, body.task_id)).filter(
    (run) => run.purpose === 'run' && run.input_size === body.input_size && run.finished_at === null,
  );
  return alike.length === 1 ? (alike[0]?.run_id ?? null) : null;
}

/** One that is over so soon takes one request; others are followed. */
const PREFER = 'respond-async, wait=1';

interface RunFlags extends ExecuteFlags, DeliveryFlags, SecretFlags {
  readonly event?: string;
  readonly maxSlowdown?: number;
  readonly race?: true;
  readonly unmeasured?: true;
  readonly idempotencyKey?: string;
}

async function run(wanted: string, size: string | undefined, flags: RunFlags): Promise<void> {
  const inputSize = sizeOf(size, flags);
  const event = await flagOf('--event', flags.event, readEvent);
  const client = makeClient(flags);
  const secrets = await readSecrets(flags);
  const [task, nameOf] = await Promise.all([findTask(client, wanted), nodeNames(client)]);
  const { maxSlowdown: max_slowdown, race, unmeasured } = flags;
  const more = { max_slowdown, secrets, race, unmeasured };
  const body: RunRequest = { ...(await executeBody(client, task, inputSize, flags)), ...more };
  const done = showProgress(() => `running ${task.name}${inputSize === undefined ? '' : ` at ${inputSize}`}`);
  const key = repeatable(flags.idempotencyKey);
  const ask = (headers = {}) =>
    client.post('/controller/task/run', {
      body: encodeJson(writeSubmission(body, event)),
      headers: { ...key, ...headers },
    });
  const first = await untilInterrupted(recoverable(ask({ prefer: PREFER }), key).finally(done), () =>
    onlyRunOf(client, body),
  );
  const isFollowed = 'run_id' in first;
  if (isFollowed) await followRun(first.run_id, flags);
  // By the same key it is told as if it had been waited for.
  const answer = isFollowed ? await ask().catch((cause) => failWithRun(first.run_id, cause)) : first;
  show(flags, answer, () => []);
  if (!('result' in answer)) {
    const next = `fsched benchmark ${wanted} ${inputSize ?? '--event EVENT'}`;
    throw new CliError(
      EXIT.REFUSED,
      `nothing was run, because nothing is known of the cache that the task needs: "${next}" measures it, and --unmeasured runs it with an equal share, as "fsched submit" does`,
    );
  }
  const { result, mode } = answer;
  // Who followed it has seen what it wrote.
  const tell = isFollowed ? noteEnd : showResult;
  if (!flags.json) tell(result, mode, nameOf);
  process.exitCode = exitCodeOfRun(result.state);
  await deliverProducts(client, result, flags);
}
