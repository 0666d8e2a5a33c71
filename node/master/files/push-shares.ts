/**
 * Shares by tenant what the voters limit: blob streams, and blobs that are pushed but not committed (`PushIntake`). A
 * push does not name its tenant, so the master counts.
 */
import type { BlobRef } from '../../../protocols/schema/files.ts';
import { type Answer, fail } from '../../../protocols/schema/outcome.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import { shareOf, TenantPool, TenantSlots } from '../../base/lib/tenant-shares.ts';
import { resultBlobs } from '../../cluster/state/blobs.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { UNREFERENCED_MS } from '../../cluster/store/blobs/backend.ts';
import { MAX_UNCOMMITTED, UNCOMMITTED_LARGEST } from '../../cluster/store/blobs/push-intake.ts';
import { sharesDisks } from '../access/storage-quota.ts';

/** A quarter of the blob streams between two nodes. */
export const TENANT_PUSHES = 16;

interface Charge extends Pick<BlobRef, 'size'> {
  readonly tenant: string;
}

/** Resolves once a tenant's local blob is durable. */
export type Replicate = (sha256: string, charge: Charge) => Promise<Answer<void>>;

interface PushSharesDependencies {
  readonly stateStore: Pick<StateStore, 'tenants' | 'blobStorage' | 'blobs' | 'onApplied'>;
  readonly persist: (sha256: string) => Promise<Answer<void>>;
  readonly hasOtherVoters: () => boolean;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

export class PushShares {
  readonly #deps: PushSharesDependencies;
  readonly #slots = new TenantSlots(TENANT_PUSHES);
  readonly #count = new TenantPool(shareOf(MAX_UNCOMMITTED, 0));
  readonly #bytes: TenantPool;
  readonly #uncommitted = new Map<string, Charge & { readonly atMs: number }>();
  #stop: Cancel | null = null;

  constructor(
    options: { readonly maxFileBytes: number; readonly maxUploadBytes: number },
    dependencies: PushSharesDependencies,
  ) {
    const largest = Math.max(options.maxFileBytes, options.maxUploadBytes);
    this.#bytes = new TenantPool(shareOf(UNCOMMITTED_LARGEST * largest, 0));
    this.#deps = dependencies;
  }

  start(): void {
    this.#stop = this.#deps.stateStore.onApplied((command, { ok }) => {
      if (ok) for (const { sha256 } of resultBlobs(command)) this.#release(sha256);
    });
  }

  stop(): void {
    this.#stop?.();
  }

  readonly replicate: Replicate = (sha256, charge) => {
    const { stateStore, persist } = this.#deps;
    if (!sharesDisks(stateStore) || !this.#deps.hasOtherVoters()) return persist(sha256);
    return this.#slots.take(charge.tenant, () => this.#push(sha256, charge));
  };

  async #push(sha256: string, { tenant, size }: Charge): Promise<Answer<void>> {
    const { persist, clock } = this.#deps;
    if (this.#uncommitted.has(sha256)) return persist(sha256);
    const fits = (): boolean => this.#count.remaining(tenant) > 0 && this.#bytes.remaining(tenant) >= size;
    if (!fits()) this.#sweep();
    if (!fits()) {
      const message = `tenant ${tenant} has reached its share of the files of unfinished or refused requests; try again later`;
      return fail({ code: 'UNAVAILABLE', message, retryAfterSeconds: 10 });
    }
    this.#uncommitted.set(sha256, { tenant, size, atMs: clock.monotonicMs() });
    this.#count.add(tenant, 1);
    this.#bytes.add(tenant, size);
    const persisted = await persist(sha256);
    if (!persisted.ok) this.#release(sha256);
    return persisted;
  }

  #sweep(): void {
    const { stateStore, clock } = this.#deps;
    const beforeMs = clock.monotonicMs() - UNREFERENCED_MS;
    for (const { sha256 } of stateStore.blobs()) this.#release(sha256);
    for (const [sha256, { atMs }] of this.#uncommitted) if (atMs < beforeMs) this.#release(sha256);
  }

  #release(sha256: string): void {
    const charge = this.#uncommitted.get(sha256);
    if (charge === undefined) return;
    this.#uncommitted.delete(sha256);
    this.#count.add(charge.tenant, -1);
    this.#bytes.add(charge.tenant, -charge.size);
  }
}
