/**
 * Copies blobs to this node from wherever the cluster stores them, and removes unreferenced blobs from the node's
 * disk.
 * Any node fetches a blob on demand. With the embedded store, voters also fetch all referenced blobs in the
 * background, so that a blob acknowledged by a majority soon reaches every voter and a new voter catches up. Garbage
 * collection removes failed uploads, and the outputs and model weights that are no longer retained.
 */

import { ArchiveUnavailableError, type Segment } from '../../../../protocols/schema/archive.ts';
import { QUORUM, usesVoters } from '../../../../protocols/schema/blob-storage.ts';
import type { BlobRef } from '../../../../protocols/schema/files.ts';
import { pause } from '../../../base/lib/pause.ts';
import type { Cancel, Clock, Logger } from '../../../base/lib/ports.ts';
import { NO_TENANT } from '../../../base/lib/tenant-shares.ts';
import type { Configuration, NodeId } from '../../consensus/types.ts';
import { runBlobs } from '../../state/blobs.ts';
import type { StateStore } from '../../state/state-store.ts';
import { loadSegment } from '../history/segment-reader.ts';
import type { BlobBackend, FetchResult } from './backend.ts';
import type { BlobStore } from './blob-store.ts';
import type { Buckets } from './buckets.ts';
import { FetchShares, ownerOfBlob } from './fetch-shares.ts';

const PERIOD_MS = 10_000;
const COLLECT_PERIOD_MS = 600_000;
/** How long a run waits for a blob while a bucket is down, and how often it tries. */
const OUTAGE_WAIT_MS = 300_000;
const OUTAGE_RETRY_MS = 2000;

