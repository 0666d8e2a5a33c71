import { access, constants as modes, stat, writeFile } from 'node:fs/promises';
import { constants } from 'node:os';
import { dirname, isAbsolute, join } from 'node:path';
import type { Command } from 'commander';
import { homeDirectory } from '../../node/base/os/home.ts';
import { searchPathOf } from '../../node/base/os/search-path.ts';
import type { Environment } from '../../node/daemon/config/config.ts';
import { parseGeometry } from '../../node/llc/geometry.ts';
import { discoverTopology } from '../../node/llc/topology.ts';
import { findValgrind } from '../../node/worker/profilers/valgrind.ts';
import { hierarchyOf } from '../../predictor/hierarchy/miss-odds.ts';
import {
  byInputSize,
  type ProfileSummary,
  summarizeProfile,
} from '../../predictor/onepass/profile-summary.ts';
import { profileSvg } from '../../predictor/onepass/profile-svg.ts';
import { findOnePass, type OnePassTool } from '../../predictor/onepass/tool.ts';
import type { CacheGeometry } from '../../predictor/types.ts';
import { printable, printableJson } from '../../protocols/schema/text.ts';
import { wholeNumber } from '../api-command.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { note } from '../output.ts';
import { execute } from '../profile-execution.ts';
import { type Invocation, parseInvocation, SEPARATOR_HINT } from '../profile-invocation.ts';
import { describeProfileSummaries } from '../profile-summary-view.ts';

const MORE = `
Runs COMMAND under valgrind, 30 to 100 times slower than usual, and reports how
much cache it needs. No node is required. As with time(1), the command keeps
your directory, environment and standard streams, the report goes to standard
error, and the exit status is the command's (126: not executable, 127: not
found, 128+N: signal N).
  fsched profile -- gzip -9 < data > data.gz
  fsched profile --json -o report.json -- python3 -c 'sorted(range(10**5))'
  fsched profile --sizes 25000,50000 -- ./sort -n {size}

Three operands without -- are COMMAND FILE SIZE, as a node runs a task. The
program's output is discarded and the report goes to standard output.
  fsched profile python3 sort.py 100000 --sizes 25000,50000 --svg sort.svg`;

interface Flags {
  readonly sizes?: readonly number[];
  readonly output?: string;
  readonly svg?: string;
  readonly llcGeometry?: string;
  readonly json?: boolean;
}

export function registerProfile(program: Command, environment: Environment): void {
  program
    .command('profile <command...>')
    .usage('[options] -- <command...>')
    .showHelpAfterError(`(${SEPARATOR_HINT})`)
    .description('profile a local command and plot how much cache it needs')
    .option(
      '--sizes <sizes>',
      'run once for each size, such as 1000,2000, in place of {size} or SIZE',
      parseSizes,
    )
    .option('-o, --output <file>', 'write the report to this file')
    .option('--svg <file>', 'also write an SVG chart to this file')
    .option('--llc-geometry <geometry>', "ways and their size, such as 16x2MiB (default: this machine's)")
    .option('--json', 'print JSON')
    .addHelpText('after', MORE)
    .action(async (operands: string[], flags: Flags) => {
      const args = { operands, raw: process.argv, sizes: flags.sizes ?? [] };
      await profile(await parseInvocation(args, environment), flags, environment);
    });
}

