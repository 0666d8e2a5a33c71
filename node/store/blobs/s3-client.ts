/** `ObjectStore` on the AWS SDK, which finds credentials, signs requests and retries them with backoff and jitter. */
import { subtle } from 'node:crypto';
import { type FileHandle, open } from 'node:fs/promises';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import {
  AbortMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  ListMultipartUploadsCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3Client,
} from '@aws-sdk/client-s3';
import { Upload } from '@aws-sdk/lib-storage';
import { Semaphore } from '../../lib/semaphore.ts';
import type { ObjectStore, ObjectStoreAddress, StoredObject, UnfinishedUpload } from './object-store.ts';

/** Larger files are uploaded in parts of this size. */
const PART_BYTES = 8 * 1024 ** 2;
/** The most parts that S3 allows in one upload. */
const MAX_PARTS = 10_000;
const PARTS_PER_UPLOAD = 4;
/** The limits on concurrent uploads bound their memory. Small files never wait for large ones. */
const MAX_UPLOADS = { small: 16, large: 4 };
const ATTEMPTS = 4;
const CONNECT_MS = 5000;
/** A request fails after this long without a byte in either direction. */
const IDLE_MS = 15_000;
/**
 * The SDK counts the wait for a free socket against `CONNECT_MS`, so requests must not queue there. Uploads queue for
 * their turn instead, and downloads in `Bucket`.
 */
const AGENT = { maxSockets: Number.POSITIVE_INFINITY };

export async function openS3({ bucket, endpoint, region }: ObjectStoreAddress): Promise<ObjectStore> {
  const create = (inRegion: string | null) =>
    new S3Client({
      ...(inRegion !== null && { region: inRegion }),
      ...(endpoint !== null && { endpoint, forcePathStyle: true }),
      followRegionRedirects: true,
      maxAttempts: ATTEMPTS,
      // Many compatible stores reject the SDK's default checksums. The signature covers the SHA-256 of each body.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      requestHandler: {
        connectionTimeout: CONNECT_MS,
        socketTimeout: IDLE_MS,
        httpAgent: AGENT,
        httpsAgent: AGENT,
      },
    });
  let client = create(region);
  // The SDK refuses to work without a region, although most compatible stores have none.
  await client.config.region().catch(() => {
    client = create('us-east-1');
  });
  client.middlewareStack.add(
    (next) => async (args) => {
      // Without this header, the signer would hash each part on the event loop.
      const { body, headers } = args.request as { body?: unknown; headers: Record<string, string> };
      if (body instanceof Buffer)
        headers['x-amz-content-sha256'] = Buffer.from(await subtle.digest('SHA-256', body)).toString('hex');
      return next(args);
    },
    { step: 'build' },
  );
  return new S3ObjectStore(client, bucket);
}

class S3ObjectStore implements ObjectStore {
  readonly #client: S3Client;
  readonly #bucket: string;
  readonly #closed = new AbortController();
  readonly #uploads = { small: new Semaphore(MAX_UPLOADS.small), large: new Semaphore(MAX_UPLOADS.large) };

  constructor(client: S3Client, bucket: string) {
    this.#client = client;
    this.#bucket = bucket;
  }

  async put(key: string, content: Uint8Array | { readonly path: string }, signal?: AbortSignal) {
    const send = async (Body: Uint8Array): Promise<void> => {
      await this.#client.send(new PutObjectCommand({ ...this.#at(key), Body }), this.#until(signal));
    };
    if (content instanceof Uint8Array) return send(content);
    await using file = await open(content.path, 'r');
    const { size } = await file.stat();
    if (size > PART_BYTES) await this.#uploads.large.take(() => this.#putParts(key, file, size));
    // The SDK cannot retry a request whose body is a stream.
    else await this.#uploads.small.take(async () => send(await buffer(chunksOf(file, size))));
  }

