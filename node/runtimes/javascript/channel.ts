/** The runtime's end of the protocol in ../protocol.ts. Reads block, so timers do not fire between calls. */
import { openSync, readSync, writeFileSync } from 'node:fs';

export interface ReceivedCall {
  readonly id: string;
  readonly deadlineMs: number;
  readonly traceparent: string | null;
  readonly event: string;
}

const CHUNK_BYTES = 65_536;

function readInput(target: Buffer): number {
  for (;;) {
    try {
      return readSync(0, target);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === 'EBADF') return 0;
      if (code !== 'EAGAIN' && code !== 'EINTR') throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
    }
  }
}

export class Channel {
  readonly #responses: number;
  readonly #chunk = Buffer.allocUnsafe(CHUNK_BYTES);
  #unread = Buffer.alloc(0);

  constructor(responsePath: string) {
    this.#responses = openSync(responsePath, 'a');
  }

  /** Null at the end of input. */
  receive(): ReceivedCall | null {
    while (!this.#unread.includes('\n')) {
      const count = readInput(this.#chunk);
      if (count === 0) return null;
      this.#unread = Buffer.concat([this.#unread, this.#chunk.subarray(0, count)]);
    }
    const end = this.#unread.indexOf('\n');
    const [id = '', deadlineMs, traceparent = '-', length] = this.#unread
      .toString('latin1', 0, end)
      .split(' ');
    const body = Buffer.allocUnsafe(Number(length));
    let filled = this.#unread.copy(body, 0, end + 1);
    this.#unread = this.#unread.subarray(end + 1 + filled);
    while (filled < body.length) {
      const count = readInput(body.subarray(filled));
      if (count === 0) return null;
      filled += count;
    }
    return {
      id,
      deadlineMs: Number(deadlineMs),
      traceparent: traceparent === '-' ? null : traceparent,
      event: body.toString(),
    };
  }

  respond(id: string, kind: 'value' | 'exception', json: string): void {
    writeFileSync(this.#responses, `${id} ${kind} ${Buffer.byteLength(json)}\n${json}`);
  }
}
