/** What a tenant stores, and whether more fits into its quota. Pure. */

import { QUORUM } from '../../../protocols/schema/blob-storage.ts';
import type { BlobRef } from '../../../protocols/schema/files.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import { sumOf } from '../../../protocols/schema/statistics.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { isWithin, lineageOf, tenantOf } from '../../../protocols/schema/tenant.ts';
import { dependencyBlobs, retainedFiles } from '../../cluster/state/blobs.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';

export type StorageState = Pick<StateStore, 'tasks' | 'runs' | 'files' | 'tenants' | 'archive' | 'volumes'>;

interface Addition {
  readonly task?: BlobRef;
  readonly files?: readonly BlobRef[];
  readonly volumeBytes?: number;
}

type Owned = { readonly tenant?: string };

/** The records that count for one tenant. */
interface Holdings {
  readonly tasks: readonly Task[];
  readonly files: readonly BlobRef[];
  readonly runs: readonly Run[];
  readonly segments: readonly { readonly fileBytes: number }[];
  readonly volumes: readonly { readonly sizeBytes: number }[];
}

/** Returns a lookup of the items of a tenant and its sub-tenants. */
type Selector = <T>(items: readonly T[], ownerOf: (item: T) => Owned) => (tenant: string) => readonly T[];

const byFilter: Selector = (items, ownerOf) => (tenant) =>
  items.filter((item) => isWithin(tenantOf(ownerOf(item)), tenant));

const byIndex: Selector = (items, ownerOf) => {
  const entries = items.flatMap((item) =>
    lineageOf(tenantOf(ownerOf(item))).map((tenant) => ({ tenant, item })),
  );
  const groups = Map.groupBy(entries, ({ tenant }) => tenant);
  return (tenant) => groups.get(tenant)?.map(({ item }) => item) ?? [];
};

function holdingsIn(stateStore: StorageState, select: Selector): (tenant: string) => Holdings {
  const own = <T extends Owned>(items: readonly T[]) => select(items, (item) => item);
  const hasFiles = ({ spec }: Run): boolean => (spec.inputs ?? spec.outputs ?? spec.eventBlob) !== undefined;
  const tasks = own(stateStore.tasks().filter(({ staged }) => staged === undefined));
  const files = own(stateStore.files.all());
  const runs = select([...stateStore.runs()].filter(hasFiles), ({ spec }) => spec);
  const segments = own(stateStore.archive.segments);
  const volumes = own(stateStore.volumes.ready());
  return (tenant) => ({
    tasks: tasks(tenant),
    files: files(tenant),
    runs: runs(tenant),
    segments: segments(tenant),
    volumes: volumes(tenant),
  });
}

/**
 * Returns the bytes that a tenant stores. Each task version and each volume's size counts in full. Environments, image
 * layers, uploads and outputs count once per distinct content, and archived outputs once per segment.
 */
export const storedBytes = (stateStore: StorageState, tenant: string, added: Addition = {}): number =>
  bytesOf(holdingsIn(stateStore, byFilter)(tenant), added);

/** Returns `storedBytes` for a caller that asks about all tenants. It reads the state only once. */
export function storedBytesIn(stateStore: StorageState): (tenant: string) => number {
  const holdingsOf = holdingsIn(stateStore, byIndex);
  return (tenant) => bytesOf(holdingsOf(tenant), {});
}

function bytesOf({ tasks, runs, segments, volumes, ...own }: Holdings, added: Addition): number {
  const files = [...tasks.flatMap(dependencyBlobs), ...own.files, ...(added.files ?? [])];
  for (const run of runs) {
    const { eventBlob } = run.spec;
    // Once its run has finished, an event counts against the retention instead.
    files.push(...retainedFiles(run), ...(eventBlob && run.finishedAtMs === null ? [eventBlob] : []));
  }
  const distinct = new Map(files.map((file) => [file.sha256, file]));
  const code = added.task === undefined ? tasks : [...tasks, added.task];
  for (const { sha256 } of code) distinct.delete(sha256);
  const archived = sumOf(segments, ({ fileBytes }) => fileBytes);
  const volumeBytes = sumOf(volumes, ({ sizeBytes }) => sizeBytes) + (added.volumeBytes ?? 0);
  return sumOf([...code, ...distinct.values()], ({ size }) => size) + archived + volumeBytes;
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
