/**
 * Flow control for one direction of one call, on a connection that many calls share. It is used between two nodes, and
 * between a node and a runtime. The receiver always reads the connection, so a slow client delays no other call.
 * Pure.
 *
 * node/code/runtimes/javascript/response-stream.ts and node/code/runtimes/provided/bridge.h duplicate these constants.
 */

/** A sender waits while this many bytes are unacknowledged. */
export const WINDOW_BYTES = 256 * 1024;
export const MAX_CHUNK_BYTES = 64 * 1024;
/**
 * Each chunk also uses this many bytes of the flow control window, to cover the chunk's memory overhead. Otherwise a
 * window full of one-byte chunks would take a hundred megabytes.
 */
const CHUNK_OVERHEAD_BYTES = 256;

const costOf = (chunk: Uint8Array): number => chunk.length + CHUNK_OVERHEAD_BYTES;

export function* chunksOf(bytes: Uint8Array): Generator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += MAX_CHUNK_BYTES) yield bytes.subarray(at, at + MAX_CHUNK_BYTES);
}

export class SendWindow {
  readonly #send: (chunk: Uint8Array) => void;
  #unacknowledged = 0;

  constructor(send: (chunk: Uint8Array) => void) {
    this.#send = send;
  }

  /** Sends all the bytes, even if the window is full. After a false result, wait until `acknowledge` returns true. */
  write(bytes: Uint8Array): boolean {
    for (const chunk of chunksOf(bytes)) {
      this.#unacknowledged += costOf(chunk);
      this.#send(chunk);
    }
    return this.#unacknowledged < WINDOW_BYTES;
  }

  acknowledge(bytes: number): boolean {
    this.#unacknowledged -= bytes;
    return this.#unacknowledged < WINDOW_BYTES;
  }
}

export class ReceiveWindow {
  readonly #acknowledge: (bytes: number) => void;
  #unacknowledged = 0;

  constructor(acknowledge: (bytes: number) => void) {
    this.#acknowledge = acknowledge;
  }

  /** Whether the window is full, so that a well-behaved sender is waiting for an acknowledgement. */
  get isFull(): boolean {
    return this.#unacknowledged >= WINDOW_BYTES;
  }

  /** Counts a received chunk. Pass false for `wantsMore` if the consumer is full and will call `drained` later. */
  received(chunk: Uint8Array, wantsMore: boolean): void {
    this.#unacknowledged += costOf(chunk);
    if (wantsMore) this.drained();
  }

  drained(): void {
    const bytes = this.#unacknowledged;
    if (bytes < WINDOW_BYTES / 4) return;
    this.#unacknowledged = 0;
    this.#acknowledge(bytes);
  }
}
