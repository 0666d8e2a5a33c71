/**
 * Retains the results of build steps until their deployment succeeds, so that a failed or interrupted deployment need
 * not repeat them. They are rows of the upload table: they count against the tenant's quota and expire after a day.
 */
import { createHash } from 'node:crypto';
import type { BlobRef, StoredFile } from '../../../protocols/schema/files.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Propose } from '../propose.ts';

type Owner = Pick<Task, 'name' | 'tenant'>;

export interface ProductStore {
  readonly stateStore: Pick<StateStore, 'files'>;
  readonly propose: Propose;
}

export const hashOf = (...inputs: readonly unknown[]): string =>
  createHash('sha256').update(JSON.stringify(inputs)).digest('hex');

/** Returns the tenant's newest product of a step with these inputs. */
export function findProduct({ stateStore }: ProductStore, owner: Owner, key: string): BlobRef | undefined {
  const [newest] = stateStore.files
    .all()
    .filter(({ tenant, product }) => tenant === tenantOf(owner) && product?.key === key)
    .sort((a, b) => b.uploadedAtMs - a.uploadedAtMs);
  return newest && { sha256: newest.sha256, size: newest.size };
}

/** Retains a product in place of the function's earlier product of that stage, so that failures do not pile up. */
export async function retainProduct(
  store: ProductStore & { readonly clock: Pick<Clock, 'nowMs'> },
  owner: Owner,
  { stage, key }: { readonly stage: string; readonly key: string },
  blob: BlobRef,
): Promise<void> {
  const product = { functionName: owner.name, stage, key };
  const file = { tenant: tenantOf(owner), ...blob, uploadedAtMs: store.clock.nowMs(), product };
  await store.propose({ type: 'file-put', file });
  await dropProducts(store, owner, (each) => each.product?.stage === stage && each.sha256 !== blob.sha256);
}

export async function dropProducts(
  { stateStore, propose }: ProductStore,
  owner: Owner,
  matches: (file: StoredFile) => boolean = () => true,
): Promise<void> {
  const tenant = tenantOf(owner);
  const own = stateStore.files
    .all()
    .filter((file) => file.tenant === tenant && file.product?.functionName === owner.name);
  await Promise.all(
    own.filter(matches).map(({ sha256 }) => propose({ type: 'file-delete', tenant, sha256 })),
  );
}
