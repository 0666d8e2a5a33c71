/** Turns the operands of `fsched profile` into the command lines to measure. */
import { access, stat } from 'node:fs/promises';
import { delimiter, resolve } from 'node:path';
import { searchPathOf } from '../node/base/os/search-path.ts';
import type { Environment } from '../node/daemon/config/config.ts';
import { resolveProgram, splitCommand } from '../node/worker/command.ts';
import { wholeNumber } from './api-command.ts';
import { CliError, EXIT, messageOf } from './exit-codes.ts';

const SET_ID_BITS = 0o6000;
const SIZE = '{size}';
export const SEPARATOR_HINT = 'put -- before the command: fsched profile [OPTIONS] -- COMMAND [ARG...]';

export interface Invocation {
  /** Whether the program gets the caller's standard streams and decides the exit status. */
  readonly attached: boolean;
  readonly title: string;
  /** Identifies the program in the JSON report. */
  readonly subject: { readonly command: string; readonly file?: string; readonly argv?: readonly string[] };
  readonly runs: readonly {
    readonly inputSize: number | null;
    readonly argv: readonly string[];
    readonly label: string;
  }[];
}

interface Arguments {
  readonly operands: readonly string[];
  /** The whole command line, because the parser removes `--` from the operands. */
  readonly raw: readonly string[];
  readonly sizes: readonly number[];
}

/** Three operands without `--` are COMMAND FILE SIZE. Anything else is a command line to run as it is. */
export async function parseInvocation(args: Arguments, environment: Environment): Promise<Invocation> {
  const { operands, raw } = args;
  const start = raw.length - operands.length;
  const isTail = operands.every((word, index) => word === raw[start + index]);
  const isSeparated = isTail && raw[start - 1] === '--';
  if (!isSeparated && operands.length === 3) return taskInvocation(args, environment);
  if (!isTail)
    throw new CliError(EXIT.USAGE, `it is unclear which options belong to ${operands[0]}; ${SEPARATOR_HINT}`);
  return commandInvocation(args, environment);
}

async function commandInvocation(
  { operands, sizes }: Arguments,
  environment: Environment,
): Promise<Invocation> {
  const [name = '', ...args] = operands;
  if (sizes.length > 0 && !args.some((word) => word.includes(SIZE)))
    throw new CliError(EXIT.USAGE, `--sizes needs ${SIZE} in an argument, as in: -- ./sort -n ${SIZE}`);
  const program = await findProgram(name, environment);
  const runs = (sizes.length > 0 ? [...new Set(sizes)] : [null]).map((inputSize) =>
    inputSize === null
      ? { inputSize, argv: [program, ...args], label: name }
      : {
          inputSize,
          argv: [program, ...args.map((word) => word.replaceAll(SIZE, String(inputSize)))],
          label: `${name} with ${inputSize}`,
        },
  );
  const title = operands.join(' ');
  return { attached: true, title, subject: { command: title, argv: operands }, runs };
}

/**
 * Locates a program. If valgrind can find the program by name, the bare name is returned, so that the program's
 * `argv[0]` is not a full path.
 */
async function findProgram(name: string, environment: Environment): Promise<string> {
  const directories = (environment.PATH ?? searchPathOf(environment))
    .split(delimiter)
    .map((entry) => resolve(entry));
  const found = await resolveProgram(name, directories.join(delimiter), process.cwd());
  if (found.ok && ((await stat(found.value)).mode & SET_ID_BITS) !== 0)
    throw new CliError(
      EXIT.CANNOT_EXECUTE,
      `valgrind cannot run the setuid or setgid program ${found.value}; profile a copy of it, or the command that it would start`,
    );
  if (found.ok) return environment.PATH && !name.startsWith('-') ? name : found.value;
  if (found.error.code === 'NOT_EXECUTABLE') throw new CliError(EXIT.CANNOT_EXECUTE, found.error.message);
  const remedy = /\s/.test(name)
    ? "pass each argument separately, or use sh -c '…'"
    : 'check its name and PATH';
  throw new CliError(EXIT.COMMAND_NOT_FOUND, `command "${name}" not found; ${remedy}`);
}

async function taskInvocation({ operands, sizes }: Arguments, environment: Environment): Promise<Invocation> {
  const [command = '', file = '', size = ''] = operands;
  const misuse = (problem: string): CliError =>
    new CliError(EXIT.USAGE, `${problem}; unless you mean COMMAND FILE SIZE, ${SEPARATOR_HINT}`);
  let first: number;
  try {
    first = wholeNumber('SIZE', size);
  } catch (error) {
    throw misuse(messageOf(error));
  }
  const words = splitCommand(command);
  if (!words.ok) throw new CliError(EXIT.USAGE, words.error.message);
  const [name = '', ...args] = words.value;
  const found = await resolveProgram(name, searchPathOf(environment), process.cwd());
  if (!found.ok) throw new CliError(EXIT.USAGE, found.error.message);
  await access(file).catch((error: unknown) => {
    throw misuse(`${file} cannot be read: ${messageOf(error)}`);
  });
  const runs = [...new Set([first, ...sizes])].map((inputSize) => ({
    inputSize,
    argv: [found.value, ...args, resolve(file), String(inputSize)],
    label: `${file} with ${inputSize}`,
  }));
  return {
    attached: false,
    title: command === file ? file : `${command} ${file}`,
    subject: { command, file },
    runs,
  };
}
