/** Runs the command line of this process, and turns any error into a message and an exit code. */
import { inspect } from 'node:util';
import { CommanderError } from 'commander';
import { printableJson, printableLines } from '../protocols/schema/text.ts';
import { CliError, EXIT, messageOf } from './exit-codes.ts';
import { ERROR_PREFIX, logsToJournal } from './journal.ts';
import { withCommandName } from './nouns.ts';
import { note, noteCommands, noteLines } from './output.ts';
import { makeProgram, refuseLikelySlips } from './program.ts';

/** The error format for --json. */
const toJson = (error: unknown) => ({
  error: messageOf(error),
  /** The API's error code, if there is one. */
  code: error instanceof Error && 'code' in error ? error.code : null,
  exit_code: error instanceof CliError ? error.exitCode : EXIT.INTERNAL,
  ...(error instanceof CliError && error.commands.length > 0 && { candidates: error.commands }),
});

/** Prints the error and returns the exit code. */
function report(error: unknown): number {
  // Commander has already printed its message, or the help that was asked for.
  if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT.OK : EXIT.USAGE;
  const isExpected = error instanceof CliError;
  if (process.argv[2] === 'start' && logsToJournal(process.env)) process.stderr.write(ERROR_PREFIX);
  if (process.env.FSCHED_DEBUG) process.stderr.write(`${printableLines(inspect(error))}\n`);
  else if (process.argv.includes('--json'))
    process.stderr.write(`${printableJson(JSON.stringify(toJson(error)))}\n`);
  else if (isExpected) {
    noteLines(error.message);
    noteCommands(error.commands);
  } else note(`internal error: ${messageOf(error)} (set FSCHED_DEBUG=1 for a stack trace)`);
  return isExpected ? error.exitCode : EXIT.INTERNAL;
}

export async function runCommandLine(): Promise<void> {
  try {
    const words = withCommandName(process.argv.slice(2));
    // Without arguments, Commander prints the help as an error.
    const [first = '--help', ...rest] = words;
    const program = await makeProgram(process.env, first, ...rest);
    refuseLikelySlips(program, [first, ...rest]);
    await program.parseAsync(words, { from: 'user' });
  } catch (error) {
    process.exitCode = report(error);
  }
}
