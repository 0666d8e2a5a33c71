/** An exchange on Node's HTTP server, which the daemon uses. It accepts every form of request that HTTP allows. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { Readable } from 'node:stream';
import { TLSSocket } from 'node:tls';
import type { Header } from '../../../protocols/schema/call-stream.ts';
import { chunksOf } from '../../../protocols/stream/flow.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { Client } from '../http/client.ts';
import type { Exchange, HttpHead } from '../http/exchange.ts';
import type { RawBodies } from '../http/lambda/raw-body.ts';
import { drainRest } from '../http/linger.ts';
import { isWebSocketHandshake, WEBSOCKET_KEEP_ALIVE_MS } from '../http/upgrades.ts';

export interface NodeExchangeDependencies {
  readonly bodies: Pick<RawBodies, 'read'>;
  /** Whether the connection must be closed after the response. */
  readonly mustClose: (request: IncomingMessage) => boolean;
  /** Whether the client waits for a `100 Continue` that the listener has withheld. */
  readonly awaitsContinue: (request: IncomingMessage) => boolean;
  readonly lingerMs: number;
  readonly clock: Clock;
}

export class NodeExchange implements Exchange {
  readonly client: Client;
  status: number | null = null;
  readonly #request: IncomingMessage;
  readonly #response: ServerResponse;
  readonly #deps: NodeExchangeDependencies;
  #body: Buffer | undefined;

  constructor(response: ServerResponse, client: Client, dependencies: NodeExchangeDependencies) {
    this.client = client;
    this.#request = response.req;
    this.#response = response;
    this.#deps = dependencies;
  }

  get head(): HttpHead {
    return this.#request as HttpHead;
  }

  get isComplete(): boolean {
    return this.#request.complete;
  }

  get isClosed(): boolean {
    return this.#response.destroyed;
  }

  async readBody(): Promise<Buffer> {
    this.#body = await this.#deps.bodies.read({ raw: this.#response });
    return this.#body;
  }

  openInput(): Readable {
    if (isWebSocketHandshake(this.head)) return this.#request.socket;
    if (this.#body !== undefined) return Readable.from(chunksOf(this.#body));
    // The listener withholds 100 Continue if the body exceeds the API's size limits, which do not apply to a stream.
    if (this.#deps.awaitsContinue(this.#request) && this.status === null) this.#response.writeContinue();
    return this.#request;
  }

  send(status: number, headers: readonly Header[], body: Uint8Array): void {
    if (this.status !== null) return void this.breakOff();
    this.begin(status, headers);
    this.#finish(body);
  }

  begin(status: number, headers: readonly Header[]): void {
    if (this.isClosed) return;
    const flat = headers.flat();
    const hasOwn = headers.some(([name]) => name === 'connection');
    if (!hasOwn && this.#deps.mustClose(this.#request)) flat.unshift('connection', 'close');
    this.#response.writeHead(status, flat);
    this.status = status;
    if (status === 101) this.#request.socket.setKeepAlive(true, WEBSOCKET_KEEP_ALIVE_MS);
  }

  /** Header values must be written as Latin-1, but `flushHeaders` uses the socket's default encoding. */
  flush(): void {
    if (this.isClosed) return;
    this.#response.socket?.setDefaultEncoding('latin1');
    this.#response.flushHeaders();
    this.#response.socket?.setDefaultEncoding('utf8');
  }

  write(chunk: Uint8Array): boolean {
    if (this.isClosed) return true;
    return this.status === 101 ? this.#request.socket.write(chunk) : this.#response.write(chunk);
  }

  end(): void {
    if (this.status === 101) this.#request.socket.destroySoon();
    else this.#finish();
  }

  breakOff(): void {
    const { socket, writableEnded } = this.#response;
    if (writableEnded || socket === null || socket.destroyed || socket.writableEnded) return;
    // An HTTP/1.0 body may be ended by closing the connection. Such a client detects an incomplete body only from a
    // TCP reset, or from a TLS connection that ends without close_notify.
    if (this.#request.httpVersion !== '1.0') {
      this.flush();
      // The client receives everything written so far, and then notices that the last chunk or the rest of the
      // declared length is missing.
      socket.destroySoon();
    } else if (socket instanceof TLSSocket) socket.destroy();
    else socket.resetAndDestroy();
  }

  abort(): void {
    if (this.isClosed) return;
    this.breakOff();
    this.#request.socket.destroy();
  }

  onDrain(listener: () => void): void {
    this.#response.on('drain', listener);
  }

  onClose(listener: () => void): void {
    // The listener's own bookkeeping already takes most of the listeners that Node allows without a warning.
    this.#response.setMaxListeners(this.#response.getMaxListeners() + 1).once('close', listener);
  }

  #finish(body?: Uint8Array): void {
    if (this.isClosed) return;
    this.#response.end(body);
    drainRest(this.#request, this.#deps.clock, this.#deps.lingerMs);
  }
}
