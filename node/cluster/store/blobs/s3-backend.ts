/**
 * Stores blobs in a bucket, for one master and its term.
 *
 * Garbage collection needs no lease and no synchronized clocks, because of three rules:
 * - A master deletes only objects of its own and earlier terms, and only in its cluster's namespace.
 * - `persist` relies only on an object that this master wrote and has not selected for deletion. Otherwise it writes a
 *   new one. So neither a deposed master nor a delayed request can delete an object that a later commit needs.
 * - An object is deleted only if it was garbage in every collection for a whole grace period, and a blob is not
 * garbage
 *   during an upload or for a grace period after it. This covers uploads that are not yet committed.
 */
import { type Answer, fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import type { Clock, Logger } from '../../../base/lib/ports.ts';
import { type BlobBackend, type FetchResult, UNREFERENCED_MS } from './backend.ts';
import type { BlobStore } from './blob-store.ts';
import type { Bucket } from './bucket.ts';
import { type BlobObject, formatName, newestFirst, type ObjectName, parseName } from './object-names.ts';
import type { BucketCounters } from './statistics.ts';

export type BucketAccess = Pick<
  Bucket,
  'location' | 'prefix' | 'health' | 'damaged' | 'list' | 'use' | 'fetch'
>;

export interface S3BackendDependencies {
  /** Returns the bucket. This is a function because a configuration reload may change this node's endpoint. */
  readonly bucket: () => BucketAccess;
  readonly blobStore: Pick<BlobStore, 'locate'>;
  readonly counters: BucketCounters;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class S3Backend implements BlobBackend {
  readonly #term: number;
  readonly #deps: S3BackendDependencies;
  readonly #persisting = new Map<string, Promise<Answer<void>>>();
  /** The blobs that were persisted within the grace period. */
  readonly #recent = new Map<string, { readonly name: string; readonly atMs: number }>();
  /** When each object was first found to be garbage, by name. */
  #garbageSinceMs = new Map<string, number>();
  #serial = 0;

  constructor({ term }: { readonly term: number }, dependencies: S3BackendDependencies) {
    this.#term = term;
    this.#deps = dependencies;
  }

  persist(sha256: string): Promise<Answer<void>> {
    const persisting =
      this.#persisting.get(sha256) ?? this.#persist(sha256).finally(() => this.#persisting.delete(sha256));
    this.#persisting.set(sha256, persisting);
    return persisting;
  }

  fetch(sha256: string): Promise<FetchResult> {
    return this.#deps.bucket().fetch(sha256);
  }

  /** Returns the recently persisted blobs, whose references may not be committed yet. */
  recent(): Iterable<string> {
    return this.#recent.keys();
  }

  /** Deletes garbage objects. A failure is recorded in the bucket's health, and the next collection tries again. */
  async collect(live: ReadonlySet<string>): Promise<void> {
    const { clock, logger } = this.#deps;
    const bucket = this.#deps.bucket();
    const listed = await bucket.list();
    if (!listed.ok) return;
    for (const name of this.#selectGarbage(listed.value, live, clock.monotonicMs())) {
      const deleted = await bucket.use('delete', (store) => store.delete(bucket.prefix + name));
      if (!deleted.ok) return;
      logger.info({ object: name }, 'unreferenced object deleted');
    }
    await bucket.use('delete', async (store) => {
      for await (const upload of store.unfinishedUploads(bucket.prefix)) {
        const name =
          upload.key.startsWith(bucket.prefix) && parseName(upload.key.slice(bucket.prefix.length));
        if (name && this.#mayDelete(name)) await store.abortUpload(upload);
      }
    });
  }

  /**
   * Selects the objects to delete. This is synchronous, so that `persist` cannot start to rely on an object after the
   * object is checked but before it is selected.
   */
  #selectGarbage(objects: readonly BlobObject[], live: ReadonlySet<string>, nowMs: number): string[] {
    for (const [sha256, { atMs }] of this.#recent)
      if (nowMs - atMs >= UNREFERENCED_MS && !this.#persisting.has(sha256)) this.#recent.delete(sha256);
    const since = new Map<string, number>();
    for (const [sha256, copies] of Map.groupBy(objects, (object) => object.sha256)) {
      if (this.#recent.has(sha256)) continue;
      // Of a referenced blob's copies, retain the newest, because no earlier garbage collection can have selected that
      // copy for deletion.
      const garbage = copies.sort(newestFirst).slice(live.has(sha256) ? 1 : 0);
      for (const name of garbage.filter((copy) => this.#mayDelete(copy)).map(formatName))
        since.set(name, this.#garbageSinceMs.get(name) ?? nowMs);
    }
    this.#garbageSinceMs = since;
    return [...since].flatMap(([name, sinceMs]) => (nowMs - sinceMs >= UNREFERENCED_MS ? name : []));
  }

  #mayDelete({ sha256, term }: ObjectName): boolean {
    return term <= this.#term && !this.#persisting.has(sha256);
  }

  async #persist(sha256: string): Promise<Answer<void>> {
    const { blobStore, clock } = this.#deps;
    const bucket = this.#deps.bucket();
    const local = await blobStore.locate(sha256);
    if (local === null) return unavailable(`the file ${sha256} is no longer on the master`);
    const stored = await this.#store(bucket, sha256, local);
    if (!stored.ok)
      return unavailable(
        `the file could not be stored in the blob store ${bucket.location.url} (${stored.error})`,
      );
    this.#recent.set(sha256, { name: stored.value, atMs: clock.monotonicMs() });
    return succeed(undefined);
  }

  /** Returns the name of the object. */
  async #store(
    bucket: BucketAccess,
    sha256: string,
    local: { path: string; size: number },
  ): Promise<Outcome<string, string>> {
    const known = this.#recent.get(sha256)?.name;
    if (known !== undefined && !bucket.damaged.has(known)) {
      const listed = await bucket.list(known);
      if (!listed.ok) return listed;
      if (listed.value.some((copy) => formatName(copy) === known && copy.size === local.size))
        return succeed(known);
    }
    const name = formatName({ sha256, term: this.#term, serial: ++this.#serial });
    const put = await bucket.use('put', (store) => store.put(bucket.prefix + name, local));
    if (!put.ok) return put;
    this.#deps.counters.bytes.uploaded += local.size;
    bucket.health.repaired(sha256);
    return succeed(name);
  }
}

const unavailable = (problem: string): Answer<never> =>
  fail({ code: 'UNAVAILABLE', message: `${problem}; nothing was changed, try again`, retryAfterSeconds: 5 });
