/** The step of a deployment that decides which files of its Lambda layers a version also finds in its code. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { supports } from '../../../protocols/schema/features.ts';
import { LAYERS_DIRECTORY, type LayerCopies } from '../../../protocols/schema/function.ts';
import { type Answer, succeed } from '../../../protocols/schema/outcome.ts';
import { hasBehaviour, revisionOf } from '../../../protocols/schema/runtime-revision.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { openBundleFiles } from '../../code/bundle/files.ts';
import { layerCopiesIn } from '../../code/runtimes/layer-copies.ts';
import type { ClusterState } from '../cluster/feature-level.ts';
import { type CodeDependencies, readCode } from './deploy-code.ts';

export const ALL_COPIED =
  'below runtime revision 3, the packages of layers are also copied into the code, where they can hide its dependencies';

const hasLayers = (directory: string): boolean => existsSync(join(directory, LAYERS_DIRECTORY));

/** @param base the version that `task` starts from or replaces */
export async function withLayerCopies(
  task: Task,
  base: Task | undefined,
  deps: CodeDependencies & ClusterState,
): Promise<Answer<Task>> {
  if (task.deployment === undefined || task.deployment.image !== undefined) return succeed(task);
  if (!supports(deps.stateStore.featureLevel, 'runtimeFallbacks')) return succeed(task);
  const kept = base?.deployment?.revision === revisionOf(task) ? base : undefined;
  const copies =
    kept?.sha256 === task.sha256
      ? succeed(kept.deployment?.layerCopies)
      : await readCode(task, deps, async (directory) => succeed(await choose(directory, task, kept, deps)));
  if (!copies.ok) return copies;
  const { layerCopies: _inherited, ...deployment } = task.deployment;
  return succeed({
    ...task,
    deployment: { ...deployment, ...(copies.value && { layerCopies: copies.value }) },
  });
}

/** @param kept the earlier version, if it has the same runtime revision */
async function choose(
  directory: string,
  task: Task,
  kept: Task | undefined,
  deps: CodeDependencies,
): Promise<LayerCopies | undefined> {
  if (!hasLayers(directory)) return undefined;
  if (hasBehaviour(task, 'layerFallbacks'))
    return (await layerCopiesIn(await openBundleFiles(directory), 'data')).size > 0 ? 'data' : undefined;
  if (hasBehaviour(task, 'separateLayers')) return undefined;
  if (kept === undefined || (kept.deployment?.layerCopies ?? kept.deployment?.image) !== undefined)
    return 'all';
  // Release 0.3.0 kept the layers separate at every revision, and a function that it deployed stays that way.
  const wasSeparate = await readCode(kept, deps, async (earlier) => succeed(hasLayers(earlier)));
  return wasSeparate.ok && wasSeparate.value ? undefined : 'all';
}
