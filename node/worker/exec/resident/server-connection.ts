/** One HTTP/1.1 connection to a function's web server. It carries one request at a time. */

import type { OnReadOpts, Socket } from 'node:net';
import type { Readable } from 'node:stream';
import type { RequestHead } from '../../../../protocols/schema/call-stream.ts';
import type { ByteConsumer } from '../../../base/lib/paced-reader.ts';
import { PacedReader } from '../../../base/lib/paced-reader.ts';
import type { Cancel } from '../../../base/lib/ports.ts';
import type { Pace } from '../../../base/lib/turns.ts';
import { isNamed } from '../../../base/net/hop-by-hop.ts';
import { pipeBody } from '../../../base/net/pipe-body.ts';
import { ResponseParser } from '../../../base/net/response-parser.ts';
import type { ResponseListener, ServerConnection } from '../../process/process-port.ts';

/** Reads are synchronous and the parser copies what it passes on, so all connections share this buffer. */
const BUFFER = Buffer.allocUnsafe(65_536);
const TOKEN = /^[\w!#$%&'*+.^`|~-]+$/;
const TARGET = /^[!-\xff]+$/;
const VALUE = /^[\t -~\x80-\xff]*$/;

/**
 * Returns the bytes of a request's head as Latin-1, with the hop-by-hop headers of this connection.
 * @throws if a part of the head could be read as another line
 */
function encodeHead({ method, target, headers, input }: RequestHead, traceparent: string | undefined) {
  if (!TOKEN.test(method) || !TARGET.test(target)) throw new Error('the request line is invalid');
  let text = `${method} ${target} HTTP/1.1\r\n${traceparent === undefined ? '' : `traceparent: ${traceparent}\r\n`}`;
  let hasLength = false;
  for (const [spelling, value] of headers) {
    if (!TOKEN.test(spelling) || !VALUE.test(value)) throw new Error('a header of the request is invalid');
    hasLength ||= isNamed(spelling, 'content-length');
    if (traceparent === undefined || !isNamed(spelling, 'traceparent')) text += `${spelling}: ${value}\r\n`;
  }
  const isChunked = input === 'body' && !hasLength;
  if (isChunked) text += 'Transfer-Encoding: chunked\r\n';
  // Some servers refuse a POST, PUT or PATCH without a length.
  else if (!hasLength && method[0] === 'P') text += 'Content-Length: 0\r\n';
  text += input === 'websocket' ? 'Connection: Upgrade\r\nUpgrade: websocket' : 'Connection: keep-alive';
  return { text: `${text}\r\n\r\n`, isChunked };
}

export class HttpConnection implements ServerConnection, ByteConsumer {
  isReused = false;
  isRequestSent = false;
  readonly #socket: Socket;
  readonly #parser: ResponseParser;
  readonly #reader: PacedReader;
  readonly #onIdle: (connection: HttpConnection) => void;
  #listener: ResponseListener | null = null;
  #isChunked = false;
  /** Whether the server has closed its side, and whether all bytes before that have been parsed. */
  #isDone = false;
  #hasEnded = false;
  #isDestroyed = false;
  #detachInput: Cancel | null = null;

  /** @param onIdle called when the connection can take another request */
  constructor(dial: (onread: OnReadOpts) => Socket, onIdle: (connection: HttpConnection) => void) {
    this.#onIdle = onIdle;
    const parser = new ResponseParser({
      onHead: (head) => this.#listener?.onHead(head),
      onData: (chunk) => this.#listener?.onData(chunk),
      onComplete: () => this.#listener?.onEnd(this.#hasEnded),
    });
    this.#parser = parser;
    const callback = (length: number): boolean => {
      this.#reader.push(BUFFER.subarray(0, length), true);
      return true;
    };
    const onEnd = (): void => {
      this.#hasEnded = true;
      if (this.#isDestroyed) return;
      parser.finish();
      this.#fail('it closed the connection');
    };
    this.#socket = dial({ buffer: BUFFER, callback })
      .on('error', (error) => this.#reader.whenEmpty(() => this.#fail(error.message)))
      .on('end', () => {
        this.#isDone = true;
        this.#reader.whenEmpty(onEnd);
      })
      .on('close', () => this.#reader.whenEmpty(() => this.#fail('the connection was closed')));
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

  get isOpen(): boolean {
    return this.#socket.writable && !this.#isDone;
  }

  send(
    head: RequestHead,
    traceparent: string | undefined,
    listener: ResponseListener,
    body: Uint8Array | null,
  ): void {
    const { text, isChunked } = encodeHead(head, traceparent);
    this.#listener = listener;
    this.#isChunked = isChunked;
    this.#parser.expects = head.input === 'websocket' ? 'upgrade' : head.method === 'HEAD' ? 'head' : 'body';
    this.isRequestSent = head.input !== 'body' || body !== null;
    listener.pace?.gather?.(this.#socket);
    if (body === null) return void this.#socket.write(text, 'latin1');
    const message = Buffer.allocUnsafe(text.length + body.length);
    message.set(body, message.write(text, 'latin1'));
    this.#socket.write(message);
  }

  pipe(input: Readable): void {
    const detach = pipeBody(input, this.#socket, this.#isChunked, () => {
      this.isRequestSent = true;
      if (this.#parser.isUpgraded) this.#socket.end();
    });
    this.#detachInput = () => {
      this.#detachInput = null;
      detach();
    };
  }

  breakOffRequest(): void {
    this.#detachInput?.();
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
    if (!isWhole || !keepsAlive || this.#reader.waitingBytes > 0 || !this.isOpen) return void this.destroy();
    this.isReused = true;
    this.resume();
    this.#onIdle(this);
  }

  destroy(): void {
    if (this.#isDestroyed) return;
    this.#isDestroyed = true;
    this.#socket.destroy();
    // This may run inside an event of the parser.
    queueMicrotask(() => this.#parser.close());
  }

  #fail(cause: string): void {
    const listener = this.#listener;
    this.#listener = null;
    this.destroy();
    listener?.onError(cause);
  }
}
