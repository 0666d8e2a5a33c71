/** One request in a gateway. It writes its response straight to the client's connection. */

import { STATUS_CODES } from 'node:http';
import type { Socket } from 'node:net';
import type { Readable } from 'node:stream';
import type { Header } from '../../../../protocols/schema/call-stream.ts';
import { MAX_SLICE_BYTES } from '../../../base/lib/paced-reader.ts';
import type { TenantPool } from '../../../base/lib/tenant-shares.ts';
import type { MeteredPace } from '../../../base/lib/turns.ts';
import type { ParsedRequest } from '../../../base/net/request-parser.ts';
import type { Client } from '../../http/client.ts';
import type { Exchange } from '../../http/exchange.ts';
import { hasBody } from '../../http/http-headers.ts';
import type { ResolvedTask } from '../../routing/types.ts';
import { SMALL_BYTES } from './buffer-budget.ts';
import type { BodyOwner } from './request-body.ts';
import { RequestBody } from './request-body.ts';

/** A body up to this size is copied into one buffer with the text around it. A larger body is written separately. */
const COPIED_BYTES = 16_384;
/** The TCP keep-alive delay, for detecting a WebSocket client that has vanished without closing its connection. */
const WEBSOCKET_KEEP_ALIVE_MS = 60_000;
const NOT_IN_HEADER = /[^\t\x20-\x7e\x80-\xff]/;
const CONTINUE = /\b100-continue\b/i;
const EMPTY = Buffer.alloc(0);

/** The connection that an exchange belongs to. */
export interface ExchangeOwner {
  readonly socket: Socket;
  readonly buffers: TenantPool;
  /** The keep-alive timeout to advertise, or null if the connection closes after this response. */
  keepAliveSeconds(): number | null;
  nowMs(): number;
  setHeld(isHeld: boolean): void;
  /** Like `Socket.write`. */
  write(bytes: Uint8Array, onWritten?: () => void): boolean;
  /** Called once the response has been handed to the kernel. */
  onFinished(keepsAlive: boolean): void;
}

export class SocketExchange implements Exchange, BodyOwner {
  readonly head: ParsedRequest;
  client: Client;
  readonly pace: MeteredPace;
  readonly body: RequestBody = new RequestBody(this);
  /** The version that the request calls, once that is known. */
  task: ResolvedTask | null = null;
  isClosed = false;
  status: number | null = null;
  /** Whether the client may be holding its body back until it gets `100 Continue`. */
  awaitsContinue: boolean;
  readonly #owner: ExchangeOwner;
  /** Only the end of the connection ends an `endless` response. */
  #framing: 'none' | 'plain' | 'chunked' | 'endless' = 'none';
  /** The response's head, until it is written. */
  #unwritten = '';
  #keepsAlive = false;
  #isEnded = false;
  #buffered: { readonly tenant: string; bytes: number } | null = null;
  #onDrain: (() => void)[] | undefined;
  #onClose: (() => void)[] | undefined;

  constructor(head: ParsedRequest, client: Client, pace: MeteredPace, owner: ExchangeOwner) {
    this.head = head;
    this.client = client;
    this.pace = pace;
    this.#owner = owner;
    this.awaitsContinue = head.headers.expect !== undefined && CONTINUE.test(head.headers.expect);
  }

  get isComplete(): boolean {
    return this.body.isComplete || !hasBody(this.head);
  }

  /** Whether a response of unknown length has begun, and has not ended. */
  get isStreaming(): boolean {
    return !this.#isEnded && (this.#framing === 'chunked' || this.#framing === 'endless');
  }

  /** Whether the tenant's large bodies leave room for another call. */
  get hasRoom(): boolean {
    return this.#owner.buffers.remaining(this.pace.account.tenant) > 0;
  }

  readBody(): Promise<Buffer> {
    if (!hasBody(this.head)) return Promise.resolve(EMPTY);
    const reserve = (bytes: number): boolean => this.#buffer(bytes) <= SMALL_BYTES || this.hasRoom;
    return this.body.read(Number(this.head.headers['content-length'] ?? 0), reserve);
  }

  openInput(): Readable {
    return this.body.open(this.pace);
  }

