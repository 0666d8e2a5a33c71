/** The directories of a function's layers that its runtime searches, as on Lambda. Pure. */
import { delimiter, join } from 'node:path';
import type { Runtime } from '../../../protocols/schema/function.ts';
import type { Installation, Layers } from './types.ts';

interface Layout {
  /** The directory whose subdirectories are each for one interpreter version. */
  readonly parent: string;
  readonly name: RegExp;
  nameFor(version: string): string;
  /** The directory of packages inside such a subdirectory. */
  readonly packages: string;
  /** The directory for all interpreter versions. */
  readonly common: string;
}

const LAYOUTS: Readonly<Partial<Record<Runtime, Layout>>> = {
  python: {
    parent: 'python/lib',
    name: /^python3\.\d+$/,
    nameFor: (version) => `python${version.split('.', 2).join('.')}`,
    packages: 'site-packages',
    common: 'python',
  },
  node: {
    parent: 'nodejs',
    name: /^node\d+$/,
    nameFor: (version) => `node${Number.parseInt(version, 10)}`,
    packages: 'node_modules',
    common: 'nodejs/node_modules',
  },
};

/**
 * Returns the directories of packages, in search order and relative to the layers. Those for other interpreter versions
 * come last: Lambda does not search them, but `--runtime` may have replaced the version that a layer was made for.
 * @param list returns the names in a directory of the layers
 */
export function packageDirectories(
  { runtime, version }: Pick<Installation, 'runtime' | 'version'>,
  list: (directory: string) => readonly string[],
): string[] {
  const layout = LAYOUTS[runtime];
  if (layout === undefined) return [];
  const { own = [], others = [] } = Object.groupBy(
    list(layout.parent).filter((name) => layout.name.test(name)),
    (name) => (name === layout.nameFor(version) ? 'own' : 'others'),
  );
  others.sort((a, b) => b.localeCompare(a, 'en', { numeric: true }));
  const inside = (name: string): string => join(layout.parent, name, layout.packages);
  return [...own.map(inside), layout.common, ...others.map(inside)];
}

/** Adds the layers' programs and shared libraries after those of the function. */
export function withLayerPaths(
  variables: Readonly<Record<string, string>>,
  layers: Layers | undefined,
): Readonly<Record<string, string>> {
  if (layers === undefined) return variables;
  const append = (name: string, directory: string): string =>
    [variables[name] || [], join(layers.directory, directory)].flat().join(delimiter);
  return { ...variables, PATH: append('PATH', 'bin'), LD_LIBRARY_PATH: append('LD_LIBRARY_PATH', 'lib') };
}
