/** Finds a launcher binary for this machine. Uses the packaged binary if it runs, and compiles one otherwise. */
import { createHash } from 'node:crypto';
import { access, constants, mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { succeeds } from '../../base/lib/or-null.ts';
import type { Logger } from '../../base/lib/ports.ts';
import { compileLauncher, HEADERS, SOURCES } from './compile.ts';
import { LauncherClient } from './launcher-client.ts';

const isSource = import.meta.url.endsWith('.ts');
const SHIPPED = fileURLToPath(new URL(isSource ? '../../../dist/' : './', import.meta.url));
const SOURCE_FOLDER = fileURLToPath(new URL(isSource ? './' : './launcher/', import.meta.url));

export interface LauncherPaths {
  /** The directory for a launcher that is compiled on this machine. */
  readonly folder: string;
  /** The directory of the packaged launchers. @default the directory of the bundle */
  readonly shipped?: string;
  /** @default cc */
  readonly compiler?: string;
}

/** Starts a launcher. On failure, the outcome contains the reason and the remedy. */
export async function openLauncher(
  { folder, shipped = SHIPPED, compiler = 'cc' }: LauncherPaths,
  logger: Logger,
): Promise<Outcome<LauncherClient, string>> {
  const packaged = join(shipped, `launcher-${process.arch}`);
  const first = (await isExecutable(packaged))
    ? await open(packaged, logger)
    : fail(`the package has no launcher that can be executed on this machine (${process.arch})`);
  if (first.ok) return first;
  const compiled = await compile(folder, compiler);
  const second = compiled.ok ? await open(compiled.value, logger) : compiled;
  return second.ok ? second : fail(`${first.error}, and none can be compiled here: ${second.error}`);
}

async function open(path: string, logger: Logger): Promise<Outcome<LauncherClient, string>> {
  const launcher = new LauncherClient(path, logger);
  const opened = await launcher.open();
  return opened.ok ? succeed(launcher) : opened;
}

/** Compiles the launcher and returns its path. Reuses a binary that an earlier daemon process compiled. */
async function compile(folder: string, compiler: string): Promise<Outcome<string, string>> {
  try {
    const compiled = join(folder, `launcher-${await digestOfSources()}`);
    if (await isExecutable(compiled)) return succeed(compiled);
    await mkdir(folder, { recursive: true, mode: 0o700 });
    await compileLauncher(compiler, SOURCE_FOLDER, compiled);
    return succeed(compiled);
  } catch (error) {
    return fail(explain(error, compiler));
  }
}

function explain(error: unknown, compiler: string): string {
  if (!(error instanceof Error)) return String(error);
  if ('syscall' in error && error.syscall === `spawn ${compiler}`)
    return 'install a C compiler (gcc) and start the node again';
  // When the compiler fails, the first line is the command and the second is its first error.
  const [first = '', second = ''] = error.message.split('\n');
  return second || first;
}

const isExecutable = (path: string): Promise<boolean> => succeeds(access(path, constants.X_OK));

/** Hashes the launcher's sources. The digest is part of the binary's name, so changed sources are compiled again. */
async function digestOfSources(): Promise<string> {
  const hash = createHash('sha256');
  for (const name of [...SOURCES, ...HEADERS]) hash.update(await readFile(join(SOURCE_FOLDER, name)));
  return hash.digest('hex').slice(0, 12);
}
