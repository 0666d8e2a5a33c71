/**
 * One client connection in a gateway, which serves one request at a time. At the first request that is not a simple
 * call, the gateway returns the connection to the daemon, together with all bytes that are not yet served.
 */
import { connect, type Socket } from 'node:net';
import type { Clock } from '../../../base/lib/ports.ts';
import type { OpenEntry } from '../../entries/serve.ts';
import { clientOf } from '../../http/client.ts';
import { ApiError, respondAndClose } from '../../http/errors.ts';
import type { Exchange } from '../../http/exchange.ts';
import type { ListenerName } from '../handoff.ts';
import type { GatewaySettings, Notice } from '../messages.ts';
import { MAX_HEAD_BYTES, RequestReader } from '../simple-request.ts';
import { type ExchangeOwner, SocketExchange } from './socket-exchange.ts';

/** A request that takes longer than this to arrive is handed to the daemon, which has the rules for slow clients. */
export const ARRIVAL_MS = 1000;
/** After this long without a request, the daemon may evict the connection to admit another. */
export const IDLE_MS = 1000;
const EMPTY: Buffer = Buffer.alloc(0);

export interface ConnectionOptions extends Pick<GatewaySettings, 'options' | 'tls'> {
  readonly id: string;
  readonly listener: ListenerName;
}

interface ConnectionDependencies {
  readonly serve: (entry: OpenEntry, exchange: Exchange) => void;
  readonly send: (notice: Notice) => void;
  readonly clock: Pick<Clock, 'monotonicMs' | 'nowMs' | 'soon'>;
}

/**
 * A `new` connection has sent nothing yet, as in a client's pool. A `waiting` connection becomes `idle` when the
 * gateway reports it as idle to the daemon. A `relaying` connection is served by the daemon through a tunnel.
 */
type State = 'new' | 'arriving' | 'serving' | 'waiting' | 'idle' | 'relaying' | 'gone';
const AT_REST: ReadonlySet<State> = new Set(['new', 'waiting', 'idle']);

export class ClientConnection implements ExchangeOwner {
  readonly #options: ConnectionOptions;
  readonly #socket: Socket;
  readonly #deps: ConnectionDependencies;
  readonly #reader: RequestReader;
  #state: State = 'new';
  #sinceMs: number;
  #unserved = EMPTY;
  #exchange: SocketExchange | null = null;
  #keepsAlive = true;

