/** One HTTP/1.1 connection to a function's web server. It carries one request at a time. */

import type { Socket } from 'node:net';
import type { Readable } from 'node:stream';
import type { Header, RequestHead } from '../../../../protocols/schema/call-stream.ts';
import type { ByteConsumer } from '../../../base/lib/paced-reader.ts';
import { PacedReader } from '../../../base/lib/paced-reader.ts';
import type { Cancel } from '../../../base/lib/ports.ts';
import type { Pace } from '../../../base/lib/turns.ts';
import { type BodyLength, isNamed } from '../../../base/net/hop-by-hop.ts';
import { RequestWriter } from '../../../base/net/request-writer.ts';
import { ResponseParser } from '../../../base/net/response-parser.ts';
import type { RequestFate, ResponseListener, ServerConnection } from '../../process/process-port.ts';
import type { ServerSocket } from './dialer.ts';

/** Reads are synchronous and the parser copies what it passes on, so all connections share this buffer. */
const BUFFER = Buffer.allocUnsafe(65_536);
const CLOSED = 'it closed the connection';

/** Returns the length that the entry node has announced for the input, which the writer then enforces. */
function lengthOf({ method, headers, input }: RequestHead): BodyLength {
  const announced = headers.find(([name]) => isNamed(name, 'content-length'))?.[1];
  if (input === 'body') return /^0*[1-9]\d*$/.test(announced ?? '') ? Number(announced) : 'chunks';
  // Some servers refuse a POST, PUT or PATCH without a length.
  return announced !== undefined || method[0] === 'P' ? 0 : null;
}

/** Returns a request's headers with the call's trace context, and the hop-by-hop headers of this connection. */
function headersOf(head: RequestHead, traceparent: string | undefined, isLast: boolean): Header[] {
  const headers: Header[] =
    traceparent === undefined
      ? [...head.headers]
      : [['traceparent', traceparent], ...head.headers.filter(([name]) => !isNamed(name, 'traceparent'))];
  if (head.input === 'websocket') headers.push(['Connection', 'Upgrade'], ['Upgrade', 'websocket']);
  else headers.push(['Connection', isLast ? 'close' : 'keep-alive']);
  return headers;
}

export class HttpConnection implements ServerConnection, ByteConsumer {
  isReused = false;
  readonly #socket: Socket;
  readonly #parser: ResponseParser;
  readonly #reader: PacedReader;
  readonly #server: ServerSocket;
  readonly #onIdle: (connection: HttpConnection) => void;
  #listener: ResponseListener | null = null;
  #writer: RequestWriter | null = null;
  /** Whether the connection must take no further request. */
  #isLast = false;
  /** The bytes of the requests before the current one. */
  #earlierBytes = 0;
  /** Whether the server has sent anything since the current request began. */
  #hasOutput = false;
  #hasInput = false;
  /** Whether the server has closed its side, and whether all bytes before that have been parsed. */
  #isDone = false;
  #hasEnded = false;
  #isDestroyed = false;
  #detachInput: Cancel | null = null;

