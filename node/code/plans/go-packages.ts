/** The packages of a Go module, and the front ends without which its programs do not compile. */
import { basename, dirname, join } from 'node:path';
import { singleQuoted } from '../../base/lib/shell-quote.ts';
import { modulePath } from '../manifests/go-mod.ts';
import { type GoSource, parseGoSource } from '../manifests/go-source.ts';
import type { Choice } from './finding.ts';
import { frontEnds } from './front-ends.ts';
import { isNewYarn } from './node-install.ts';
import type { Project } from './project.ts';

const MAX_PATTERNS = 64;
/** Imports and directives are near the start of a file. */
const HEAD_BYTES = 16 * 1024;
const OUTPUT = /(?:^|\/)(?:dist|build)$/;
const LEFT_OUT = /^[_.]|_(?:windows|darwin|android|ios|js|wasm|[a-z]{3,4}bsd)[_.]/;

/** Reads those of the files that are compiled whatever the build tags are. */
async function compiled(project: Project, paths: readonly string[]): Promise<GoSource[]> {
  const files: GoSource[] = [];
  for (const path of paths.filter((each) => !LEFT_OUT.test(basename(each))))
    files.push(parseGoSource(await project.text(path, HEAD_BYTES)));
  return files.filter(({ isConstrained }) => !isConstrained);
}

/** Whether a directory's files form a library. A `func main` among them then belongs to a generator or a template. */
export const isLibrary = async (project: Project, paths: readonly string[]): Promise<boolean> =>
  (await compiled(project, paths)).some(({ packageName }) => !['', 'main'].includes(packageName));

/** A `func main` in another package is part of a template. */
export const isProgram = (text: string): boolean =>
  /^func main\(/m.test(text) &&
  !/^\/\/go:build ignore/m.test(text) &&
  ['', 'main'].includes(parseGoSource(text.slice(0, HEAD_BYTES)).packageName);

/**
 * Returns Go's name for a program if a variable begins with it, because some programs take the prefix of their
 * variables from their own name. Otherwise the result is null, because deployments may rely on the name `server`.
 */
export function programName(project: Project, manifest: string, directory: string): string | null {
  const name = basename(join(modulePath(manifest), directory).replace(/\/v\d+$/, ''));
  const isPrefix = (word: string): boolean =>
    Object.keys(project.variables).some((each) =>
      each.startsWith(`${word.toUpperCase().replaceAll('-', '_')}_`),
    );
  const isFree = !project.has(`bin/${name}`) && !project.hasDirectory(`bin/${name}`);
  return isPrefix(name) && !isPrefix('server') && isFree ? name : null;
}

/** The paths that the program in `main` and its imports embed, each up to the first name with a wildcard. */
async function embeddedBy(project: Project, sources: readonly string[], main: string): Promise<string[]> {
  const prefix = `${modulePath(await project.text('go.mod'))}/`;
  const packages = Map.groupBy(sources, dirname);
  const reached = new Set([main]);
  const paths: string[] = [];
  for (const directory of reached)
    for (const { imports, embeds } of await compiled(project, packages.get(directory) ?? [])) {
      for (const path of imports)
        if (`${path}/`.startsWith(prefix)) reached.add(path.slice(prefix.length) || '.');
      for (const pattern of embeds.slice(0, MAX_PATTERNS - paths.length)) {
        const at = pattern.search(/[*?[\\]/);
        paths.push(join(directory, at < 0 ? pattern : dirname(pattern.slice(0, at + 1))));
      }
    }
  return paths;
}

/**
 * The builds of the front ends whose results the program embeds, and that do not exist yet. An output directory
 * without scripts holds a placeholder. The program then compiles anyway, so that build may fail.
 */
export async function embeddedBuilds(
  project: Project,
  sources: readonly string[],
  main: string,
): Promise<Choice[]> {
  // The scripts of a top-level package.json may make these files.
  const all = project.has('package.json') ? [] : await frontEnds(project);
  // Deploy commands rely on the Dockerfile being built after such a project has failed to compile.
  const candidates = all.filter(({ tools }) => !isNewYarn(tools));
  if (candidates.length === 0) return [];
  const embedded = await embeddedBy(project, sources, main);
  const isPlaceholder = (path: string): boolean =>
    OUTPUT.test(path) &&
    !project.paths.some((each) => each.startsWith(`${path}/`) && /\.m?js(?:\.\w+)?$/.test(each));
  const missing = embedded.filter((path) => !project.has(path) && !project.hasDirectory(path));
  const builds: Choice[] = [];
  for (const { directory, buildOf } of candidates)
    for (const path of [...missing, ...embedded.filter(isPlaceholder)]) {
      const build = await buildOf(path);
      if (build === undefined) continue;
      const warning = `warning: the front end in ${directory} was not built, so pages may be missing`;
      const optional = { ...build, command: `{ ${build.command} || echo ${singleQuoted(warning)}; }` };
      builds.push(missing.includes(path) ? build : optional);
      break;
    }
  return builds;
}
