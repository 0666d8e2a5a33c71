/**
 * Executes a program at one input size under the valgrind tool `onepass`, whose counts give the misses of any cache.
 *
 * The counts must be reproducible on any machine, so everything that the program can see is fixed: its environment,
 * its working directory (`/`, which valgrind's wrapper adds to the environment), its own name (`/dev/fd/3`) and the
 * lengths of directory names. glibc's CPU-specific code is not pinned: valgrind presents its own CPU to the program
 * (see `Tools.cpu`), and parsing `glibc.cpu.hwcaps` takes a varying number of instructions (seen with glibc 2.36).
 */
import { spawn } from 'node:child_process';
import { open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { type ProcessCounts, readCounts } from '../../../../predictor/onepass/counts.ts';
import { type OnePassTool, onePassArgs } from '../../../../predictor/onepass/tool.ts';
import type { CacheGeometry } from '../../../../predictor/types.ts';
import type { Program } from './toolchain.ts';

export const ENVIRONMENT: Readonly<Record<string, string>> = {
  PATH: '/usr/bin:/bin',
  LC_ALL: 'C',
  PYTHONHASHSEED: '0',
};

/**
 * The cache geometries for which each access's LRU stack depth is recorded. Each geometry has 128 ways, which is more
 * than any real cache has.
 */
export const STACKS: readonly CacheGeometry[] = [128, 256].map((kib) => ({
  ways: 128,
  wayBytes: kib * 1024,
}));
const PROGRAM_FD = 3;
const COUNTS_FD = 4;

export interface Execution {
  readonly program: Program;
  readonly inputSize: number;
}

/** The counts of a process, without the fields that vary between executions. */
export type Counts = Omit<ProcessCounts, 'pid' | 'command'>;

export interface MeasureOptions {
  readonly tool: OnePassTool;
  /** An existing folder for valgrind's files. */
  readonly scratch: string;
  readonly signal: AbortSignal;
  /** The nice(1) value. Measuring takes hours and should not slow down other work. @default 19 */
  readonly niceness?: number;
}

/**
 * Executes the program under valgrind and returns its counts.
 * @throws Error that names the function and input size, or the signal's reason after an abort
 */
export async function measure(execution: Execution, options: MeasureOptions): Promise<Counts> {
  const { program, inputSize } = execution;
  const { scratch, signal } = options;
  const where = `${program.name} at input size ${inputSize}`;
  const file = join(scratch, `${program.name}-${inputSize}.counts`);
  try {
    const ending = await run(execution, file, options).catch((cause: unknown) => {
      signal.throwIfAborted();
      throw new Error(`${where} did not start: ${cause instanceof Error ? cause.message : cause}`, { cause });
    });
    signal.throwIfAborted();
    const problem = problemOf(ending);
    if (problem !== null) throw new Error(`${where} ${problem}`);
    await using output = await open(file);
    const counts = await readCounts(output.readLines());
    if (!counts.ok) throw new Error(`${where}: ${counts.error}`);
    const [only, ...others] = counts.value;
    if (only === undefined || others.length > 0) throw new Error(`${where} has to be one process`);
    const { pid: _, command: __, ...rest } = only;
    return rest;
  } finally {
    await rm(file, { force: true });
  }
}

function problemOf({ code, stderr, stdout }: Ending): string | null {
  if (code !== 0) {
    // Drop valgrind's own warnings about the machine's caches.
    const reason = stderr.replace(/^--\d+--.*\n/gm, '').trim();
    return `ended with ${code}: ${reason.slice(-500) || 'no error output'}`;
  }
  if (/^[^\n]+\n$/.test(stdout)) return null;
  return `has to print one line, but printed "${stdout.slice(0, 80)}"`;
}

interface Ending {
  /** The program's exit status, or the signal that ended the program. */
  readonly code: number | string;
  readonly stderr: string;
  readonly stdout: string;
}

async function run(
  { program, inputSize }: Execution,
  countsFile: string,
  { tool, signal, niceness = 19 }: MeasureOptions,
): Promise<Ending> {
  await using file = await open(program.file);
  await using counts = await open(countsFile, 'w');
  const valgrind = onePassArgs(tool.valgrind, { stacks: STACKS, countsFd: COUNTS_FD, log: '/dev/null' });
  const words = [...valgrind, ...program.interpreter, `/dev/fd/${PROGRAM_FD}`, String(inputSize)];
  const child = spawn('nice', ['-n', String(niceness), ...words], {
    cwd: '/',
    env: { ...ENVIRONMENT, VALGRIND_LIB: tool.folder },
    // Standard output is always a pipe, because a program buffers its output differently for different file types.
    stdio: ['ignore', 'pipe', 'pipe', file.fd, counts.fd],
    signal,
    killSignal: 'SIGKILL',
    // Detach the program from the terminal, so that only this process receives Ctrl-C.
    detached: true,
  });
  let stderr = '';
  let stdout = '';
  child.stderr?.setEncoding('utf8').on('data', (text: string) => {
    stderr += text;
  });
  child.stdout?.setEncoding('utf8').on('data', (text: string) => {
    stdout += text;
  });
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code, killer) => resolve({ code: code ?? killer ?? 'nothing', stderr, stdout }));
  });
}
