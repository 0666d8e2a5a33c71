/**
 * Passes the requests of one client connection that are no direct calls to the daemon's REST API. Heads and responses
 * pass unchanged, so the daemon alone decides about them. Responses are parsed only to find their ends.
 */

import type { Socket } from 'node:net';
import type { ResponseHead } from '../../../../protocols/schema/call-stream.ts';
import type { ByteConsumer } from '../../../base/lib/paced-reader.ts';
import { MAX_SLICE_BYTES, PacedReader } from '../../../base/lib/paced-reader.ts';
import type { Cancel, Clock } from '../../../base/lib/ports.ts';
import type { Pace } from '../../../base/lib/turns.ts';
import { pipeBody } from '../../../base/net/pipe-body.ts';
import { ResponseParser } from '../../../base/net/response-parser.ts';
import { hasBody } from '../../http/http-headers.ts';
import type { SocketExchange } from './socket-exchange.ts';

/** The relay closes after this long without a request, which spares the daemon's descriptors. */
export const RELAY_IDLE_MS = 5000;

export class ApiRelay implements ByteConsumer {
  /** A head must pass in one slice, or the connection could write its own bytes into the middle of it. */
  readonly sliceBytes = MAX_SLICE_BYTES;
  readonly #socket: Socket;
  readonly #reader: PacedReader;
  readonly #parser: ResponseParser;
  readonly #clock: Pick<Clock, 'after'>;
  #cancelIdle: Cancel | undefined;
  #exchange: SocketExchange | null = null;
  #isSent = false;
  /** The daemon omits `Connection: close` from an early response, even if the request has asked for it. */
  #isLast = false;

  constructor(socket: Socket, clock: Pick<Clock, 'after'>) {
    this.#socket = socket;
    this.#clock = clock;
    this.#reader = new PacedReader(socket, this);
    this.#parser = new ResponseParser({
      onHead: (head) => this.#onHead(head),
      onData: () => undefined,
      onComplete: () => this.#finish(this.#parser.keepsAlive && !this.#isLast),
    });
    socket.on('data', (bytes: Buffer) => this.#reader.push(bytes, false));
    socket.on('close', () =>
      this.#reader.whenEmpty(() => {
        this.#finish(false);
        this.#parser.close();
      }),
    );
  }

  get isOpen(): boolean {
    return this.#socket.writable;
  }

  get pace(): Pace | null {
    return this.#exchange?.pace ?? null;
  }

  relay(exchange: SocketExchange): void {
    const { method, url, httpVersion, headers, rawHeaders, keepsAlive } = exchange.head;
    this.#isLast = !exchange.beginVerbatim() || !keepsAlive;
    const addsClose = this.#isLast && keepsAlive;
    let text = `${method} ${url} HTTP/${httpVersion}\r\n`;
    for (let at = 0; at < rawHeaders.length; at += 2)
      if (!addsClose || rawHeaders[at]?.toLowerCase() !== 'connection')
        text += `${rawHeaders[at]}: ${rawHeaders[at + 1]}\r\n`;
    const head = Buffer.from(addsClose ? `${text}Connection: close\r\n\r\n` : `${text}\r\n`, 'latin1');
    const body = hasBody(exchange.head) ? exchange.wholeInput() : Buffer.alloc(0);
    this.#cancelIdle?.();
    this.#exchange = exchange;
    this.#parser.expects = method === 'HEAD' ? 'head' : 'body';
    this.#isSent = body !== null;
    exchange.onDrain(() => this.#reader.setHeld(false));
    exchange.onClose(() => this.#exchange === exchange && this.close());
    this.#socket.write(body === null ? head : Buffer.concat([head, body]));
    if (body !== null) return;
    const onEnd = (): void => {
      this.#isSent = true;
    };
    exchange.onClose(
      pipeBody(exchange.openInput(), this.#socket, headers['transfer-encoding'] !== undefined, onEnd),
    );
  }

  consume(bytes: Buffer): void {
    if (this.#exchange === null) return void this.close();
    if (!this.#exchange.write(bytes)) this.#reader.setHeld(true);
    if (this.#parser.read(bytes) !== null) this.close();
  }

  close(): void {
    this.#cancelIdle?.();
    this.#socket.destroy();
    this.#reader.setHeld(false);
  }

  #onHead({ status, headers }: ResponseHead): void {
    if (this.#exchange !== null && status >= 200)
      this.#exchange.noteVerbatimHead(
        status,
        headers.some(([name]) => name === 'content-length'),
      );
  }

  #finish(keepsAlive: boolean): void {
    const exchange = this.#exchange;
    this.#exchange = null;
    this.#reader.setHeld(false);
    if (!keepsAlive || !this.#isSent) this.close();
    else this.#cancelIdle = this.#clock.after(RELAY_IDLE_MS, () => this.close());
    exchange?.endVerbatim(keepsAlive);
  }
}
