/**
 * The tool `onepass` for valgrind, made here from its source: a tool is linked with valgrind's own core, which Debian's
 * package brings along, so it fits the valgrind that is installed. It takes a second, once for each version. Where there
 * is no compiler the one that came with the package is tried.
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
import { MOST_DEPTH } from './counts.ts';

const run = promisify(execFile);

const isSource = import.meta.url.endsWith('.ts');
export const SOURCE = fileURLToPath(
  new URL(isSource ? './onepass.c' : './onepass/onepass.c', import.meta.url),
);

interface Platform {
  readonly name: string;
  readonly define: string;
  /** Of the folder of its libraries, where a system can have those of several. */
  readonly triple: string;
}
/** Of the machine, as valgrind names it. */
const PLATFORMS: Readonly<Record<string, Platform>> = {
  x64: { name: 'amd64-linux', define: 'amd64', triple: 'x86_64-linux-gnu' },
  arm64: { name: 'arm64-linux', define: 'arm64', triple: 'aarch64-linux-gnu' },
};
/** As valgrind's own tools are made; there is no C library in them. The address is out of the way of programs. */
const FLAGS = [
  ...[
    '-std=gnu11',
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
  /** What VALGRIND_LIB has to be. In it lie `program`, and links to `others`, which are valgrind's. */
  readonly folder: string;
  readonly program: string;
  readonly others: readonly string[];
}

/**
 * @param valgrind its path, without links: its parts are looked for beside it
 * @param cache a folder for what is made here
 * @returns or a sentence that says why not, and what to do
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

/** Why it can't be had here, and what to do; null: it can, as far as is seen without making it. */
export async function whyNoOnePass(valgrind: string): Promise<string | null> {
  const platform = PLATFORMS[process.arch];
  if (platform === undefined) return NO_PLATFORM;
  try {
    await Promise.all([findParts(valgrind, platform), run(COMPILER, ['--version'], { timeout: LIMIT_MS })]);
    return null;
  } catch {
    // The one that came with the package may fit.
    const folder = await mkdtemp(join(tmpdir(), 'fsched-onepass-'));
    try {
      return (await findOnePass(valgrind, folder)).ok ? null : INSTALL;
    } finally {
      await rm(folder, { recursive: true, force: true });
    }
  }
}

/** What valgrind looks for beside a tool. */
const othersOf = (platform: string): readonly string[] => [`vgpreload_core-${platform}.so`, 'default.supp'];

/** The file `name` of the valgrind that is installed. @throws when it isn't there */
async function having(valgrind: string, name: string, { triple }: Platform): Promise<string> {
  const prefix = join(dirname(valgrind), '..');
  const places = ['libexec', `lib/${triple}`, 'lib64', 'lib'].map((place) => join(prefix, place, 'valgrind'));
  for (const place of places) if (await exists(join(place, name))) return join(place, name);
  throw new Error(`${name} is in none of ${places.join(', ')}`);
}

interface Parts {
  readonly headers: string;
  readonly libraries: readonly string[];
}

/** What a tool is made of. @throws when some of it isn't there */
async function findParts(valgrind: string, platform: Platform): Promise<Parts> {
  const headers = join(dirname(valgrind), '../include/valgrind');
  if (!(await exists(join(headers, 'pub_tool_basics.h'))))
    throw new Error(`${headers} has no headers for tools`);
  const find = (name: string) => having(valgrind, `${name}-${platform.name}.a`, platform);
  const [core, vex] = await Promise.all([find('libcoregrind'), find('libvex')]);
  // What the compiler's own library asks of a C library, on arm64 at least; older versions have none.
  const support = await find('libgcc-sup').catch(() => null);
  return { headers, libraries: [core, vex, '-lgcc', ...(support === null ? [] : [support])] };
}

/**
 * Links the tool with the core of `valgrind` into the folder `into`.
 * @param target a kind of machine, as Node names it, and a compiler for it. @default this machine
 * @returns the name of the file
 * @throws when there is no compiler, or a part of valgrind is missing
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

/** The folder appears whole or not at all. */
async function make(valgrind: string, platform: Platform, folder: string): Promise<void> {
  const { name } = platform;
  const others = await Promise.all(othersOf(name).map((file) => having(valgrind, file, platform)));
  await mkdir(dirname(folder), { recursive: true, mode: 0o755 });
  const draft = await mkdtemp(`${folder}.`);
  try {
    for (const path of others) await symlink(path, join(draft, basename(path)));
    await linkOnePass(valgrind, draft).catch(async (error: unknown) => {
      if (!(await exists(shippedFor(name)))) throw error;
      await copyFile(shippedFor(name), join(draft, programOf(name)));
      await tryOut(valgrind, draft);
    });
    await rename(draft, folder).catch(async (error: unknown) => {
      // Another process was faster.
      if (!(await exists(folder))) throw error;
    });
  } finally {
    await rm(draft, { recursive: true, force: true });
  }
}

/** It was linked with the core of another version, perhaps. @throws when valgrind can't run it */
async function tryOut(valgrind: string, folder: string): Promise<void> {
  const words = onePassWords(valgrind, { countsFd: 1, log: '/dev/null' });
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
  /** Caches of which the depth of each access in its set is counted, which costs time. @default [] */
  readonly stacks?: readonly CacheGeometry[];
  readonly countsFd: number;
  /** For what valgrind itself has to say; see `verbatim`. */
  readonly log: string;
}

/** For a name of a file that valgrind is given: in it %p is the number of a process, and %% a percent sign. */
export const verbatim = (path: string): string => path.replaceAll('%', '%%');

/** Words before those of a program, to be started with VALGRIND_LIB as `OnePassTool` says. */
export const onePassWords = (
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
  // What valgrind itself has to say must not get into the program's standard error.
  `--log-file=${log}`,
];

const formatStack = ({ ways, wayBytes }: CacheGeometry): string =>
  `${wayBytes / LINE_BYTES}x${Math.min(MOST_DEPTH, ways)}`;
