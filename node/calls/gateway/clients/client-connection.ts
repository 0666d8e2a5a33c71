/**
 * One client connection in a gateway. It serves one request at a time, and is not read while a pipelined request waits.
 * Each request has its own account, because a reverse proxy sends the requests of many tenants over one connection.
 */

import type { Socket } from 'node:net';
import type { ByteConsumer } from '../../../base/lib/paced-reader.ts';
import { PacedReader } from '../../../base/lib/paced-reader.ts';
import type { Cancel, Clock } from '../../../base/lib/ports.ts';
import type { TenantPool } from '../../../base/lib/tenant-shares.ts';
import type { MeteredPace, Pace } from '../../../base/lib/turns.ts';
import type { ParsedRequest } from '../../../base/net/request-parser.ts';
import { RequestParser } from '../../../base/net/request-parser.ts';
import { clientOf } from '../../http/client.ts';
import type { Place } from '../../http/connections.ts';
import { tooManyConnections } from '../../http/connections.ts';
import { ApiError, brokenRequest, rawResponseOf } from '../../http/errors.ts';
import { sendBody } from '../../http/exchange.ts';
import { hasBody } from '../../http/http-headers.ts';
import type { RestOptions } from '../../http/options.ts';
import type { Transfer } from '../../http/pace.ts';
import { framingError, isVolumeImport, normalizeTarget } from '../../http/request-target.ts';
import { isWebSocketHandshake } from '../../http/upgrades.ts';
import type { InstanceEndpoint } from '../instances/instance-endpoint.ts';
import type { SocketName } from '../messages.ts';
import { closeWhenQuiet } from './linger.ts';
import type { ExchangeOwner } from './socket-exchange.ts';
import { SocketExchange } from './socket-exchange.ts';

/** Every response begins with this byte. */
const FIRST_BYTE = Buffer.from('H');

export interface ConnectionDependencies {
  readonly options: RestOptions;
  readonly acceptsWebSockets: boolean;
  readonly serve: (exchange: SocketExchange, connection: ClientConnection) => void;
  /** Returns a pace on the account of the requests whose tenant is not known yet. */
  readonly newPace: () => MeteredPace;
  readonly buffers: TenantPool;
  readonly clock: Pick<Clock, 'monotonicMs' | 'nowMs' | 'after'>;
}

export class ClientConnection implements ExchangeOwner, ByteConsumer, Transfer {
  readonly socket: Socket;
  readonly buffers: TenantPool;
  /** Null for a connection that is being refused. */
  place: Place | null = null;
  /** Null unless a process has connected to its own endpoint. */
  endpoint: InstanceEndpoint | null = null;
  acceptedOn: SocketName = 'api';
  readonly #deps: ConnectionDependencies;
  readonly #reader: PacedReader;
  readonly #parser: RequestParser;
  /** The pace of the next request's head. */
  #nextPace: MeteredPace;
  /** The requests that have no response yet, or the error that follows them. */
  readonly #waiting: (SocketExchange | ApiError)[] = [];
  #serving: SocketExchange | null = null;
  #receiving: SocketExchange | null = null;
  /** When the connection last began to wait for a request, or for the rest of one. */
  #sinceMs: number;
  #hasServed = false;
  #stop: 'no' | 'announced' | 'urgent' = 'no';
  /** `ignored`: nothing that the client sends from now on is a request. */
  #input: 'open' | 'ignored' | 'ended' = 'open';
  #isBodyHeld = false;
  /** Whether the first byte of the next response has been sent ahead. */
  #isProbing = false;
  #cancelLinger: Cancel | null = null;

