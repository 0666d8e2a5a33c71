/**
 * Builds the valgrind tool `onepass` from its source. A tool is linked with valgrind's core, which Debian's package
 * includes, so the result matches the installed valgrind. The build takes a second, once per version. Without a
 * compiler, the prebuilt tool from fsched's package is tried.
 */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { access, copyFile, mkdir, mkdtemp, readFile, realpath, rename, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { fail, type Outcome, succeed } from '../../protocols/schema/outcome.ts';
import { LINE_BYTES } from '../cachegrind.ts';
import type { CacheGeometry } from '../types.ts';
import { MAX_DEPTH } from './counts.ts';

const run = promisify(execFile);

const isSource = import.meta.url.endsWith('.ts');
export const SOURCE = fileURLToPath(
  new URL(isSource ? './onepass.c' : './onepass/onepass.c', import.meta.url),
);

interface Platform {
  readonly name: string;
  readonly define: string;
  /** The multiarch triple, which names the library directory. */
  readonly triple: string;
}
/** Valgrind's platform names, by Node's architecture name. */
const PLATFORMS: Readonly<Record<string, Platform>> = {
  x64: { name: 'amd64-linux', define: 'amd64', triple: 'x86_64-linux-gnu' },
  arm64: { name: 'arm64-linux', define: 'arm64', triple: 'aarch64-linux-gnu' },
};
/**
 * The compiler flags of valgrind's own tools, which have no C library. The load address is outside the address range
 * of the profiled program.
 */
const FLAGS = [
  ...[
    '-std=gnu2x',
    '-O2',
    '-s',
    '-fno-strict-aliasing',
    '-fno-builtin',
    '-fno-stack-protector',
    '-fomit-frame-pointer',
  ],
  ...['-fno-pie', '-no-pie', '-static', '-nodefaultlibs', '-nostartfiles', '-u', '_start'],
  ...['-Wl,-Ttext-segment=0x58000000', '-Wl,--build-id=none'],
];
const COMPILER = 'cc';
const LIMIT_MS = 60_000;
const NO_PLATFORM = `there is no build for this architecture (${process.arch})`;
const INSTALL = 'install valgrind and gcc, for example with: apt-get install valgrind gcc';

export interface OnePassTool {
  readonly valgrind: string;
  /**
   * The directory for VALGRIND_LIB. It contains the tool (`program`) and symlinks to valgrind's own files (`others`).
   */
  readonly folder: string;
  readonly program: string;
  readonly others: readonly string[];
}

/**
 * Finds the `onepass` tool in the directory `cache`, and builds the tool if it is missing.
 * @param valgrind valgrind's path with symlinks resolved, because the libraries are searched relative to that path
 * @param cache a directory for built tools
 * @returns the tool, or an error that gives the cause and the remedy
 */
export async function findOnePass(valgrind: string, cache: string): Promise<Outcome<OnePassTool, string>> {
  const platform = PLATFORMS[process.arch];
  if (platform === undefined) return fail(NO_PLATFORM);
  try {
    const [{ stdout: version }, source] = await Promise.all([
      run(valgrind, ['--version'], { timeout: LIMIT_MS }),
      readFile(SOURCE),
    ]);
    const key = createHash('sha256').update(version).update(FLAGS.join()).update(source).digest('hex');
    const folder = join(cache, `onepass-${key.slice(0, 12)}`);
    const program = join(folder, programOf(platform.name));
    if (!(await exists(program))) await make(valgrind, platform, folder);
    const others = await Promise.all(othersOf(platform.name).map((file) => realpath(join(folder, file))));
    return succeed({ valgrind, folder, program, others });
  } catch (error) {
    const reason = error instanceof Error ? (error.message.split('\n')[0] ?? '') : String(error);
    return fail(`it can't be built here (${reason}); ${INSTALL}`);
  }
}

/**
 * Returns a message with the cause and the remedy if the tool is unavailable, and otherwise null. If the compiler and
 * valgrind's libraries exist, the tool is assumed to be buildable and is not built.
 */
export async function whyNoOnePass(valgrind: string): Promise<string | null> {
  const platform = PLATFORMS[process.arch];
  if (platform === undefined) return NO_PLATFORM;
  try {
    await Promise.all([findParts(valgrind, platform), run(COMPILER, ['--version'], { timeout: LIMIT_MS })]);
    return null;
  } catch {
    // The prebuilt tool may still work.
    const folder = await mkdtemp(join(tmpdir(), 'fsched-onepass-'));
    try {
      return (await findOnePass(valgrind, folder)).ok ? null : INSTALL;
    } finally {
      await rm(folder, { recursive: true, force: true });
    }
  }
}

/** The files that valgrind expects beside a tool. */
const othersOf = (platform: string): readonly string[] => [`vgpreload_core-${platform}.so`, 'default.supp'];

/** Finds the file `name` of the installed valgrind. @throws if it is missing */
async function findValgrindFile(valgrind: string, name: string, { triple }: Platform): Promise<string> {
  const prefix = join(dirname(valgrind), '..');
  const places = ['libexec', `lib/${triple}`, 'lib64', 'lib'].map((place) => join(prefix, place, 'valgrind'));
  for (const place of places) if (await exists(join(place, name))) return join(place, name);
  throw new Error(`${name} is in none of ${places.join(', ')}`);
}

interface Parts {
  readonly headers: string;
  readonly libraries: readonly string[];
}

/** Finds the headers and libraries that a tool is built from. @throws if any is missing */
async function findParts(valgrind: string, platform: Platform): Promise<Parts> {
  const headers = join(dirname(valgrind), '../include/valgrind');
  if (!(await exists(join(headers, 'pub_tool_basics.h'))))
    throw new Error(`${headers} has no headers for tools`);
  const find = (name: string) => findValgrindFile(valgrind, `${name}-${platform.name}.a`, platform);
  const [core, vex] = await Promise.all([find('libcoregrind'), find('libvex')]);
  // libgcc-sup provides the C library functions that libgcc needs, at least on arm64. Older valgrind versions lack it.
  const support = await find('libgcc-sup').catch(() => null);
  return { headers, libraries: [core, vex, '-lgcc', ...(support === null ? [] : [support])] };
}

/**
 * Links the tool with the core of `valgrind` into the directory `into`.
 * @param target an architecture, as Node names it, and a compiler for it. @default this machine
 * @returns the file name
 * @throws if there is no compiler, or a part of valgrind is missing
 */
export async function linkOnePass(
  valgrind: string,
  into: string,
  { architecture, compiler } = { architecture: process.arch as string, compiler: COMPILER },
): Promise<string> {
  const platform = PLATFORMS[architecture];
  if (platform === undefined) throw new Error(NO_PLATFORM);
  const { name, define } = platform;
  const { headers, libraries } = await findParts(valgrind, platform);
  const defines = [`VGA_${define}`, 'VGO_linux', `VGP_${define}_linux`, `VGPV_${define}_linux_vanilla`];
  const args = [
    ...FLAGS,
    ...defines.map((each) => `-D${each}=1`),
    ...[`-I${headers}`, '-o', join(into, programOf(name)), SOURCE, ...libraries],
  ];
  await run(compiler, args, { timeout: LIMIT_MS });
  return programOf(name);
}

const programOf = (platform: string): string => `onepass-${platform}`;
const shippedFor = (platform: string): string => join(dirname(SOURCE), programOf(platform));

/** Builds the tool in a temporary directory and renames it, so that `folder` appears atomically. */
async function make(valgrind: string, platform: Platform, folder: string): Promise<void> {
  const { name } = platform;
  const others = await Promise.all(othersOf(name).map((file) => findValgrindFile(valgrind, file, platform)));
  await mkdir(dirname(folder), { recursive: true, mode: 0o755 });
  const draft = await mkdtemp(`${folder}.`);
  try {
    for (const path of others) await symlink(path, join(draft, basename(path)));
    await linkOnePass(valgrind, draft).catch(async (error: unknown) => {
      if (!(await exists(shippedFor(name)))) throw error;
      await copyFile(shippedFor(name), join(draft, programOf(name)));
      await testPrebuilt(valgrind, draft);
    });
    await rename(draft, folder).catch(async (error: unknown) => {
      // Another process may have built the tool first.
      if (!(await exists(folder))) throw error;
    });
  } finally {
    await rm(draft, { recursive: true, force: true });
  }
}

/** Tests the prebuilt tool, which may be linked with another valgrind version. @throws if valgrind cannot run it */
async function testPrebuilt(valgrind: string, folder: string): Promise<void> {
  const words = onePassArgs(valgrind, { countsFd: 1, log: '/dev/null' });
  const [program, ...args] = [...words, '/bin/true'];
  const { stdout } = await run(program, args, { timeout: LIMIT_MS, env: { VALGRIND_LIB: folder } });
  if (stdout === '') throw new Error('the tool that came with fsched does not fit this valgrind');
}

const exists = (path: string): Promise<boolean> =>
  access(path).then(
    () => true,
    () => false,
  );

export interface OnePassOptions {
  /** The caches for which each access's LRU stack depth is recorded, which takes extra time. @default [] */
  readonly stacks?: readonly CacheGeometry[];
  readonly countsFd: number;
  /** The file for valgrind's own messages. See `verbatim`. */
  readonly log: string;
}

/** Escapes a file name for valgrind, which expands %p to a process id and %% to a percent sign. */
export const verbatim = (path: string): string => path.replaceAll('%', '%%');

/**
 * Returns the valgrind command line that precedes the program and its arguments. The caller must also set VALGRIND_LIB
 * to `OnePassTool.folder`.
 */
export const onePassArgs = (
  valgrind: string,
  { stacks = [], countsFd, log }: OnePassOptions,
): readonly [string, ...string[]] => [
  valgrind,
  '--command-line-only=yes',
  '--tool=onepass',
  ...(stacks.length === 0 ? [] : [`--stacks=${stacks.map(formatStack)}`]),
  `--counts-fd=${countsFd}`,
  '--trace-children=yes',
  '--vgdb=no',
  // Keep valgrind's own messages out of the program's standard error.
  `--log-file=${log}`,
];

const formatStack = ({ ways, wayBytes }: CacheGeometry): string =>
  `${wayBytes / LINE_BYTES}x${Math.min(MAX_DEPTH, ways)}`;
