/** The interface of the systems that `runs.ts` compares. Each is started alone and runs the same small program. */
import { writeFile } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';

/** The maximum number of programs that each system runs concurrently. */
export const AT_ONCE = availableParallelism();

export interface Timing {
  /** The latency of each run, from submission to completion. */
  readonly ms: readonly number[];
  /** The total time of all runs. */
  readonly seconds: number;
}

/** Runs the program `runs` times. Each of the `clients` waits for its run to finish before it submits the next. */
export type Measure = (runs: number, clients: number) => Promise<Timing>;

export interface System {
  readonly name: string;
  /** Returns installation instructions, or null if the system is installed. */
  missing(): string | null;
  /** Installs the system from a registry into the user's cache. */
  install?(): void;
  /** Disposing of the stack stops the system's processes and removes their files. */
  start(stack: AsyncDisposableStack): Promise<Measure>;
}

/** A script that does nothing except write the run number `$1` to the pipe `$2`, if a pipe is given. */
export const PROGRAM = '#!/bin/sh\n[ -z "$2" ] || echo "$1" >"$2"\n';

export async function writeProgram(directory: string): Promise<string> {
  const file = join(directory, 'trivial.sh');
  await writeFile(file, PROGRAM, { mode: 0o755 });
  return file;
}

export function measureOf(run: () => Promise<unknown>): Measure {
  return async (runs, clients) => {
    const ms: number[] = [];
    let left = runs;
    const client = async (): Promise<void> => {
      while (left > 0) {
        left -= 1;
        const orderedMs = performance.now();
        await run();
        ms.push(performance.now() - orderedMs);
      }
    };
    const begunMs = performance.now();
    await Promise.all(Array.from({ length: clients }, client));
    return { ms, seconds: (performance.now() - begunMs) / 1000 };
  };
}
