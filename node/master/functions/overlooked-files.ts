/** Names the files of a bundle that its application needs, but that a deployment does not read or serve as they are. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { configOf, type FunctionConfig, PROCFILE } from '../../../protocols/schema/function-config.ts';
import { type ApiFailure, fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import {
  enclosingFolder,
  findMeant,
  KNOWN_FILES,
  MAX_NAMED,
  meantBy,
  renameAdvice,
  shown,
} from '../../code/bundle/misnamed.ts';
import type { BundleFiles } from '../../code/bundle/types.ts';
import { ancestorsOf } from '../../code/manifests/inputs.ts';
import { Project } from '../../code/plans/project.ts';
import { type Remark, remarksOf, withLines } from '../../code/plans/remark.ts';
import { serverWarnings } from '../../code/plans/server-warnings.ts';
import { brokenLinks } from '../../code/runtimes/static/broken-links.ts';
import { prefixOf } from '../../code/runtimes/static/public-paths.ts';
import type { Inspection } from './inspect-bundle.ts';
import { startObstacles, unreadableScripts } from './start-scripts.ts';

interface Inspected extends Pick<Inspection, 'fields' | 'handler'> {
  readonly remarks: readonly Remark[];
  readonly pendingBuild?: { readonly config: FunctionConfig };
}

/** Each of these costs a search of all paths, and the bundle is untrusted. */
const MAX_EXAMINED = 32;
const PATHS_PER_TURN = 500;
const PROFILES = '.profile.d/';
const RELEASE = /(?:^|\s)release[ \t]{0,8}:/;

/** What the deployment runs. All of it is unknown if the inspection has failed. */
interface Use {
  readonly entry: string;
  readonly site: string | undefined;
  readonly serve: string | undefined;
  readonly commands: readonly string[];
  readonly hasRelease: boolean;
}

function useOf({ fields, handler, pendingBuild }: Inspected): Use {
  const {
    build,
    release,
    serve = handler?.command,
    processes = {},
  } = pendingBuild?.config ?? configOf(fields);
  return {
    entry: fields.entry ?? '',
    site: handler?.site?.directory,
    serve,
    commands: [serve, build, release, ...Object.values(processes)].flatMap((command) => command ?? []),
    hasRelease: release !== undefined,
  };
}

const notRead = (path: string, text: string, isProcfile: boolean, use: Use | null): string =>
  `${shown(path)} is not read${isProcfile && !use?.hasRelease && RELEASE.test(text) ? ', so its release command is not run' : ''}`;

async function misnamedFiles(project: Project, use: Use | null): Promise<string[]> {
  const { files } = project;
  const site = use?.site === undefined ? undefined : prefixOf(use.site);
  const above = ancestorsOf(use?.entry ?? '').map(prefixOf);
  const directories = new Set(['', PROFILES, site, ...above]);
  const suspects: (readonly [directory: string, path: string])[] = [];
  for (const [at, path] of files.paths.entries()) {
    if ((at + 1) % PATHS_PER_TURN === 0) await nextTurn();
    const directory = path.slice(0, path.lastIndexOf('/') + 1);
    if (directories.has(directory) && meantBy(path.slice(directory.length)).length > 0)
      suspects.push([directory, path]);
  }
  const mentions = `${use?.commands.join(' ')} ${await project.text('pyproject.toml')}`;
  const words = new Set(mentions.split(/[^\w.-]+/));
  const lines: string[] = [];
  for (const [directory, path] of suspects.slice(0, MAX_EXAMINED)) {
    const meant = await findMeant(files, directory, path);
    if (meant === undefined || words.has(path.slice(directory.length))) continue;
    const { name, role, text } = meant;
    const isMissed = {
      top: directory === '',
      upwards: site === undefined,
      detection: use === null || directory === PROFILES || (directory === site && name === 'index.html'),
      cli: false,
    }[role];
    if (isMissed) lines.push(`${notRead(path, text, name === PROCFILE, use)}: ${renameAdvice(path, name)}`);
  }
  return lines.slice(0, MAX_NAMED);
}

/** A handler finds its dependencies in any folder, and so misses only the files that must be at the top. */
async function enclosedFiles(project: Project, use: Use | null): Promise<string[]> {
  const folder = enclosingFolder(project.files.paths);
  if (folder === '') return [];
  if (use?.site !== undefined) {
    const page = `${folder}index.html`;
    return folder !== prefixOf(use.site) && project.has(page)
      ? [`${shown(page)} is not read as the top page: use --static ${shown(folder)}`]
      : [];
  }
  const known = KNOWN_FILES.find(
    ({ name, role }) => (role === 'top' || (use === null && role !== 'cli')) && project.has(folder + name),
  );
  if (known === undefined) return [];
  const path = folder + known.name;
  const subject = notRead(path, await project.text(path), known.name === PROCFILE, use);
  return [`${subject}: deploy ${shown(folder)} itself, or pack its contents without the enclosing folder`];
}

/**
 * Adds those files to the remarks of an inspection, or else to its error.
 * @param options only new code is examined, and of the result of a build only a site
 */
export async function withOverlooked<T extends Inspected>(
  { directory, files }: { readonly directory: string; readonly files: BundleFiles },
  { ignoresConfigFile, isBuilt }: { readonly ignoresConfigFile: boolean; readonly isBuilt?: boolean },
  inspected: Outcome<T, string | ApiFailure>,
): Promise<Outcome<T, string | ApiFailure>> {
  const use = inspected.ok ? useOf(inspected.value) : null;
  if (ignoresConfigFile && !(isBuilt && use?.site !== undefined)) return inspected;
  const project = new Project(files);
  const isUndetected = !inspected.ok && typeof inspected.error !== 'string';
  const lines = ignoresConfigFile
    ? []
    : [
        ...(await misnamedFiles(project, use)),
        ...(inspected.ok || isUndetected ? await enclosedFiles(project, use) : []),
        ...(use === null ? [] : await unreadableScripts(project, use.commands)),
      ];
  if (!inspected.ok) {
    const { error } = inspected;
    return fail(
      typeof error === 'string'
        ? withLines(error, lines)
        : { ...error, message: withLines(error.message, lines) },
    );
  }
  const { remarks, fields, pendingBuild } = inspected.value;
  const config = pendingBuild?.config ?? configOf(fields);
  // Another warning may already name the migrations.
  const release = config.release ?? remarks.find(({ code }) => code === 'release')?.text;
  const data =
    use?.serve === undefined
      ? []
      : await serverWarnings(project, { ...config, serve: use.serve, ...(release && { release }) });
  const obstacles = use?.serve === undefined ? [] : await startObstacles(directory, project, use.serve);
  const links = use?.site === undefined ? [] : await brokenLinks(directory, use.site, files);
  return succeed({
    ...inspected.value,
    remarks: [
      ...remarksOf(lines, 'cause'),
      ...remarksOf(obstacles, 'obstacle'),
      ...remarksOf(links),
      ...remarks,
      ...remarksOf(data),
    ],
  });
}
