/** Runs a program once under the tool `onepass`, as the calling user, and reads its counts. */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtemp, open, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fail, type Outcome } from '../../protocols/schema/outcome.ts';
import type { CacheGeometry } from '../types.ts';
import { ILLEGAL_INSTRUCTION, type ProcessCounts, readCounts } from './counts.ts';
import { type OnePassTool, onePassArgs, verbatim } from './tool.ts';

const COUNTS_FD = 3;
/** How much of the end of the program's standard error is retained. */
const KEPT_BYTES = 2000;

export interface Execution {
  /** The counts of each process, or an error message if there are no counts. */
  readonly processes: Outcome<readonly ProcessCounts[], string>;
  /** The program's exit status, or the signal that ended the program. */
  readonly ending: number | NodeJS.Signals;
  /** The end of the program's standard error. Empty if the program inherited the standard streams (`attached`). */
  readonly stderr: string;
}

export async function executeOnce(
  tool: OnePassTool,
  words: readonly string[],
  options: {
    /** See `OnePassOptions`. */
    readonly stacks?: readonly CacheGeometry[];
    readonly environment: Readonly<Record<string, string | undefined>>;
    readonly cwd?: string;
    /** Whether the program inherits the standard streams. */
    readonly attached?: boolean;
    /** Kills the program. */
    readonly signal?: AbortSignal;
    readonly onSpawn?: (child: ChildProcess) => void;
  },
): Promise<Execution> {
  const folder = await mkdtemp(join(tmpdir(), 'fsched-profile-'));
  try {
    const path = join(folder, 'counts');
    await using counts = await open(path, 'wx', 0o600);
    const log = join(folder, 'log');
    const [valgrind, ...args] = onePassArgs(tool.valgrind, {
      stacks: options.stacks ?? [],
      countsFd: COUNTS_FD,
      log: verbatim(log),
    });
    const child = spawn(valgrind, [...args, ...words], {
      cwd: options.cwd,
      env: { ...options.environment, VALGRIND_LIB: tool.folder },
      stdio: options.attached
        ? ['inherit', 'inherit', 'inherit', counts.fd]
        : ['ignore', 'ignore', 'pipe', counts.fd],
      signal: options.signal,
      killSignal: 'SIGKILL',
    });
    options.onSpawn?.(child);
    let stderr = '';
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      stderr = (stderr + text).slice(-KEPT_BYTES);
    });
    const ending = await new Promise<Execution['ending']>((resolve, reject) => {
      child.once('error', reject);
      child.once('close', (code, killer) => resolve(code ?? killer ?? 1));
    });
    await using output = await open(path);
    const processes = ending === 'SIGILL' ? fail(ILLEGAL_INSTRUCTION) : await readCounts(output.readLines());
    return { processes, ending, stderr };
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}
