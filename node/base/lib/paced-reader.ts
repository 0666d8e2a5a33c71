/** Passes the bytes of a socket or pipe to their parser in slices, each in a turn of the work's account. */
import type { Pace } from './turns.ts';

export const MAX_SLICE_BYTES = 64 * 1024;
/** The slice for bytes of unknown form, in which every byte of a body may be a chunk of its own. */
export const FIRST_SLICE_BYTES = 4096;
/** The source is paused while this many bytes wait. Fewer are not worth the system calls. */
export const PAUSE_BYTES = 16 * 1024;

export interface ByteSource {
  pause(): unknown;
  resume(): unknown;
}

export interface ByteConsumer {
  /** Null if the bytes need not wait for a turn. */
  readonly pace: Pace | null;
  /** The most bytes that the next `consume` may get. */
  readonly sliceBytes: number;
  /** The bytes are valid only during the call. */
  consume(bytes: Buffer): void;
}

export class PacedReader {
  readonly #source: ByteSource;
  readonly #consumer: ByteConsumer;
  readonly #waiting: Buffer[] = [];
  #waitingBytes = 0;
  #onEmpty: (() => void) | null = null;
  #isHeld = false;
  #isPaused = false;
  #isScheduled = false;
  /** A consumer that holds the reader during the last slice has not consumed that slice yet. */
  #isConsuming = false;

  constructor(source: ByteSource, consumer: ByteConsumer) {
    this.#source = source;
    this.#consumer = consumer;
  }

  get waitingBytes(): number {
    return this.#waitingBytes;
  }

  /** @param isBorrowed whether the source reuses the buffer */
  push(bytes: Buffer, isBorrowed: boolean): void {
    const consumer = this.#consumer;
    let rest = bytes;
    if (this.#waitingBytes === 0 && !this.#isHeld && consumer.pace?.mayRun() !== false) {
      const { sliceBytes } = consumer;
      if (bytes.length <= sliceBytes) return void consumer.consume(bytes);
      rest = bytes.subarray(sliceBytes);
      this.#add(rest, isBorrowed);
      consumer.consume(bytes.subarray(0, sliceBytes));
    } else this.#add(rest, isBorrowed);
    this.#review();
  }

  /** Calls the listener once all bytes so far are consumed. Only the first listener that has to wait is called. */
  whenEmpty(listener: () => void): void {
    if (this.#waitingBytes === 0) listener();
    else this.#onEmpty ??= listener;
  }

  /** While the reader is held, it passes nothing on. */
  setHeld(isHeld: boolean): void {
    if (isHeld === this.#isHeld) return;
    this.#isHeld = isHeld;
    this.#review();
  }

  /** Passes all waiting bytes on at once. */
  flush(): void {
    while (this.#waitingBytes > 0) this.#consumeSlice();
    this.#review();
  }

  #add(bytes: Buffer, isBorrowed: boolean): void {
    this.#waiting.push(isBorrowed ? Buffer.from(bytes) : bytes);
    this.#waitingBytes += bytes.length;
  }

  #consumeSlice(): void {
    const first = this.#waiting[0] as Buffer;
    const slice = first.subarray(0, this.#consumer.sliceBytes);
    if (slice.length === first.length) this.#waiting.shift();
    else this.#waiting[0] = first.subarray(slice.length);
    this.#waitingBytes -= slice.length;
    this.#isConsuming = true;
    this.#consumer.consume(slice);
    this.#isConsuming = false;
  }

  readonly #step = (): void => {
    if (this.#waitingBytes > 0 && !this.#isHeld) this.#consumeSlice();
    this.#isScheduled = false;
    this.#review();
  };

  #review(): void {
    if (this.#isConsuming) return;
    // Tiny reads count for the memory around them.
    const isFull = this.#waitingBytes + 256 * this.#waiting.length >= PAUSE_BYTES;
    if (isFull !== this.#isPaused) {
      this.#isPaused = isFull;
      if (isFull) this.#source.pause();
      else this.#source.resume();
    }
    if (this.#waitingBytes === 0) {
      const onEmpty = this.#onEmpty;
      this.#onEmpty = null;
      onEmpty?.();
    } else if (!this.#isHeld && !this.#isScheduled) {
      this.#isScheduled = true;
      const { pace } = this.#consumer;
      if (pace === null) queueMicrotask(this.#step);
      else pace.later(this.#step);
    }
  }
}
