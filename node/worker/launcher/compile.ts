/** Compiles the launcher, when the package is built or on a node for which the package has no usable binary. */
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

const run = promisify(execFile);

export const SOURCES = [
  'launcher.c',
  'channel.c',
  'spec.c',
  'start.c',
  'runs.c',
  'init.c',
  'run-directory.c',
  'mounts.c',
  'mount-template.c',
  'network.c',
  'layers.c',
  'private-ports.c',
  'confinement.c',
  'dialer.c',
  'volumes.c',
  'freeze.c',
  'firewall.c',
  'paging.c',
];
export const HEADERS = ['launcher.h', 'runs.h', 'dialer.h', 'supervisor.h'];
/** `gnu2x` is C23, by the name that Debian's cross compiler knows too. */
const FLAGS = ['-std=gnu2x', '-O2', '-s'];
const LIBRARY_FLAGS = ['-shared', '-fPIC', '-nostdlib', '-fno-stack-protector'];
export const CROSS_COMPILERS = { x64: 'x86_64-linux-gnu-gcc', arm64: 'aarch64-linux-gnu-gcc' };
const LIMIT_MS = 60_000;

/**
 * Compiles C files and replaces `output` atomically. A program is linked statically if there is a static C library.
 * @param compiler a command such as `cc`
 * @param output ends with `.so` for a library, which is linked against nothing
 * @throws if the compiler is missing or fails
 */
export async function compileProgram(
  compiler: string,
  files: readonly string[],
  output: string,
): Promise<void> {
  const draft = `${output}.${randomUUID()}.tmp`;
  const options = { timeout: LIMIT_MS };
  try {
    const link = (...flags: string[]) => run(compiler, [...FLAGS, ...flags, '-o', draft, ...files], options);
    await (output.endsWith('.so') ? link(...LIBRARY_FLAGS) : link('-static').catch(() => link()));
    await rename(draft, output);
  } finally {
    await rm(draft, { force: true });
  }
}

export const compileLauncher = (compiler: string, sources: string, output: string): Promise<void> =>
  compileProgram(
    compiler,
    SOURCES.map((name) => join(sources, name)),
    output,
  );
