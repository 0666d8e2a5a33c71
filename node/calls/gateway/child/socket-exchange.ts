/** An exchange in a gateway. Its request has arrived whole, and it writes its response straight to the socket. */
import { STATUS_CODES } from 'node:http';
import type { Socket } from 'node:net';
import { Readable } from 'node:stream';
import type { Header } from '../../../../protocols/schema/call-stream.ts';
import type { Client } from '../../http/client.ts';
import type { Exchange, HttpHead } from '../../http/exchange.ts';
import { isWebSocketHandshake, WEBSOCKET_KEEP_ALIVE_MS } from '../../http/upgrades.ts';

/** A body up to this size is copied into one buffer with the text around it. A larger body is written separately. */
const COPIED_BYTES = 16_384;
const NOT_IN_HEADER = /[^\t\x20-\x7e\x80-\xff]/;
const EMPTY = Buffer.alloc(0);

/** The connection that an exchange belongs to. */
export interface ExchangeOwner {
  /** The keep-alive timeout to advertise, or null if the connection closes after this response. */
  keepAliveSeconds(): number | null;
  nowMs(): number;
  /** Stops reading requests. The socket then yields every byte after the current request. */
  releaseSocket(): void;
  /** Called once the response has been handed to the kernel. */
  onFinished(keepsAlive: boolean): void;
}

export class SocketExchange implements Exchange {
  readonly head: HttpHead;
  readonly client: Client;
  readonly isComplete = true;
  isClosed = false;
  status: number | null = null;
  readonly #body: Buffer;
  readonly #socket: Socket;
  readonly #owner: ExchangeOwner;
  /** The response's head, until it is written. */
  #unwritten = '';
  #framing: 'none' | 'plain' | 'chunked' = 'none';
  #keepsAlive = false;
  #isEnded = false;
  #onDrain: (() => void)[] | undefined;
  #onClose: (() => void)[] | undefined;

  constructor(head: HttpHead, body: Buffer, client: Client, owner: ExchangeOwner) {
    this.head = head;
    this.client = client;
    this.#body = body;
    this.#socket = client.socket;
    this.#owner = owner;
  }

  readBody(): Promise<Buffer> {
    return Promise.resolve(this.#body);
  }

  openInput(): Readable {
    if (isWebSocketHandshake(this.head)) {
      this.#owner.releaseSocket();
      return this.#socket;
    }
    // `Readable.from` would take several promises per chunk.
    const input = new Readable();
    input.push(this.#body);
    input.push(null);
    return input;
  }

  send(status: number, headers: readonly Header[], body: Uint8Array): void {
    if (this.status !== null) return void this.breakOff();
    this.begin(status, headers);
    this.#finish(this.#framing === 'none' ? EMPTY : body, '');
  }

  /** @throws if a header cannot be sent, as Node's server does */
  begin(status: number, headers: readonly Header[]): void {
    if (this.isClosed) return;
    let text = `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? 'unknown'}\r\n`;
    let [hasLength, hasDate, hasConnection] = [false, false, false];
    for (const [name, value] of headers) {
      if (NOT_IN_HEADER.test(value)) throw new TypeError(`invalid character in the header ${name}`);
      hasLength ||= name === 'content-length';
      hasDate ||= name === 'date';
      hasConnection ||= name === 'connection';
      text += `${name}: ${value}\r\n`;
    }
    const seconds = hasConnection ? null : this.#owner.keepAliveSeconds();
    const isBodiless = this.head.method === 'HEAD' || status === 204 || status === 304;
    this.#framing = isBodiless ? 'none' : hasLength || status === 101 ? 'plain' : 'chunked';
    this.#keepsAlive = seconds !== null;
    if (!hasDate) text += `Date: ${httpDate(this.#owner.nowMs())}\r\n`;
    if (seconds !== null) text += `Connection: keep-alive\r\nKeep-Alive: timeout=${seconds}\r\n`;
    else if (!hasConnection) text += 'Connection: close\r\n';
    this.#unwritten =
      this.#framing === 'chunked' ? `${text}Transfer-Encoding: chunked\r\n\r\n` : `${text}\r\n`;
    this.status = status;
    if (status === 101) this.#socket.setKeepAlive(true, WEBSOCKET_KEEP_ALIVE_MS);
  }

  flush(): void {
    if (this.#isWritable && this.#unwritten !== '') this.#writeSoon(EMPTY, '');
  }

  write(chunk: Uint8Array): boolean {
    if (!this.#isWritable || this.#framing === 'none' || chunk.length === 0) return true;
    if (this.#framing === 'plain') return this.#write(chunk, '');
    this.#unwritten += `${chunk.length.toString(16)}\r\n`;
    return this.#writeSoon(chunk, '\r\n');
  }

  end(): void {
    this.#finish(EMPTY, this.#framing === 'chunked' ? '0\r\n\r\n' : '');
  }

  /** The client notices that the last chunk or the rest of the declared length is missing. */
  breakOff(): void {
    if (this.#isEnded) return;
    this.#keepsAlive = false;
    this.#finish(EMPTY, '');
  }

  abort(): void {
    if (!this.isClosed) this.#socket.destroy();
  }

  onDrain(listener: () => void): void {
    this.#onDrain = [...(this.#onDrain ?? []), listener];
  }

  onClose(listener: () => void): void {
    this.#onClose = [...(this.#onClose ?? []), listener];
  }

  /** The owner calls this on the socket's `drain`. */
  drained(): void {
    for (const listener of this.#onDrain ?? []) listener();
  }

  /** The owner calls this when the socket closes. */
  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    for (const listener of this.#onClose ?? []) listener();
  }

  get #isWritable(): boolean {
    return !this.#isEnded && !this.isClosed && this.#socket.writable;
  }

  #finish(body: Uint8Array, suffix: string): void {
    if (!this.#isWritable) return;
    this.#isEnded = true;
    const onWritten = (): void => {
      if (this.isClosed) return;
      this.close();
      this.#owner.onFinished(this.#keepsAlive);
    };
    const bytes = this.#unwritten.length + body.length + suffix.length + this.#socket.writableLength;
    if (bytes === 0) onWritten();
    else this.#write(body, suffix, onWritten);
  }

  /** Like `#write`, but the writes of one tick share a packet. */
  #writeSoon(body: Uint8Array, suffix: string): boolean {
    const socket = this.#socket;
    if (socket.writableCorked === 0) {
      socket.cork();
      process.nextTick(() => socket.uncork());
    }
    return this.#write(body, suffix);
  }

  #write(body: Uint8Array, suffix: string, onWritten?: () => void): boolean {
    const [socket, prefix] = [this.#socket, this.#unwritten];
    this.#unwritten = '';
    if (prefix === '' && suffix === '') return socket.write(body, onWritten);
    if (body.length <= COPIED_BYTES) {
      const whole = Buffer.allocUnsafe(prefix.length + body.length + suffix.length);
      whole.set(body, whole.write(prefix, 'latin1'));
      if (suffix !== '') whole.write(suffix, prefix.length + body.length, 'latin1');
      return socket.write(whole, onWritten);
    }
    socket.cork();
    socket.write(prefix, 'latin1');
    socket.write(body);
    const hasRoom = socket.write(suffix, 'latin1', onWritten);
    socket.uncork();
    return hasRoom;
  }
}

let date = { second: 0, text: '' };

function httpDate(nowMs: number): string {
  const second = Math.floor(nowMs / 1000);
  if (second !== date.second) date = { second, text: new Date(nowMs).toUTCString() };
  return date.text;
}
