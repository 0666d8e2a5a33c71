/** Puts files of a function's layers into its unpacked code. They are hard links, so they take no space. */
import { chmod, link, lstat, mkdir, readdir, realpath } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { LayerCopies } from '../../../protocols/schema/function.ts';
import { openBundleFiles } from '../../code/bundle/files.ts';
import type { BundleSource } from '../../code/bundle/types.ts';
import { layerCopiesIn, packageOf } from '../../code/runtimes/layer-copies.ts';
import { ancestorsOf } from './directories.ts';

const find = (path: string) => lstat(path).catch(() => null);

/**
 * Returns a variant of the code with the copies. The function's own files stay.
 * @param environment the directory of the dependencies that no copy may hide
 */
export function withLayerCopies(code: BundleSource, which: LayerCopies, environment?: string): BundleSource {
  async function apply(root: string): Promise<void> {
    const installed = new Set(environment === undefined ? [] : await packagesIn(environment));
    const copies = [...(await layerCopiesIn(await openBundleFiles(root), which))].filter(
      ([path]) => !installed.has(packageOf(path)),
    );
    // Only real directories get entries, so nothing is written through a link.
    const directories = new Set(['.']);
    for (const path of ancestorsOf(copies.map(([each]) => each))) {
      if (!directories.has(dirname(path))) continue;
      const existing = await find(join(root, path));
      if (existing === null) await mkdir(join(root, path)).then(() => chmod(join(root, path), 0o755));
      if (existing === null || existing.isDirectory()) directories.add(path);
    }
    for (const [path, source] of copies)
      if (directories.has(dirname(path)) && (await find(join(root, path))) === null)
        await link(await realpath(join(root, source)), join(root, path));
    await code.variant?.apply(root);
  }
  return { ...code, variant: { key: ['layers', which, environment, code.variant?.key].join('\0'), apply } };
}

async function packagesIn(environment: string): Promise<string[]> {
  const list = (path: string): Promise<string[]> => readdir(join(environment, path)).catch(() => []);
  const ofNode = (await list('node_modules')).map((name) => `node_modules/${name}`);
  return [...(await list('site-packages')), ...ofNode].map(packageOf);
}
