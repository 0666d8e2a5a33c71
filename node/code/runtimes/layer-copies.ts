/**
 * Decides which files of a function's layers also appear in its code. Release 0.2.0 copied their packages there, so
 * code may open them by relative path.
 *
 * - `all` reproduces that layout, in which a layer hides the function's dependencies.
 * - `data` has only Python layers' own data files. It adds no module, so imports keep Lambda's order.
 */
import { LAYERS_DIRECTORY, type LayerCopies } from '../../../protocols/schema/function.ts';
import type { BundleFiles } from '../bundle/types.ts';

const PYTHON = [/^python\/lib\/python3[^/]*\/site-packages\/(.+)/, /^python\/(?!lib\/python3)(.+)/];
const NODE = [/^nodejs\/node\d+\/(node_modules\/.+)/, /^nodejs\/(?!node\d+\/)(.+)/];
const MANIFEST = /^(?:requirements\.txt|pyproject\.toml|setup\.cfg|(?:fsched|package|tsconfig)\.json)$/;
const MODULE = /\.(?:pyc?|pth|so[.\d]*)$/;
const RECORD = /^[^/]+\.dist-info\/RECORD$/;
/** The limit for all RECORD files together. The data of further distributions is copied. */
const MAX_RECORD_BYTES = 8 * 1024 ** 2;

/** The top-level entry that a path belongs to, without the version of a distribution's metadata. */
export const packageOf = (path: string): string =>
  path
    .split('/', path.startsWith('node_modules/') ? 2 : 1)
    .join('/')
    .replace(/-[^-]*\.dist-info$/, '.dist-info');

/** Returns the source of each copy by its path, both relative to the bundle. The code may have such a path already. */
export async function layerCopiesIn(files: BundleFiles, which: LayerCopies): Promise<Map<string, string>> {
  const sources = files.paths.filter((path) => path.startsWith(`${LAYERS_DIRECTORY}/`));
  const copies = new Map<string, string>();
  for (const pattern of which === 'all' ? [...PYTHON, ...NODE] : PYTHON)
    for (const source of sources) {
      const path = pattern.exec(source.slice(LAYERS_DIRECTORY.length + 1))?.[1];
      if (path !== undefined && !MANIFEST.test(path) && !copies.has(path)) copies.set(path, source);
    }
  if (which === 'all') return copies;
  const installed = new Set<string>();
  let remaining = MAX_RECORD_BYTES;
  for (const [, source] of [...copies].filter(([path]) => RECORD.test(path))) {
    const record = Buffer.from((await files.read(source, remaining)) ?? []);
    remaining -= record.length;
    for (const name of new Set(record.toString().match(/^[^/,\n]+/gm))) installed.add(packageOf(name));
  }
  // pip records the commands in bin/ by a path outside its target.
  if (installed.has('..')) installed.add('bin');
  return new Map([...copies].filter(([path]) => !MODULE.test(path) && !installed.has(packageOf(path))));
}
