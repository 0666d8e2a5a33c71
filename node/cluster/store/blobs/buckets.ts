/** Keeps a connection to each bucket that the replicated state names, and checks each bucket periodically. */
import {
  addressOf,
  type BucketLocation,
  bucketsOf,
  QUORUM,
} from '../../../../protocols/schema/blob-storage.ts';
import { fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import type { Cancel } from '../../../base/lib/ports.ts';
import type { StateStore } from '../../state/state-store.ts';
import { Bucket, type BucketDependencies } from './bucket.ts';
import { BucketCounters } from './statistics.ts';

const CHECK_PERIOD_MS = 10_000;

/** The node's bucket settings. They are read on each use, because a configuration reload may change them. */
export interface BucketOptions {
  /** `quorum`, the URL of a bucket, or null for whatever the cluster uses. */
  readonly blobStore: string | null;
  readonly blobStoreEndpoint: string | null;
  readonly blobStoreRegion: string | null;
}

export interface BucketsDependencies extends Omit<BucketDependencies, 'counters'> {
  readonly stateStore: Pick<StateStore, 'blobStorage'>;
}

export class Buckets {
  readonly counters = new BucketCounters();
  readonly #options: BucketOptions;
  readonly #deps: BucketsDependencies;
  readonly #open = new Map<string, Bucket>();
  #stop: Cancel | null = null;

  constructor(options: BucketOptions, dependencies: BucketsDependencies) {
    this.#options = options;
    this.#deps = dependencies;
  }

  start(): void {
    this.#stop = this.#deps.clock.every(CHECK_PERIOD_MS, () => {
      const used = this.all();
      for (const bucket of used) void bucket.check();
      for (const [key, bucket] of this.#open) {
        if (used.includes(bucket)) continue;
        this.#open.delete(key);
        bucket.close();
      }
    });
  }

  stop(): void {
    this.#stop?.();
    for (const bucket of this.#open.values()) bucket.close();
  }

  /** The buckets that may hold referenced blobs, the current one first. */
  all(): readonly Bucket[] {
    return bucketsOf(this.#deps.stateStore.blobStorage).map((location) => this.get(location));
  }

  /** Returns the bucket that new blobs go to, or null while they go to the voters. */
  current(): Bucket | null {
    const { current } = this.#deps.stateStore.blobStorage;
    return current === QUORUM ? null : this.get(current);
  }

  get isDown(): boolean {
    return this.all().some(({ health }) => health.outage);
  }

  get healthWarning(): string | null {
    return this.all().flatMap(({ health }) => health.warning ?? [])[0] ?? null;
  }

  /**
   * Returns the bucket at a recorded location. If this node's `--blob-store` names the same bucket, this node's own
   * endpoint and region are used.
   */
  get(recorded: BucketLocation): Bucket {
    const { blobStore, blobStoreEndpoint, blobStoreRegion } = this.#options;
    const own = {
      endpoint: blobStoreEndpoint ?? recorded.endpoint,
      region: blobStoreRegion ?? recorded.region,
    };
    const location = blobStore === recorded.url ? { ...recorded, ...own } : recorded;
    const key = [addressOf(location), location.endpoint, location.region, location.isPlanned].join(' ');
    const bucket = this.#open.get(key) ?? this.#connect(location);
    this.#open.set(key, bucket);
    return bucket;
  }

  /** Creates a namespace in the bucket at `url`, with this node's endpoint and region. */
  async create(url: string): Promise<Outcome<BucketLocation, string>> {
    const { blobStoreEndpoint: endpoint, blobStoreRegion: region } = this.#options;
    const bucket = this.#connect({ url, endpoint, region, namespace: this.#deps.random.id() });
    const obstacle = await bucket.create();
    bucket.close();
    return obstacle === null ? succeed(bucket.location) : fail(obstacle);
  }

  #connect(location: BucketLocation): Bucket {
    return new Bucket(location, { ...this.#deps, counters: this.counters });
  }
}
