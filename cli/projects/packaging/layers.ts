/** Prepares a function's layers for the directory of its bundle that nodes show at /opt. */
import { existsSync, statSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { readEntries } from '../../../node/code/bundle/entries.ts';
import { archiveFaultOf, BUNDLE_LIMITS, formatOf } from '../../../node/code/bundle/member.ts';
import { uploadRules } from '../../../node/code/bundle/pack.ts';
import { ProjectError } from '../reading/document.ts';
import { namedBy, selectedBy } from '../reading/patterns.ts';
import type { Layer } from '../reading/plan.ts';
import { projectTree } from '../reading/project-tree.ts';
import type { Finding } from '../reading/reading.ts';
import { type LayerBuild, layerBuildOf } from './layer-builds.ts';
import { copyInto, type Excludes, unpack, writeGenerated } from './staging.ts';

const TOOL_DIRECTORIES = ['__pycache__', '.aws-sam', '.serverless'];

/** Checks that a layer exists, and reports its parts that do not run. @throws ProjectError */
export async function inspectLayer(layer: Layer, root: string): Promise<Finding[]> {
  const { path, origin } = layer;
  const stats = statSync(resolve(root, path), { throwIfNoEntry: false });
  if (stats === undefined)
    throw new ProjectError(`${origin}: there is no ${path}; build it first, or correct the path`);
  if (!stats.isDirectory() && formatOf(asArchive(path)) === null)
    throw new ProjectError(`${origin}: ${path} is neither a directory nor a zip or tar archive`);
  const { skipped } = buildOf(layer, root);
  if (skipped !== undefined)
    return [
      {
        path: `${origin}.Metadata.BuildMethod`,
        effect: `${skipped} is not run for a layer, so ContentUri must hold its result; extensions are not started`,
      },
    ];
  const source = resolve(root, path);
  const hasExtensions = stats.isDirectory()
    ? existsSync(join(source, 'extensions'))
    : await hasExtensionsIn(source, layer);
  return hasExtensions ? [{ path: `${origin} (/opt/extensions)`, effect: 'extensions are not started' }] : [];
}

async function hasExtensionsIn(archive: string, { origin }: Layer): Promise<boolean> {
  try {
    for await (const entry of readEntries(archive, 'zip', BUNDLE_LIMITS)) {
      if (entry.path === 'extensions') return true;
      if (entry.kind === 'file') for await (const _ of entry.content);
    }
    return false;
  } catch (error) {
    const fault = archiveFaultOf(error);
    throw fault === null ? error : new ProjectError(`${origin}: ${fault}`);
  }
}

/** Lambda unpacks a layer that is a jar like any other zip. */
const asArchive = (path: string): string => basename(path).replace(/\.jar$/i, '.zip');

export const buildOf = (layer: Layer, root: string): LayerBuild => layerBuildOf(layer, projectTree(root));

/**
 * Merges a layer into `target`, where it replaces the files of earlier layers. A layer with a recipe gives its sources.
 * @param scratch a path that does not exist yet
 */
export async function stageLayer(
  layer: Layer,
  { path, subdirectory, recipe }: LayerBuild,
  { root, target, scratch }: Readonly<Record<'root' | 'target' | 'scratch', string>>,
): Promise<void> {
  const directory = recipe?.root ?? path;
  const source = resolve(root, directory);
  const kept = selectedBy(recipe?.patterns ?? []);
  if (statSync(source).isDirectory())
    return copyInto(source, join(target, subdirectory), {
      mountedAt: join('/opt', subdirectory),
      excludes: exclusionsOf(
        source,
        layer.patterns ?? [],
        (each) => kept(join(directory, each), true) === false,
      ),
    });
  await unpack(source, scratch, asArchive(source));
  // A jar is not source code, and stays whole.
  copyInto(scratch, target, formatOf(source) === null ? {} : { excludes: layerRules(scratch) });
}

/** On a node without /opt, the package.json of the code would otherwise turn the layers' files into ES modules. */
export function keepModuleFormat(code: string, layers: string): void {
  const manifest = join(layers, 'package.json');
  if (/"type"\s*:\s*"module"/.test(projectTree(code).text('package.json') ?? '') && !existsSync(manifest))
    writeGenerated(manifest, '{}\n');
}

function exclusionsOf(
  source: string,
  patterns: readonly string[],
  isOutput: (path: string) => boolean,
): Excludes {
  const selects = selectedBy(patterns);
  const isIgnored = layerRules(source, namedBy(patterns));
  return (path, isDirectory) =>
    TOOL_DIRECTORIES.includes(basename(path)) ||
    (isDirectory && isOutput(path)) ||
    selects(path, isDirectory) === false ||
    isIgnored(path, isDirectory);
}

function layerRules(source: string, isWanted?: (file: string) => boolean): Excludes {
  const isIgnored = uploadRules(source, isWanted);
  // A layer is often made with `python -m venv python`.
  return (path, isDirectory) => path !== 'python' && isIgnored(path, isDirectory);
}
