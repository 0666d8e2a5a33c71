/** Builds this node's volumes, and connects them to its copy of the state. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { supports } from '../../protocols/schema/features.ts';
import { lineageOf, tenantOf } from '../../protocols/schema/tenant.ts';
import { readSpace } from '../base/os/disk-space.ts';
import type { Topology } from '../llc/types.ts';
import type { Standing } from '../worker/volumes/access-queue.ts';
import { freezeWith } from '../worker/volumes/freeze.ts';
import { NodeVolumes } from '../worker/volumes/node-volumes.ts';
import { sandboxedTools } from '../worker/volumes/tools.ts';
import { VolumeJobs } from '../worker/volumes/volume-jobs.ts';
import { VolumeStore } from '../worker/volumes/volume-store.ts';
import type { ClusterParts } from './cluster.ts';
import type { Context } from './context.ts';
import type { StorageParts } from './storage.ts';

export function openVolumes(context: Context, parts: StorageParts & ClusterParts, topology: Topology) {
  const { config, stack, clock, ports, log, health } = context;
  const { stateStore, executor, reserve, mesh } = parts;
  const directory = join(config.dataDir, 'volumes');
  const stopped = new AbortController();
  const store: VolumeStore = new VolumeStore(
    { directory },
    {
      onRoom: (volume) =>
        void volumes.exclusively(volume, stopped.signal, async () => undefined).catch(() => undefined),
      clock,
      logger: log('worker'),
    },
  );
  const weightsOf = (tenant: string): number[] =>
    lineageOf(tenant).map((each) => stateStore.tenants.get(each)?.weight ?? 1);
  const runTool = sandboxedTools({ ...ports, executor, topology, weightsOf });
  const standingOf = (taskId: string): Standing => {
    const task = stateStore.task(taskId);
    if (task === undefined || task.staged) return task ? 'staged' : 'unknown';
    return stateStore.taskNamed(task.name, tenantOf(task))?.id === taskId ? 'newest' : 'replaced';
  };
  const volumes = new NodeVolumes({
    self: mesh.id,
    store,
    named: (name) => stateStore.volumes.named(name),
    standingOf,
    refusesReplaced: () => supports(stateStore.featureLevel, 'currentEvents'),
    runTool,
    whileFrozen: freezeWith(() => executor.launcherPath),
    clock,
  });
  const jobs = new VolumeJobs({
    store,
    volumes,
    runTool,
    spareBytes: async () =>
      (((await readSpace(directory)) ?? (await readSpace(config.dataDir)))?.freeBytes ?? 0) -
      (reserve.statusOf(config.dataDir)?.reserveBytes ?? 0),
    stored: () => stateStore.volumes.all().filter(({ id }) => store.ids.has(id)),
    isDeleted: (volume) => stateStore.volumes.get(volume)?.state === 'deleted',
    clock,
  });
  // This precedes the executor in the stack, so that the images stay open until their users have stopped.
  stack.defer(() => store.stop());
  health.add(() => {
    const unknown = store.ids
      .values()
      .find((id) => stateStore.volumes.get({ id })?.node !== mesh.id && existsSync(join(directory, id)));
    return unknown === undefined
      ? null
      : `${join(directory, unknown)} holds a volume that the cluster no longer has on this node: import what you need of it, and delete it`;
  });
  const start = async (): Promise<void> => {
    await store.start();
    stack.defer(() => jobs.stop());
    stack.defer(() => stopped.abort());
  };
  return { acquire: volumes.acquire, jobs, start };
}
