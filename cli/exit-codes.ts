import type { OfferedCandidate } from '../protocols/schema/candidates.ts';
import type { OfferedCommand } from './output.ts';

/** The exit codes of `fsched`. Scripts rely on them, so their meanings never change. */
export const EXIT = {
  OK: 0,
  /** The command itself worked, but the program that it ran, the benchmark or the demo failed. */
  FAILED: 1,
  USAGE: 2,
  UNREACHABLE: 3,
  NO_MASTER: 4,
  REFUSED: 5,
  NOT_FOUND: 6,
  TIMED_OUT: 7,
  NODE_FAILED: 8,
  ADDRESS_IN_USE: 10,
  DATA_DIR_IN_USE: 11,
  NO_PERMISSION: 12,
  START_FAILED: 13,
  /** A bug in fsched itself. */
  INTERNAL: 70,
  /** 126 and 127 refer to the command given to `fsched profile`, and mean the same as in a shell. */
  CANNOT_EXECUTE: 126,
  COMMAND_NOT_FOUND: 127,
  INTERRUPTED: 130,
  TERMINATED: 143,
} as const;

export type ExitCode = (typeof EXIT)[keyof typeof EXIT];

export const EXIT_HELP = `Exit codes:
  0  ok                                    7  timed out
  1  the run, benchmark or demo failed     8  the node failed (5xx)
  2  invalid usage or configuration       10  start: address in use
  3  cannot reach --api                   11  start: data directory in use
  4  no master                            12  start: permission denied
  5  rejected (4xx)                       13  start: other failure
  6  not found                            70  internal error
                                         130  interrupted (143: terminated)`;

/** Makes the program print `message` and exit with `exitCode`. The message is lower-case and says what to do. */
export class CliError extends Error {
  override readonly name = 'CliError';
  readonly exitCode: ExitCode;
  /** The other ways to start a project, from which `deploy` makes `commands`. */
  candidates: readonly OfferedCandidate[] = [];
  /** The commands to try instead, which are printed after the message. */
  commands: readonly OfferedCommand[] = [];
  constructor(exitCode: ExitCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.exitCode = exitCode;
  }

  /** Builds an error with the message "`what`: the cause's message". */
  static because(exitCode: ExitCode, what: string, cause: unknown): CliError {
    return new CliError(exitCode, `${what}: ${messageOf(cause)}`, { cause });
  }
}

export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));
