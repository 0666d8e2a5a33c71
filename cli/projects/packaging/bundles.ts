/** Turns the code of a planned function into a file to upload. */
import { existsSync, mkdirSync, readdirSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { orNull } from '../../../node/base/lib/or-null.ts';
import { ArchiveError } from '../../../node/code/bundle/member.ts';
import { packDirectory, uploadRules } from '../../../node/code/bundle/pack.ts';
import { looksPrivate } from '../../../node/code/bundle/private-files.ts';
import { writeTar } from '../../../node/code/bundle/write-tar.ts';
import { checkEnclosingWorkspace } from '../../../node/code/environments/enclosing-workspace.ts';
import { parseJson } from '../../../protocols/input/text.ts';
import { LAYERS_DIRECTORY } from '../../../protocols/schema/function.ts';
import { CONFIG_FILE } from '../../../protocols/schema/function-config.ts';
import { filterArchive } from '../../deploy/source-archive.ts';
import { ProjectError } from '../reading/document.ts';
import { MANIFEST, namedBy, selectedBy } from '../reading/patterns.ts';
import type { Code, PlannedFunction, Recipe } from '../reading/plan.ts';
import { projectTree } from '../reading/project-tree.ts';
import type { Finding } from '../reading/reading.ts';
import { SAM_CONFIG_FILES } from '../sam/samconfig.ts';
import {
  buildCommand,
  buildScript,
  FUNCTION_SOURCES,
  layerSources,
  needsScript,
  SCRIPT_FILE,
  type Steps,
} from './build-script.ts';
import { buildOf, inspectLayer, keepModuleFormat, stageLayer } from './layers.ts';
import { copyOutsideFiles, reachesOutside } from './outside-files.ts';
import { copyInto, type Excludes, unpack, writeGenerated } from './staging.ts';

export interface ProjectFiles {
  /** The real path of the project file's directory. */
  readonly root: string;
  readonly file: string;
}

const TOOL_FILES = ['.aws-sam', '.serverless', ...SAM_CONFIG_FILES];

export interface BundleOptions {
  /** The function's `build` setting. */
  readonly build?: string | undefined;
  readonly warn?: (warning: string) => void;
}

type Uploaded = Exclude<Code, { type: 'registry' }>;

/**
 * Checks that the code exists, and returns findings for the parts that cannot be deployed.
 * @throws ProjectError
 */
export async function inspectCode(planned: PlannedFunction, root: string): Promise<readonly Finding[]> {
  const { name, code } = planned;
  const path = code.type === 'path' && code.recipe === undefined ? code.path : imageArchiveOf(planned);
  if (path !== undefined && !existsSync(resolve(root, path)))
    throw new ProjectError(`${name}: there is no ${path}; ${adviceFor(resolve(root, path))}`);
  const findings = [];
  for (const layer of code.layers) findings.push(...(await inspectLayer(layer, root)));
  return findings;
}

/** The image archive that a template or a `--param` names in place of a registry's image. */
export const imageArchiveOf = ({ code, config: { image = '' } }: PlannedFunction): string | undefined =>
  code.type === 'registry' && /^\.{0,2}\//.test(image) ? image : undefined;

/** A project that was written on macOS or Windows can spell a name in another case than its file has. */
function adviceFor(missing: string): string {
  const isSame = (name: string): boolean => name.toLowerCase() === basename(missing).toLowerCase();
  const found = orNull(() => readdirSync(dirname(missing)))?.find(isSame);
  return found === undefined || found === basename(missing)
    ? 'build it first, or correct the path'
    : `names are case-sensitive here, so write ${found}`;
}

/** Returns the `build` setting for the file that `bundleCode` makes. */
export function buildSettingOf(
  code: Code,
  { root }: ProjectFiles,
  options: BundleOptions,
): string | undefined {
  const steps = stepsOf(code, root, options);
  return needsScript(steps) ? buildCommand(steps) : options.build;
}

function stepsOf(code: Code, root: string, { build }: BundleOptions): Steps {
  const layers = code.layers.map((layer) => buildOf(layer, root).recipe);
  if (code.type !== 'path') return { layers, recipe: undefined, own: build };
  if (code.recipe !== undefined) return { layers, recipe: code.recipe, own: undefined };
  const settings = parseJson(projectTree(root).text(join(code.path, CONFIG_FILE)) ?? '{}');
  const written = settings.ok ? Object(settings.value.value).build : undefined;
  return { layers, recipe: undefined, own: build ?? (typeof written === 'string' ? written : undefined) };
}

/**
 * Prepares the file to upload for `code`. `scratch` must not be shared with other code.
 * @throws ProjectError
 */
export async function bundleCode(
  code: Uploaded,
  project: ProjectFiles,
  scratch: string,
  options: BundleOptions = {},
): Promise<string> {
  const { root } = project;
  const staged = join(scratch, 'code');
  const archive = join(scratch, 'code.tar.gz');
  const steps = stepsOf(code, root, options);
  const isBuilt = needsScript(steps);
  const filtered = async (source: string): Promise<string> => {
    const { file, warnings } = await filterArchive(source, join(scratch, 'filtered'));
    for (const warning of warnings) options.warn?.(warning);
    return file;
  };
  mkdirSync(scratch, { recursive: true });
  if (
    code.type === 'path' &&
    code.layers.length === 0 &&
    !isBuilt &&
    !code.generated &&
    !reachesOutside(code.patterns)
  ) {
    const source = realpathSync(resolve(root, code.path));
    if (!statSync(source).isDirectory()) return filtered(source);
    checkWorkspace(source);
    const { excludes, isWanted } = selectionOf(source, code, project);
    const packed = await packDirectory(source, archive, undefined, excludes, isWanted);
    if (!packed.ok) throw new ProjectError(packed.error);
    return archive;
  }
  // Sources below the top of the bundle keep the build from installing the function's packages in its own way.
  const isHidden = isBuilt && steps.own === undefined;
  const sources = isHidden ? join(staged, FUNCTION_SOURCES) : staged;
  await stageCode(code, steps.recipe, project, sources, filtered);
  if (isHidden && code.type === 'path') {
    const settings = projectTree(root).text(join(code.path, CONFIG_FILE));
    if (settings !== null) writeGenerated(join(staged, CONFIG_FILE), settings);
  }
  for (const [index, layer] of code.layers.entries()) {
    const target = join(staged, isBuilt ? layerSources(index) : LAYERS_DIRECTORY);
    await stageLayer(layer, buildOf(layer, root), {
      root,
      target,
      scratch: join(scratch, `layer-${index}`),
    });
  }
  if (steps.layers.length > 0) keepModuleFormat(sources, join(staged, LAYERS_DIRECTORY));
  if (isBuilt) writeGenerated(join(staged, SCRIPT_FILE), buildScript(steps));
  try {
    await writeTar(staged, archive, { gzipLevel: 3 });
  } catch (error) {
    if (!(error instanceof ArchiveError)) throw error;
    throw new ProjectError(`cannot pack ${code.type === 'path' ? code.path : code.file}: ${error.message}`);
  }
  return archive;
}

/** Puts the function's files, or the sources of its recipe, into `target`, which does not exist yet. */
async function stageCode(
  code: Uploaded,
  recipe: Recipe | undefined,
  project: ProjectFiles,
  target: string,
  filtered: (file: string) => Promise<string>,
): Promise<void> {
  if (code.type === 'inline') return writeGenerated(join(target, code.file), code.text);
  const source = realpathSync(resolve(project.root, recipe?.root ?? code.path));
  if (!statSync(source).isDirectory()) return await unpack(await filtered(source), target);
  if (recipe === undefined) checkWorkspace(source);
  const { excludes, isWanted } = selectionOf(source, recipe ?? code, project);
  const isIgnored = uploadRules(source, isWanted);
  copyInto(source, target, { excludes: (...entry) => excludes(...entry) || isIgnored(...entry) });
  // serverless-python-requirements keeps only the files of a function's `module`.
  if (source === project.root) copyOutsideFiles(source, code.patterns, target);
  for (const [path, text] of Object.entries(code.generated ?? {})) writeGenerated(join(target, path), text);
}

function checkWorkspace(source: string): void {
  const enclosing = checkEnclosingWorkspace(source);
  if (!enclosing.ok) throw new ProjectError(enclosing.error);
}

/**
 * Returns the filters for a bundle. The project file is excluded, so that editing one function's settings does not
 * change every function's bundle. A pattern can include it, and can name a file that is left out by default, such as .env.
 */
function selectionOf(
  source: string,
  { patterns, privatePatterns = [] }: Pick<Extract<Code, { type: 'path' }>, 'patterns' | 'privatePatterns'>,
  { root, file }: ProjectFiles,
) {
  const projectFiles = new Set([file, ...TOOL_FILES].map((name) => relative(source, join(root, name))));
  const selects = selectedBy(patterns);
  const selectsPrivate = selectedBy(privatePatterns);
  const isNamed = namedBy(patterns);
  const inProject = (path: string): string => join(relative(root, source), path);
  const isWanted = (path: string): boolean => isNamed(inProject(path));
  const excludes: Excludes = (path, isDirectory) =>
    (projectFiles.has(path) && (isDirectory || !selects(inProject(path)))) ||
    basename(path) === '__pycache__' ||
    (!MANIFEST.test(path) &&
      (selects(inProject(path), isDirectory) === false ||
        (selectsPrivate(inProject(path)) === false && looksPrivate(source, path))));
  return { excludes, isWanted };
}
