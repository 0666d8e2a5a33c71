/** Builds this node's volumes, and connects them to its copy of the state. */
import { join } from 'node:path';
import type { Task } from '../../protocols/schema/task.ts';
import { tenantOf } from '../../protocols/schema/tenant.ts';
import type { Volume } from '../../protocols/schema/volume.ts';
import { readSpace } from '../base/os/disk-space.ts';
import { userOf } from '../cluster/state/volumes.ts';
import type { Topology } from '../llc/types.ts';
import type { Standing } from '../worker/volumes/access-queue.ts';
import { NodeVolumes } from '../worker/volumes/node-volumes.ts';
import { leftoverWarning, readStored } from '../worker/volumes/stored-volumes.ts';
import { sandboxedTools } from '../worker/volumes/tools.ts';
import { VolumeChecks } from '../worker/volumes/volume-checks.ts';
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
  const restart = (volume: Volume, meanwhile = async (): Promise<void> => undefined): void =>
    void volumes.exclusively(volume, stopped.signal, meanwhile).catch(() => undefined);
  const store: VolumeStore = new VolumeStore(
    { directory },
    {
      onRoom: (volume) => restart(volume),
      clock,
      logger: log('worker'),
    },
  );
  const weightsOf = (tenant: string): number[] => stateStore.tenants.weightsOf(tenant);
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
    runTool,
    whileFrozen: context.system.freezeWith(executor.launcherPath),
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
  /** The function logs are opened later. */
  const logs = { write: (_task: Task, _text: string): void => undefined };
  const logFor = (volume: Volume, text: string): void => {
    const task = userOf(volume, stateStore.tasks(), (each) =>
      stateStore.taskNamed(each.name, tenantOf(each)),
    );
    if (task !== undefined) logs.write(task, text);
  };
  const checks = new VolumeChecks({ store, log: logFor, clock });
  stateStore.onApplied((command, { ok }) => {
    if (ok && command.type === 'volume-forget') checks.forget(command.id);
    if (!ok || command.type !== 'volume-put') return;
    // No removal will stop the processes that have the replaced files.
    for (const { volume, replaces, keepsFiles } of [command, ...(command.others ?? [])])
      if (keepsFiles && replaces !== undefined && store.ids.has(replaces))
        restart(volume, () => store.close(replaces));
  });
  health.add('volume-leftover', () => {
    // A node that has yet to replay its log knows no volumes.
    if (stateStore.member(mesh.id) === undefined) return null;
    const leftover = store.ids
      .values()
      .filter((id) => stateStore.volumes.get({ id })?.node !== mesh.id)
      .map((id) => readStored(directory, id))
      .find((each) => each !== null);
    if (leftover === undefined) return null;
    const namesake = stateStore.volumes.named(leftover);
    const place = namesake && (stateStore.member(namesake.node) ? 'present' : 'stranded');
    return leftoverWarning(leftover, place ?? 'none');
  });
  const start = async (): Promise<void> => {
    await store.start();
    stack.defer(() => jobs.stop());
    stack.defer(() => stopped.abort());
  };
  return { acquire: volumes.acquire, jobs, checks, logs, start };
}
