/**
 * Reads small files that users name: tokens, keys, certificates and configuration. Any kind of file works, including a
 * shell's `<(command)`. A timeout and a size limit protect against a FIFO without a writer and against endless files.
 */

import { closeSync, constants, fstatSync, openSync, readSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { readText } from '../../../protocols/input/text.ts';

/** Enough for a certificate chain, which is the largest kind of file that this module reads. */
const MAX_BYTES = 256 * 1024;
/** How long the writer of a FIFO may take, for example a command that queries a secret store. */
const TIMEOUT_MS = 10_000;
const POLL_MS = 20;

export interface SmallFileOptions {
  /** @default 10000 */
  readonly patienceMs?: number;
  /** @default 262144 */
  readonly maxBytes?: number;
}

/** @throws a system error, or an Error that says what is wrong with the file */
export async function readSmallBytes(path: string, options: SmallFileOptions = {}): Promise<Buffer> {
  using reader = new FileReader(path, options);
  while (!reader.step()) await delay(POLL_MS);
  return reader.bytes;
}

/** Like `readSmallBytes`, decoded as text. */
export async function readSmallFile(path: string, options: SmallFileOptions = {}): Promise<string> {
  return decode(path, await readSmallBytes(path, options));
}

/** Like `readSmallFile`, but it blocks the event loop. */
export function readSmallFileSync(path: string, options: SmallFileOptions = {}): string {
  using reader = new FileReader(path, options);
  const never = new Int32Array(new SharedArrayBuffer(4));
  while (!reader.step()) Atomics.wait(never, 0, 0, POLL_MS);
  return decode(path, reader.bytes);
}

function decode(path: string, bytes: Buffer): string {
  const text = readText(bytes);
  if (text.ok) return text.value;
  // Accept a PEM file despite invalid text. PEM itself is ASCII, but certificate bundles have comments in any
  // encoding.
  if (bytes.includes('-----BEGIN ')) return bytes.toString();
  throw new Error(`${path} ${text.error}`);
}

class FileReader implements Disposable {
  readonly #path: string;
  readonly #file: number;
  readonly #deadlineMs: number;
  readonly #maxBytes: number;
  readonly #pieces: Buffer[] = [];
  #size = 0;

  constructor(path: string, { patienceMs = TIMEOUT_MS, maxBytes = MAX_BYTES }: SmallFileOptions) {
    this.#maxBytes = maxBytes;
    this.#path = path;
    // Without O_NONBLOCK, opening a FIFO would wait for a writer, and that wait cannot be cancelled.
    this.#file = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
    this.#deadlineMs = performance.now() + patienceMs;
  }

  get bytes(): Buffer {
    return Buffer.concat(this.#pieces);
  }

  /** Reads what is available, and returns whether the file is complete. */
  step(): boolean {
    for (;;) {
      const piece = Buffer.alloc(16 * 1024);
      const read = this.#read(piece);
      // End of file before any data means that the file is empty, or that it is a FIFO whose writer has not opened it
      // yet.
      if (read === 0 && this.#size > 0) return true;
      if (read === null || read === 0) return this.#isLate(read);
      this.#size += read;
      if (this.#size > this.#maxBytes)
        throw new Error(`${this.#path} has more than ${this.#maxBytes} bytes: it is the wrong file`);
      this.#pieces.push(piece.subarray(0, read));
    }
  }

  [Symbol.dispose](): void {
    closeSync(this.#file);
  }

  /** Returns the number of bytes read, or null if no data is available yet. */
  #read(piece: Buffer): number | null {
    try {
      return readSync(this.#file, piece);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EAGAIN') return null;
      throw error;
    }
  }

  #isLate(read: number | null): boolean {
    if (read === 0 && !fstatSync(this.#file).isFIFO()) return true;
    if (performance.now() < this.#deadlineMs) return false;
    throw new Error(`timed out waiting for data or end of file from ${this.#path}`);
  }
}
