import { type Command, Option } from 'commander';
import type { Submission } from '../../client/index.ts';
import {
  type ApiFlags,
  durationSeconds,
  flagOf,
  makeClient,
  maxSlowdownOption,
  raceOption,
  repeatable,
  type SchedulingFlags,
  schedulingFieldsOf,
  withApiOptions,
  withSchedulingOptions,
} from '../api-command.ts';
import { encodeJson } from '../api-request.ts';
import { BATCH_FORMATS, type BatchFormat } from '../arrays/batch-text.ts';
import { readBatch, readRange } from '../arrays/source.ts';
import { submitArray } from '../arrays/submit.ts';
import { readEvent } from '../event.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { nodeNames } from '../lookup.ts';
import { note, show, showProgress } from '../output.ts';
import { type FileFlags, filesOf, withFileOptions } from '../run-files.ts';
import { type DeliveryFlags, deliverProducts, outputDirOption } from '../run-products.ts';
import { exitCodeOfRun, showResult } from '../run-result.ts';
import { awaitRun, recoverable } from '../run-wait.ts';
import { readSecrets, type SecretFlags, secretOption } from '../secrets.ts';
import { untilInterrupted } from '../signals.ts';
import { writeSubmission } from '../submit-batch.ts';

/**
 * A run that finishes within this time needs only one request. For a longer run, the id is printed and the wait
 * continues.
 */
const FIRST_WAIT_SECONDS = 1;

const MORE = `
PARAMETERS is JSON, @FILE or @-. A handler receives it as its event. A plain
program gets it as written on standard input and, up to 100 KiB, in
FSCHED_PARAMETERS. The input size is the field that the function names with
--size-from, else the field input_size. Without either, the size is guessed (the
length of the JSON). Until live work shows its cache need, such a run gets an
equal share of the cache, as does a function that was never benchmarked.

--array and --batch create an array, which is accepted whole or not at all. Its
id goes to standard error, and the run ids go to standard output as the queue
takes the runs. See "fsched array --help".`;

export function registerSubmit(program: Command): void {
  withSchedulingOptions(
    withApiOptions(withFileOptions(program.command('submit <function> [parameters]')), { patient: true }),
  )
    .description('queue a run of a function with JSON parameters; prints the run id')
    .addOption(maxSlowdownOption())
    .addOption(secretOption())
    .addOption(raceOption())
    .option(
      '--batch <file>',
      'a run for each JSON line, JSON array element, CSV row or input size (-: standard input)',
    )
    .addOption(
      new Option('--batch-format <format>', 'do not detect the format of --batch').choices(BATCH_FORMATS),
    )
    .option('--array <range>', 'a run for each number of FIRST-LAST[:STEP], as array_index in PARAMETERS')
    .option('--detach', 'with --array or --batch: print only the array id, without waiting for the queue')
    .option('--wait <time>', 'wait up to this long for the result, such as 60s')
    .addOption(outputDirOption())
    .option('--idempotency-key <key>', 'repeating the key returns the same run or array')
    .addHelpText('after', MORE)
    .action(submit);
}

interface SubmitFlags extends ApiFlags, DeliveryFlags, FileFlags, SecretFlags, SchedulingFlags {
  readonly maxSlowdown?: number;
  readonly race?: true;
  readonly batch?: string;
  readonly batchFormat?: BatchFormat;
  readonly detach?: true;
  readonly array?: string;
  readonly wait?: string;
  readonly idempotencyKey?: string;
}

async function submit(name: string, written: string | undefined, flags: SubmitFlags): Promise<void> {
  const parameters = await flagOf('PARAMETERS', written, readEvent);
  if (flags.outputDir !== undefined && flags.wait === undefined)
    throw new CliError(
      EXIT.USAGE,
      '--output-dir needs --wait; "fsched files get RUN" downloads outputs later',
    );
  if (flags.batchFormat !== undefined && flags.batch === undefined)
    throw new CliError(EXIT.USAGE, '--batch-format needs --batch');
  if ((flags.batch ?? flags.array) !== undefined) return submitAll(name, parameters, flags);
  if (flags.detach) throw new CliError(EXIT.USAGE, '--detach needs --array or --batch');
  const own = await requestOf(name, flags);
  const waitSeconds = flagOf('--wait', flags.wait, durationSeconds);
  const request = {
    body: encodeJson(writeSubmission(own, parameters)),
    headers: repeatable(flags.idempotencyKey),
  };
  const client = makeClient(flags);
  const limitSeconds = Math.min(
    waitSeconds ?? 0,
    flagOf('--timeout', flags.timeout, durationSeconds) ?? Number.POSITIVE_INFINITY,
  );
  const deadlineMs = performance.now() + 1000 * limitSeconds;
  const query = { wait: waitSeconds && Math.min(waitSeconds, FIRST_WAIT_SECONDS) };
  const asked = recoverable(client.post('/submit', { ...request, query }), request.headers);
  // Repeating the request with the same idempotency key and no wait returns the run that the first request created.
  const findRun = async () => (await client.post('/submit', request)).run_id;
  let answer = await (waitSeconds === undefined ? asked : untilInterrupted(asked, findRun));
  if (!('result' in answer) && limitSeconds > FIRST_WAIT_SECONDS) {
    const { run_id: id } = answer;
    note(`waiting for run ${id}`);
    const polled = awaitRun(client, id, deadlineMs).finally(showProgress(() => `running ${name}`));
    const run = await untilInterrupted(polled, async () => id);
    answer = run.finished_at === null ? { ...answer, state: run.state } : run;
  }
  if ('result' in answer && answer.result !== null) {
    show(flags, answer, () => []);
    if (!flags.json) showResult(answer.result, answer.mode, await nodeNames(client));
    process.exitCode = exitCodeOfRun(answer.state);
    return deliverProducts(client, answer.result, flags);
  }
  show(flags, answer, ({ run_id: id }) => [id]);
  if (waitSeconds === undefined) return;
  note(`the run is still ${answer.state}; "fsched logs ${answer.run_id}" follows it`);
  process.exitCode = EXIT.TIMED_OUT;
}

/** The request fields that all runs of a batch share. */
const requestOf = async (name: string, flags: SubmitFlags): Promise<Submission> => ({
  function_name: name,
  max_slowdown: flags.maxSlowdown,
  race: flags.race,
  secrets: await readSecrets(flags),
  ...schedulingFieldsOf(flags),
  ...(await filesOf(makeClient(flags), flags)),
});

async function submitAll(name: string, parameters: string | undefined, flags: SubmitFlags): Promise<void> {
  const { batch, array } = flags;
  if (flags.wait !== undefined)
    throw new CliError(
      EXIT.USAGE,
      '--batch and --array cannot be combined with --wait; use --detach, then "fsched array wait ID"',
    );
  if (batch !== undefined && (parameters ?? array) !== undefined)
    throw new CliError(EXIT.USAGE, '--batch cannot be combined with PARAMETERS or --array');
  if (batch === '-' && flags.secret?.some((secret) => secret.endsWith('=-')))
    throw new CliError(EXIT.USAGE, '--batch and --secret cannot both read standard input');
  const source =
    batch === undefined ? readRange(array ?? '', parameters) : await readBatch(batch, flags.batchFormat);
  await submitArray(await requestOf(name, flags), source, flags);
}
