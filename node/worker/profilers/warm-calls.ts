/**
 * Measures a handler without its runtime's start-up. When FSCHED_PROFILE_FILE is set, the Python and Node runtimes
 * repeat the call, mark each call for the Valgrind tool, and write each call's duration in seconds to that file.
 */

import { constants, open } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { typicalCall } from '../../../predictor/onepass/calls.ts';
import { succeed } from '../../../protocols/schema/outcome.ts';
import type { Instrument } from '../process/instrument.ts';
import { ENV } from '../process/instrument.ts';

const DURATIONS_FILE = '.fsched-calls';

export const repeatVariable = (directory: string): string =>
  `FSCHED_PROFILE_FILE=${join(directory, DURATIONS_FILE)}`;

/**
 * Valgrind runs one thread at a time, so V8's background compiler would still be working during the measured calls.
 */
export const withoutBackgroundJit = (command: readonly string[]): readonly string[] =>
  command.some((word) => basename(word) === 'handler-program.cjs')
    ? command.toSpliced(1, 0, '--single-threaded')
    : command;

/**
 * Returns an instrument that times the handler's calls. It times the whole process if the runtime reports no calls.
 */
export function callStopwatch(): Instrument {
  let durations: number[] = [];
  return {
    wrap: async (command, directory) => [ENV, repeatVariable(directory), ...command],
    async collect(directory) {
      const text = await readStart(join(directory, DURATIONS_FILE)).catch(() => null);
      durations = text?.split(' ').map(Number) ?? [];
    },
    reading(executionTimeNs) {
      const whole = { seconds: executionTimeNs / 1e9, counts: null, processes: null };
      // Validate the durations, because the function can write to the file.
      const isPlausible = durations.every((seconds) => seconds > 0 && seconds <= whole.seconds);
      const seconds = isPlausible ? typicalCall(durations, (each) => each) : undefined;
      return succeed(seconds === undefined ? whole : { ...whole, seconds, calls: durations.length });
    },
  };
}

/** The program may have replaced the file, so symbolic links, hard links and FIFOs are refused. */
async function readStart(path: string): Promise<string | null> {
  await using file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  const found = await file.stat();
  if (!found.isFile() || found.nlink !== 1) return null;
  const { buffer, bytesRead } = await file.read(Buffer.alloc(1024));
  return buffer.toString('latin1', 0, bytesRead);
}
