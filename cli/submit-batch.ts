/** Hands in many runs of a function: a line of a file or a number each, some hundreds a request, however long the queue is full. */
import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type {
  BatchAnswer,
  BenchmarkRequest,
  RunRequest,
  ScheduleRequest,
  Submission,
} from '../client/index.ts';
import type { ApiClient } from './api-client.ts';
import { repeatable } from './api-command.ts';
import { encodeJson } from './api-request.ts';
import { CliError, EXIT } from './exit-codes.ts';
import { showProgress } from './output.ts';

/** As JSON, with the parameters as they were written: programs get them so. */
export function writeSubmission(
  submission: Submission | RunRequest | BenchmarkRequest | ScheduleRequest,
  parameters: string | undefined,
): string {
  const text = JSON.stringify(submission);
  return parameters === undefined ? text : `${text.slice(0, -1)},"parameters":${parameters}}`;
}

/** Of one request: a node takes a megabyte and 10,000 runs, and people want to see how far it is. */
const REQUEST_CHARACTERS = 200_000;
const REQUEST_RUNS = 500;
/** Between two tries, while the queue is full or there is no master. */
const PAUSE_MS = 1000;
/** Without a master. */
const MOST_TRIES = 30;

/** @param file `-`: standard input. @returns the parameters, one for each line that isn't blank */
export async function readBatch(file: string): Promise<readonly string[]> {
  const content = await (file === '-' ? text(process.stdin) : readFile(file, 'utf8')).catch(
    (error: Error) => {
      throw new CliError(EXIT.USAGE, `--batch: ${file} can't be read: ${error.message}`);
    },
  );
  const parameters = content.split('\n').flatMap((line, index) => {
    if (line.trim() === '') return [];
    try {
      JSON.parse(line);
      return [line.trim()];
    } catch {
      throw new CliError(
        EXIT.USAGE,
        `--batch: line ${index + 1} of ${file} is no JSON: ${line.slice(0, 60)}`,
      );
    }
  });
  if (parameters.length === 0) throw new CliError(EXIT.USAGE, `--batch: ${file} has no line`);
  return parameters;
}

/** A larger array is more likely a slip of the finger. */
const LARGEST_ARRAY = 100_000;

/**
 * For each number of FIRST-LAST[:STEP] the parameters as they were written, with that number as `array_index`.
 * @param parameters valid JSON
 */
export function arrayOf(range: string, parameters = '{}'): readonly string[] {
  const [, first, last, step = '1'] = /^(\d{1,15})-(\d{1,15})(?::([1-9]\d{0,14}))?$/.exec(range) ?? [];
  const length = Math.floor((Number(last) - Number(first)) / Number(step)) + 1;
  if (!(length >= 1 && length <= LARGEST_ARRAY))
    throw new CliError(
      EXIT.USAGE,
      `--array: write 1-100 or 0-90:10, for at most ${LARGEST_ARRAY} runs, not ${JSON.stringify(range)}`,
    );
  const written = parameters.trim();
  const keys = written.startsWith('{') ? Object.keys(JSON.parse(written)) : null;
  if (keys === null || keys.includes('array_index'))
    throw new CliError(
      EXIT.USAGE,
      `--array adds array_index to PARAMETERS: write an object without it, such as '{"input_size": 1000}'`,
    );
  const start = written.slice(0, -1) + (keys.length === 0 ? '' : ',');
  return Array.from({ length }, (_, at) => `${start}"array_index":${Number(first) + at * Number(step)}}`);
}

/** @param runs as `writeSubmission` writes them. @returns the ids, in the order of `runs`, as they come. @throws CliError at the first that is refused for good */
export async function* submitBatch(
  client: ApiClient,
  runs: readonly string[],
): AsyncGenerator<readonly string[]> {
  let done = 0;
  let isFull = false;
  const end = showProgress(() => `${done} of ${runs.length} handed in${isFull ? ', the queue is full' : ''}`);
  try {
    while (done < runs.length) {
      const answer = await ask(client, nextOf(runs, done));
      const ids = answer.runs.flatMap((run) => ('run_id' in run ? [run.run_id] : []));
      yield ids;
      done += ids.length;
      const refusal = answer.runs.find((run) => 'code' in run);
      isFull = refusal !== undefined;
      if (refusal === undefined) continue;
      if (refusal.code !== 'QUEUE_FULL')
        throw new CliError(
          EXIT.FAILED,
          `${done} runs were handed in, and the next was refused: ${refusal.message}`,
        );
      await sleep(PAUSE_MS);
    }
  } finally {
    end();
  }
}

/** With the same key the next master gives the runs that the last one had made. */
async function ask(client: ApiClient, runs: readonly string[]): Promise<BatchAnswer> {
  const request = { body: encodeJson(`{"runs":[${runs.join()}]}`), headers: repeatable(randomUUID()) };
  for (let tries = 1; ; tries++) {
    try {
      return await client.post('/runs/batch', request);
    } catch (error) {
      if (!(error instanceof CliError) || error.exitCode !== EXIT.NO_MASTER || tries === MOST_TRIES)
        throw error;
      await sleep(PAUSE_MS);
    }
  }
}

function nextOf(runs: readonly string[], from: number): readonly string[] {
  let characters = 0;
  let to = from;
  do {
    characters += runs[to]?.length ?? 0;
    to += 1;
  } while (to < runs.length && to - from < REQUEST_RUNS && characters < REQUEST_CHARACTERS);
  return runs.slice(from, to);
}