  /** @param onIdle called when the connection can take another request */
  constructor(server: ServerSocket, onIdle: (connection: HttpConnection) => void) {
    this.#onIdle = onIdle;
    const parser = new ResponseParser({
      onHead: (head) => this.#listener?.onHead(head),
      onData: (chunk) => this.#listener?.onData(chunk),
      onComplete: () => this.#listener?.onEnd(this.#hasEnded),
    });
    this.#parser = parser;
    const callback = (length: number): boolean => {
      this.#hasOutput = true;
      this.#reader.push(BUFFER.subarray(0, length), true);
      return true;
    };
    this.#server = server;
    this.#socket = server
      .attach({ buffer: BUFFER, callback })
      .on('error', ({ message, code }: NodeJS.ErrnoException) => {
        if (code === 'ECONNRESET' || code === 'ECONNREFUSED') this.#onClosed(code);
        else this.#reader.whenEmpty(() => this.#fail(message));
      })
      .on('end', () => this.#onClosed(undefined));
    this.#reader = new PacedReader(this.#socket, this);
  }

  get pace(): Pace | null {
    return this.#listener?.pace ?? null;
  }

  get sliceBytes(): number {
    return this.#parser.sliceBytes;
  }

  consume(bytes: Buffer): void {
    const problem = this.#isDestroyed ? null : this.#parser.read(bytes);
    if (problem !== null) this.#fail(problem);
  }

  get isRequestSent(): boolean {
    return this.#writer?.isSent === true;
  }

  get isOpen(): boolean {
    return this.#socket.writable && !this.#isDone;
  }

  send(
    head: RequestHead,
    traceparent: string | undefined,
    listener: ResponseListener,
    body: Uint8Array | null,
  ): void {
    const { method, target, input } = head;
    // Many servers do not read the body of a GET or HEAD, and would take it for the next request.
    const mustClose = input === 'body' && (method === 'GET' || method === 'HEAD');
    const headers = headersOf(head, traceparent, mustClose);
    // Some servers send a body after the response to HEAD, which the next client would get as its response.
    this.#isLast = mustClose || method === 'HEAD';
    this.#earlierBytes = this.isReused ? this.#socket.bytesWritten : 0;
    listener.pace?.gather?.(this.#socket);
    this.#writer = new RequestWriter(this.#socket, {
      method,
      target,
      httpVersion: '1.1',
      headers,
      body: body ?? lengthOf(head),
    });
    this.#listener = listener;
    this.#hasOutput = false;
    this.#hasInput = input !== 'none';
    this.#parser.expects = input === 'websocket' ? 'upgrade' : method === 'HEAD' ? 'head' : 'body';
  }

  pipe(input: Readable): void {
    const detach = this.#writer?.pipe(input, () => this.#parser.isUpgraded && this.#socket.end());
    this.#detachInput = () => {
      this.#detachInput = null;
      detach?.();
    };
  }

  breakOffRequest(): void {
    this.#detachInput?.();
    this.#isLast = true;
    this.#socket.end();
  }

  pause(): void {
    this.#reader.setHeld(true);
  }

  resume(): void {
    this.#reader.setHeld(false);
  }

  release(): void {
    const { expects, keepsAlive } = this.#parser;
    this.#listener = null;
    this.#detachInput?.();
    const isWhole = expects === null && this.isRequestSent && this.#socket.writableLength === 0;
    const isReusable = isWhole && keepsAlive && !this.#isLast;
    if (!isReusable || this.#reader.waitingBytes > 0 || !this.isOpen) return void this.destroy();
    this.isReused = true;
    this.resume();
    this.#onIdle(this);
  }

  destroy(): void {
    if (this.#isDestroyed) return;
    this.#isDestroyed = true;
    this.#socket.destroy();
    this.#server.close();
    // This may run inside an event of the parser.
    queueMicrotask(() => this.#parser.close());
  }

  /** @param code that of the socket's error, if it has not simply ended */
  #onClosed(code: string | undefined): void {
    this.#isDone = true;
    this.#reader.whenEmpty(() => {
      this.#hasEnded = true;
      if (this.#isDestroyed) return;
      // A server that closes with unread input resets the connection, even after a whole response.
      if (code !== undefined && this.#hasOutput && !this.#hasInput)
        return void this.#fail('it reset the connection');
      this.#parser.finish();
      const isUnanswered = this.#listener !== null && !this.#hasOutput;
      if (!isUnanswered) return void this.#fail(CLOSED);
      void this.#server.explain(code, this.#earlierBytes).then((fate) => this.#fail(CLOSED, fate));
    });
  }

  #fail(cause: string, fate: RequestFate = 'unknown'): void {
    const listener = this.#listener;
    this.#listener = null;
    this.destroy();
    listener?.onError(cause, fate);
  }
}
