/** Detects dependencies in a bundle that is held in memory. */
import type { BundleFiles } from '../../../../../node/code/bundle/types.ts';
import { detectDependencies } from '../../../../../node/code/environments/detect.ts';
import type { FileContents } from '../../../../support/builders/directories.ts';

export const bundleOf = (contents: FileContents): BundleFiles => ({
  paths: Object.keys(contents),
  async read(path, maxBytes, offset = 0) {
    const content = contents[path];
    return content === undefined ? null : Buffer.from(content).subarray(offset, offset + maxBytes);
  },
});

/** Detects the dependencies in `contents`. Rejects with the reason if the bundle is refused. */
export async function detect(
  contents: FileContents,
  entry = 'package.json' in contents ? 'src/app.js' : 'src/app.py',
) {
  const runtime = entry.endsWith('.py') ? 'python' : 'node';
  const found = await detectDependencies(bundleOf(contents), { runtime, entry });
  if (!found.ok) throw new Error(found.error);
  return found.value;
}
