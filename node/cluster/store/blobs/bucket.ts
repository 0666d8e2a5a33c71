/**
 * This node's access to one namespace in a bucket. A marker object proves that the node's endpoint leads to the store
 * that the cluster uses. Without the marker, a misconfigured master could acknowledge blobs that no other node can
 * read.
 */

import { text } from 'node:stream/consumers';
import pLimit from 'p-limit';
import type { BucketLocation } from '../../../../protocols/schema/blob-storage.ts';
import { fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import { backOff, withJitter } from '../../../base/lib/back-off.ts';
import { pause } from '../../../base/lib/pause.ts';
import type { Clock, Logger, Random } from '../../../base/lib/ports.ts';
import type { FetchResult } from './backend.ts';
import type { BlobStore } from './blob-store.ts';
import { BucketHealth, describeFailure } from './bucket-health.ts';
import { type BlobObject, formatName, newestFirst, parseName } from './object-names.ts';
import type { ConnectObjectStore, ObjectStore } from './object-store.ts';
import type { BucketCounters, BucketOperation } from './statistics.ts';

/** The most blobs that are downloaded at a time. Uploads and health checks never wait for downloads. */
export const MAX_DOWNLOADS = 32;
const MARKER = 'fsched-namespace';
const CHECK_LIMIT_MS = 5000;
/**
 * The time limit for a probe. It is long, because a probe makes several requests, and an object store may be slow to
 * accept its first write.
 */
const PROBE_LIMIT_MS = 30_000;
/** During an outage, operations fail at once, and trigger at most one health check in this period. */
const RECHECK_MS = 1000;
/**
 * Backoff for resuming a download that breaks off. The S3 client itself retries only requests that got no response.
 */
const RESUME = { firstMs: 200, longestMs: 2000, attempts: 4 };

export interface BucketDependencies {
  readonly connect: ConnectObjectStore;
  readonly blobStore: Pick<BlobStore, 'put'>;
  readonly counters: BucketCounters;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export class Bucket {
  readonly location: BucketLocation;
  readonly health: BucketHealth;
  /** The beginning of every key in the namespace. */
  readonly prefix: string;
  /** Objects that did not match their hash, by name. */
  readonly damaged = new Set<string>();
  readonly #deps: BucketDependencies;
  readonly #name: string;
  readonly #downloads = pLimit(MAX_DOWNLOADS);
  #store: Promise<ObjectStore> | null = null;
  #checking: Promise<void> | null = null;
  #checkedAtMs = Number.NEGATIVE_INFINITY;

  constructor(location: BucketLocation, dependencies: BucketDependencies) {
    const [name = '', ...folders] = location.url.slice('s3://'.length).split('/');
    this.location = location;
    this.health = new BucketHealth(location.url, dependencies);
    this.prefix = [...folders, location.namespace, ''].join('/');
    this.#name = name;
    this.#deps = dependencies;
  }

  close(): void {
    this.#store?.then((store) => store.close()).catch(() => undefined);
  }

  /**
   * Writes, lists, reads and deletes an object, and leaves nothing behind. Returns the reason for a failure, or null.
   */
  probe(): Promise<string | null> {
    const key = `${this.prefix}probe`;
    return this.#withinLimit(PROBE_LIMIT_MS, async (store, signal) => {
      await store.put(key, Buffer.from(key), signal);
      const listed = await Array.fromAsync(store.list(key, signal));
      const content = await store.get(key, 0, signal);
      const isIntact = listed.length === 1 && content !== null && (await text(content)) === key;
      await store.delete(key, signal);
      if (!isIntact)
        throw new Error('a new object was not listed and readable at once, which fsched requires');
    });
  }

  /** Creates the namespace. Returns the reason for a failure, or null. */
  async create(): Promise<string | null> {
    const content = Buffer.from('One fsched cluster stores its files in this folder. Do not change it.\n');
    const writeMarker = () =>
      this.#withinLimit(PROBE_LIMIT_MS, (store, signal) => store.put(this.prefix + MARKER, content, signal));
    return (await this.probe()) ?? writeMarker();
  }

  /** Reads the marker, and records the result in `health`. */
  check(): Promise<void> {
    this.#checking ??= this.#withinLimit(CHECK_LIMIT_MS, async (store, signal) => {
      const marker = await store.get(this.prefix + MARKER, 0, signal);
      if (marker === null)
        throw new Error(
          `it lacks ${this.prefix}${MARKER}; check --blob-store-endpoint, or restore the objects`,
        );
      await text(marker);
    }).then((outage) => {
      this.#deps.counters.count('check', outage === null ? 'ok' : 'failed');
      this.health.checked(outage);
      this.#checkedAtMs = this.#deps.clock.monotonicMs();
      this.#checking = null;
    });
    return this.#checking;
  }

  /** Runs an operation unless the store is down. On failure, it returns the reason and starts a health check. */
  async use<T>(
    operation: BucketOperation,
    work: (store: ObjectStore) => Promise<T>,
  ): Promise<Outcome<T, string>> {
    const { counters } = this.#deps;
    await this.#recheck();
    try {
      if (this.health.outage) throw new Error(this.health.outage);
      const value = await work(await this.#connect());
      counters.count(operation, 'ok');
      this.health.succeeded(operation);
      return succeed(value);
    } catch (error) {
      counters.count(operation, 'failed');
      if (this.health.outage) return fail(this.health.outage);
      const reason = describeFailure(error);
      this.health.failed(operation, reason);
      await this.check();
      return fail(reason);
    }
  }

  /** The objects whose name begins with `start`. */
  list(start = ''): Promise<Outcome<BlobObject[], string>> {
    return this.use('list', async (store) => {
      const objects: BlobObject[] = [];
      for await (const { key, size } of store.list(this.prefix + start)) {
        const name = key.startsWith(this.prefix) ? parseName(key.slice(this.prefix.length)) : null;
        if (name !== null) objects.push({ ...name, size });
      }
      return objects;
    });
  }

  /** Downloads a blob into the local store. If every object for the blob is damaged, the blob counts as missing. */
  async fetch(sha256: string): Promise<FetchResult> {
    await this.#recheck();
    // Fail before queueing, because the downloads that an outage interrupted may hang for a minute.
    if (!this.health.outage) return this.#downloads(() => this.#fetch(sha256));
    this.#deps.counters.count('get', 'failed');
    return 'unavailable';
  }

  /** Checks a store that is down or was never checked, unless the last check is recent. */
  async #recheck(): Promise<void> {
    if (this.health.outage !== null && this.#deps.clock.monotonicMs() - this.#checkedAtMs >= RECHECK_MS)
      await this.check();
  }

  /** Lists the blob's objects only when its turn has come, because garbage collection may delete an older copy. */
  async #fetch(sha256: string): Promise<FetchResult> {
    const listed = await this.list(`${sha256}.`);
    if (!listed.ok) return 'unavailable';
    for (const object of listed.value.sort(newestFirst)) {
      const result = await this.use('get', (store) => this.#download(store, object));
      if (!result.ok) return 'unavailable';
      if (result.value !== 'missing') return result.value;
    }
    return 'missing';
  }

  async #download(store: ObjectStore, object: BlobObject): Promise<FetchResult> {
    const { blobStore, counters } = this.#deps;
    const name = formatName(object);
    const transfer: Transfer = { isGone: false, error: null };
    const content = this.#read(store, { key: this.prefix + name, size: object.size }, transfer);
    const stored = await blobStore.put(object.sha256, object.size, content);
    if (stored.ok) {
      counters.bytes.downloaded += object.size;
      return 'fetched';
    }
    if (transfer.error !== null) throw transfer.error;
    if (stored.error.code === 'DISK') return 'unavailable';
    if (!transfer.isGone) {
      this.damaged.add(name);
      this.health.damaged(this.prefix + name, object.sha256);
    }
    return 'missing';
  }

  /** Resumes a broken download where it stopped. Records in `transfer` why the content is incomplete. */
  async *#read(store: ObjectStore, { key, size }: { key: string; size: number }, transfer: Transfer) {
    const { clock, random } = this.#deps;
    for (let offset = 0, failures = 0; offset < size;) {
      let hasResponse = false;
      try {
        const content = await store.get(key, offset);
        transfer.isGone = content === null;
        if (content === null) return;
        hasResponse = true;
        for await (const chunk of content) {
          offset += chunk.length;
          failures = 0;
          yield chunk;
        }
        if (offset < size) throw new Error('the download ended early');
      } catch (error) {
        if (!hasResponse || failures === RESUME.attempts) {
          transfer.error = error;
          return;
        }
        await pause(clock, withJitter(backOff(RESUME, failures++), random));
      }
    }
  }

  #connect(): Promise<ObjectStore> {
    const { endpoint, region } = this.location;
    this.#store ??= this.#deps.connect({ bucket: this.#name, endpoint, region });
    return this.#store;
  }

  async #withinLimit(
    limitMs: number,
    work: (store: ObjectStore, signal: AbortSignal) => Promise<void>,
  ): Promise<string | null> {
    using timer = new DisposableStack();
    try {
      const store = await this.#connect();
      const limit = new AbortController();
      timer.defer(this.#deps.clock.after(limitMs, () => limit.abort()));
      await work(store, limit.signal);
      return null;
    } catch (error) {
      return describeFailure(error);
    }
  }
}

interface Transfer {
  /** The object was deleted after it was listed. */
  isGone: boolean;
  error: unknown;
}
