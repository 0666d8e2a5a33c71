/** Prints the result of a finished run, for the commands that wait for one. */

import type { Result } from '../client/index.ts';
import { describeMode } from '../node/api/ui/shared/mode-text.ts';
import { EXIT, type ExitCode } from './exit-codes.ts';
import { formatBytes, formatSeconds, plural } from './format.ts';
import { note, noteLines, passOn } from './output.ts';

/** Prints the program's output, and a summary of the run on standard error. */
export function showResult(
  result: Result,
  mode: string | null,
  nameOf: (node: string) => string,
  stdout: NodeJS.WriteStream = process.stdout,
): void {
  passOn(stdout)(bytesOf(result.stdout, result.stdout_base64));
  passOn(process.stderr)(bytesOf(result.stderr, result.stderr_base64));
  noteBinary('standard output', result.stdout_base64);
  noteBinary('standard error', result.stderr_base64);
  noteEnd(result, mode, nameOf);
}

export function noteTruncated(result: Result | null, stream: 'stdout' | 'stderr'): void {
  if (!result?.[`${stream}_truncated`]) return;
  note(
    `standard ${stream === 'stdout' ? 'output' : 'error'} was truncated at the node's --output-limit-bytes; write large results to an output file`,
  );
}

/** Prints a summary of the run on standard error. */
export function noteEnd(result: Result, mode: string | null, nameOf: (node: string) => string): void {
  noteTruncated(result, 'stdout');
  noteTruncated(result, 'stderr');
  const seconds = result.execution_time.secs + result.execution_time.nanos / 1e9;
  const facts = [
    result.exit_status === null ? '' : `exit ${result.exit_status}`,
    seconds === 0 ? '' : formatSeconds(seconds),
    plural(result.ways, 'way'),
    mode === null ? '' : describeMode(mode),
    result.enforcement ?? '',
    describeOccupancy(result),
    result.node === null ? '' : `on ${nameOf(result.node)}`,
    result.attempts > 1 ? `attempt ${result.attempts}` : '',
  ];
  note(`run ${result.id} ${result.state}: ${facts.filter((fact) => fact !== '').join(', ')}`);
  if (result.choice !== null) note(describeChoice(result.choice));
  const guess = result.size_guess;
  if (guess !== undefined && (guess.field !== null || mode !== 'INOP')) note(guess.message);
  if (result.exception !== undefined) noteLines(`${result.error}\n${result.exception.stack}`);
  else if (result.error !== null) note(result.error);
}

/** Whether a stream has base64 content, which means that it is binary. */
const isBinary = (base64: string | null | undefined): base64 is string => typeof base64 === 'string';

const bytesOf = (text: string, base64: string | null): Uint8Array | string =>
  isBinary(base64) ? Buffer.from(base64, 'base64') : text;

/** Prints a note if the stream is binary. `base64` is the stream's base64 field in `Result`. */
export function noteBinary(stream: string, base64: string | null | undefined): void {
  if (isBinary(base64))
    note(`${stream} is binary, not UTF-8: redirect it to a file or pipe for the exact bytes`);
}

/** Explains in one line why a run requested its number of cache ways. */
export function describeChoice(choice: NonNullable<Result['choice']>): string {
  const { needed, ways, expected_slowdown, at_most, max_slowdown, model, model_version } = choice;
  const wanted = ways === needed ? plural(ways, 'way') : `${plural(ways, 'way')} (${needed} needed)`;
  const by = model_version === null ? model : `${model} v${model_version}`;
  const bound = choice.guaranteed === true ? `${at_most.toFixed(2)}x at p90` : 'estimate only';
  return `${wanted} for ${max_slowdown.toFixed(2)}x: ${expected_slowdown.toFixed(2)}x expected, ${bound}, by ${by}`;
}

/** Describes the peak cache occupancy. Returns an empty string if it was not measured. */
function describeOccupancy({ cache_use: use }: Result): string {
  const peak = use?.occupancy_bytes?.peak;
  return peak === undefined ? '' : `peak cache occupancy ${formatBytes(peak)}`;
}

/** Returns exit code 0 if the run succeeded, 7 if it timed out, and 1 otherwise. */
export function exitCodeOfRun(state: string): ExitCode {
  if (state === 'succeeded') return EXIT.OK;
  return state === 'timed_out' ? EXIT.TIMED_OUT : EXIT.FAILED;
}
