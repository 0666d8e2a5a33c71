/** Shows the bundle's LAYERS_DIRECTORY at /opt, and tells the runtime where the layers' packages are. */

import { lstatSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { LAYERS_DIRECTORY } from '../../../protocols/schema/function.ts';
import { orNull } from '../../base/lib/or-null.ts';
import { packageDirectories } from '../../code/runtimes/layers.ts';
import { PROGRAM_DIRECTORY } from '../../code/runtimes/programs.ts';
import { OPT, optMounts } from '../isolation/opt-view.ts';
import { usesBundle } from '../process/launch.ts';
import type { Workload } from '../workload.ts';
import { findInterpreter } from './runtime.ts';
import { type FunctionServices, PREPARED, type Step, type WorkspaceServices } from './step.ts';

/**
 * Node's `import` ignores NODE_PATH, and before 22.15 no module hook can add to it. It does search these directories,
 * because they are above the code.
 */
const ABOVE_CODE = ['/var/node_modules', '/node_modules'];

export interface LayerServices extends Pick<WorkspaceServices, 'logger'> {
  readonly isolator: Pick<WorkspaceServices['isolator'], 'nodePaths'>;
  readonly functions: () => Pick<FunctionServices, 'runtimes'>;
}

export const lambdaLayersStep = (run: Workload, services: LayerServices): Step | null => {
  if (!usesBundle(run) || run.job.kind === 'build') return null;
  return {
    async prepare(plan) {
      const code = plan.access.bundles?.code;
      const source = code && join(code, LAYERS_DIRECTORY);
      if (!source || !lstatSync(source, { throwIfNoEntry: false })?.isDirectory()) return PREPARED;
      const interpreter = findInterpreter(run, services);
      if (!interpreter.ok) return interpreter;
      const installed = interpreter.value?.installed;
      const needed = [PROGRAM_DIRECTORY, installed?.executable ?? [], installed?.readOnly ?? []].flat();
      const occupied = services.isolator.nodePaths(needed);
      const mounts = occupied && optMounts(source, occupied);
      if (occupied !== null && mounts === null)
        services.logger.warn(
          { taskId: run.taskId, occupied: occupied.filter((path) => path.startsWith(OPT)) },
          "the function's layers collide with the node's own files in /opt, so only its search paths find them",
        );
      const directory = mounts === null ? join(plan.codeDirectory, LAYERS_DIRECTORY) : OPT;
      const list = (path: string): string[] => orNull(() => readdirSync(join(source, path))) ?? [];
      const packages = (installed ? packageDirectories(installed, list) : [])
        .filter((path) => list(path).length > 0)
        .map((path) => join(directory, path));
      const linked = installed?.runtime === 'node' ? packages : [];
      plan.layers = { directory, packages };
      plan.access.opt = [
        ...(mounts ?? []),
        ...ABOVE_CODE.flatMap((path, index) =>
          linked[index] === undefined ? [] : [{ kind: 'link', source: linked[index], path } as const],
        ),
      ];
      return PREPARED;
    },
  };
};