  async get(key: string, offset: number, signal?: AbortSignal): Promise<AsyncIterable<Uint8Array> | null> {
    const command = new GetObjectCommand({
      ...this.#at(key),
      ...(offset > 0 && { Range: `bytes=${offset}-` }),
    });
    try {
      const { Body } = await this.#client.send(command, this.#until(signal));
      if (!(Body instanceof Readable)) throw new Error('the response has no body');
      return unlessStalled(Body);
    } catch (error) {
      if (error instanceof Error && error.name === 'NoSuchKey') return null;
      throw error;
    }
  }

  async *list(prefix: string, signal?: AbortSignal): AsyncGenerator<StoredObject> {
    let token: string | undefined;
    do {
      const input = { Bucket: this.#bucket, Prefix: prefix, ContinuationToken: token };
      const page = await this.#client.send(new ListObjectsV2Command(input), this.#until(signal));
      for (const { Key = '', Size = 0 } of page.Contents ?? []) yield { key: Key, size: Size };
      token = page.IsTruncated ? page.NextContinuationToken : undefined;
    } while (token !== undefined);
  }

  async delete(key: string, signal?: AbortSignal): Promise<void> {
    await this.#client.send(new DeleteObjectCommand(this.#at(key)), this.#until(signal));
  }

  /** Lists only the first page of 1,000 unfinished uploads. The next garbage collection finds the rest. */
  async *unfinishedUploads(prefix: string): AsyncGenerator<UnfinishedUpload> {
    const command = new ListMultipartUploadsCommand({ Bucket: this.#bucket, Prefix: prefix });
    const { Uploads = [] } = await this.#client.send(command, this.#until());
    for (const { Key = '', UploadId = '' } of Uploads) yield { key: Key, id: UploadId };
  }

  async abortUpload({ key, id }: UnfinishedUpload): Promise<void> {
    await this.#client.send(
      new AbortMultipartUploadCommand({ ...this.#at(key), UploadId: id }),
      this.#until(),
    );
  }

  close(): void {
    this.#closed.abort();
    this.#client.destroy();
  }

  async #putParts(key: string, file: FileHandle, size: number): Promise<void> {
    // `Upload` passes no signal to its requests, so the SDK would retry them after `close`.
    const send = (command: never): Promise<unknown> => this.#client.send(command, this.#until());
    const upload = new Upload({
      client: { config: this.#client.config, send } as S3Client,
      params: { ...this.#at(key), Body: Readable.from(chunksOf(file, size)) },
      partSize: Math.max(PART_BYTES, Math.ceil(size / MAX_PARTS)),
      queueSize: PARTS_PER_UPLOAD,
      // `Upload` would wait for its own abort, and report that error instead of the cause.
      leavePartsOnError: true,
    });
    await upload.done().catch((error: unknown) => {
      // If the store is down, garbage collection aborts the upload later.
      if (upload.uploadId) this.abortUpload({ key, id: upload.uploadId }).catch(() => undefined);
      throw error;
    });
  }

  #at(key: string) {
    return { Bucket: this.#bucket, Key: key };
  }

  #until(signal?: AbortSignal): { abortSignal: AbortSignal } {
    return { abortSignal: AbortSignal.any(signal ? [signal, this.#closed.signal] : [this.#closed.signal]) };
  }
}

async function* chunksOf(file: FileHandle, size: number): AsyncGenerator<Buffer> {
  const stream = file.createReadStream({ highWaterMark: Math.min(size + 1, 1024 ** 2) });
  yield* stream;
  if (stream.bytesRead < size) throw new Error('the local file was truncated');
}

/** Yields a response body, and fails if it stalls. The SDK's idle timeout does not cover the body of a response. */
async function* unlessStalled(body: Readable): AsyncGenerator<Uint8Array> {
  const watch = () => setTimeout(() => body.destroy(new Error('the download stalled')), IDLE_MS).unref();
  let timer = watch();
  try {
    for await (const chunk of body) {
      clearTimeout(timer);
      yield chunk;
      timer = watch();
    }
  } finally {
    clearTimeout(timer);
  }
}
