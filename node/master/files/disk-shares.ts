/**
 * Keeps one tenant's files from filling the disks. Every voter stores every file, so the fullest voter's disk counts.
 * A file that was refused or deleted stays on disk until it is collected, and counts for as long.
 */
import type { WritableBlobStore } from '../../../protocols/blob/index.ts';
import type { BlobRef } from '../../../protocols/schema/files.ts';
import { fail } from '../../../protocols/schema/outcome.ts';
import { topTenantOf } from '../../../protocols/schema/tenant.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { shareOf } from '../../base/lib/tenant-shares.ts';
import type { DiskStatus } from '../../base/os/disk-space.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { NodeStatusCache } from '../../cluster/membership/node-status-cache.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { UNREFERENCED_MS } from '../../cluster/store/blobs/backend.ts';
import { type StorageState, sharesDisks, storedBytes } from '../access/storage-quota.ts';

/** A voter that has been silent for longer no longer limits uploads. */
export const REPORT_VALID_MS = 60_000;

export interface DiskSharesDependencies {
  readonly stateStore: StorageState & Pick<StateStore, 'blobStorage'>;
  readonly blobStore: Pick<WritableBlobStore, 'ingest'>;
  /** The disk of the data directory. Each measurement is a new object. */
  readonly diskStatus?: () => DiskStatus | null;
  readonly otherVoters: () => readonly NodeId[];
  readonly statusCache: Pick<NodeStatusCache, 'get'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

interface Account {
  /** The files that were written lately, by hash. */
  readonly recent: Map<string, BlobRef & { readonly atMs: number }>;
  /** What the uploads in progress have written. */
  incomingBytes: number;
  /** What the tenant may still write until the next measurement. */
  allowance: { readonly disk: DiskStatus; bytes: number } | null;
}

const refusalOf = (tenant: string): string =>
  `tenant ${tenant} would exceed its share of the disk; add disk space, or delete unused functions or files, which frees their space after an hour`;

export class DiskShares {
  readonly #deps: DiskSharesDependencies;
  readonly #accounts = new Map<string, Account>();

  constructor(dependencies: DiskSharesDependencies) {
    this.#deps = dependencies;
  }

  /** The blob store for a tenant's uploads. It ends an upload at the tenant's share, which leaves nothing on disk. */
  storeOf(tenant: string): Pick<WritableBlobStore, 'ingest'> {
    const { stateStore, blobStore } = this.#deps;
    if (!sharesDisks(stateStore))
      return { ingest: (content, limitBytes) => blobStore.ingest(content, limitBytes, { tenant }) };
    return { ingest: (content, limitBytes) => this.#ingest(tenant, content, limitBytes) };
  }

  /** Counts files that the master is about to fetch. Returns why they do not fit, or null. */
  admit(tenant: string, files: readonly BlobRef[]): string | null {
    if (!sharesDisks(this.#deps.stateStore)) return null;
    const { recent } = this.#accountOf(tenant);
    const bytes = files.reduce((sum, { sha256, size }) => sum + (recent.has(sha256) ? 0 : size), 0);
    if (!this.#take(tenant, bytes)) return refusalOf(tenant);
    for (const file of files) this.#remember(tenant, file);
    return null;
  }

  async #ingest(
    tenant: string,
    content: AsyncIterable<Uint8Array>,
    limitBytes: number,
  ): ReturnType<WritableBlobStore['ingest']> {
    const account = this.#accountOf(tenant);
    const take = (bytes: number): boolean => this.#take(tenant, bytes);
    let written = 0;
    let fits = true;
    async function* metered(): AsyncGenerator<Uint8Array> {
      for await (const chunk of content) {
        fits = take(chunk.length);
        if (!fits) throw new Error(refusalOf(tenant));
        written += chunk.length;
        account.incomingBytes += chunk.length;
        yield chunk;
      }
    }
    const stored = await this.#deps.blobStore.ingest(metered(), limitBytes, { tenant });
    account.incomingBytes -= written;
    if (stored.ok) this.#remember(tenant, stored.value);
    else if (account.allowance !== null) account.allowance.bytes += written;
    return fits ? stored : fail({ code: 'DISK', message: refusalOf(tenant) });
  }

  #take(tenant: string, bytes: number): boolean {
    const { stateStore, diskStatus, clock } = this.#deps;
    const account = this.#accountOf(tenant);
    const disk = diskStatus?.();
    // A disk below its reserve is nobody's share. The blob store refuses uploads there, and still takes small outputs.
    if (!disk || disk.isLow || bytes === 0) return true;
    if (account.allowance?.disk !== disk) {
      const { recent, incomingBytes } = account;
      const beforeMs = clock.monotonicMs() - UNREFERENCED_MS;
      for (const { sha256, atMs } of recent.values()) if (atMs < beforeMs) recent.delete(sha256);
      const own =
        incomingBytes + storedBytes(stateStore, topTenantOf(tenant), { files: [...recent.values()] });
      const spare = Math.min(disk.freeBytes - disk.reserveBytes, ...this.#spareOnVoters(account));
      account.allowance = { disk, bytes: shareOf(own + spare, 0) - own };
    }
    if (bytes > account.allowance.bytes) return false;
    account.allowance.bytes -= bytes;
    return true;
  }

  /** The space that each other voter has reported, less the tenant's bytes that cannot have reached it by then. */
  #spareOnVoters({ recent, incomingBytes }: Account): number[] {
    const { otherVoters, statusCache, clock } = this.#deps;
    return otherVoters().flatMap((voter) => {
      const status = statusCache.get(voter);
      if (status?.notice.spareDiskBytes === undefined) return [];
      if (clock.monotonicMs() - status.receivedAtMs > REPORT_VALID_MS) return [];
      const later = recent.values().filter(({ atMs }) => atMs >= status.receivedAtMs);
      return status.notice.spareDiskBytes - later.reduce((sum, { size }) => sum + size, incomingBytes);
    });
  }

  #remember(tenant: string, { sha256, size }: BlobRef): void {
    this.#accountOf(tenant).recent.set(sha256, { sha256, size, atMs: this.#deps.clock.monotonicMs() });
  }

  #accountOf(tenant: string): Account {
    const top = topTenantOf(tenant);
    const account = this.#accounts.get(top) ?? { recent: new Map(), incomingBytes: 0, allowance: null };
    this.#accounts.set(top, account);
    return account;
  }
}
