/** The step of a deployment that decides which files of its Lambda layers a version also finds in its code. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { LAYERS_DIRECTORY, type LayerCopies } from '../../../protocols/schema/function.ts';
import { type Answer, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { LATEST_REVISION, revisionOf } from '../../../protocols/schema/runtime-revision.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { openBundleFiles } from '../../code/bundle/files.ts';
import { layerCopiesIn } from '../../code/runtimes/layer-copies.ts';
import { type CodeDependencies, readCode } from './deploy-code.ts';

/** @param base the version that `task` starts from or replaces */
export async function withLayerCopies(
  task: Task,
  base: Task | undefined,
  deps: CodeDependencies,
): Promise<Answer<Task>> {
  if (task.deployment === undefined || task.deployment.image !== undefined) return succeed(task);
  // Only an update or a rollback can have an earlier revision.
  const isKept =
    revisionOf(task) < LATEST_REVISION ||
    (base?.sha256 === task.sha256 && revisionOf(base) === LATEST_REVISION);
  const copies = isKept ? succeed(base?.deployment?.layerCopies) : await readCode(task, deps, choose);
  if (!copies.ok) return copies;
  const { layerCopies: _inherited, ...deployment } = task.deployment;
  return succeed({
    ...task,
    deployment: { ...deployment, ...(copies.value && { layerCopies: copies.value }) },
  });
}

async function choose(directory: string): Promise<Outcome<LayerCopies | undefined, never>> {
  if (!existsSync(join(directory, LAYERS_DIRECTORY))) return succeed(undefined);
  const copies = await layerCopiesIn(await openBundleFiles(directory), 'data');
  return succeed(copies.size > 0 ? 'data' : undefined);
}
