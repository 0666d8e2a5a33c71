/**
 * A profiler measures a program's execution time with a given number of last-level cache ways.
 *
 * - An instrument is a profiler set up for one execution.
 * - A reading is an instrument's result after the program has exited.
 */
import type { Outcome } from '../../../protocols/schema/outcome.ts';
import type { Measurement } from '../../../protocols/schema/run.ts';
import type { Measure, ProfilerName } from '../../../protocols/schema/task.ts';
import type { Owner } from '../isolation/work-directory.ts';

/** Measures one execution. Its methods are called in the order in which they are declared. */
export interface Instrument {
  /**
   * Returns the argument vector that runs `command` under measurement. Its descriptor 4 is `countsFileOf(directory)`.
   * @param command an absolute path and its arguments
   * @param directory the run directory, in which the instrument may store files
   * @param owner must own those files, so that the cleanup finds them wherever the program moves them
   */
  wrap(
    command: readonly [string, ...string[]],
    directory: string,
    owner: Owner,
  ): Promise<readonly [string, ...string[]]>;
  /**
   * Reads the instrument's files. Called when no process is left, before the working directory is removed. Never
   * rejects.
   */
  collect(directory: string): Promise<void>;
  /** Returns the measurement. A failure says why nothing was measured. */
  reading(executionTimeNs: number): Outcome<Measurement, string>;
}

export interface Profiler {
  readonly name: ProfilerName;
  /** Checks that the profiler works. A failure says why the profiler is unavailable here, and how to fix that. */
  available(): Promise<Outcome<void, string>>;
  /** For a profiler that comes and goes while the node runs: why it is unavailable now, or null. */
  whyUnavailable?(): string | null;
  instrument(measure: Measure): Instrument;
}

/** POSIX does not specify the location of env(1), but `#!` lines rely on this path. */
export const ENV = '/usr/bin/env';
