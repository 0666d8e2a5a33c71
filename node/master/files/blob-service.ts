/**
 * The master's side of blob storage: makes blobs durable in the current backend, migrates them and collects garbage.
 */
import {
  addressOf,
  type BlobLocation,
  finishMigration,
  QUORUM,
} from '../../../protocols/schema/blob-storage.ts';
import type { Answer } from '../../../protocols/schema/outcome.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { type BlobBackend, UNREFERENCED_MS } from '../../cluster/store/blobs/backend.ts';
import type { BlobStore } from '../../cluster/store/blobs/blob-store.ts';
import type { BlobSync } from '../../cluster/store/blobs/blob-sync.ts';
import type { BucketOptions } from '../../cluster/store/blobs/buckets.ts';
import { S3Backend } from '../../cluster/store/blobs/s3-backend.ts';
import { BlobMigration, type MigrationProgress } from './blob-migration.ts';
import { StoreSelector, type StoreSelectorDependencies } from './store-selector.ts';

const PERIOD_MS = 1000;
const RETRY_MS = 5000;
const FIRST_COLLECTION_MS = 60_000;
/**
 * The interval between garbage collections. It is long because providers charge for the many requests that listing a
 * large bucket takes.
 */
const COLLECT_PERIOD_MS = UNREFERENCED_MS;

export interface BlobServiceDependencies extends StoreSelectorDependencies {
  readonly term: number;
  readonly stateStore: StateStore;
  readonly blobStore: Pick<BlobStore, 'locate' | 'list'>;
  readonly blobSync: Pick<BlobSync, 'referenced' | 'named' | 'fetch' | 'whyUnavailable'>;
  readonly quorum: BlobBackend;
}

export class BlobService {
  readonly #deps: BlobServiceDependencies;
  readonly #selector: StoreSelector;
  /** The S3 backends, by address. */
  readonly #backends = new Map<string, S3Backend>();
  #migration: { readonly target: string; readonly work: BlobMigration } | null = null;
  #stop: Cancel | null = null;
  #isWorking = false;
  #retryAtMs = 0;
  #collectAtMs = 0;

  constructor(options: BucketOptions, dependencies: BlobServiceDependencies) {
    this.#deps = dependencies;
    this.#selector = new StoreSelector(options, dependencies);
  }

  start(): void {
    const { clock } = this.#deps;
    this.#collectAtMs = clock.monotonicMs() + FIRST_COLLECTION_MS;
    this.#stop = clock.every(PERIOD_MS, () => {
      void this.#selector.review();
      void this.#work();
    });
    void this.#selector.review();
  }

  stop(): void {
    this.#stop?.();
    this.#stop = null;
    this.#selector.stop();
  }

  /** The progress of the current migration; null if there is none. */
  get progress(): MigrationProgress | null {
    return this.#currentMigration()?.progress ?? null;
  }

  /**
   * Why the cluster cannot migrate to the blob store that all voters are configured with; null if nothing prevents it.
   */
  get obstacle(): string | null {
    return this.#selector.obstacle;
  }

  get healthWarning(): string | null {
    const problem = this.#currentMigration()?.problem;
    return problem ? `the migration of stored files is stalled: ${problem}` : this.obstacle;
  }

  /**
   * Resolves once a local blob is durable. The method loops because a migration that began meanwhile may have missed
   * the blob.
   */
  async persist(sha256: string): Promise<Answer<void>> {
    for (;;) {
      const { current } = this.#deps.stateStore.blobStorage;
      const persisted = await this.#backendAt(current).persist(sha256);
      if (addressOf(current) !== this.#address) continue;
      if (persisted.ok) this.#currentMigration()?.stored(sha256);
      return persisted;
    }
  }

  get #address(): string {
    return addressOf(this.#deps.stateStore.blobStorage.current);
  }

  #backendAt(location: BlobLocation): BlobBackend {
    const { quorum, buckets, term } = this.#deps;
    if (location === QUORUM) return quorum;
    const address = addressOf(location);
    const known = this.#backends.get(address);
    if (known !== undefined) return known;
    const bucket = () => {
      const { current } = this.#deps.stateStore.blobStorage;
      return buckets.get(current !== QUORUM && addressOf(current) === address ? current : location);
    };
    const backend = new S3Backend({ term }, { ...this.#deps, bucket, counters: buckets.counters });
    this.#backends.set(address, backend);
    return backend;
  }

  #currentMigration(): BlobMigration | null {
    const { stateStore, buckets } = this.#deps;
    const { current, sources } = stateStore.blobStorage;
    if (sources.length === 0) return null;
    // The key that identifies a migration includes its source locations, because the cluster can migrate away from the
    // voters' disks and back. The voters may have evicted blobs in between.
    const target = [current, ...sources].map(addressOf).join(' ');
    if (this.#migration?.target === target) return this.#migration.work;
    const work: BlobMigration = new BlobMigration({
      ...this.#deps,
      target: this.#backendAt(current),
      listTarget: async () => {
        const listed = current === QUORUM ? null : await buckets.get(current).list();
        if (listed?.ok === false) throw new Error(`${addressOf(current)} cannot be listed: ${listed.error}`);
        return listed?.value.map(({ sha256 }) => sha256) ?? [];
      },
      listUncommitted: () => this.#recentlyStored(),
      isActive: () => this.#stop !== null && this.#currentMigration() === work,
    });
    this.#migration = { target, work };
    return work;
  }

  async #recentlyStored(): Promise<string[]> {
    const { blobStore, clock } = this.#deps;
    const sinceMs = clock.nowMs() - UNREFERENCED_MS;
    const local = (await blobStore.list()).flatMap(({ sha256, usedAtMs }) =>
      usedAtMs > sinceMs ? sha256 : [],
    );
    return [...local, ...this.#backends.values().flatMap((backend) => backend.recent())];
  }

  /**
   * Garbage collection pauses during a migration, because the migration relies on the objects that it finds in the
   * target.
   */
  async #work(): Promise<void> {
    const { clock, logger } = this.#deps;
    if (this.#isWorking || clock.monotonicMs() < this.#retryAtMs) return;
    this.#isWorking = true;
    try {
      const migration = this.#currentMigration();
      await (migration === null ? this.#collect() : this.#migrate(migration));
    } catch (error) {
      logger.error({ err: error }, 'blob store maintenance failed');
    } finally {
      this.#isWorking = false;
    }
  }

  async #migrate(migration: BlobMigration): Promise<void> {
    const { stateStore, propose, clock, logger } = this.#deps;
    const isComplete = await migration.pass();
    if (this.#stop === null || this.#currentMigration() !== migration) return;
    if (migration.problem !== null) this.#retryAtMs = clock.monotonicMs() + RETRY_MS;
    if (!isComplete) return;
    const { copiedFiles, copiedBytes, lostFiles } = migration.progress;
    const outcome = await propose({
      type: 'blob-storage-set',
      storage: finishMigration(stateStore.blobStorage),
    });
    if (!outcome.ok || !outcome.value.ok) return;
    this.#migration = null;
    logger.info({ store: this.#address, copiedFiles, copiedBytes, lostFiles }, 'blob migration finished');
  }

  async #collect(): Promise<void> {
    const { stateStore, blobSync, clock } = this.#deps;
    const { current } = stateStore.blobStorage;
    if (current === QUORUM || clock.monotonicMs() < this.#collectAtMs) return;
    try {
      const live = await blobSync.referenced();
      if (this.#stop !== null) await this.#backendAt(current).collect(new Set(live.keys()));
    } finally {
      this.#collectAtMs = clock.monotonicMs() + COLLECT_PERIOD_MS;
    }
  }
}
