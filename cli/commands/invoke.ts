import type { Command } from 'commander';
import { MAX_EVENT_BYTES } from '../../protocols/schema/invocation.ts';
import {
  type ApiFlags,
  durationSeconds,
  flagOf,
  makeClient,
  maxSlowdownOption,
  repeatable,
  withApiOptions,
} from '../api-command.ts';
import { encodeJson } from '../api-request.ts';
import { callDirectly, isForbidden } from '../direct-call.ts';
import { readEvent } from '../event.ts';
import { findTask, nodeNames } from '../lookup.ts';
import { show } from '../output.ts';
import { type FileFlags, filesOf, withFileOptions } from '../run-files.ts';
import { type DeliveryFlags, deliverProducts, outputDirOption } from '../run-products.ts';
import { exitCodeOfRun, noteEnd, showResult } from '../run-result.ts';
import { recoverable } from '../run-wait.ts';
import { readSecrets, type SecretFlags, secretOption } from '../secrets.ts';
import { untilInterrupted } from '../signals.ts';
import { writeSubmission } from '../submit-batch.ts';
import { followRun } from './watch.ts';

const MORE = `
EVENT is JSON, @FILE, or @- for standard input. The handler's return value goes
to standard output and its logs to standard error. For a plain program, its own
standard output is the result. Exits with 1 if the function fails, and with 7 at
its time limit.

A handler is called directly on a resident instance, at most once. A durable run
executes at least once and survives the loss of its node. It is used with
--durable, for plain programs, and with any option for files, secrets, a
slowdown, a time limit or an idempotency key.

Examples:
  fsched invoke hello '{"name": "world"}'
  fsched invoke thumbnail '{"width": 200}' --input image=a.jpg --output-dir .`;

export function registerInvoke(program: Command): void {
  const command = withFileOptions(program.command('invoke <function> [event]'))
    .description('call a function with a JSON event and print its return value')
    .option('--durable', 'execute the call as a durable run')
    .addOption(outputDirOption())
    .addOption(maxSlowdownOption())
    .addOption(secretOption())
    .option('--time-limit <time>', "time limit, such as 90s (default: the function's)")
    .option('--idempotency-key <key>', 'repeating the key returns the same run');
  withApiOptions(command, { patient: true }).addHelpText('after', MORE).action(invoke);
}

interface InvokeFlags extends ApiFlags, DeliveryFlags, FileFlags, SecretFlags {
  readonly durable?: true;
  readonly maxSlowdown?: number;
  readonly timeLimit?: string;
  readonly idempotencyKey?: string;
}

const RUN_FLAGS = [
  'durable',
  'input',
  'output',
  'outputDir',
  'secret',
  'maxSlowdown',
  'timeLimit',
  'idempotencyKey',
] satisfies (keyof InvokeFlags)[];

async function invoke(
  name: string,
  written: string | undefined,
  flags: InvokeFlags,
  command: Command,
): Promise<void> {
  const needsRun = RUN_FLAGS.some((flag) => (command.getOptionValueSource(flag) ?? 'default') !== 'default');
  const event = await flagOf('EVENT', written, (label, text) =>
    readEvent(label, text, needsRun ? undefined : MAX_EVENT_BYTES),
  );
  const timeLimit = flagOf('--time-limit', flags.timeLimit, durationSeconds);
  const client = makeClient(flags);
  const refusal = needsRun ? undefined : await callDirectly(client, name, event ?? '{}', flags);
  if (refusal === null) return;
  const [task, nameOf] = await Promise.all([findTask(client, name, 'read'), nodeNames(client)]).catch(
    (error: unknown) => Promise.reject((isForbidden(error) && refusal) || error),
  );
  const submission = {
    function_name: name,
    max_slowdown: flags.maxSlowdown,
    time_limit_seconds: timeLimit,
    secrets: await readSecrets(flags),
    ...(await filesOf(client, flags)),
  };
  const request = {
    body: encodeJson(writeSubmission(submission, event)),
    headers: repeatable(flags.idempotencyKey),
  };
  const first = await untilInterrupted(
    recoverable(client.post('/submit', { ...request, query: { wait: 1 } }), request.headers),
    async () => (await client.post('/submit', request)).run_id,
  );
  const stdout = task.deployment?.handler ? process.stderr : process.stdout;
  const run = 'result' in first ? first : await followRun(first.run_id, flags, stdout);
  show(flags, run, () => []);
  process.exitCode = exitCodeOfRun(run.state);
  if (run.result === null) return;
  if (!flags.json && run === first) showResult(run.result, run.mode, nameOf, stdout);
  else if (!flags.json) noteEnd(run.result, run.mode, nameOf);
  await deliverProducts(client, run.result, flags, stdout);
}
