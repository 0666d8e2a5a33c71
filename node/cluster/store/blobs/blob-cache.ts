/**
 * Limits the size of the local store by evicting the least recently used blobs. Blobs are evicted only while an S3
 * bucket has every committed blob.
 */
import { usesVoters } from '../../../../protocols/schema/blob-storage.ts';
import type { Cancel, Clock, Logger } from '../../../base/lib/ports.ts';
import type { NodeId } from '../../consensus/types.ts';
import { dependencyBlobs } from '../../state/blobs.ts';
import type { StateStore } from '../../state/state-store.ts';
import type { BlobStore } from './blob-store.ts';
import type { Buckets } from './buckets.ts';

const PERIOD_MS = 2000;
/** A caller that has asked for a blob has this long to open it. An open file survives its eviction. */
export const IN_USE_MS = 30_000;
/** Eviction shrinks the store to this share of its limit, so that the directory is not listed for every new blob. */
const TARGET_SHARE = 0.9;

export interface BlobCacheOptions {
  readonly blobCacheBytes: number;
}

export interface BlobCacheDependencies {
  readonly self: NodeId;
  readonly stateStore: Pick<StateStore, 'blobStorage' | 'activeRuns' | 'task' | 'tasks'>;
  readonly blobStore: Pick<BlobStore, 'list' | 'remove' | 'bytes'>;
  readonly buckets: Pick<Buckets, 'isDown'>;
  /** Blobs that may exist only on this node. */
  readonly held: () => Iterable<string>;
  /**
   * Whether this node has applied all committed entries. Stale state could hide that the cluster has moved its blobs
   * back to the voters' disks.
   */
  readonly caughtUp: () => boolean;
  readonly isDiskShort: () => boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class BlobCache {
  readonly #options: BlobCacheOptions;
  readonly #deps: BlobCacheDependencies;
  #stop: Cancel | null = null;
  #isTrimming = false;
  evictions = 0;

  constructor(options: BlobCacheOptions, dependencies: BlobCacheDependencies) {
    this.#options = options;
    this.#deps = dependencies;
  }

  start(): void {
    const { clock, logger } = this.#deps;
    this.#stop = clock.every(PERIOD_MS, () => {
      this.trim().catch((error: unknown) => logger.error({ err: error }, 'blob eviction failed'));
    });
  }

  stop(): void {
    this.#stop?.();
  }

  async trim(): Promise<void> {
    const { blobStore, isDiskShort, clock } = this.#deps;
    if (this.#isTrimming || !this.#mayEvict) return;
    if ((blobStore.bytes ?? Number.POSITIVE_INFINITY) <= this.#options.blobCacheBytes && !isDiskShort())
      return;
    this.#isTrimming = true;
    try {
      const blobs = await blobStore.list();
      let bytes = blobs.reduce((sum, { size }) => sum + size, 0);
      const limit = Math.min(this.#options.blobCacheBytes, isDiskShort() ? bytes / 2 : bytes);
      if (bytes <= limit) return;
      const needed = this.#needed();
      const beforeMs = clock.nowMs() - IN_USE_MS;
      for (const { sha256, size, usedAtMs } of blobs.sort((left, right) => left.usedAtMs - right.usedAtMs)) {
        if (bytes <= TARGET_SHARE * limit || usedAtMs > beforeMs || !this.#mayEvict) return;
        if (needed.has(sha256) || !(await blobStore.remove(sha256, beforeMs))) continue;
        bytes -= size;
        this.evictions += 1;
      }
    } finally {
      this.#isTrimming = false;
    }
  }

  get #mayEvict(): boolean {
    return !usesVoters(this.#deps.stateStore.blobStorage) && this.#deps.caughtUp();
  }

  /**
   * Returns the blobs that must not be evicted. They include the code of this node's runs, and during a bucket outage
   * all code, because evicted code could not be fetched again.
   */
  #needed(): Set<string> {
    const { self, stateStore, buckets, held } = this.#deps;
    const own = stateStore.activeRuns().filter(({ assignment }) => assignment?.node === self);
    const tasks = buckets.isDown
      ? stateStore.tasks()
      : own.flatMap(({ spec }) => stateStore.task(spec.taskId) ?? []);
    return new Set([...held(), ...[...tasks, ...tasks.flatMap(dependencyBlobs)].map(({ sha256 }) => sha256)]);
  }
}
