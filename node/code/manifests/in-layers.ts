/**
 * Decides whether a function's layers satisfy its declared packages, so that it needs no build. Layers are searched
 * after installed packages, so a copy that does not match the declaration is installed over.
 */
import { basename, dirname, join } from 'node:path';
import satisfies from 'semver/functions/satisfies.js';
import { parseJson } from '../../../protocols/input/text.ts';
import { LAYERS_DIRECTORY } from '../../../protocols/schema/function.ts';
import { excludesVersion } from '../../base/lib/version-range.ts';
import type { BundleFiles } from '../bundle/types.ts';
import { type Table, tableAt } from './inputs.ts';
import { normalizeName } from './python/specifiers.ts';

const MAX_FILE_BYTES = 8 * 1024 ** 2;
const PYTHON_METADATA = /^python\/(?:lib\/python3[.\d]+\/site-packages\/)?[^/]+\.dist-info\/METADATA$/;
const NODE_MANIFEST = /^nodejs\/(?:node\d+\/)?node_modules\/((?:@[^/]+\/)?[^/]+)\/package\.json$/;
/** An entry of uv.lock, poetry.lock, pdm.lock or pylock.toml. */
const PYTHON_PIN = /^name = "([^"\n]+)"\r?\nversion = "([^"\n]+)"/gm;

/** Any other entry is a start script. It may run a package's programs, and only installed ones are on PATH. */
const isModule = (entry: string): boolean => /\.(?:py|[cm]?[jt]sx?)$/.test(entry);

const inLayers = ({ paths }: BundleFiles): string[] =>
  paths.flatMap((path) =>
    path.startsWith(`${LAYERS_DIRECTORY}/`) ? path.slice(LAYERS_DIRECTORY.length + 1) : [],
  );

const textAt = async (files: BundleFiles, path: string): Promise<string> =>
  Buffer.from((await files.read(path, MAX_FILE_BYTES)) ?? []).toString();

async function jsonAt(files: BundleFiles, path: string): Promise<Table> {
  const json = parseJson(await textAt(files, path));
  return tableAt(json.ok ? json.value.value : {});
}

/**
 * Returns a test for a requirement. Every copy in the layers must match, because the interpreter's version decides
 * which one is imported. A specifier of null asks only whether there is a copy.
 */
export async function pythonLayers(
  files: BundleFiles,
  entry: string,
  lockFile: string | undefined,
): Promise<(name: string, specifier: string | null) => boolean> {
  const paths = new Set(inLayers(files));
  const copies = [...paths]
    .filter((path) => PYTHON_METADATA.test(path))
    .map((path) => {
      const [name = '', version = ''] = basename(dirname(path), '.dist-info').split('-');
      const isFromUrl = paths.has(join(dirname(path), 'direct_url.json'));
      const hasPrograms = paths.has(join(dirname(path), 'entry_points.txt'));
      return { name: normalizeName(name), version, isFromUrl, hasPrograms };
    });
  const byName = Map.groupBy(copies, ({ name }) => name);
  const lock = lockFile === undefined || copies.length === 0 ? '' : await textAt(files, lockFile);
  const pins = Map.groupBy(lock.matchAll(PYTHON_PIN), ([, name = '']) => normalizeName(name));
  return (name, specifier) =>
    byName.get(name)?.every(({ version, isFromUrl, hasPrograms }) => {
      if (specifier === null) return true;
      if (hasPrograms && !isModule(entry)) return false;
      if (specifier.startsWith('@')) return isFromUrl;
      const isLocked = pins.get(name)?.some(([, , pinned]) => pinned === version) ?? true;
      // A pre-release is compared by its release, and an exact requirement by its text.
      const exact = /^===?\s*([^\s,*]*[a-z][^\s,*]*)$/i.exec(specifier)?.[1];
      const matches = exact
        ? [version, version.split('+')[0]].includes(exact)
        : !excludesVersion(specifier, /^[\d.]*\d/.exec(version)?.[0] ?? version);
      return isLocked && matches;
    }) ?? false;
}

/**
 * Returns a test for a dependency in the package.json of `directory`.
 * @param root the directory of the lock file
 */
export async function nodeLayers(
  files: BundleFiles,
  entry: string,
  root: string,
): Promise<(name: string, spec: string, directory: string) => Promise<boolean>> {
  const manifests = inLayers(files).filter((path) => NODE_MANIFEST.test(path));
  if (manifests.length === 0) return async () => false;
  const byName = Map.groupBy(manifests, (path) => NODE_MANIFEST.exec(path)?.[1]);
  const lock = await jsonAt(files, join(root, 'package-lock.json'));
  const declared = tableAt(await jsonAt(files, `${LAYERS_DIRECTORY}/nodejs/package.json`), 'dependencies');
  return async (name, spec, directory) => {
    const copies = byName.get(name);
    if (copies === undefined) return false;
    // A path out of the bundle is the usual way to name a layer's package for local tools.
    const local = /^(?:file:|link:|(?=\.))(.*)/.exec(spec)?.[1];
    if (local !== undefined) return join(directory, local).startsWith('../');
    const locked = tableAt(lock, 'packages', `node_modules/${name}`).version;
    for (const path of copies) {
      const { version, bin } = await jsonAt(files, join(LAYERS_DIRECTORY, path));
      if (bin !== undefined && !isModule(entry)) return false;
      // A URL or a tag has no version to compare, but the layer may have been installed from the same one.
      const isSame = /^[a-z]/i.test(spec) && declared[name] === spec;
      const matches = isSame || ['', '*'].includes(spec) || satisfies(String(version), spec);
      if (!matches || (locked ?? version) !== version) return false;
    }
    return true;
  };
}