  wholeInput(): Uint8Array | null {
    return this.head.headers['content-length'] === undefined ? null : this.body.peek();
  }

  setHeld(isHeld: boolean): void {
    this.#owner.setHeld(isHeld);
  }

  onWanted(): void {
    if (this.awaitsContinue) this.inform(100, []);
    this.awaitsContinue = false;
  }

  /** HTTP/1.0 has no interim responses. */
  inform(status: number, headers: readonly Header[]): void {
    if (this.status === null && this.#isWritable && this.head.httpVersion === '1.1')
      this.#owner.write(Buffer.from(`${headOf(status, headers)}\r\n`, 'latin1'));
  }

  send(status: number, headers: readonly Header[], body: Uint8Array): void {
    if (this.status !== null) return void this.breakOff();
    this.begin(status, headers);
    if (this.#framing === 'none' || body.length <= MAX_SLICE_BYTES)
      return void this.#finish(this.#framing === 'none' ? EMPTY : body, '');
    this.#buffer(body.length);
    this.#sendSlices(body);
  }

  /** @throws if a header cannot be sent, as Node's server does */
  begin(status: number, headers: readonly Header[]): void {
    if (this.isClosed) return;
    const { method, httpVersion, keepsAlive } = this.head;
    let text = headOf(status, headers);
    let hasLength = false;
    let hasDate = false;
    let hasConnection = false;
    for (const [name] of headers) {
      hasLength ||= name === 'content-length';
      hasDate ||= name === 'date';
      hasConnection ||= name === 'connection';
    }
    if (method === 'HEAD' || status === 204 || status === 304) this.#framing = 'none';
    else if (hasLength) this.#framing = 'plain';
    else this.#framing = status === 101 || httpVersion !== '1.1' ? 'endless' : 'chunked';
    // A client that was refused its `100 Continue` may or may not send the body.
    const isUnclear = this.awaitsContinue && !this.isComplete;
    const mustClose = hasConnection || !keepsAlive || isUnclear || this.#framing === 'endless';
    const seconds = mustClose ? null : this.#owner.keepAliveSeconds();
    this.#keepsAlive = seconds !== null;
    if (!hasDate) text += `Date: ${httpDate(this.#owner.nowMs())}\r\n`;
    if (seconds !== null) text += `Connection: keep-alive\r\nKeep-Alive: timeout=${seconds}\r\n`;
    else if (!hasConnection) text += 'Connection: close\r\n';
    this.#unwritten =
      this.#framing === 'chunked' ? `${text}Transfer-Encoding: chunked\r\n\r\n` : `${text}\r\n`;
    this.status = status;
    if (status === 101) this.#owner.socket.setKeepAlive(true, WEBSOCKET_KEEP_ALIVE_MS);
  }

  /** Begins a response whose bytes, with its head and framing, all come through `write`. Returns false if it must be the last. */
  beginVerbatim(): boolean {
    this.#framing = 'plain';
    this.awaitsContinue = false;
    return this.#owner.keepAliveSeconds() !== null;
  }

  noteVerbatimHead(status: number, hasLength: boolean): void {
    this.status = status;
    this.#framing = hasLength ? 'plain' : 'endless';
  }

  endVerbatim(keepsAlive: boolean): void {
    this.#keepsAlive = keepsAlive;
    this.#finish(EMPTY, '');
  }

  flush(): void {
    if (this.#isWritable && this.#unwritten !== '') this.#writeSoon(EMPTY, '');
  }

  write(chunk: Uint8Array): boolean {
    if (this.#isEnded || this.isClosed || this.#framing === 'none' || chunk.length === 0) return true;
    // The socket is about to report its close.
    if (!this.#isWritable) return false;
    if (this.#framing !== 'chunked') return this.#write(chunk, '');
    this.#unwritten += `${chunk.length.toString(16)}\r\n`;
    return this.#writeSoon(chunk, '\r\n');
  }

  end(): void {
    this.#finish(EMPTY, this.#framing === 'chunked' ? '0\r\n\r\n' : '');
  }

  /** The client notices that the last chunk or the rest of the declared length is missing. */
  breakOff(): void {
    if (this.#isEnded) return;
    if (this.head.httpVersion !== '1.1') return void this.abort();
    this.endVerbatim(false);
  }

  /** An HTTP/1.0 client detects an incomplete body only from a TCP reset, or from TLS that ends without close_notify. */
  abort(): void {
    const { socket } = this.#owner;
    if (this.isClosed) return;
    if (this.head.httpVersion === '1.1' || this.client.isTls) socket.destroy();
    else socket.resetAndDestroy();
  }

  onDrain(listener: () => void): void {
    this.#onDrain ??= [];
    this.#onDrain.push(listener);
  }

  onClose(listener: () => void): void {
    this.#onClose ??= [];
    this.#onClose.push(listener);
  }

  /** The owner calls this on the socket's `drain`. */
  drained(): void {
    for (const listener of this.#onDrain ?? []) listener();
  }

  /** The owner calls this when it gives the connection up. */
  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.body.discard();
    if (this.#buffered !== null) this.#owner.buffers.add(this.#buffered.tenant, -this.#buffered.bytes);
    for (const listener of this.#onClose ?? []) listener();
  }

  get #isWritable(): boolean {
    return !this.#isEnded && !this.isClosed && this.#owner.socket.writable;
  }

  /** Counts bytes against the budget until the exchange closes. Returns its total. */
  #buffer(bytes: number): number {
    if (this.isClosed) return 0;
    this.#buffered ??= { tenant: this.pace.account.tenant, bytes: 0 };
    this.#owner.buffers.add(this.#buffered.tenant, bytes);
    this.#buffered.bytes += bytes;
    return this.#buffered.bytes;
  }

  #sendSlices(rest: Uint8Array): void {
    if (rest.length <= MAX_SLICE_BYTES) return void this.#finish(rest, '');
    const next = (): void => this.pace.later(() => this.#sendSlices(rest.subarray(MAX_SLICE_BYTES)));
    if (this.#isWritable) this.#write(rest.subarray(0, MAX_SLICE_BYTES), '', next);
  }

  #finish(body: Uint8Array, suffix: string): void {
    if (!this.#isWritable) return;
    this.#isEnded = true;
    const onWritten = (): void => {
      if (this.isClosed) return;
      this.close();
      this.#owner.onFinished(this.#keepsAlive);
    };
    const bytes = this.#unwritten.length + body.length + suffix.length + this.#owner.socket.writableLength;
    if (bytes === 0) onWritten();
    else this.#write(body, suffix, onWritten);
  }

  /** Like `#write`, but the writes of one tick share a packet. */
  #writeSoon(body: Uint8Array, suffix: string): boolean {
    const { socket } = this.#owner;
    if (socket.writableCorked === 0) {
      socket.cork();
      process.nextTick(() => socket.uncork());
    }
    return this.#write(body, suffix);
  }

  #write(body: Uint8Array, suffix: string, onWritten?: () => void): boolean {
    const owner = this.#owner;
    const prefix = this.#unwritten;
    this.#unwritten = '';
    if (prefix === '' && suffix === '') return owner.write(body, onWritten);
    if (body.length <= COPIED_BYTES) {
      const whole = Buffer.allocUnsafe(prefix.length + body.length + suffix.length);
      whole.set(body, whole.write(prefix, 'latin1'));
      if (suffix !== '') whole.write(suffix, prefix.length + body.length, 'latin1');
      this.pace.gather(owner.socket);
      return owner.write(whole, onWritten);
    }
    owner.socket.cork();
    owner.write(Buffer.from(prefix, 'latin1'));
    owner.write(body);
    const hasRoom = owner.write(Buffer.from(suffix, 'latin1'), onWritten);
    owner.socket.uncork();
    return hasRoom;
  }
}

function headOf(status: number, headers: readonly Header[]): string {
  let text = `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? 'unknown'}\r\n`;
  for (const [name, value] of headers) {
    if (NOT_IN_HEADER.test(value)) throw new TypeError(`invalid character in the header ${name}`);
    text += `${name}: ${value}\r\n`;
  }
  return text;
}

let date = { second: 0, text: '' };

function httpDate(nowMs: number): string {
  const second = Math.floor(nowMs / 1000);
  if (second !== date.second) date = { second, text: new Date(nowMs).toUTCString() };
  return date.text;
}
