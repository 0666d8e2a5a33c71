/**
 * Passes the requests of one client connection that are no direct calls to the daemon's REST API. Headers and responses
 * pass unchanged, so the daemon alone decides about them. Responses are parsed only to find their ends.
 */

import type { Socket } from 'node:net';
import type { Header, ResponseHead } from '../../../../protocols/schema/call-stream.ts';
import type { ByteConsumer } from '../../../base/lib/paced-reader.ts';
import { MAX_SLICE_BYTES, PacedReader } from '../../../base/lib/paced-reader.ts';
import type { Cancel, Clock } from '../../../base/lib/ports.ts';
import type { Pace } from '../../../base/lib/turns.ts';
import { bodyLengthOf, isNamed } from '../../../base/net/hop-by-hop.ts';
import { RequestWriter } from '../../../base/net/request-writer.ts';
import { ResponseParser } from '../../../base/net/response-parser.ts';
import { encodeClaim } from '../../http/client.ts';
import { CLAIM_HEADER } from '../../http/http-headers.ts';
import type { SocketExchange } from './socket-exchange.ts';

/** The relay closes after this long without a request, which spares the daemon's descriptors. */
export const RELAY_IDLE_MS = 5000;

/** The headers that the gateway decides for a function's request. */
const OF_FUNCTION = ['authorization', 'traceparent', CLAIM_HEADER];

export class ApiRelay implements ByteConsumer {
  /** A head must pass in one slice, or the connection could write its own bytes into the middle of it. */
  readonly sliceBytes = MAX_SLICE_BYTES;
  readonly #socket: Socket;
  readonly #reader: PacedReader;
  readonly #parser: ResponseParser;
  readonly #clock: Pick<Clock, 'after'>;
  #cancelIdle: Cancel | undefined;
  #exchange: SocketExchange | null = null;
  #writer: RequestWriter | null = null;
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
    const { method, url, httpVersion, rawHeaders, keepsAlive } = exchange.head;
    const hasContinued = !exchange.awaitsContinue;
    this.#isLast = !exchange.beginVerbatim() || !keepsAlive;
    const addsClose = this.#isLast && keepsAlive;
    const { claim } = exchange.client;
    const { traceparent } = exchange.head.headers;
    const headers: Header[] = claim ? [[CLAIM_HEADER, encodeClaim(claim)]] : [];
    if (claim && traceparent) headers.push(['traceparent', String(traceparent)]);
    for (let at = 0; at < rawHeaders.length; at += 2) {
      const name = rawHeaders[at] as string;
      const isReplaced =
        (addsClose && isNamed(name, 'connection')) ||
        (hasContinued && isNamed(name, 'expect')) ||
        (claim !== undefined && OF_FUNCTION.includes(name.toLowerCase()));
      if (!isReplaced) headers.push([name, rawHeaders[at + 1] as string]);
    }
    if (addsClose) headers.push(['Connection', 'close']);
    const body = exchange.wholeInput() ?? bodyLengthOf(exchange.head.headers);
    this.#cancelIdle?.();
    this.#exchange = exchange;
    this.#parser.expects = method === 'HEAD' ? 'head' : 'body';
    exchange.onDrain(() => this.#reader.setHeld(false));
    exchange.onClose(() => this.#exchange === exchange && this.close());
    this.#writer = new RequestWriter(this.#socket, { method, target: url, httpVersion, headers, body });
    if (!this.#writer.isSent) exchange.onClose(this.#writer.pipe(exchange.openInput()));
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
    if (!keepsAlive || !this.#writer?.isSent) this.close();
    else this.#cancelIdle = this.#clock.after(RELAY_IDLE_MS, () => this.close());
    exchange?.endVerbatim(keepsAlive);
  }
}
