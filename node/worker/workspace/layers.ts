/** Gives a server or an image a throwaway writable layer. It is in the run directory, so it counts as disk use. */

import { chmod, readdir, stat } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { wantsLayer } from '../../../protocols/schema/function.ts';
import type { BundleSource } from '../../code/bundle/types.ts';
import { layersOf } from '../isolation/layer-view.ts';
import type { LaunchSpec } from '../process/launch.ts';
import { exempt } from './directories.ts';
import { addEntries } from './entries.ts';
import { PREPARED, type StepFactory, type WorkspaceServices } from './step.ts';

/** The entries of an unused layer: its directory, four inside it, and overlayfs's own. */
const ENTRIES_PER_LAYER = 10;

export const isLayered = (run: LaunchSpec, { isolator }: Pick<WorkspaceServices, 'isolator'>): boolean =>
  // A volume needs the layer for its mount point.
  (wantsLayer(run.process) || run.process.volumes !== undefined) &&
  run.job.kind !== 'build' &&
  isolator.lacks.writableLayer === undefined;

export const layersStep: StepFactory = (run, services) => {
  const { directory } = run;
  if (!isLayered(run, services)) return null;
  return {
    async prepare(plan) {
      plan.access.layers = join(directory, 'layers');
      const layers = layersOf(plan.access);
      const paths = [plan.access.layers, ...layers.map((each) => each.directory)];
      await addEntries(
        paths.map((path) => [relative(directory, path), null]),
        plan,
        run,
      );
      exempt(plan, 1 + ENTRIES_PER_LAYER * layers.length);
      return PREPARED;
    },
  };
};

/** Returns a variant of a bundle whose owner may write its files. Only a root daemon unpacks them that way. */
export function withWritableFiles(source: BundleSource): BundleSource {
  if (process.geteuid?.() === 0) return source;
  async function apply(root: string): Promise<void> {
    for (const entry of await readdir(root, { recursive: true, withFileTypes: true })) {
      const path = join(entry.parentPath, entry.name);
      if (entry.isFile()) await chmod(path, (await stat(path)).mode | 0o200);
    }
    await source.variant?.apply(root);
  }
  return { ...source, variant: { key: `writable\0${source.variant?.key ?? ''}`, apply } };
}
