/** Finds the versions of the tools that measurements depend on, and compiles the C functions. */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { constants, copyFile, readFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import process from 'node:process';
import { promisify } from 'node:util';
import { SOURCE as ONE_PASS_SOURCE } from '../../../../predictor/onepass/tool.ts';
import { type CatalogueFunction, sourceName } from './catalogue.ts';
import type { Tools } from './curve-files.ts';

const run = promisify(execFile);

export const VALGRIND = '/usr/bin/valgrind';
export const PYTHON = '/usr/bin/python3';
/**
 * Disables site packages, the user site, the script's directory and byte code files. `-I` would drop PYTHONHASHSEED.
 */
export const PYTHON_FLAGS = ['-S', '-s', '-P', '-B'] as const;
/**
 * One thread and fixed seeds make JIT compilation deterministic. Symlinks are preserved, because otherwise the
 * script's real directory would determine its module type.
 */
export const NODE_FLAGS = [
  '--predictable',
  '--single-threaded',
  '--random-seed=1',
  '--hash-seed=1',
  '--preserve-symlinks',
  '--preserve-symlinks-main',
] as const;
export const GCC_FLAGS = ['-O2', '-static', '-std=gnu11', '-Wall'] as const;
/**
 * The prefix of the directory for executables. TMPDIR is ignored, because glibc reads the executable's path, and the
 * length of that path changes the counts.
 */
export const SCRATCH_PREFIX = '/tmp/fsched-dataset-';
const HEADERS = ['prng.h'] as const;

/** A program that is ready to run. */
export interface Program {
  readonly name: string;
  /** The executable or script, which is opened as file descriptor 3. */
  readonly file: string;
  /** The arguments that precede `/dev/fd/3 INPUT_SIZE`. */
  readonly interpreter: readonly string[];
  /** SHA-256 of the program's source and header files. */
  readonly hash: string;
}

/** Returns the versions of the installed tools. Throws an error that names the tool if a tool is missing. */
export async function findTools(): Promise<Tools> {
  const firstLine = async (command: string, args: readonly string[]): Promise<string> => {
    try {
      const { stdout } = await run(command, [...args]);
      return stdout.split('\n')[0]?.trim() ?? '';
    } catch (cause) {
      throw new Error(`${command} does not run: the dataset needs ${VALGRIND}, gcc and ${PYTHON}`, { cause });
    }
  };
  const [valgrind, onepass, gcc, python, libc] = await Promise.all([
    firstLine(VALGRIND, ['--version']),
    hashOf([ONE_PASS_SOURCE]),
    firstLine('gcc', ['--version']),
    firstLine(PYTHON, ['--version']),
    firstLine('ldd', ['--version']),
  ]);
  return { valgrind, onepass, gcc, python, node: process.version, libc, cpu: await simulatedCpu() };
}

/**
 * Returns the vector extension of valgrind's emulated CPU. Valgrind knows three CPUs, and emulates the newest that the
 * host supports (VEX, `guest_amd64_helpers.c`).
 */
async function simulatedCpu(): Promise<string> {
  const flags = /^flags\s*:(.*)$/m.exec(await readFile('/proc/cpuinfo', 'utf8'))?.[1]?.split(' ') ?? [];
  return ['avx2', 'avx'].find((flag) => flags.includes(flag)) ?? 'sse';
}

/**
 * Makes a catalogue function ready to run, compiling it if it is written in C.
 * @param folder receives the executable
 * @throws Error that names the function if its source does not compile
 */
export async function prepare(each: CatalogueFunction, functions: string, folder: string): Promise<Program> {
  const source = join(functions, sourceName(each));
  if (each.language === 'python') {
    const hash = await hashOf([source]);
    return { name: each.name, file: source, interpreter: [PYTHON, ...PYTHON_FLAGS], hash };
  }
  if (each.language === 'javascript') {
    const hash = await hashOf([source]);
    return { name: each.name, file: source, interpreter: [await nodeIn(folder), ...NODE_FLAGS], hash };
  }
  const file = join(folder, basename(each.name));
  try {
    // Compile with relative names, so that the executable contains no path.
    await run('gcc', [...GCC_FLAGS, '-o', file, sourceName(each), '-lm'], { cwd: functions });
  } catch (cause) {
    throw new Error(`${each.name} does not compile: ${(cause as { stderr?: string }).stderr ?? cause}`, {
      cause,
    });
  }
  const hash = await hashOf([source, ...HEADERS.map((header) => join(functions, header))]);
  return { name: each.name, file, interpreter: [], hash };
}

/** Copies this process's Node binary to a path of fixed length, because the path's length changes the counts. */
async function nodeIn(folder: string): Promise<string> {
  const path = join(folder, 'node');
  await copyFile(process.execPath, path, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE).catch(
    (error: NodeJS.ErrnoException) => {
      if (error.code !== 'EEXIST') throw error;
    },
  );
  return path;
}

async function hashOf(paths: readonly string[]): Promise<string> {
  const hash = createHash('sha256');
  for (const path of paths) hash.update(await readFile(path));
  return hash.digest('hex');
}
