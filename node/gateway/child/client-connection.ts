/**
 * One client connection in a gateway, which serves one call at a time. At the first request that is not a direct call,
 * the gateway returns the connection to the daemon, together with all bytes that are not yet served.
 */
import { STATUS_CODES } from 'node:http';
import { connect, type Socket } from 'node:net';
import type { Clock } from '../../lib/ports.ts';
import type { CallResponse } from '../../rest/call-response.ts';
import { type CallHead, CallReader, MAX_HEAD_BYTES } from '../call-head.ts';
import type { GatewaySettings, Notice } from '../messages.ts';

/** A request that takes longer than this to arrive is handed to the daemon, which has the rules for slow clients. */
const ARRIVAL_MS = 1000;
/** After this long without a request, the daemon may evict the connection to admit another. */
const IDLE_MS = 1000;
/** A body up to this size is copied into one buffer with its headers. A larger body is written separately. */
const COPIED_BYTES = 16_384;
const EMPTY: Buffer = Buffer.alloc(0);

interface ConnectionDependencies {
  /** Serves a call. Resolves with null if the call has not started and the daemon must respond instead. */
  readonly serve: (head: CallHead, event: Buffer) => Promise<CallResponse | null>;
  readonly send: (notice: Notice) => void;
  readonly clock: Pick<Clock, 'monotonicMs' | 'nowMs' | 'soon'>;
}

/**
 * A `waiting` connection becomes `idle` when the gateway reports it as idle to the daemon. A `relaying` connection is
 * served by the daemon through a tunnel.
 */
type State = 'arriving' | 'executing' | 'writing' | 'waiting' | 'idle' | 'relaying' | 'gone';

export class ClientConnection {
  readonly #id: string;
  readonly #socket: Socket;
  readonly #settings: GatewaySettings;
  readonly #deps: ConnectionDependencies;
  readonly #reader = new CallReader();
  #state: State = 'arriving';
  #sinceMs: number;
  #unserved = EMPTY;
  #keepsAlive = true;