  constructor(socket: Socket, dependencies: ConnectionDependencies) {
    this.socket = socket;
    this.buffers = dependencies.buffers;
    this.#deps = dependencies;
    this.#nextPace = dependencies.newPace();
    this.#sinceMs = dependencies.clock.monotonicMs();
    this.#reader = new PacedReader(socket, this);
    this.#parser = new RequestParser({
      onHead: (head) => this.#onHead(head),
      onData: (chunk) => this.#receiving?.body.push(chunk),
      onComplete: () => this.#onComplete(),
    });
    socket.on('data', (bytes: Buffer) => this.#reader.push(bytes, true));
    socket.on('end', () => this.#reader.whenEmpty(() => this.#onEnd()));
    socket.on('drain', () => this.#serving?.drained()).on('error', () => undefined);
    socket.on('close', () => {
      this.#input = 'ended';
      this.#waiting.length = 0;
      this.#cancelLinger?.();
      this.place?.leave();
      this.#serving?.close();
      this.#parser.close();
    });
  }

  get pace(): Pace {
    return this.#receiving?.pace ?? this.#nextPace;
  }

  get sliceBytes(): number {
    return this.#parser.sliceBytes;
  }

  get awaitsBody(): boolean {
    const isDue = this.#serving?.isComplete === false && !this.#serving.awaitsContinue;
    return isDue && !this.#isBodyHeld && this.#reader.waitingBytes === 0;
  }

  consume(bytes: Buffer): void {
    if (this.#input !== 'open') return;
    const wasIdle = this.#parser.state === 'between' && this.#serving === null;
    const error = this.#parser.read(bytes);
    // An import can take hours, so only a pause in it times out.
    const isImport = this.#serving !== null && isVolumeImport(this.#serving.head);
    if (isImport || (wasIdle && this.#parser.state !== 'between'))
      this.#sinceMs = this.#deps.clock.monotonicMs();
    // A request that closes the connection still gets its response, whatever follows it.
    if (error !== null) this.#reject(brokenRequest(error.code));
    this.#serveNext();
  }

  /** Closes the connection after the next response that can say so. With `isUrgent`, as soon as it has no request. */
  stop(isUrgent: boolean): void {
    this.#stop = isUrgent ? 'urgent' : 'announced';
    if (isUrgent && this.#serving === null) this.socket.destroy();
  }

  /** A client that has not been served yet may have a request on its way. */
  evict(): void {
    if (!this.#hasServed && !('encrypted' in this.socket))
      this.socket.write(rawResponseOf(tooManyConnections()));
    this.socket.destroy();
  }

  /**
   * Ends the connection, with this error as its response unless another has begun.
   * @param lingerMs how long the client has to read it; by default, as long as the client is sending
   */
  fail(error: ApiError, lingerMs?: number): void {
    const serving = this.#serving;
    this.#serving = null;
    if (serving !== null && serving.status !== null) serving.abort();
    else if (this.socket.writable) this.write(Buffer.from(rawResponseOf(error)));
    serving?.close();
    this.#close(lingerMs);
  }

  checkTimeouts(nowMs: number): void {
    const { headersTimeoutMs, requestTimeoutMs, keepAliveMs, keepAliveGraceMs } = this.#deps.options;
    const elapsedMs = nowMs - this.#sinceMs;
    if (this.#input === 'ended') this.#closeIfReset();
    if (this.#cancelLinger !== null || this.#serving?.isComplete || this.#reader.waitingBytes > 0) return;
    if (this.#serving === null && this.#hasServed && this.#parser.state === 'between') {
      if (elapsedMs >= keepAliveMs + keepAliveGraceMs) this.socket.destroy();
    } else if (elapsedMs >= (this.#serving === null ? headersTimeoutMs : requestTimeoutMs))
      this.fail(brokenRequest('ERR_HTTP_REQUEST_TIMEOUT'), 0);
  }

  keepAliveSeconds(): number | null {
    const isLast = this.#stop !== 'no' || this.#isHandshake;
    return isLast ? null : Math.floor(this.#deps.options.keepAliveMs / 1000);
  }

  nowMs(): number {
    return this.#deps.clock.nowMs();
  }

  setHeld(isHeld: boolean): void {
    this.#isBodyHeld = isHeld;
    this.#reader.setHeld(isHeld || this.#waiting.length > 0);
  }

  write(bytes: Uint8Array, onWritten?: () => void): boolean {
    if (!this.#isProbing || bytes.length === 0) return this.socket.write(bytes, onWritten);
    this.#isProbing = false;
    return this.socket.write(bytes.subarray(FIRST_BYTE.length), onWritten);
  }

  onFinished(keepsAlive: boolean): void {
    const { clock, options } = this.#deps;
    this.#serving = null;
    this.#hasServed = true;
    this.#sinceMs = clock.monotonicMs();
    const isLast = this.#input !== 'open' && this.#waiting.length === 0;
    if (!keepsAlive || this.#stop === 'urgent' || isLast) return void this.#close();
    // The pipelined request must not start inside the code that has ended this one.
    if (this.#waiting.length > 0) return void this.#nextPace.later(() => this.#serveNext());
    this.place?.setIdle(true);
    if (this.#receiving !== null) this.#cancelLinger = closeWhenQuiet(this.socket, options, clock);
  }

  /** Whether the request in progress asks for a WebSocket. */
  get #isHandshake(): boolean {
    return this.#parser.isUpgraded && this.#serving === this.#receiving;
  }

  #onHead(head: ParsedRequest): boolean {
    const { options, acceptsWebSockets, newPace } = this.#deps;
    if (this.#input !== 'open') return false;
    const problem = missingHost(head) ?? normalizeTarget(head) ?? framingError(head);
    if (problem !== null) {
      this.#reject(problem);
      return false;
    }
    const client = clientOf(this.socket, head.headers, options, null);
    this.#receiving = new SocketExchange(head, client, this.#nextPace, this);
    this.#nextPace = newPace();
    this.#waiting.push(this.#receiving);
    return acceptsWebSockets && isWebSocketHandshake(head);
  }

  #onComplete(): void {
    const received = this.#receiving;
    this.#receiving = null;
    received?.body.end();
    if (!received?.isClosed || this.#input !== 'open') return;
    this.#cancelLinger?.();
    this.#cancelLinger = null;
  }

  /** Responds with an error once the complete requests before it have their responses. */
  #reject(error: ApiError): void {
    const broken = this.#receiving;
    if (this.#input !== 'open') return;
    this.#input = 'ignored';
    this.#receiving = null;
    if (broken?.isClosed) return void this.#close(0);
    if (broken !== null && broken === this.#serving) return void this.fail(error);
    if (broken !== null) this.#waiting.pop();
    this.#waiting.push(error);
  }

  #serveNext(): void {
    const next = this.#serving === null && this.socket.writable ? this.#waiting.shift() : undefined;
    this.setHeld(this.#isBodyHeld);
    if (next === undefined) return;
    if (next instanceof ApiError) return void this.fail(next);
    this.#serving = next;
    this.place?.setIdle(false);
    const { headers, httpVersion } = next.head;
    const isUnderstood = headers.expect === undefined || next.awaitsContinue || httpVersion !== '1.1';
    // Nothing will ask for an empty body, but Java's client waits for the interim response even then.
    if (!hasBody(next.head)) next.onWanted();
    if (isUnderstood) this.#deps.serve(next, this);
    else sendBody(next, 417, {}, new Uint8Array());
    if (this.#input === 'ended') this.#onEnd();
  }

  #onEnd(): void {
    const serving = this.#serving;
    const isOver = this.#cancelLinger !== null || (serving === null && this.#waiting.length === 0);
    this.#input = 'ended';
    if (serving?.status === 101) return void this.#onComplete();
    if (isOver) this.socket.destroySoon();
    // A client ends a stream by closing its connection, and nothing can be inserted into a stream to find that out.
    else if (serving?.isStreaming || this.#isHandshake) this.socket.destroy();
    else if (serving !== null && serving === this.#receiving)
      this.fail(brokenRequest('HPE_INVALID_EOF_STATE'));
    else this.#probe();
  }

  /**
   * A client that has only closed its sending side looks like one that has gone, until it gets a byte. One that has
   * gone then resets the connection.
   */
  #probe(): void {
    if (this.#isProbing || this.#serving?.status !== null) return;
    this.#isProbing = true;
    this.socket.write(FIRST_BYTE, () => this.#closeIfReset());
  }

  /** A socket is not polled after its end, and TLS hides the failure of an empty write. A reset one has no peer. */
  #closeIfReset(): void {
    const { _handle: handle } = this.socket as { _handle?: { getpeername(address: object): number } | null };
    if (handle && handle.getpeername({}) !== 0) this.socket.destroy();
  }

  /** Closing with unread bytes would reset the connection, and the client could lose the response. */
  #close(lingerMs?: number): void {
    const { options, clock } = this.#deps;
    const isSending = this.#receiving !== null || this.#waiting.length + this.#reader.waitingBytes > 0;
    const isQuiet = this.#input === 'ended' || (this.#input === 'open' && this.#hasServed && !isSending);
    if (this.#input === 'open') this.#input = 'ignored';
    this.#waiting.length = 0;
    this.setHeld(false);
    this.place?.setIdle(true);
    if (isQuiet) this.socket.destroySoon();
    else this.socket.end();
    this.#cancelLinger?.();
    this.#cancelLinger =
      lingerMs === undefined
        ? closeWhenQuiet(this.socket, options, clock)
        : clock.after(lingerMs, () => this.socket.destroy());
  }
}

const missingHost = ({ httpVersion, headers }: ParsedRequest): ApiError | null =>
  httpVersion === '1.1' && headers.host === undefined
    ? new ApiError('BAD_REQUEST', 'the request has no Host header; send one')
    : null;
