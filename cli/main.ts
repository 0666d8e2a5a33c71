/** The program `fsched`: parses the command line and turns whatever goes wrong into a sentence and an exit code. */
import { inspect } from 'node:util';
import { CommanderError } from 'commander';
import { printableJson, printableLines } from '../protocols/schema/text.ts';
import { CliError, EXIT, messageOf } from './exit-codes.ts';
import { ERROR_PREFIX, logsToJournal } from './journal.ts';
import { note, noteLines } from './output.ts';
import { makeProgram } from './program.ts';

/** For programs, which said --json. */
const toJson = (error: unknown) => ({
  error: messageOf(error),
  /** Of the API: what it refused it for. */
  code: error instanceof Error && 'code' in error ? error.code : null,
  exit_code: error instanceof CliError ? error.exitCode : EXIT.INTERNAL,
});

/** Tells the person what went wrong; returns the exit code. */
function report(error: unknown): number {
  // Commander has already printed its message, or the help that was asked for.
  if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT.OK : EXIT.USAGE;
  const isExpected = error instanceof CliError;
  if (process.argv[2] === 'start' && logsToJournal(process.env)) process.stderr.write(ERROR_PREFIX);
  if (process.env.FSCHED_DEBUG) process.stderr.write(`${printableLines(inspect(error))}\n`);
  else if (process.argv.includes('--json'))
    process.stderr.write(`${printableJson(JSON.stringify(toJson(error)))}\n`);
  else if (isExpected && error.exitCode === EXIT.FAILED) noteLines(error.message);
  else
    note(
      isExpected
        ? error.message
        : `internal error: ${messageOf(error)} (set FSCHED_DEBUG=1 for a stack trace)`,
    );
  return isExpected ? error.exitCode : EXIT.INTERNAL;
}

// There is nobody left to tell.
process.stderr.on('error', () => undefined);
// `fsched runs | head`: the reader has seen enough. For a command that minds, its exit code says so already.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  process.exit(error.code === 'EPIPE' ? (process.exitCode ?? EXIT.OK) : EXIT.INTERNAL);
});

try {
  const [, , first] = process.argv;
  await (await makeProgram(process.env, first)).parseAsync();
} catch (error) {
  process.exitCode = report(error);
}
