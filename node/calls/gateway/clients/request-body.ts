/** The body of one request, from its arrival until its reader has it. */

import { Readable } from 'node:stream';
import { MAX_EVENT_BYTES } from '../../../../protocols/schema/invocation.ts';
import { chunksOf } from '../../../../protocols/stream/flow.ts';
import { nextTurn, type Pace } from '../../../base/lib/turns.ts';
import { ApiError, eventTooLarge } from '../../http/errors.ts';
import { overBudget } from './buffer-budget.ts';

/** The connection is not read while this many bytes have no reader. */
const UNREAD_BYTES = 64 * 1024;
const EMPTY = Buffer.alloc(0);

export interface BodyOwner {
  /** Stops or continues reading the connection. */
  setHeld(isHeld: boolean): void;
  /** Called when the body is first wanted. */
  onWanted(): void;
}

interface Collector {
  readonly onChunk: (chunk: Buffer) => void;
  readonly onEnd: (isComplete: boolean) => void;
}

export class RequestBody {
  isComplete = false;
  /** Whether the node is the slow side, because bytes wait for their reader. */
  isHeld = false;
  readonly #owner: BodyOwner;
  #chunks: Buffer[] = [];
  #bytes = 0;
  #reader: Collector | null = null;
  #whole: Promise<Buffer> | null = null;
  #isDiscarded = false;

  constructor(owner: BodyOwner) {
    this.#owner = owner;
  }

  push(chunk: Buffer): void {
    if (this.#reader !== null) return void this.#reader.onChunk(chunk);
    this.#bytes += chunk.length;
    if (this.#bytes + 256 * this.#chunks.push(chunk) >= UNREAD_BYTES) this.#hold(true);
  }

  end(): void {
    this.isComplete = true;
    this.#hold(false);
    this.#reader?.onEnd(true);
  }

  /** Drops the rest of the body. A pending or later `read` fails. */
  discard(): void {
    if (this.isComplete) return;
    this.#reader?.onEnd(false);
    this.#attach({ onChunk: () => undefined, onEnd: () => undefined });
    this.#isDiscarded = true;
  }

  /** Returns the body if it arrived before it had a reader. It is then small. */
  peek(): Buffer | null {
    if (!this.isComplete || this.#reader !== null) return null;
    return this.#chunks.length <= 1 ? (this.#chunks[0] ?? EMPTY) : Buffer.concat(this.#chunks);
  }

  /**
   * Reads the whole body, up to the size limit of an event. Repeated calls return the same body.
   * @param reserve counts bytes against the memory budget, and returns false if it is used up
   * @throws ApiError
   */
  read(declaredBytes: number, reserve: (bytes: number) => boolean): Promise<Buffer> {
    const small = this.#whole === null ? this.peek() : null;
    this.#whole ??= small === null ? this.#collect(declaredBytes, reserve) : Promise.resolve(small);
    return this.#whole;
  }

  /** Opens the body as a stream, also after `read` has resolved. */
  open(pace: Pace): Readable {
    if (this.#whole !== null) return Readable.from(inChunks(this.#whole, pace), { objectMode: false });
    const input = new Readable({ read: () => this.#hold(false) });
    this.#owner.onWanted();
    this.#attach({
      onChunk: (chunk) => this.#hold(!input.push(chunk)),
      onEnd: (isComplete) => isComplete && input.push(null),
    });
    return input;
  }

  #collect(declaredBytes: number, reserve: (bytes: number) => boolean): Promise<Buffer> {
    if (declaredBytes > MAX_EVENT_BYTES) return Promise.reject(eventTooLarge());
    return new Promise((resolve, reject) => {
      // The kernel provides memory only for the part of a large buffer that is written.
      let body: Buffer = EMPTY;
      let size = 0;
      const stop = (error: ApiError): void => {
        reject(error);
        this.#reader = null;
        this.discard();
      };
      const onChunk = (chunk: Buffer): void => {
        const end = size + chunk.length;
        if (end > MAX_EVENT_BYTES) return void stop(eventTooLarge());
        if (!reserve(chunk.length)) return void stop(overBudget());
        if (end > body.length) {
          const larger = Buffer.allocUnsafe(
            declaredBytes || (end > UNREAD_BYTES ? MAX_EVENT_BYTES : 2 * end),
          );
          body.copy(larger, 0, 0, size);
          body = larger;
        }
        size += chunk.copy(body, size);
      };
      const onEnd = (isComplete: boolean): void =>
        isComplete
          ? resolve(body.subarray(0, size))
          : reject(new ApiError('BAD_REQUEST', 'the body ended early; send it again'));
      this.#owner.onWanted();
      this.#attach({ onChunk, onEnd });
    });
  }

  #attach(reader: Collector): void {
    if (this.#isDiscarded) return void reader.onEnd(false);
    this.#reader = reader;
    this.#hold(false);
    for (const chunk of this.#chunks.splice(0)) this.#reader?.onChunk(chunk);
    if (this.isComplete) reader.onEnd(true);
  }

  #hold(isHeld: boolean): void {
    if (isHeld === this.isHeld || (isHeld && this.isComplete)) return;
    this.isHeld = isHeld;
    this.#owner.setHeld(isHeld);
  }
}

async function* inChunks(whole: Promise<Buffer>, pace: Pace): AsyncGenerator<Uint8Array> {
  for (const chunk of chunksOf(await whole)) {
    yield chunk;
    await nextTurn(pace);
  }
}