export interface BlobSyncDependencies {
  readonly self: NodeId;
  readonly stateStore: StateStore;
  readonly blobStore: Pick<BlobStore, 'has' | 'open' | 'looksWhole'>;
  readonly quorum: Pick<BlobBackend, 'fetch' | 'collect'>;
  readonly buckets: Pick<Buckets, 'all' | 'current' | 'isDown'>;
  /** Whether this node has applied all committed entries. Stale state could make a blob appear unreferenced. */
  readonly caughtUp: () => boolean;
  /** Unreferenced blobs that this node must retain. */
  readonly held: () => Iterable<string>;
  readonly configuration: () => Configuration;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class BlobSync {
  readonly #deps: BlobSyncDependencies;
  readonly #fetching = new Map<string, Promise<FetchResult>>();
  readonly #shares: FetchShares;
  #stops: Cancel[] = [];
  #sweeping = false;
  /** Archive segments whose runs' blobs were all found on this node. The set is cleared at each garbage collection. */
  #complete = new WeakSet<Segment>();
  /** The state's blobs that were found since the last full sweep began. A deploy need not check them again. */
  readonly #found = new Set<string>();

  constructor(dependencies: BlobSyncDependencies) {
    this.#deps = dependencies;
    this.#shares = new FetchShares(dependencies.stateStore);
  }

  start(): void {
    const { clock, stateStore } = this.#deps;
    this.#stops = [
      clock.every(PERIOD_MS, () => this.#try(() => this.sweep())),
      clock.every(COLLECT_PERIOD_MS, () => this.#try(() => this.collect())),
      stateStore.onApplied(({ type }) => {
        if (type === 'blob-storage-set') this.#complete = new WeakSet();
        if (type === 'task-create' || type === 'project-put' || type === 'model-put')
          clock.after(0, () => this.#try(() => this.#sweepUnchecked()));
      }),
      stateStore.onReplaced(() => this.#try(() => this.sweep())),
    ];
  }

  stop(): void {
    for (const stop of this.#stops.splice(0)) stop();
  }

  /**
   * Fetches a blob. Concurrent callers share one transfer. `fetched` means that an intact copy is in the local store.
   * @param tenant whose share the transfer takes if the state does not list the blob, as for an archived run
   */
  fetch(sha256: string, size?: number, tenant = NO_TENANT): Promise<FetchResult> {
    return this.#fetchOnce(sha256, size, () => ownerOfBlob(this.#deps.stateStore, sha256) ?? tenant);
  }

  async ensure(sha256: string, size?: number, tenant?: string): Promise<boolean> {
    return (await this.fetch(sha256, size, tenant)) === 'fetched';
  }

  /**
   * Like `ensure`, but waits for a bucket that is down, so that a short outage delays runs instead of failing them.
   */
  async ensureDespiteOutage(sha256: string): Promise<boolean> {
    const { buckets, clock } = this.#deps;
    const untilMs = clock.monotonicMs() + OUTAGE_WAIT_MS;
    while (!(await this.ensure(sha256))) {
      if (!buckets.isDown || this.#stops.length === 0 || clock.monotonicMs() >= untilMs) return false;
      await pause(clock, OUTAGE_RETRY_MS);
    }
    return true;
  }

  /** Checks the bucket that new blobs go to. Returns why it is unavailable, or null. */
  async outage(): Promise<string | null> {
    const bucket = this.#deps.buckets.current();
    await bucket?.check();
    return bucket?.health.outage ? bucket.health.warning : null;
  }

  /** Explains why `ensure` failed. */
  whyUnavailable(sha256: string): string {
    const buckets = this.#deps.buckets.all();
    const warning = buckets.flatMap(({ health }) => health.warning ?? [])[0];
    if (warning !== undefined) return `the file ${sha256} could not be fetched: ${warning}`;
    return `no reachable node${buckets.length > 0 ? ' or blob store' : ''} has the file ${sha256}`;
  }

  /** The SHA-256 of every blob that the replicated state refers to directly. */
  named(): Set<string> {
    return new Set(this.#deps.stateStore.blobs().map(({ sha256 }) => sha256));
  }

  /**
   * Returns the size of every referenced blob by SHA-256, including the blobs of archived runs. A blob is included if
   * it was referenced at the beginning or at the end of this call.
   * @param maySkip whether to continue without the runs of an unreadable segment
   * @throws ArchiveUnavailableError if a segment is unreadable and may not be skipped
   */
  async referenced(maySkip: (segment: Segment) => boolean = () => false): Promise<Map<string, number>> {
    const { stateStore } = this.#deps;
    const sizes = new Map<string, number>();
    const add = (blobs: Iterable<BlobRef>): void => {
      for (const { sha256, size } of blobs) sizes.set(sha256, size);
    };
    add(stateStore.blobs());
    for (const segment of [...stateStore.archive.segments]) {
      const blobs = await this.blobsIn(segment);
      if (blobs === null && !maySkip(segment)) throw new ArchiveUnavailableError(segment.sha256);
      add(blobs ?? []);
    }
    add(stateStore.blobs());
    return sizes;
  }

  /** The blobs of the runs in a segment. Null if the segment is unavailable. */
  async blobsIn(segment: Segment): Promise<readonly BlobRef[] | null> {
    if (!segment.hasBlobs) return [];
    const ensureBlob = (sha256: string) => this.ensure(sha256, segment.size);
    return (
      (await loadSegment(segment, { blobStore: this.#deps.blobStore, ensureBlob }))?.flatMap(runBlobs) ?? null
    );
  }

  sweep(): Promise<void> {
    this.#found.clear();
    return this.#sweepUnchecked();
  }

  async #sweepUnchecked(): Promise<void> {
    const { self, stateStore, configuration } = this.#deps;
    if (this.#sweeping || !configuration().voters.includes(self)) return;
    this.#sweeping = true;
    try {
      await this.#fetchMissing(stateStore.blobs(), this.#found);
      for (const segment of stateStore.archive.segments) {
        if (!this.#storesEverything) return;
        const blobs = this.#complete.has(segment) ? null : await this.blobsIn(segment);
        if (blobs !== null && (await this.#fetchMissing(blobs))) this.#complete.add(segment);
      }
    } finally {
      this.#sweeping = false;
    }
  }

  /**
   * Deletes unreferenced blobs from this node's disk, on voters and non-voters alike.
   * @throws ArchiveUnavailableError if an archive segment is unreadable, because that segment could refer to any blob
   */
  async collect(): Promise<void> {
    const { stateStore, quorum, caughtUp, held } = this.#deps;
    if (!caughtUp()) return;
    this.#complete = new WeakSet();
    // If the cluster stores blobs in a bucket, this node's disk is only a cache, so the blobs of archived runs may be
    // deleted here. `named()` omits those blobs, which avoids downloading the archive to list them.
    const live = usesVoters(stateStore.blobStorage) ? (await this.referenced()).keys() : this.named();
    await quorum.collect(new Set([...live, ...held()]));
  }

  get #storesEverything(): boolean {
    return this.#stops.length > 0 && this.#deps.stateStore.blobStorage.current === QUORUM;
  }

  /** Returns true if all the blobs are stored locally afterwards. */
  async #fetchMissing(blobs: Iterable<BlobRef>, found?: Set<string>): Promise<boolean> {
    let isComplete = true;
    for (const { sha256, size } of blobs) {
      if (!this.#storesEverything) return false;
      if (found?.has(sha256)) continue;
      // Check metadata only. After a restart, hashing would read every blob, and compete with the Raft log for the
      // disk.
      if (await this.#deps.blobStore.looksWhole(sha256, size)) found?.add(sha256);
      // One transfer at a time needs no tenant's share, and finding each owner would take quadratic time.
      else if ((await this.#fetchOnce(sha256, size, () => NO_TENANT)) !== 'fetched') isComplete = false;
    }
    return isComplete;
  }

  /** Logs a failure, such as a disk error. The next round retries the work. */
  #try(work: () => Promise<void>): void {
    work().catch((error: unknown) => {
      this.#deps.logger.error({ err: error }, 'blob maintenance failed');
    });
  }

  #fetchOnce(sha256: string, size: number | undefined, owner: () => string): Promise<FetchResult> {
    const fetching =
      this.#fetching.get(sha256) ??
      this.#fetch(sha256, size, owner).finally(() => this.#fetching.delete(sha256));
    this.#fetching.set(sha256, fetching);
    return fetching;
  }

  async #fetch(sha256: string, size: number | undefined, owner: () => string): Promise<FetchResult> {
    const { blobStore, buckets } = this.#deps;
    if (await blobStore.has(sha256)) return 'fetched';
    const transfer = (): Promise<FetchResult> => this.#transfer(sha256, size);
    // The downloads that an outage interrupted may hold their slots for a minute.
    if (buckets.isDown) return transfer();
    return this.#shares.take(owner, transfer);
  }

  /**
   * Tries each blob source in turn. Buckets normally come first, and other members are the fallback. Members come
   * first while the voters store blobs or a bucket is down.
   */
  async #transfer(sha256: string, size?: number): Promise<FetchResult> {
    const { stateStore, quorum, buckets } = this.#deps;
    const isOnVoters = usesVoters(stateStore.blobStorage);
    const sources = isOnVoters || buckets.isDown ? [quorum, ...buckets.all()] : [...buckets.all(), quorum];
    let isCertain = true;
    for (const source of sources) {
      const result = await source.fetch(sha256, size);
      if (result === 'fetched') return result;
      if (result === 'unavailable' && (source !== quorum || isOnVoters)) isCertain = false;
    }
    return isCertain ? 'missing' : 'unavailable';
  }
}
