/** An object store in memory, with the faults of a real one. */
import { readFile } from 'node:fs/promises';
import type { ObjectStore, UnfinishedUpload } from '../../node/cluster/store/blobs/object-store.ts';

export class MemoryBucket implements ObjectStore {
  readonly objects = new Map<string, Uint8Array>();
  uploads: UnfinishedUpload[] = [];
  /** Every request, such as `get KEY`. */
  readonly requests: string[] = [];
  isDown = false;
  /** Each download breaks off after this many bytes. */
  breaksAfter = Number.POSITIVE_INFINITY;
  /** Awaited before a request takes effect, to delay or fail it. */
  before: (request: string) => unknown = () => undefined;

  async put(key: string, content: Uint8Array | { readonly path: string }): Promise<void> {
    await this.#receive(`put ${key}`);
    this.objects.set(key, content instanceof Uint8Array ? content : await readFile(content.path));
  }

  async get(key: string, offset: number): Promise<AsyncIterable<Uint8Array> | null> {
    await this.#receive(`get ${key}`);
    const rest = this.objects.get(key)?.subarray(offset);
    return rest === undefined ? null : this.#send(rest, key.includes('.') ? this.breaksAfter : rest.length);
  }

  async *list(prefix: string) {
    await this.#receive(`list ${prefix}`);
    for (const [key, { length }] of [...this.objects])
      if (key.startsWith(prefix)) yield { key, size: length };
  }

  async delete(key: string): Promise<void> {
    await this.#receive(`delete ${key}`);
    this.objects.delete(key);
  }

  async *unfinishedUploads(prefix: string) {
    yield* this.uploads.filter(({ key }) => key.startsWith(prefix));
  }

  async abortUpload({ id }: UnfinishedUpload): Promise<void> {
    this.uploads = this.uploads.filter((upload) => upload.id !== id);
  }

  close(): void {}

  /** The keys of a blob's objects. */
  keysOf(sha256: string): string[] {
    return [...this.objects.keys()].filter((key) => key.includes(sha256));
  }

  async *#send(bytes: Uint8Array, limit: number): AsyncGenerator<Uint8Array> {
    yield bytes.subarray(0, limit);
    if (limit < bytes.length) throw new Error('connection reset');
  }

  async #receive(request: string): Promise<void> {
    this.requests.push(request);
    await this.before(request);
    if (this.isDown) throw new Error('connection refused');
  }
}
