/** `ObjectStore` on the AWS SDK, which finds credentials, signs requests and retries them with backoff and jitter. */
import { subtle } from 'node:crypto';
import { type FileHandle, open } from 'node:fs/promises';
import { Readable } from 'node:stream';
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  ListMultipartUploadsCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3Client,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import pLimit from 'p-limit';
import pMap from 'p-map';
import type { ObjectStore, ObjectStoreAddress, StoredObject, UnfinishedUpload } from './object-store.ts';

/** Larger files are uploaded in parts of this size. */
const PART_BYTES = 8 * 1024 ** 2;
/** The most parts that S3 allows in one upload. */
const MAX_PARTS = 10_000;
const PARTS_PER_UPLOAD = 4;
/** Bounds the memory of all uploads together. */
const PARTS_IN_MEMORY = 16;
const ATTEMPTS = 4;
const CONNECT_MS = 5000;
/** A request fails after this long without a byte in either direction. */
const IDLE_MS = 15_000;
/**
 * The SDK counts the wait for a free socket against `CONNECT_MS`, so requests must not queue there. Uploads queue for
 * a part buffer instead, and downloads in `Bucket`.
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
  readonly #buffers = pLimit(PARTS_IN_MEMORY);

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
    await (size <= PART_BYTES ? this.#withPart(file, 0, size, send) : this.#putParts(key, file, size));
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
    const created = await this.#client.send(new CreateMultipartUploadCommand(this.#at(key)), this.#until());
    const upload = { ...this.#at(key), UploadId: created.UploadId };
    const partBytes = Math.max(PART_BYTES, Math.ceil(size / MAX_PARTS));
    const sendPart = (offset: number, index: number) =>
      this.#withPart(file, offset, Math.min(partBytes, size - offset), async (Body) => {
        const PartNumber = index + 1;
        const command = new UploadPartCommand({ ...upload, PartNumber, Body });
        return { PartNumber, ETag: (await this.#client.send(command, this.#until())).ETag };
      });
    try {
      const offsets = Array.from({ length: Math.ceil(size / partBytes) }, (_, index) => index * partBytes);
      const Parts = await pMap(offsets, sendPart, { concurrency: PARTS_PER_UPLOAD });
      const command = new CompleteMultipartUploadCommand({ ...upload, MultipartUpload: { Parts } });
      await this.#client.send(command, this.#until());
    } catch (error) {
      // If the store is down, garbage collection aborts the upload later.
      this.abortUpload({ key, id: created.UploadId ?? '' }).catch(() => undefined);
      throw error;
    }
  }

  /** Reads a part into memory, because the SDK cannot retry a request whose body is a stream. */
  #withPart<T>(file: FileHandle, offset: number, length: number, send: (part: Buffer) => Promise<T>) {
    return this.#buffers(async () => {
      const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(length), 0, length, offset);
      if (bytesRead !== length) throw new Error('the local file was truncated');
      return send(buffer);
    });
  }

  #at(key: string) {
    return { Bucket: this.#bucket, Key: key };
  }

  #until(signal?: AbortSignal): { abortSignal: AbortSignal } {
    return { abortSignal: AbortSignal.any(signal ? [signal, this.#closed.signal] : [this.#closed.signal]) };
  }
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
