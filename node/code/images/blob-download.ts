/** Writes a blob to a file from one or more responses, each of which may break off (RFC 9110, section 14). */
import { createHash } from 'node:crypto';
import type { FileHandle } from 'node:fs/promises';
import type { BlobRef } from '../../../protocols/schema/files.ts';
import { checkDigest, ImageError } from './errors.ts';
import { bodyOf, type RegistryResponse } from './registry-http.ts';

/** The statuses that answer a range request, besides 200. */
export const RANGE_STATUSES = [206, 416];

export class BlobDownload {
  readonly #blob: BlobRef;
  readonly #file: FileHandle;
  readonly #onBytes: (bytes: number) => Promise<void>;
  #digest = createHash('sha256');
  #bytes = 0;
  /** The most bytes that the file has had. */
  reached = 0;

  /** @param file an empty file that is open for appending */
  constructor(blob: BlobRef, file: FileHandle, onBytes: (bytes: number) => Promise<void>) {
    this.#blob = blob;
    this.#file = file;
    this.#onBytes = onBytes;
  }

  /** The headers of the next request. */
  get headers(): Readonly<Record<string, string>> {
    return this.#bytes === 0 ? {} : { range: `bytes=${this.#bytes}-` };
  }

  /** Resolves once the blob is complete and verified. After an UNREACHABLE error, call it with the next response. */
  async take(response: RegistryResponse): Promise<void> {
    const { status, url, message } = response;
    const start = /^bytes (\d+)-/.exec(message.headers['content-range'] ?? '')?.[1];
    const continues = status === 206 && Number(start) === this.#bytes;
    if (!continues) await this.#restart();
    if (!continues && status !== 200)
      throw new ImageError('UNREACHABLE', `${url.host} did not send the requested part of a layer`);
    for await (const chunk of bodyOf(response, this.#blob.size - this.#bytes)) {
      this.#bytes += chunk.length;
      this.reached = Math.max(this.reached, this.#bytes);
      await this.#onBytes(this.#bytes);
      this.#digest.update(chunk);
      await this.#file.appendFile(chunk);
    }
    // A server may send less of the range than was requested.
    if (continues && this.#bytes < this.#blob.size)
      throw new ImageError('UNREACHABLE', `${url.host} sent only a part of a layer`);
    checkDigest(`a layer from ${url.host}`, this.#blob.sha256, this.#digest.digest('hex'));
  }

  async #restart(): Promise<void> {
    await this.#file.truncate();
    this.#digest = createHash('sha256');
    this.#bytes = 0;
  }
}
