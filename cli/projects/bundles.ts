/** Turns the code of a planned function into a file to upload. */
import { cpSync, lstatSync, mkdirSync, realpathSync, statSync } from 'node:fs';
import { basename, join, relative, resolve } from 'node:path';
import { ignoreRules, packDirectory } from '../../node/bundle/pack.ts';
import { checkEnclosingWorkspace } from '../../node/environments/enclosing-workspace.ts';
import { ProjectError } from './document.ts';
import { addLayers, inspectLayer, writeGenerated } from './layers.ts';
import { MANIFEST, selectedBy } from './patterns.ts';
import type { Code, PlannedFunction } from './plan.ts';
import type { Finding } from './reading.ts';
import { SAM_CONFIG_FILES } from './sam/samconfig.ts';

export interface ProjectFiles {
  /** The real path of the project file's directory. */
  readonly root: string;
  readonly file: string;
}

const TOOL_FILES = ['.aws-sam', '.serverless', ...SAM_CONFIG_FILES];

/**
 * Checks that the code exists, and returns findings for the parts that cannot be deployed.
 * @throws ProjectError
 */
export function inspectCode({ name, code }: PlannedFunction, root: string): readonly Finding[] {
  if (code.type === 'path') {
    const stats = statSync(resolve(root, code.path), { throwIfNoEntry: false });
    if (stats === undefined)
      throw new ProjectError(`${name}: there is no ${code.path}; build it first, or correct the path`);
    if (!stats.isDirectory() && code.layers.length > 0)
      throw new ProjectError(`${name}: layers cannot be added to the archive ${code.path}; unpack it`);
  }
  return code.layers.map((layer) => inspectLayer(layer, root));
}

/**
 * Prepares the file to upload for `code`. `scratch` must not be shared with other code.
 * @throws ProjectError
 */
export async function bundleCode(
  code: Exclude<Code, { type: 'registry' }>,
  project: ProjectFiles,
  scratch: string,
): Promise<string> {
  const staged = join(scratch, 'code');
  const archive = join(scratch, 'code.tar.gz');
  mkdirSync(staged, { recursive: true });
  let isWanted = (_: string) => false;
  if (code.type === 'inline') writeGenerated(join(staged, code.file), code.text);
  else {
    const source = realpathSync(resolve(project.root, code.path));
    if (!statSync(source).isDirectory()) return source;
    const enclosing = checkEnclosingWorkspace(source);
    if (!enclosing.ok) throw new ProjectError(enclosing.error);
    const selection = selectionOf(source, code.patterns, project);
    const { excludes } = selection;
    isWanted = selection.isWanted;
    if (code.layers.length === 0) return await pack(source, archive, excludes, isWanted);
    const isIgnored = ignoreRules(source, isWanted);
    const filter = (path: string): boolean => {
      const entry = [relative(source, path), lstatSync(path).isDirectory()] as const;
      return path === source || !(excludes(...entry) || isIgnored(...entry));
    };
    cpSync(source, staged, { recursive: true, preserveTimestamps: true, verbatimSymlinks: true, filter });
  }
  addLayers(code.layers, project.root, staged);
  return await pack(staged, archive, undefined, isWanted);
}

type Excludes = (path: string, isDirectory: boolean) => boolean;

/**
 * Returns the filters for a bundle. The project file is excluded, so that editing one function's settings does not
 * change every function's bundle. A pattern can include it, and also a file that is left out by default, such as .env.
 */
function selectionOf(source: string, patterns: readonly string[], { root, file }: ProjectFiles) {
  const projectFiles = new Set([file, ...TOOL_FILES].map((name) => relative(source, join(root, name))));
  const selects = selectedBy(patterns);
  const inProject = (path: string): string => join(relative(root, source), path);
  const isWanted = (path: string): boolean => selects(inProject(path)) === true;
  const excludes: Excludes = (path, isDirectory) =>
    (projectFiles.has(path) && (isDirectory || !isWanted(path))) ||
    basename(path) === '__pycache__' ||
    (!MANIFEST.test(path) && selects(inProject(path), isDirectory) === false);
  return { excludes, isWanted };
}

async function pack(
  directory: string,
  archive: string,
  excludes?: Excludes,
  isWanted?: (file: string) => boolean,
): Promise<string> {
  const packed = await packDirectory(directory, archive, undefined, excludes, isWanted);
  if (!packed.ok) throw new ProjectError(packed.error);
  return archive;
}
