/**
 * A pull-based reader of a libp2p stream, with back-pressure. While the received data is not consumed, the stream is
 * paused, its window fills and the sender stops. The stream's own async iterator buffers without limit.
 *
 * When its connection dies, a stream looks closed without an error. This reader therefore accepts only the remote's
 * close of its writing side as the end of the stream, and reports anything else as a WireError.
 */
import type { Stream, StreamCloseEvent, StreamMessageEvent } from '@libp2p/interface';
import type { ByteBudget } from './budget.ts';
import { asWireError, WireError } from './error.ts';

/** The stream is paused when this many bytes are buffered. */
const HIGH_WATER_BYTES = 256 * 1024;
/** Five bytes of a length prefix encode up to 2^35, which exceeds every protocol's frame limit. */
const MAX_LENGTH_BYTES = 5;

export class StreamReader {
  readonly #stream: Stream;
  /**
   * The peer's allowance of buffered bytes, shared by all of its streams. Null if the reader has no budget, or has
   * already returned its bytes to the budget.
   */
  #budget: ByteBudget | null;
  #chunks: Uint8Array[] = [];
  #buffered = 0;
  /** The bytes that the current read needs. The stream is never paused while fewer bytes are buffered. */
  #wanted = 0;
  #resuming = false;
  #remoteDone: boolean;
  #ended = false;
  #error: WireError | null = null;
  #wake: (() => void) | null = null;
  /** Called with the number of bytes received whenever data arrives. */
  onBytes: ((count: number) => void) | null = null;