  constructor(id: string, socket: Socket, settings: GatewaySettings, dependencies: ConnectionDependencies) {
    this.#id = id;
    this.#socket = socket;
    this.#settings = settings;
    this.#deps = dependencies;
    this.#sinceMs = dependencies.clock.monotonicMs();
    socket.on('data', this.#onData).on('error', () => undefined);
    socket.once('close', () => {
      if (this.#state !== 'gone') dependencies.send({ type: 'closed', connection: id });
      this.#state = 'gone';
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
    if (this.#state === 'waiting' || this.#state === 'idle') this.#socket.destroy();
  }

  /**
   * Closes the connection, but lets a call in progress finish. The daemon may have evicted the connection just as that
   * call arrived.
   */
  closeAfterCall(): void {
    this.disableKeepAlive();
    if (this.#state !== 'executing' && this.#state !== 'writing') this.#socket.destroy();
  }

  checkTimeouts(): void {
    const { keepAliveMs, keepAliveGraceMs, responseRateWindowMs } = this.#settings;
    const elapsedMs = this.#deps.clock.monotonicMs() - this.#sinceMs;
    const state = this.#state;
    if (state === 'arriving' && elapsedMs >= ARRIVAL_MS) this.#returnToDaemon();
    else if (state === 'writing' && elapsedMs >= responseRateWindowMs) this.#socket.destroy();
    else if (state === 'idle' && elapsedMs >= keepAliveMs + keepAliveGraceMs) this.#socket.destroy();
    else if (state === 'waiting' && elapsedMs >= IDLE_MS) {
      this.#state = 'idle';
      this.#deps.send({ type: 'idle', connection: this.#id, isIdle: true });
    }
  }

  readonly #onData = (bytes: Buffer): void => {
    this.#unserved = this.#unserved.length === 0 ? bytes : Buffer.concat([this.#unserved, bytes]);
    if (this.#state === 'idle') this.#deps.send({ type: 'idle', connection: this.#id, isIdle: false });
    if (this.#state === 'idle' || this.#state === 'waiting') this.#enter('arriving');
    // Read the request later, so that a token revocation received in the same event loop turn takes effect first.
    if (this.#state === 'arriving') this.#deps.clock.soon(this.#readRequest);
    else this.#socket.pause();
  };

  readonly #readRequest = (): void => {
    if (this.#state !== 'arriving') return;
    const request = this.#reader.read(this.#unserved);
    if (request === 'other') this.#returnToDaemon();
    if (typeof request === 'string') return;
    this.#state = 'executing';
    void this.#deps
      .serve(request.head, request.event)
      .then((response) => this.#respond(response, request.length));
  };

  #respond(response: CallResponse | null, requestBytes: number): void {
    if (this.#state !== 'executing' || !this.#socket.writable) return;
    if (response === null) this.#returnToDaemon();
    else this.#write(response, requestBytes);
  }

  #write({ status, headers, body }: CallResponse, requestBytes: number): void {
    const socket = this.#socket;
    const keepsAlive = this.#keepsAlive && headers.connection !== 'close';
    this.#unserved = this.#unserved.length === requestBytes ? EMPTY : this.#unserved.subarray(requestBytes);
    let head = `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n`;
    for (const name in headers) if (name !== 'connection') head += `${name}: ${headers[name]}\r\n`;
    head += `content-length: ${body.length}\r\nDate: ${httpDate(this.#deps.clock.nowMs())}\r\n`;
    head += keepsAlive
      ? `Connection: keep-alive\r\nKeep-Alive: timeout=${Math.floor(this.#settings.keepAliveMs / 1000)}\r\n\r\n`
      : 'Connection: close\r\n\r\n';
    this.#enter('writing');
    const onWritten = keepsAlive ? this.#awaitRequest : () => socket.destroySoon();
    if (body.length > COPIED_BYTES) {
      socket.write(head, 'latin1');
      socket.write(body, onWritten);
    } else {
      const whole = Buffer.allocUnsafe(head.length + body.length);
      whole.set(body, whole.write(head, 'latin1'));
      socket.write(whole, onWritten);
    }
  }

  readonly #awaitRequest = (): void => {
    if (this.#state !== 'writing') return;
    const isPipelined = this.#unserved.length > 0;
    this.#enter(isPipelined ? 'arriving' : 'waiting');
    if (!isPipelined) return;
    this.#readRequest();
    // Stay paused while many request bytes are buffered. Otherwise a client could fill the gateway's memory.
    if (this.#unserved.length <= MAX_HEAD_BYTES || (this.#state as State) === 'arriving')
      this.#socket.resume();
  };

  #returnToDaemon(): void {
    const socket = this.#socket;
    const { tls } = this.#settings;
    socket.off('data', this.#onData).pause();
    if (tls === null) {
      const bytes = Buffer.concat([this.#unserved, socket.read() ?? EMPTY]);
      this.#state = 'gone';
      // This closes only the gateway's descriptor of the socket. The daemon has its own descriptor.
      socket.destroy();
      this.#deps.send({ type: 'returned', connection: this.#id, bytes });
      return;
    }
    this.#state = 'relaying';
    const tunnel = connect(tls.tunnelPath).on('error', () => undefined);
    tunnel.write(Buffer.concat([Buffer.from(this.#id), this.#unserved]));
    this.#unserved = EMPTY;
    socket.pipe(tunnel).pipe(socket);
    socket.once('close', () => tunnel.destroy());
    tunnel.once('close', () => {
      // Data that the client has not read within the time limit for responses is dropped.
      if (this.#state === 'relaying') this.#enter('writing');
      socket.destroySoon();
    });
  }

  #enter(state: State): void {
    this.#state = state;
    this.#sinceMs = this.#deps.clock.monotonicMs();
  }
}

let date = { second: 0, text: '' };

function httpDate(nowMs: number): string {
  const second = Math.floor(nowMs / 1000);
  if (second !== date.second) date = { second, text: new Date(nowMs).toUTCString() };
  return date.text;
}
