/** Shares by tenant what fetches of blobs compete for: the streams between two nodes, and a bucket's downloads. */
import type { BlobRef } from '../../../../protocols/schema/files.ts';
import { tenantOf, topTenantOf } from '../../../../protocols/schema/tenant.ts';
import { NO_TENANT, TenantSlots } from '../../../base/lib/tenant-shares.ts';
import { dependencyBlobs, runBlobs } from '../../state/blobs.ts';
import type { StateStore } from '../../state/state-store.ts';

/** A quarter of the blob streams between two nodes, and half of a bucket's downloads. */
export const TENANT_FETCHES = 16;

export class FetchShares {
  readonly #stateStore: Pick<StateStore, 'tenants'>;
  readonly #slots = new TenantSlots(TENANT_FETCHES);

  constructor(stateStore: Pick<StateStore, 'tenants'>) {
    this.#stateStore = stateStore;
  }

  /** @param owner is called only if there are several tenants, because it may search the state */
  take<T>(owner: () => string, fetch: () => Promise<T>): Promise<T> {
    return this.#stateStore.tenants.areSeveral ? this.#slots.take(owner(), fetch) : fetch();
  }
}

/**
 * The tenant that refers to a blob, or undefined if the state does not list it. Content that several top-level tenants
 * have belongs to none, because they share one transfer, which must not wait behind either's other fetches.
 */
export function ownerOfBlob(
  stateStore: Pick<StateStore, 'tasks' | 'files' | 'archive' | 'runs'>,
  sha256: string,
): string | undefined {
  const isIt = (blob: BlobRef): boolean => blob.sha256 === sha256;
  const owners = [
    ...stateStore.tasks().filter((task) => isIt(task) || dependencyBlobs(task).some(isIt)),
    ...stateStore.files.all().filter(isIt),
    ...stateStore.archive.segments.filter(isIt),
    ...[...stateStore.runs()].filter((run) => runBlobs(run).some(isIt)).map(({ spec }) => spec),
  ].map(tenantOf);
  return new Set(owners.map(topTenantOf)).size > 1 ? NO_TENANT : owners[0];
}
