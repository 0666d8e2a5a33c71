/** Names the files that the upload of a directory leaves out, although the application refers to them. */
import { readdirSync, realpathSync, statSync } from 'node:fs';
import { basename, join, posix } from 'node:path';
import { orNull } from '../../node/base/lib/or-null.ts';
import { readerOf } from '../../node/code/bundle/files.ts';
import { KNOWN_FILES, MAX_NAMED, shown } from '../../node/code/bundle/misnamed.ts';
import { isVirtualEnvironment, type Packed } from '../../node/code/bundle/pack.ts';
import { Project } from '../../node/code/plans/project.ts';
import { namedWords, scriptOf } from '../../node/code/plans/scripts.ts';
import { type FunctionConfig, PROCFILE } from '../../protocols/schema/function-config.ts';
import { filesOfWord, mayRefer, referencesIn } from './references.ts';

export interface LeftOut {
  readonly warnings: readonly string[];
  /** Returns the further files that may explain a failure with this message. */
  explain(message: string): string[];
}

const MAX_SOURCES = 2000;
/** Frameworks read these without being told to. */
export const VARIABLE_FILES = ['.env', '.env.production', '.env.production.local'];
/** They also read them in a subdirectory with one of these. */
const PART_FILES = ['package.json', 'schema.prisma', 'manage.py', 'pyproject.toml'];
const NEVER_NEEDED = /(?:^|\/)(?:\.git|\.hg|\.svn|\.DS_Store|node_modules|__pycache__)(?:\/|$)/;
/** What a program writes itself, and the settings of a developer's machine. */
const LOCAL =
  /\.(?:log|pid|db|sqlite3?|tmp|lock)$|(?:^|[/._-])(?:local|dev|development|test|example|sample|template|logs|cache|tmp)(?:[/._-]|$)/i;
const BUILD_FILES = ['go.mod', 'Cargo.toml', 'pom.xml'];

const isFile = (path: string): boolean => orNull(() => statSync(path).isFile()) ?? false;

function describe(root: string, path: string, top: string, referrer?: string): string {
  const isVariables = /^\.env(?:rc|\..*)?$/.test(basename(path));
  const inclusion = `add the line !/${top} to .fschedignore`;
  const remedy = isVariables
    ? 'pass its values with --env or --secret-env'
    : isVirtualEnvironment(join(root, top))
      ? `${shown(top)} is a virtual environment, so move your code out of it, and run its programs by their bare names`
      : inclusion;
  const need = referrer === undefined ? '' : `, but ${referrer} refers to it`;
  return `${shown(path)} is not uploaded${need}; ${remedy}`;
}

/** Yields each reference of the commands, of their shell scripts and of the code, with its origin. */
async function* referencesOf(project: Project, settings: FunctionConfig) {
  const json = await project.table('package.json');
  const { serve, build, release, entry, command, processes = {} } = settings;
  const given = [serve, build, release, entry, command, ...Object.values(processes)];
  const isDetected =
    (serve ?? entry ?? command ?? settings.handler ?? settings.static ?? settings.fetch) === undefined;
  const lines = (await project.text(PROCFILE)).match(/(?<=^[ \t]*[\w-]+[ \t]*:).*/gm);
  const commands = new Map([['a command', given.flatMap((each) => each ?? [])]]);
  if (isDetected && lines !== null) commands.set(PROCFILE, lines);
  else if (isDetected) commands.set('package.json', [scriptOf(json, 'start') || String(json.main ?? '')]);
  const addScript = async (path: string) =>
    commands.set(path, (await project.text(path)).replace(/(?:^|\s)#.*/gm, '').split('\n'));
  await addScript('.profile');
  for (const [referrer, texts] of commands)
    for (const word of namedWords(json, texts)) {
      if (word.endsWith('.sh') && project.has(word) && !commands.has(word)) await addScript(word);
      yield { referrer, paths: filesOfWord(word) };
    }
  for (const path of project.files.paths.filter(mayRefer).slice(0, MAX_SOURCES))
    for (const paths of referencesIn(path, await project.text(path)))
      yield { referrer: shown(path), paths: paths.filter((each) => !LOCAL.test(each)) };
}

export async function findLeftOut(
  root: string,
  { paths, ignored }: Pick<Packed, 'paths' | 'ignored'>,
  settings: FunctionConfig,
): Promise<LeftOut> {
  const tops = new Set(ignored.filter((path) => !NEVER_NEEDED.test(path)));
  if (tops.size === 0) return { warnings: [], explain: () => [] };
  /** Returns the ignored file or directory that keeps an existing file from the upload. */
  const topOf = (path: string): string | undefined => {
    const lineage = path.split('/').map((_, at, names) => names.slice(0, at + 1).join('/'));
    const top = lineage.find((each) => tops.has(each));
    return top !== undefined && isFile(join(root, path)) ? top : undefined;
  };
  const uploaded = new Set(paths);
  const { read } = readerOf(realpathSync(root));
  const project = new Project({
    paths,
    read: async (path, maxBytes) => (uploaded.has(path) ? read(path, maxBytes) : null),
  });
  /** One line for each ignored file or directory. */
  const lines = new Map<string, string>();
  const name = (into: Map<string, string>, candidates: readonly string[], referrer?: string): void => {
    if (candidates.some((path) => uploaded.has(path))) return;
    for (const path of candidates.map((each) => posix.normalize(each))) {
      const top = topOf(path);
      if (top === undefined) continue;
      if (!into.has(top)) into.set(top, describe(root, path, top, referrer));
      return;
    }
  };
  const isOfPart = (path: string): boolean =>
    VARIABLE_FILES.includes(basename(path)) &&
    PART_FILES.some((each) => uploaded.has(posix.join(path, '..', each))) &&
    !/test|example/.test(path);
  for (const file of [...VARIABLE_FILES, ...[...tops].filter(isOfPart)]) name(lines, [file]);
  for await (const reference of referencesOf(project, settings))
    name(lines, reference.paths, reference.referrer);
  const mayBeBuilt =
    settings.build !== undefined ||
    BUILD_FILES.some((file) => project.has(file)) ||
    scriptOf(await project.table('package.json'), 'build') !== '';
  // A build may write any other file again.
  const isCertain = (top: string): boolean =>
    !mayBeBuilt || basename(top).startsWith('.env') || isVirtualEnvironment(join(root, top));
  const certain = [...lines].filter(([top]) => isCertain(top)).slice(0, MAX_NAMED);
  const warnings = certain.map(([, line]) => line);
  return {
    warnings,
    explain(message) {
      const all = new Map(lines);
      const words = new Set(message.split(/[^\w.-]+/));
      for (const top of tops) {
        const isKnown = KNOWN_FILES.some((known) => known.name === top && known.role !== 'cli');
        if (isKnown || words.has(basename(top))) name(all, [top]);
        if (!isVirtualEnvironment(join(root, top))) continue;
        const code = readdirSync(join(root, top)).filter((each) => each.endsWith('.py'));
        name(
          all,
          code.map((each) => `${top}/${each}`),
        );
      }
      return [...all.values()].filter((line) => !warnings.includes(line)).slice(0, MAX_NAMED);
    },
  };
}
