/** Decides which volumes a new version has. They stay until a request detaches them, even if a file gave them. Pure. */
import { siteDirectoryOf } from '../../../protocols/schema/function.ts';
import { configOf, toSettings } from '../../../protocols/schema/function-config.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { formatMount, VOLUME_BYTES, type VolumeMount } from '../../../protocols/schema/volume.ts';
import { formatBytes } from '../../base/lib/format.ts';
import { pathProblem } from '../../worker/isolation/volume-paths.ts';

function problemOf({ name, deployment, settings }: Task, mounts: readonly VolumeMount[]): string | null {
  const { least, most } = VOLUME_BYTES;
  if (deployment === undefined) return `${name} was uploaded and not deployed, so it cannot have a volume`;
  if (siteDirectoryOf(settings) !== undefined)
    return 'the files of a static site never change, so it cannot have a volume: remove --volume, or add --unset volume';
  if (settings?.urlAlias !== undefined)
    return 'only the newest version can use a volume, so remove --url-alias';
  const odd = mounts.find(({ sizeBytes = least }) => sizeBytes < least || sizeBytes > most);
  if (odd !== undefined)
    return `the volume ${odd.name} must have from ${formatBytes(least)} to ${formatBytes(most)}`;
  return pathProblem(mounts, { imageDirectory: deployment.image?.variants[0]?.workingDirectory ?? null });
}

/** @param detaches whether the request removes the setting */
export function withVolumes(
  task: Task,
  previous: Task | undefined,
  detaches: boolean,
): Outcome<Task, string> {
  const earlier = previous?.settings?.volumes ?? [];
  const { volumes: given, ...others } = task.settings ?? {};
  const mounts = given ?? (detaches ? [] : earlier);
  if (mounts.length === 0) return succeed(given ? { ...task, settings: others } : task);
  const problem = problemOf(task, mounts);
  if (problem !== null) return fail(problem);
  if (given !== undefined) return succeed(task);
  const volumes = mounts.map(formatMount);
  return succeed({ ...task, settings: { ...others, ...toSettings({ ...configOf(task), volumes }) } });
}

interface RunTable {
  activeRuns(): readonly Run[];
  task(id: string): Task | undefined;
}

/** Returns the ids of the executing runs that keep a version from its volumes. */
export function awaitedRunsOf(task: Task, table: RunTable): string[] {
  const names = new Set(task.settings?.volumes?.map(({ name }) => name));
  if (names.size === 0) return [];
  const isRival = (other: Task | undefined): boolean =>
    other?.settings?.volumes?.some(({ name }) => names.has(name)) === true &&
    other.id !== task.id &&
    tenantOf(other) === tenantOf(task);
  return table
    .activeRuns()
    .filter(
      ({ spec, state }) => state !== 'queued' && spec.purpose !== 'build' && isRival(table.task(spec.taskId)),
    )
    .map(({ spec }) => spec.id);
}