  /**
   * `budget` is shared by all streams of the peer. The stream is aborted if its buffered bytes would exceed the
   * budget.
   */
  constructor(stream: Stream, budget: ByteBudget | null = null) {
    this.#stream = stream;
    this.#budget = budget;
    this.#remoteDone = stream.remoteWriteStatus === 'closed' && stream.status !== 'closed';
    stream.addEventListener('remoteCloseWrite', () => {
      this.#remoteDone = true;
      this.#checkEnd();
    });
    stream.addEventListener('end', () => this.#checkEnd());
    stream.addEventListener('close', (event) => this.#onClose(event));
    stream.addEventListener('message', (event) => this.#onMessage(event));
    if (stream.status === 'aborted' || stream.status === 'reset') {
      this.#finish(new WireError('RESET', 'the stream was reset'));
    } else this.#checkEnd();
  }

  /** Returns the next chunk as it was received, or null at the end of the stream. */
  async chunk(): Promise<Uint8Array | null> {
    if (!(await this.#fill(1))) return null;
    const chunk = this.#chunks.shift() ?? new Uint8Array(0);
    this.#consumed(chunk.length);
    return chunk;
  }

  /** Returns exactly `count` bytes. @throws WireError TRUNCATED if the stream ends first */
  async exactly(count: number): Promise<Uint8Array> {
    if (!(await this.#fill(count))) throw new WireError('TRUNCATED', 'the stream ended in the middle');
    return this.#take(count);
  }

  /** Yields `size` bytes in chunks as they arrive. @throws WireError TRUNCATED if the stream ends first */
  async *pieces(size: number): AsyncGenerator<Uint8Array> {
    let rest = size;
    while (rest > 0) {
      if (!(await this.#fill(1))) throw new WireError('TRUNCATED', 'the stream ended in the middle');
      const piece = this.#take(Math.min(rest, this.#chunks[0]?.length ?? 0));
      rest -= piece.length;
      yield piece;
    }
  }

  /**
   * Returns the next frame, or null if the stream ends between frames. @throws WireError TOO_LARGE, MALFORMED or
   * TRUNCATED
   */
  async frame(maxBytes: number): Promise<Uint8Array | null> {
    return (await this.#fill(1)) ? this.exactly(await this.#length(maxBytes)) : null;
  }

  /**
   * Like `frame`, but copies a large frame piece by piece as it arrives, and outside the budget. That frame is a
   * `Buffer`, from which byte strings are decoded without a copy.
   */
  async gatheredFrame(maxBytes: number): Promise<Uint8Array | null> {
    if (!(await this.#fill(1))) return null;
    const length = await this.#length(maxBytes);
    if (length < HIGH_WATER_BYTES / 2) return this.exactly(length);
    const frame = Buffer.allocUnsafe(length);
    let at = 0;
    for await (const piece of this.pieces(length)) {
      frame.set(piece, at);
      at += piece.length;
    }
    return frame;
  }

  /** Reads a frame's length prefix, which is unsigned LEB128 as in libp2p's framing (multiformats/unsigned-varint). */
  async #length(maxBytes: number): Promise<number> {
    let length = 0;
    for (let count = 0; count < MAX_LENGTH_BYTES; count++) {
      const [byte = 0] = await this.exactly(1);
      length += (byte & 0x7f) * 0x80 ** count;
      if (byte >= 0x80) continue;
      if (length <= maxBytes) return length;
      throw new WireError('TOO_LARGE', `a frame of ${length} bytes is over the limit of ${maxBytes}`);
    }
    throw new WireError('MALFORMED', 'the length of a frame is malformed');
  }

  /** Like `frame`, but the end of the stream is an error. */
  async expectFrame(maxBytes: number): Promise<Uint8Array> {
    const frame = await this.frame(maxBytes);
    if (frame === null) throw new WireError('TRUNCATED', 'the peer ended the stream without a response');
    return frame;
  }

  async #fill(count: number): Promise<boolean> {
    this.#wanted = count;
    while (this.#buffered < count) {
      if (this.#error !== null) throw this.#error;
      if (this.#ended) return false;
      this.#resume();
      // `#resume()` may have synchronously delivered data or the end of the stream.
      if (this.#buffered >= count || this.#ended || this.#error !== null) continue;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    return true;
  }

  #take(count: number): Uint8Array {
    const first = this.#chunks[0];
    if (first !== undefined && first.length >= count) {
      if (first.length === count) this.#chunks.shift();
      else this.#chunks[0] = first.subarray(count);
      this.#consumed(count);
      return first.subarray(0, count);
    }
    const taken = new Uint8Array(count);
    let at = 0;
    while (at < count) {
      const chunk = this.#chunks[0];
      if (chunk === undefined) break;
      const part = chunk.subarray(0, count - at);
      taken.set(part, at);
      at += part.length;
      if (part.length === chunk.length) this.#chunks.shift();
      else this.#chunks[0] = chunk.subarray(part.length);
    }
    this.#consumed(count);
    return taken;
  }

  #consumed(count: number): void {
    this.#buffered -= count;
    this.#budget?.give(count);
    this.#wanted = 0;
    if (this.#buffered < HIGH_WATER_BYTES / 2) this.#resume();
  }

  #onMessage(event: StreamMessageEvent): void {
    const { data } = event;
    if (this.#error !== null) return;
    if (this.#budget?.take(data.byteLength) === false) {
      const error = new WireError(
        'TOO_LARGE',
        'the peer has too many bytes waiting here in unfinished frames',
      );
      this.#finish(error);
      this.#stream.abort(error);
      return;
    }
    if (data instanceof Uint8Array) this.#chunks.push(data);
    else for (const chunk of data) if (chunk.length > 0) this.#chunks.push(chunk);
    this.#buffered += data.byteLength;
    this.onBytes?.(data.byteLength);
    this.#pauseWhenFull();
    if (this.#buffered >= this.#wanted) this.#notify();
  }

  /**
   * Pauses the stream if the buffer is full, but never from within `resume()`. libp2p delivers its buffered data
   * before it reopens the window. A pause between those steps would leave this end paused while the sender continues,
   * and the stream would be reset after 4 MiB.
   */
  #pauseWhenFull(): void {
    if (this.#resuming || this.#stream.readStatus !== 'readable') return;
    if (this.#buffered >= Math.max(HIGH_WATER_BYTES, this.#wanted)) this.#stream.pause();
  }

  #resume(): void {
    if (this.#resuming || this.#stream.readStatus !== 'paused') return;
    this.#resuming = true;
    try {
      this.#stream.resume();
    } catch {
      // The connection has died. The 'close' event reports the failure after the buffered data has been delivered.
    } finally {
      this.#resuming = false;
    }
    this.#pauseWhenFull();
    this.#checkEnd();
  }

  #onClose(event: StreamCloseEvent): void {
    this.#budget?.give(this.#buffered);
    this.#budget = null;
    if (event.error !== undefined) this.#finish(asWireError(event.error));
    else this.#checkEnd();
  }

  #checkEnd(): void {
    if (this.#stream.readBufferLength > 0) return;
    if (this.#remoteDone) this.#finish(null);
    else if (this.#stream.status === 'closed') {
      this.#finish(new WireError('CLOSED', 'the connection was lost'));
    }
  }

  #finish(error: WireError | null): void {
    if (this.#ended || this.#error !== null) return;
    if (error === null) this.#ended = true;
    else this.#error = error;
    this.#notify();
  }

  #notify(): void {
    const wake = this.#wake;
    this.#wake = null;
    wake?.();
  }
}
