/**
 * A gateway's channel to the dialer of one web server (../../launcher/dialer.c), from which it gets connected sockets.
 */

import { type OnReadOpts, Socket, type SocketConstructorOpts } from 'node:net';
import { fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import { openDescriptorChannel } from '../../../base/net/descriptor-channel.ts';
import type { ConnectionFailure, RequestFate } from '../../process/process-port.ts';

/** These must match dialer.c. */
const KINDS = { open: 0, close: 1, end: 2, ECONNRESET: 3, ECONNREFUSED: 4 };
const FATES: Readonly<Record<number, RequestFate>> = {
  [-1]: 'refused',
  [-2]: 'gone',
  [-3]: 'unread',
  [-4]: 'reset',
};
const REPLY_BYTES = 4;
/** Reads are synchronous, so all channels share this buffer. Its size is a multiple of a reply's. */
const BUFFER = Buffer.allocUnsafe(256 * REPLY_BYTES);
/** The errors of a channel whose dialer has ended. */
const ENDED = ['ENOENT', 'ECONNREFUSED', 'ECONNRESET', 'EPIPE'];

/** A connection to the server's port. */
export interface ServerSocket {
  /** Call this once, before the event loop's next poll. */
  attach(onread?: OnReadOpts): Socket;
  /**
   * Finds out what became of a request that has had no response.
   * @param code that of the socket's error, if it has not simply ended
   * @param earlierBytes the bytes that were written before the request
   */
  explain(code: string | undefined, earlierBytes: number): Promise<RequestFate>;
  /** The server sees the connection close only after this. */
  close(): void;
}

export interface ServerSockets {
  readonly isOpen: boolean;
  open(hasSideEffects: boolean): Promise<Outcome<ServerSocket, ConnectionFailure>>;
  /** Also ends the dialer's part in all connections. */
  close(): void;
}

interface Reply {
  /** The number of a socket, or a fate. Null if the channel has closed. */
  readonly value: number | null;
  readonly handle?: object | undefined;
}

type WriteCallback = (error?: NodeJS.ErrnoException | null) => void;

/** A server may respond and close before it has read an upload. A failed write must not discard that response. */
class LenientSocket extends Socket {
  writeError: string | undefined;

  override _write(chunk: unknown, encoding: BufferEncoding, done: WriteCallback): void {
    super._write(chunk, encoding, this.#lenient(done));
  }

  override _writev(chunks: { chunk: unknown; encoding: BufferEncoding }[], done: WriteCallback): void {
    super._writev?.(chunks, this.#lenient(done));
  }

  #lenient(done: WriteCallback): WriteCallback {
    return (error) => {
      this.writeError ??= error?.code;
      done();
    };
  }
}

export class Dialer implements ServerSockets {
  readonly #channel: Socket;
  /** The requests that wait for their replies, oldest first. */
  readonly #waiting: ((reply: Reply) => void)[] = [];
  readonly #unsent: number[] = [];
  #isClosed = false;
  #failure: ConnectionFailure = { cause: 'its process has ended', fate: 'gone' };

  constructor(path: string) {
    const onRead = (length: number, handle: object | undefined): void => {
      for (let at = 0; at < length; at += REPLY_BYTES)
        this.#waiting.shift()?.({
          value: BUFFER.readInt32LE(at),
          ...(at + REPLY_BYTES === length && { handle }),
        });
    };
    this.#channel = openDescriptorChannel(path, BUFFER, onRead)
      .on('error', ({ message, code = '' }: NodeJS.ErrnoException) => {
        if (!ENDED.includes(code)) this.#failure = { cause: message, fate: 'unknown' };
      })
      .on('end', () => this.close())
      .on('close', () => {
        this.#isClosed = true;
        for (const resolve of this.#waiting.splice(0)) resolve({ value: null });
      });
  }

  get isOpen(): boolean {
    return !this.#channel.destroyed;
  }

  async open(hasSideEffects: boolean): Promise<Outcome<ServerSocket, ConnectionFailure>> {
    const { value, handle } = await this.#ask(KINDS.open, 0, Number(hasSideEffects));
    if (value === null) return fail(this.#failure);
    if (value < 0) return fail({ cause: 'it refused the connection', fate: FATES[value] ?? 'unknown' });
    const close = (): void => this.#send(KINDS.close, value, 0);
    if (handle === undefined) {
      close();
      return fail({ cause: 'the gateway has too many open files', fate: 'unknown' });
    }
    let socket: LenientSocket | undefined;
    return succeed({
      close,
      attach(onread) {
        socket = new LenientSocket({ handle, allowHalfOpen: true, onread } as SocketConstructorOpts);
        return socket;
      },
      explain: async (code, earlierBytes) => {
        // The kernel reports a connection's error once, to a write if that comes first.
        const cause = code ?? socket?.writeError;
        const kind = KINDS[cause === 'ECONNRESET' || cause === 'ECONNREFUSED' ? cause : 'end'];
        return FATES[(await this.#ask(kind, value, earlierBytes)).value ?? 0] ?? 'unknown';
      },
    });
  }

  close(): void {
    this.#channel.destroy();
  }

  #ask(kind: number, socket: number, argument: number): Promise<Reply> {
    if (this.#isClosed) return Promise.resolve({ value: null });
    this.#send(kind, socket, argument);
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** Each write wakes the dialer, so the requests of one turn of the event loop share one. */
  #send(kind: number, socket: number, argument: number): void {
    if (this.#unsent.length === 0) setImmediate(this.#flush);
    this.#unsent.push(kind, socket, argument);
  }

  readonly #flush = (): void => {
    const { buffer } = Uint32Array.from(this.#unsent.splice(0));
    if (this.isOpen) this.#channel.write(new Uint8Array(buffer));
  };
}
