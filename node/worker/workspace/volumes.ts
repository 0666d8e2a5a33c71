/** Waits for a function's volumes, and mounts them. */
import { lstat } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { layersOf } from '../isolation/layer-view.ts';
import { pathProblem, targetOf } from '../isolation/volume-paths.ts';
import { invalidRun, type LaunchFailure, notStarted } from '../process/launch.ts';
import type { VolumeLease } from '../process/volumes.ts';
import { ancestorsOf, makeLink } from './directories.ts';
import { type LaunchPlan, PREPARED, type RunContext, type StepFactory } from './step.ts';

const find = (path: string) => lstat(path).catch(() => null);
const isBelow = (parent: string, path: string): boolean => path.startsWith(join(parent, '/'));

/** Returns the directory of the code or image that is at `target`, or null if there is none. It follows no link. */
async function findSeed(
  target: string,
  { access }: LaunchPlan,
): Promise<Outcome<string | null, LaunchFailure>> {
  const layer = layersOf(access).find((each) => isBelow(each.target, target));
  if (layer === undefined) return succeed(null);
  const path = relative(layer.target, target);
  for (const part of ancestorsOf([`${path}/`])) {
    const found = await find(join(layer.source, part));
    if (found === null) return succeed(null);
    if (!found.isDirectory())
      return invalidRun(
        `a volume cannot be mounted at ${target}, because ${part} is a ${found.isSymbolicLink() ? 'symbolic link' : 'file'}: give the path of a directory`,
      );
  }
  return succeed(join(layer.source, path));
}

/** A run with inputs or outputs starts among links to its code, which must lead to the volume too. */
async function linkFromWork(
  target: string,
  { codeDirectory, access }: LaunchPlan,
  run: RunContext,
): Promise<void> {
  if (access.cwd !== run.cwd || !isBelow(codeDirectory, target)) return;
  for (const part of ancestorsOf([`${relative(codeDirectory, target)}/`])) {
    const found = await find(join(run.cwd, part));
    if (found === null) await makeLink(join(codeDirectory, part), join(run.cwd, part), run.owner);
    if (!found?.isDirectory()) return;
  }
}

export const volumesStep: StepFactory = (run, { isolator, acquireVolume }) => {
  const { volumes: mounts, inputs, outputs } = run.process;
  if (mounts === undefined) return null;
  const leases: VolumeLease[] = [];
  return {
    async prepare(plan) {
      const { access } = plan;
      if (acquireVolume === undefined || access.layers === undefined)
        return notStarted(`this node cannot mount volumes: ${isolator.lacks.writableLayer}`);
      const place = {
        imageDirectory: plan.image && plan.codeDirectory,
        taken: plan.image ? [isolator.root] : (isolator.nodePaths(access.readOnly ?? []) ?? []),
      };
      const problem = pathProblem(mounts, place);
      if (problem !== null) return invalidRun(problem);
      // All processes take their volumes in the same order, so that none waits for another in a cycle.
      for (const mount of mounts.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
        const { name } = mount;
        const target = targetOf(mount, place);
        const inside = (file: string): string => join(plan.codeDirectory, file, '/');
        const clash = [...inputs.map((each) => each.name), ...outputs].find((file) =>
          isBelow(target, inside(file)),
        );
        if (clash !== undefined && plan.image === null)
          return invalidRun(
            `the input or output "${clash}" would hide the volume ${name}; give it another name`,
          );
        const seed = await findSeed(target, plan);
        if (!seed.ok) return seed;
        await linkFromWork(target, plan, run);
        const lease = await acquireVolume({
          name,
          workload: run,
          user: run.volumeUser,
          seed: seed.value,
          kill: run.kill,
        });
        if (!lease.ok) return notStarted(lease.error);
        leases.push(lease.value);
        const { source, access: allowed } = lease.value;
        access.volumes = [...(access.volumes ?? []), { source, target, isReadOnly: allowed === 'read' }];
      }
      const mayWrite = leases.every((each) => each.access !== 'delete');
      access.allowsSparseFiles = mayWrite;
      access.fileBytes = mayWrite
        ? Math.max(access.fileBytes ?? 0, ...leases.map(({ sizeBytes }) => sizeBytes))
        : 0;
      plan.overflows = leases.map(({ overflow }) => overflow);
      plan.control.onStart((pid) => {
        for (const lease of leases) lease.started(pid);
      });
      return PREPARED;
    },
    cleanup() {
      for (const lease of leases) lease.release();
    },
  };
};
