import { Duplex } from 'node:stream';
import type { Stream } from '@libp2p/interface';
import { asWireError } from '../wire/error.ts';
import { StreamReader } from '../wire/reader.ts';
import { finishWriting, writable, write } from '../wire/writer.ts';

/**
 * Wraps a libp2p stream in a Node Duplex with back-pressure in both directions. Each direction closes independently,
 * and destroying one end resets the other.
 */
export class StreamDuplex extends Duplex {
  readonly #stream: Stream;
  readonly #reader: StreamReader;
  #finished = false;
  #ended = false;

  constructor(stream: Stream) {
    super({ allowHalfOpen: true });
    this.#stream = stream;
    this.#reader = new StreamReader(stream);
    // The connection may fail before the owner has attached an error listener, which must not crash the process. Other
    // listeners still get the error, and the `errored` property retains it.
    this.on('error', () => {});
    stream.addEventListener('close', (event) => {
      if (event.error !== undefined) this.destroy(asWireError(event.error));
    });
  }

  override _read(): void {
    this.#reader.chunk().then(
      (chunk) => {
        if (chunk === null) this.#ended = true;
        this.push(chunk);
      },
      (cause) => this.destroy(asWireError(cause)),
    );
  }

  override _write(chunk: Uint8Array, _encoding: BufferEncoding, done: (error?: Error) => void): void {
    // Also wait for buffer space after the write, so that the Duplex's `write()` signals back-pressure in time.
    write(this.#stream, chunk)
      .then(() => writable(this.#stream))
      .then(() => done(), done);
  }

  override _final(done: (error?: Error) => void): void {
    finishWriting(this.#stream).then(() => {
      this.#finished = true;
      done();
    }, done);
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    if (!this.#finished || !this.#ended || error !== null) {
      this.#stream.abort(error ?? new Error('the stream was destroyed'));
    }
    done(error);
  }
}
