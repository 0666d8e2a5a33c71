/** Gives a run of an uploaded task its own writable copy of the task's file or archive. */
import { statSync } from 'node:fs';
import { join, relative } from 'node:path';
import { DEFAULT_TENANT } from '../../../protocols/schema/tenant.ts';
import { unpack } from '../archive.ts';
import { invalidRun } from '../process/launch.ts';
import { checkSpace, PREPARED, type StepFactory } from './step.ts';

export const taskFileStep: StepFactory = (run, services) => {
  const { filePath: path, directory, cwd, owner } = run;
  const { entry, fileName, inputs, outputs } = run.process;
  if (path === null) return null;
  return {
    async prepare(plan) {
      const started = entry ?? fileName;
      const clash =
        inputs.find(({ name }) => `${name}/`.startsWith(`${started}/`))?.name ??
        outputs.find((name) => name.startsWith(`${started}/`));
      if (clash !== undefined)
        return invalidRun(
          `the file "${clash}" would replace the task's own file "${started}"; give it another name`,
        );
      if (entry === undefined) {
        // The inode is cached, so a synchronous call is faster than the thread pool.
        plan.bytes += statSync(path).size;
        plan.file = { source: path, name: relative(directory, join(cwd, fileName)) };
        return PREPARED;
      }
      const check = (): void => checkSpace(services);
      const unpacked = await services.unpacking.take(run.policy.tenant?.name ?? DEFAULT_TENANT, () =>
        unpack({ path, fileName, entry, directory: cwd, owner, check }),
      );
      if (!unpacked.ok) return invalidRun(unpacked.error);
      plan.bytes += unpacked.value.bytes;
      return PREPARED;
    },
  };
};
