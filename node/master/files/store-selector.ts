/**
 * Begins a migration when every voter has the same `--blob-store` and the cluster uses a different store. Because all
 * voters must agree, one node cannot move the cluster's data by becoming master, and the cluster does not alternate
 * between the settings of its masters.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  addressOf,
  type BlobLocation,
  type BlobStorage,
  beginMigration,
  MAX_SOURCES,
  QUORUM,
  settingOf,
} from '../../../protocols/schema/blob-storage.ts';
import { type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import type { Configuration, NodeId } from '../../cluster/consensus/types.ts';
import type { NodeStatusCache } from '../../cluster/membership/node-status-cache.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { BucketOptions, Buckets } from '../../cluster/store/blobs/buckets.ts';
import { type Propose, unavailable } from '../propose.ts';

const RETRY_MS = 5000;

export interface StoreSelectorDependencies {
  readonly statusCache: Pick<NodeStatusCache, 'get'>;
  readonly self: NodeId;
  readonly stateStore: Pick<StateStore, 'featureLevel' | 'members' | 'blobStorage'>;
  readonly buckets: Pick<Buckets, 'create' | 'get' | 'counters'>;
  readonly configuration: () => Configuration;
  readonly propose: Propose;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class StoreSelector {
  readonly #options: BucketOptions;
  readonly #deps: StoreSelectorDependencies;
  #obstacle: string | null = null;
  #isReviewing = false;
  #isStopped = false;
  #retryAtMs = 0;

  constructor(options: BucketOptions, dependencies: StoreSelectorDependencies) {
    this.#options = options;
    this.#deps = dependencies;
  }

  /**
   * Why the cluster cannot migrate to the blob store that all voters are configured with; null if nothing prevents it.
   */
  get obstacle(): string | null {
    return this.#obstacle;
  }

  stop(): void {
    this.#isStopped = true;
  }

  async review(): Promise<void> {
    if (this.#isReviewing || (this.obstacle !== null && this.#deps.clock.monotonicMs() < this.#retryAtMs))
      return;
    this.#isReviewing = true;
    try {
      const { stateStore, clock } = this.#deps;
      const storage = stateStore.blobStorage;
      const wanted = this.#wanted(storage);
      const obstacle = await (wanted === null ? this.#maintain(storage) : this.#moveTo(wanted, storage));
      const setting = wanted ?? settingOf(storage.current);
      this.#obstacle = obstacle && `the cluster cannot store its files in ${setting}: ${obstacle}`;
      if (obstacle !== null) this.#retryAtMs = clock.monotonicMs() + RETRY_MS;
    } finally {
      this.#isReviewing = false;
    }
  }

  #wanted({ current }: BlobStorage): string | null {
    const { self, configuration, statusCache } = this.#deps;
    const { blobStore } = this.#options;
    if (blobStore === null || blobStore === settingOf(current)) return null;
    const agrees = (id: NodeId) => id === self || statusCache.get(id)?.notice.blobStore === blobStore;
    return configuration().voters.every(agrees) ? blobStore : null;
  }

  /** Begins a migration to the store that `setting` names. Returns why that is not possible, or null on success. */
  async #moveTo(setting: string, storage: BlobStorage): Promise<string | null> {
    const { buckets, logger } = this.#deps;
    if (storage.sources.length >= MAX_SOURCES) return 'too many migrations are unfinished; wait for them';
    const target: Outcome<BlobLocation, string> =
      setting === QUORUM ? succeed(QUORUM) : await buckets.create(setting);
    if (!target.ok) return target.error;
    const obstacle = await this.#commit(beginMigration(storage, target.value));
    if (obstacle === null)
      logger.info(
        { from: addressOf(storage.current), to: addressOf(target.value) },
        'blob migration started',
      );
    return obstacle;
  }

  /**
   * Creates the bucket namespace that was chosen when the cluster was recovered. Also records this node's endpoint and
   * region once they are known to work. Nodes without a `--blob-store` setting use the recorded values, and so does a
   * later migration away from the bucket.
   */
  async #maintain(storage: BlobStorage): Promise<string | null> {
    if (storage.current === QUORUM) return null;
    const bucket = this.#deps.buckets.get(storage.current);
    const { isPlanned, ...current } = bucket.location;
    const obstacle = isPlanned ? await bucket.create() : null;
    if (obstacle !== null) return obstacle;
    const isOutdated = bucket.health.outage === null && !isDeepStrictEqual(current, storage.current);
    return isPlanned || isOutdated
      ? this.#commit({ ...storage, revision: storage.revision + 1, current })
      : null;
  }

  /** Commits the storage configuration. Returns the reason for a failure, or null on success. */
  async #commit(storage: BlobStorage): Promise<string | null> {
    if (this.#isStopped) return 'this node is no longer master';
    const outcome = await this.#deps.propose({ type: 'blob-storage-set', storage });
    if (!outcome.ok) return unavailable(outcome.error).error.message;
    return outcome.value.ok ? null : 'another change came first; the master tries again';
  }
}