async function profile(invocation: Invocation, flags: Flags, environment: Environment): Promise<void> {
  const { attached, runs } = invocation;
  for (const path of [flags.output, flags.svg]) if (path !== undefined) await checkWritable(path);
  const cache = await cacheOf(flags);
  const tool = await toolOf(environment);
  const summaries: ProfileSummary[] = [];
  for (const { inputSize, argv, label } of runs) {
    const { processes, ending, stderr, interrupted } = await execute(tool, argv, {
      attached,
      label,
      environment,
    });
    const status = typeof ending === 'number' ? ending : 128 + constants.signals[ending];
    if (status !== 0) process.exitCode = attached ? status : EXIT.FAILED;
    if (!processes.ok) {
      if (!attached || status === 0) throw new CliError(EXIT.FAILED, `${label}: ${processes.error}`);
      note(`${label} ended with ${ending} and has no profile: ${processes.error}`);
      break;
    }
    if (status !== 0) {
      const reason = attached ? '' : ` (${stderr.trim().split('\n').at(-1) || 'no error output'})`;
      note(`${label} ended with ${ending}${reason}; the profile covers the execution up to that point`);
    }
    summaries.push(summarizeProfile(inputSize, processes.value, cache));
    if (interrupted) break;
  }
  if (summaries.length > 0) await report(invocation, summaries, cache, flags);
}

async function report(
  { attached, title, subject }: Invocation,
  summaries: readonly ProfileSummary[],
  cache: CacheGeometry,
  flags: Flags,
): Promise<void> {
  const text = flags.json
    ? printableJson(JSON.stringify({ ...subject, cache, sizes: summaries }, null, 2))
    : describeProfileSummaries(summaries, cache)
        .map((line) => printable(line))
        .join('\n');
  if (flags.svg !== undefined)
    await save(
      flags.svg,
      profileSvg({ title: printable(title), cache, summaries: summaries.toSorted(byInputSize) }),
    );
  if (flags.output !== undefined) await save(flags.output, `${text}\n`);
  else if (attached) process.stderr.write(`\n${text}\n`);
  else process.stdout.write(`${text}\n`);
}

async function cacheOf({ llcGeometry }: Flags): Promise<CacheGeometry> {
  const given = llcGeometry === undefined ? null : parseGeometry(llcGeometry);
  if (given?.ok === false) throw new CliError(EXIT.USAGE, given.error.message);
  const { domains, source } = await discoverTopology({ geometry: given?.value ?? null });
  const [first] = domains;
  if (first === undefined || source === 'assumed')
    note("cannot detect this machine's cache, so assuming 16 ways of 1 MiB; set it with --llc-geometry");
  const hierarchy = first?.l2Bytes === undefined ? null : hierarchyOf(first);
  return { ways: first?.ways ?? 16, wayBytes: first?.wayBytes ?? 2 ** 20, ...hierarchy };
}

async function toolOf(environment: Environment): Promise<OnePassTool> {
  const valgrind = await findValgrind(searchPathOf(environment));
  if (valgrind === null)
    throw new CliError(
      EXIT.FAILED,
      'valgrind is not installed: apt-get install valgrind gcc, or the equivalent on your system',
    );
  const { XDG_CACHE_HOME: given = '' } = environment;
  const cache = isAbsolute(given) ? given : join(homeDirectory(), '.cache');
  const tool = await findOnePass(valgrind, join(cache, 'fsched'));
  if (!tool.ok) throw new CliError(EXIT.FAILED, `the fsched valgrind tool is unavailable: ${tool.error}`);
  return tool.value;
}

const unwritable =
  (path: string) =>
  (cause: unknown): never => {
    throw CliError.because(EXIT.USAGE, `${path} cannot be written`, cause);
  };

/** A profile can take minutes, so a bad path is reported before the command runs. */
async function checkWritable(path: string): Promise<void> {
  const existing = await stat(path).catch(() => null);
  if (existing?.isDirectory()) unwritable(path)('it is a directory');
  await access(existing === null ? dirname(path) : path, modes.W_OK).catch(unwritable(path));
}

const save = (path: string, text: string): Promise<void> => writeFile(path, text).catch(unwritable(path));

function parseSizes(list: string): number[] {
  if (/\d,0\d\d\b/.test(list))
    throw new CliError(EXIT.USAGE, `--sizes: commas separate sizes, so write 1000 or 1_000 instead of 1,000`);
  return list.split(',').map((size) => wholeNumber('--sizes', size));
}
