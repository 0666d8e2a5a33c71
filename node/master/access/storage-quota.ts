/** What a tenant stores, and whether more fits into its quota. Pure. */

import { QUORUM } from '../../../protocols/schema/blob-storage.ts';
import type { BlobRef } from '../../../protocols/schema/files.ts';
import { isWithin, lineageOf, tenantOf } from '../../../protocols/schema/tenant.ts';
import { dependencyBlobs, retainedFiles } from '../../cluster/state/blobs.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';

export type StorageState = Pick<StateStore, 'tasks' | 'runs' | 'files' | 'tenants' | 'archive' | 'volumes'>;

interface Addition {
  readonly task?: BlobRef;
  readonly files?: readonly BlobRef[];
  readonly volumeBytes?: number;
}

/**
 * Returns the bytes that a tenant stores. Each task version and each volume's size counts in full. Environments, image
 * layers, uploads and outputs count once per distinct content, and archived outputs once per segment.
 */
export function storedBytes(stateStore: StorageState, tenant: string, added: Addition = {}): number {
  const isOwn = (entity: { readonly tenant?: string }): boolean => isWithin(tenantOf(entity), tenant);
  const tasks = stateStore.tasks().filter((task) => isOwn(task) && task.staged === undefined);
  const files = [
    ...tasks.flatMap(dependencyBlobs),
    ...stateStore.files.all().filter(isOwn),
    ...(added.files ?? []),
  ];
  for (const run of stateStore.runs()) {
    const { inputs, outputs, eventBlob } = run.spec;
    if ((inputs ?? outputs ?? eventBlob) === undefined || !isOwn(run.spec)) continue;
    // Once its run has finished, an event counts against the retention instead.
    files.push(...retainedFiles(run), ...(eventBlob && run.finishedAtMs === null ? [eventBlob] : []));
  }
  const distinct = new Map(files.map((file) => [file.sha256, file]));
  const code = added.task === undefined ? tasks : [...tasks, added.task];
  for (const { sha256 } of code) distinct.delete(sha256);
  const archived = stateStore.archive.segments
    .filter(isOwn)
    .reduce((sum, { fileBytes }) => sum + fileBytes, 0);
  const volumes = stateStore.volumes
    .ready()
    .filter(isOwn)
    .reduce((sum, { sizeBytes }) => sum + sizeBytes, added.volumeBytes ?? 0);
  return [...code, ...distinct.values()].reduce((sum, { size }) => sum + size, archived + volumes);
}

/** Why the addition exceeds the quota of the tenant or of one of its parents; null if it fits. */
export function overQuota(
  stateStore: StorageState,
  tenant: string,
  addedTo: (name: string) => Addition,
): string | null {
  for (const name of lineageOf(tenant)) {
    const limit = stateStore.tenants.get(name)?.limits.storedBytes ?? null;
    if (limit === null) continue;
    const total = storedBytes(stateStore, name, addedTo(name));
    if (total <= limit) continue;
    const used = storedBytes(stateStore, name);
    if (total > used)
      return `${name} may store ${limit} bytes, has ${used}, and needs ${total - used} more: delete unused tasks or files, or raise its quota`;
  }
  return null;
}

/** Whether several top-level tenants store their files on the voters' disks. */
export const sharesDisks = ({ tenants, blobStorage }: Pick<StateStore, 'tenants' | 'blobStorage'>): boolean =>
  blobStorage.current === QUORUM && tenants.areSeveral;
