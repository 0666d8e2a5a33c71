/** Gives a version its volumes before its release command runs. This is the only place that creates an empty volume. */
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import { type Answer, conflict, succeed, withHeadline } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf, topTenantOf } from '../../../protocols/schema/tenant.ts';
import { VOLUME_BYTES, type Volume } from '../../../protocols/schema/volume.ts';
import { formatBytes } from '../../base/lib/format.ts';
import { KeyedMutex } from '../../base/lib/mutex.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { canRun } from '../scheduler/filters/platform.ts';
import { nodeAway } from './volume-job.ts';
import type { VolumeService, VolumeServiceDependencies } from './volume-service.ts';

export interface AttachDependencies extends Pick<VolumeServiceDependencies, 'stateStore'> {
  readonly service: VolumeService;
}

/**
 * Resolves with what the user should know.
 * @param deploy keeps the volumes for the task's function until it is disposed
 */
export type AttachVolumes = (task: Task, deploy?: AsyncDisposableStack) => Promise<Answer<readonly string[]>>;

export const suits = (task: Task, node: CapacityNotice, { tenants }: Pick<StateStore, 'tenants'>): boolean =>
  canRun(task, node, tenants) &&
  (task.needs?.memoryBytes ?? 0) <= Math.min(node.memoryBytes, node.mostMemoryBytes ?? node.memoryBytes) &&
  node.domains.some(({ cpus }) => cpus.length >= (task.needs?.cpus ?? 0));

async function check(volume: Volume, task: Task, { service }: AttachDependencies): Promise<Answer<void>> {
  const { name, nodeName } = volume;
  const { functionName, status, problem } = await service.view(volume);
  const restore = `restore it with "fsched volume import ${name} FILE --force"`;
  if (functionName !== null && functionName !== task.name)
    return conflict(
      `the volume ${name} belongs to the function ${functionName}: choose another name, or detach it with "fsched update ${functionName} --unset volume"`,
    );
  if (status === 'node-removed')
    return conflict(`the volume ${name} was on node ${nodeName}, which is not in this cluster: ${restore}`);
  if (status === 'node-drained')
    return conflict(
      `the volume ${name} is on node ${nodeName}, which is drained: undrain it, or move the volume`,
    );
  if (status === 'damaged') return conflict(`${problem}; ${restore}`);
  return status === 'node-away' ? nodeAway(volume) : succeed(undefined);
}

async function attach(task: Task, dependencies: AttachDependencies): ReturnType<AttachVolumes> {
  const { stateStore, service } = dependencies;
  const tenant = tenantOf(task);
  const mounts = task.settings?.volumes ?? [];
  const existing = (): Volume[] =>
    mounts.flatMap(({ name }) => stateStore.volumes.named({ tenant, name }) ?? []);
  for (const volume of existing()) {
    const usable = await check(volume, task, dependencies);
    if (!usable.ok) return usable;
  }
  if (new Set(existing().map(({ node }) => node)).size > 1)
    return conflict(
      `${task.name} can run on only one node, but ${stateStore.volumes.describe(task)}: move one of them`,
    );
  const warnings: string[] = [];
  for (const { name, sizeBytes } of mounts) {
    const volume = stateStore.volumes.named({ tenant, name });
    if (volume === undefined) {
      const hosts = await service.hosts(
        (each) =>
          !stateStore.isDrained(each.node) &&
          suits(task, each, stateStore) &&
          existing().every(({ node }) => node === each.node),
      );
      const created = await service.create(
        [{ wanted: { tenant, name, sizeBytes: sizeBytes ?? VOLUME_BYTES.usual } }],
        { hosts },
      );
      if (!created.ok) return withHeadline(created.error, warnings);
      warnings.push(
        `created the volume ${name} (${formatBytes(created.value.sizeBytes)}) on node ${created.value.nodeName}; it is not replicated, so it needs backups: see "fsched backups"`,
      );
    } else if (sizeBytes !== undefined && sizeBytes > volume.sizeBytes) {
      const grown = await service.grow(volume, sizeBytes);
      if (!grown.ok) return withHeadline(grown.error, warnings);
    } else if (sizeBytes !== undefined && sizeBytes < volume.sizeBytes)
      warnings.push(
        `the volume ${name} keeps its size of ${formatBytes(volume.sizeBytes)}; only an import can shrink it`,
      );
  }
  return succeed(warnings);
}

export function volumeAttacher(dependencies: AttachDependencies): AttachVolumes {
  const turns = new KeyedMutex<string>();
  return async (task, deploy) => {
    if (!task.settings?.volumes) return succeed([]);
    // Two deploys of a project could each get one volume, and wait for the other.
    if (dependencies.service.isClaimedBy(task))
      return conflict(`another deploy of ${task.name} is using its volume: deploy again when that has ended`);
    deploy?.defer(dependencies.service.claim(task));
    return turns.take(topTenantOf(tenantOf(task)), () => attach(task, dependencies));
  };
}
