/** One HTTP/1.1 connection to a function's web server. It carries one request at a time. */
import type { OnReadOpts, Socket } from 'node:net';
import type { Readable } from 'node:stream';
import type { RequestHead } from '../../../../protocols/schema/call-stream.ts';
import type { Cancel } from '../../../base/lib/ports.ts';
import type { ResponseListener, ServerConnection } from '../../handlers/process-port.ts';
import { ResponseParser } from './response-parser.ts';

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
    const name = spelling.toLowerCase();
    hasLength ||= name === 'content-length';
    if (name !== 'traceparent' || traceparent === undefined) text += `${spelling}: ${value}\r\n`;
  }
  const isChunked = input === 'body' && !hasLength;
  if (isChunked) text += 'Transfer-Encoding: chunked\r\n';
  // Some servers refuse a POST, PUT or PATCH without a length.
  else if (!hasLength && method[0] === 'P') text += 'Content-Length: 0\r\n';
  text += input === 'websocket' ? 'Connection: Upgrade\r\nUpgrade: websocket' : 'Connection: keep-alive';
  return { text: `${text}\r\n\r\n`, isChunked };
}

export class HttpConnection implements ServerConnection {
  isReused = false;
  isRequestSent = false;
  readonly #socket: Socket;
  readonly #parser: ResponseParser;
  readonly #onIdle: (connection: HttpConnection) => void;
  #listener: ResponseListener | null = null;
  #isChunked = false;
  #hasEnded = false;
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
      const problem = parser.read(BUFFER.subarray(0, length));
      if (problem !== null) this.#fail(problem);
      return true;
    };
    this.#socket = dial({ buffer: BUFFER, callback })
      .on('error', (error) => this.#fail(error.message))
      .on('end', () => {
        this.#hasEnded = true;
        if (parser.isUpgraded) this.#listener?.onEnd(true);
        else parser.finish();
        this.#fail('it closed the connection');
      })
      .on('close', () => {
        this.#fail('the connection was closed');
        parser.close();
      });
  }

  get isOpen(): boolean {
    return this.#socket.writable;
  }

  send(head: RequestHead, traceparent: string | undefined, listener: ResponseListener): void {
    const { text, isChunked } = encodeHead(head, traceparent);
    this.#listener = listener;
    this.#isChunked = isChunked;
    this.#parser.expects = head.input === 'websocket' ? 'upgrade' : head.method === 'HEAD' ? 'head' : 'body';
    this.isRequestSent = head.input !== 'body';
    if (!this.isRequestSent) {
      // A body that has already arrived shares one write with the head.
      this.#socket.cork();
      setImmediate(() => this.#socket.uncork());
    }
    this.#socket.write(text, 'latin1');
  }

  pipe(input: Readable): void {
    const socket = this.#socket;
    const onDrain = (): void => void input.resume();
    const onData = (chunk: Uint8Array): void => {
      if (chunk.length === 0 || !socket.writable) return;
      socket.cork();
      if (this.#isChunked) socket.write(`${chunk.length.toString(16)}\r\n`);
      socket.write(chunk);
      if (this.#isChunked) socket.write('\r\n');
      socket.uncork();
      if (socket.writableNeedDrain) input.pause();
    };
    const onEnd = (): void => {
      this.isRequestSent = true;
      if (this.#parser.isUpgraded) socket.end();
      else if (this.#isChunked && socket.writable) socket.write('0\r\n\r\n');
    };
    socket.on('drain', onDrain);
    input.on('data', onData).on('end', onEnd).resume();
    this.#detachInput = () => {
      this.#detachInput = null;
      socket.off('drain', onDrain);
      input.off('data', onData).off('end', onEnd).pause();
    };
  }

  breakOffRequest(): void {
    this.#detachInput?.();
    this.#socket.end();
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  release(): void {
    const { expects, keepsAlive } = this.#parser;
    this.#listener = null;
    this.#detachInput?.();
    const isWhole = expects === null && this.isRequestSent && this.#socket.writableLength === 0;
    if (!isWhole || !keepsAlive || this.#hasEnded || !this.isOpen) return void this.destroy();
    this.isReused = true;
    if (this.#socket.isPaused()) this.resume();
    this.#onIdle(this);
  }

  destroy(): void {
    this.#socket.destroy();
  }

  #fail(cause: string): void {
    const listener = this.#listener;
    this.#listener = null;
    this.destroy();
    listener?.onError(cause);
  }
}