  constructor(options: ConnectionOptions, socket: Socket, dependencies: ConnectionDependencies) {
    this.#options = options;
    this.#socket = socket;
    this.#deps = dependencies;
    this.#reader = new RequestReader(options.listener);
    this.#sinceMs = dependencies.clock.monotonicMs();
    socket.on('data', this.#onData).on('error', () => undefined);
    socket.on('drain', () => this.#exchange?.drained());
    socket.once('close', () => {
      if (this.#state !== 'gone') dependencies.send({ type: 'closed', connection: options.id });
      this.#state = 'gone';
      this.#exchange?.close();
    });
  }

  disableKeepAlive(): void {
    this.#keepsAlive = false;
  }

  /**
   * Called when the node stops. A request in progress still gets its response. The daemon itself closes the
   * connections that it serves.
   */
  stop(): void {
    this.disableKeepAlive();
    if (AT_REST.has(this.#state)) this.#socket.destroy();
  }

  /**
   * Closes the connection, but lets a call in progress finish. The daemon may have evicted the connection just as that
   * call arrived.
   */
  closeAfterCall(): void {
    this.disableKeepAlive();
    if (this.#state !== 'serving') this.#socket.destroy();
  }

  checkTimeouts(): void {
    const { headersTimeoutMs, keepAliveMs, keepAliveGraceMs } = this.#options.options;
    const elapsedMs = this.#deps.clock.monotonicMs() - this.#sinceMs;
    const state = this.#state;
    if (state === 'arriving' && elapsedMs >= ARRIVAL_MS) this.#returnToDaemon();
    else if (state === 'new' && elapsedMs >= headersTimeoutMs) {
      this.#socket.off('data', this.#onData);
      this.#enter('waiting');
      respondAndClose(this.#socket, new ApiError('REQUEST_TIMEOUT', 'the request took too long to arrive'));
    } else if (state === 'idle' && elapsedMs >= keepAliveMs + keepAliveGraceMs) this.#socket.destroy();
    else if (state === 'waiting' && elapsedMs >= IDLE_MS) {
      this.#state = 'idle';
      this.#deps.send({ type: 'idle', connection: this.#options.id, isIdle: true });
    }
  }

  keepAliveSeconds(): number | null {
    return this.#keepsAlive ? Math.floor(this.#options.options.keepAliveMs / 1000) : null;
  }

  nowMs(): number {
    return this.#deps.clock.nowMs();
  }

  releaseSocket(): void {
    const socket = this.#socket.off('data', this.#onData).pause();
    socket.allowHalfOpen = true;
    if (this.#unserved.length > 0) socket.unshift(this.#unserved);
    this.#unserved = EMPTY;
  }

  onFinished(keepsAlive: boolean): void {
    this.#exchange = null;
    // Keep-alive may have been disabled while a long response was being sent.
    if (!keepsAlive || !this.#keepsAlive) return void this.#socket.destroySoon();
    const isPipelined = this.#unserved.length > 0;
    this.#enter(isPipelined ? 'arriving' : 'waiting');
    if (isPipelined) this.#deps.clock.soon(this.#readRequest);
  }

  readonly #onData = (bytes: Buffer): void => {
    this.#unserved = this.#unserved.length === 0 ? bytes : Buffer.concat([this.#unserved, bytes]);
    if (this.#state === 'idle')
      this.#deps.send({ type: 'idle', connection: this.#options.id, isIdle: false });
    if (AT_REST.has(this.#state)) this.#enter('arriving');
    // Read the request later, so that a token revocation received in the same event loop turn takes effect first.
    if (this.#state === 'arriving') this.#deps.clock.soon(this.#readRequest);
    // A client could otherwise fill the gateway's memory with pipelined requests.
    else if (this.#unserved.length > MAX_HEAD_BYTES) this.#socket.pause();
  };

  readonly #readRequest = (): void => {
    if (this.#state !== 'arriving') return;
    const request = this.#reader.read(this.#unserved);
    if (request === 'other') return void this.#returnToDaemon();
    if (request === 'incomplete') return void this.#socket.resume();
    const { parsed, body, length } = request;
    this.#unserved = this.#unserved.length === length ? EMPTY : this.#unserved.subarray(length);
    if (this.#unserved.length > MAX_HEAD_BYTES) this.#socket.pause();
    else if (this.#socket.isPaused()) this.#socket.resume();
    this.#state = 'serving';
    this.#keepsAlive &&= !parsed.isLast;
    const client = clientOf(this.#socket, parsed.head.headers, this.#options.options, null);
    this.#exchange = new SocketExchange(parsed.head, body, client, this);
    this.#deps.serve(parsed.entry, this.#exchange);
  };

  #returnToDaemon(): void {
    const socket = this.#socket;
    const { id, tls } = this.#options;
    socket.off('data', this.#onData).pause();
    if (tls === null) {
      const bytes = Buffer.concat([this.#unserved, socket.read() ?? EMPTY]);
      this.#state = 'gone';
      // This closes only the gateway's descriptor of the socket. The daemon has its own descriptor.
      socket.destroy();
      this.#deps.send({ type: 'returned', connection: id, bytes });
      return;
    }
    this.#state = 'relaying';
    const tunnel = connect(tls.tunnelPath).on('error', () => undefined);
    tunnel.write(Buffer.concat([Buffer.from(id), this.#unserved]));
    this.#unserved = EMPTY;
    socket.pipe(tunnel).pipe(socket);
    socket.once('close', () => tunnel.destroy());
    tunnel.once('close', () => socket.destroySoon());
  }

  #enter(state: State): void {
    this.#state = state;
    this.#sinceMs = this.#deps.clock.monotonicMs();
  }
}
