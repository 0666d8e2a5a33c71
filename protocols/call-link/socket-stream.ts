/** Gives a socket the part of libp2p's `Stream` that ../wire/ uses, so that mesh protocols can run on it. */
import type { Duplex } from 'node:stream';
import type { Stream } from '@libp2p/interface';

class SocketStream extends EventTarget {
  status: Stream['status'] = 'open';
  remoteWriteStatus: Stream['remoteWriteStatus'] = 'writable';
  /** The socket delivers its end only after its data. */
  readonly readBufferLength = 0;
  readonly #socket: Duplex;

  constructor(socket: Duplex) {
    super();
    this.#socket = socket;
    socket.on('data', (data: Buffer) => this.#emit('message', { data }));
    socket.on('drain', () => this.#emit('drain')).on('error', () => undefined);
    socket.once('end', () => {
      this.remoteWriteStatus = 'closed';
      this.#emit('remoteCloseWrite');
    });
    socket.once('close', () => {
      this.status = 'closed';
      this.#emit('close', { error: socket.errored ?? undefined });
    });
  }

  get readStatus(): Stream['readStatus'] {
    return this.#socket.isPaused() ? 'paused' : 'readable';
  }

  /** The socket's own limit applies. A second one could make a writer wait for a `drain` that never comes. */
  get writeBufferLength(): number {
    return 0;
  }

  get writableNeedsDrain(): boolean {
    return this.#socket.writableNeedDrain;
  }

  send(bytes: Uint8Array): boolean {
    return this.#socket.write(bytes);
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  abort(error: Error): void {
    this.status = 'aborted';
    this.#socket.destroy(error);
  }

  async close(): Promise<void> {
    this.#socket.end();
  }

  #emit(type: string, fields?: object): void {
    this.dispatchEvent(Object.assign(new Event(type), fields));
  }
}

/** Attach a reader to the result in the same tick, because its data flows at once. */
export const streamOf = (socket: Duplex): Stream => new SocketStream(socket) as unknown as Stream;
