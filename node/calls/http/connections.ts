/**
 * Limits concurrent connections, in total and per client network. A connection counts from the moment it is accepted,
 * because a TLS client may never finish its handshake. At a limit, the longest-idle connection is evicted; if no
 * connection is idle, the new connection gets a 503. See connection-shares.ts for busy connections.
 */
import type { Server } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import { isLoopback, networkOf } from '../../base/net/addresses.ts';
import type { LocalUser } from './auth.ts';
import { ApiError, rawResponseOf } from './errors.ts';
import { isTrustedProxy, type ProxyRanges } from './trusted-proxies.ts';

export interface ConnectionLimits {
  readonly maxConnections: number;
  /** The connection limit per client address. Loopback is exempt, because reverse proxies connect from loopback. */
  readonly maxConnectionsPerAddress: number;
  /** These are exempt from the limit per address too. @default none */
  readonly trustedProxies?: ProxyRanges;
}

/** Extra connections for trusted local users, so that an operator can connect when the limit is reached. */
const EXTRA_TRUSTED_CONNECTIONS = 64;
/**
 * At most this many refused connections are sent a 503 at a time. Further refused connections are closed without a
 * response.
 */
const MAX_PENDING_REFUSALS = 64;

/** How long a refused client has to read the refusal, including the TLS handshake. */
const LINGER_MS = 1000;

interface Caller {
  readonly raw: Socket;
  readonly network: string;
  /** Requests in progress. A pipelined request may begin before the previous response has closed. */
  requests: number;
  /** Stops counting the connection. Idempotent. */
  leave: Cancel;
  /** The socket that responses are written to. Null until the TLS handshake has finished. */
  responseSocket: Socket | null;
  refusal: ApiError | null;
  /** Resolves when the connection has been admitted or refused. Null if the decision has already been made. */
  verdict: Promise<void> | null;
}

export class Connections {
  readonly #limits: ConnectionLimits;
  readonly #deps: { readonly clock: Clock; readonly localUser: LocalUser };
  readonly #callers = new WeakMap<Duplex, Caller>();
  /**
   * Connections with an unfinished TLS handshake, keyed by their addresses and ports, because Node does not link a TLS
   * socket to its TCP socket.
   */
  readonly #handshaking = new Map<string, Caller>();
  /** The number of admitted connections per network. Refused ones do not count. */
  readonly #counted = new Map<string, number>();
  /** Connections that are kept alive between requests, the longest idle first. */
  readonly #idle = new Set<Caller>();
  #open = 0;
  #refusing = 0;

  constructor(
    limits: ConnectionLimits,
    dependencies: { readonly clock: Clock; readonly localUser: LocalUser },
  ) {
    this.#limits = limits;
    this.#deps = dependencies;
  }

  limit(server: Server): void {
    const byTls = 'setSecureContext' in server;
    // This listener must run before the server's own listener, which starts reading requests.
    server.prependListener('connection', (raw: Socket) => this.#arrive(raw, byTls));
    if (!byTls) return;
    server.prependListener('secureConnection', (socket: Socket) => this.#onHandshake(socket));
    // Destroy the socket when its handshake fails. Otherwise a pending refusal would wait forever for the handshake
    // and keep the connection open.
    server.prependListener('tlsClientError', (_error: Error, socket: Socket) => socket.destroy());
  }

  /**
   * Returns a promise that resolves when the connection has been admitted or refused, or null if that has already
   * happened.
   */
  verdict(socket: Duplex): Promise<void> | null {
    return this.#callers.get(socket)?.verdict ?? null;
  }

  /** Whether the connection was refused, in which case its requests must be ignored. */
  isRefused(socket: Duplex): boolean {
    return (this.#callers.get(socket)?.refusal ?? null) !== null;
  }

  /** Whether the connection is within the limits, with no decision pending. */
  isAdmitted(socket: Duplex): boolean {
    const caller = this.#callers.get(socket);
    return caller !== undefined && caller.refusal === null && caller.verdict === null;
  }

  /** Protects a connection from eviction. Call the returned function once, when the response has closed. */
  beginRequest(socket: Duplex): Cancel {
    const caller = this.#callers.get(socket);
    if (caller === undefined) return () => {};
    caller.requests += 1;
    this.#idle.delete(caller);
    return () => {
      caller.requests -= 1;
      if (caller.requests === 0 && !caller.raw.destroyed) this.#idle.add(caller);
    };
  }

  #arrive(raw: Socket, byTls: boolean): void {
    const { remoteAddress: address } = raw;
    // The client has already disconnected.
    if (address === undefined) return void destroySoon(raw);
    const network = networkOf(address);
    const responseSocket = byTls ? null : raw;
    const caller: Caller = {
      raw,
      network,
      requests: 0,
      leave: () => {},
      responseSocket,
      refusal: null,
      verdict: null,
    };
    this.#callers.set(raw, caller);
    if (byTls) this.#expectHandshake(caller);
    const { maxConnections, maxConnectionsPerAddress, trustedProxies = [] } = this.#limits;
    const isLocal = isLoopback(address);
    const isExempt = isLocal || isTrustedProxy(address, trustedProxies);
    if (!isExempt && (this.#counted.get(network) ?? 0) >= maxConnectionsPerAddress && !this.#evict(network))
      return void this.#refuse(caller, `${network} has`);
    if (this.#open >= maxConnections) this.#evict(null);
    if (this.#open >= maxConnections + (isLocal ? EXTRA_TRUSTED_CONNECTIONS : 0))
      return void this.#refuse(caller, 'there are');
    const isBeyond = this.#open >= maxConnections;
    this.#enter(caller);
    if (isBeyond) caller.verdict = this.#admitIfTrusted(caller);
  }

  /** Closes one idle connection from `network`, or from any network if that is null. Returns false if none is idle. */
  #evict(network: string | null): boolean {
    const idle = this.#idle.values().find((each) => network === null || each.network === network);
    idle?.leave();
    idle?.raw.destroy();
    return idle !== undefined;
  }

  async #admitIfTrusted(caller: Caller): Promise<void> {
    const user = await this.#deps.localUser(caller.raw).catch(() => null);
    caller.verdict = null;
    if (user !== null || caller.raw.destroyed) return;
    caller.leave();
    this.#refuse(caller, 'there are');
  }

  #enter(caller: Caller): void {
    const { raw, network } = caller;
    this.#open += 1;
    this.#counted.set(network, (this.#counted.get(network) ?? 0) + 1);
    let isIn = true;
    caller.leave = (): void => {
      this.#idle.delete(caller);
      if (!isIn) return;
      isIn = false;
      this.#open -= 1;
      const left = (this.#counted.get(network) ?? 1) - 1;
      if (left === 0) this.#counted.delete(network);
      else this.#counted.set(network, left);
    };
    raw.once('close', caller.leave);
  }

  #expectHandshake(caller: Caller): void {
    const ends = endpointsOf(caller.raw);
    this.#handshaking.set(ends, caller);
    caller.raw.once('close', () => {
      if (this.#handshaking.get(ends) === caller) this.#handshaking.delete(ends);
    });
  }

  #onHandshake(socket: Socket): void {
    const ends = endpointsOf(socket);
    const caller = this.#handshaking.get(ends);
    if (caller === undefined) return void socket.destroy();
    this.#handshaking.delete(ends);
    this.#callers.set(socket, caller);
    caller.responseSocket = socket;
    sendRefusal(caller);
  }

  #refuse(caller: Caller, whose: string): void {
    const { raw } = caller;
    const message = `${whose} too many connections to this node: close some, or try again later`;
    caller.refusal = new ApiError('UNAVAILABLE', message, { 'retry-after': '5' });
    if (this.#refusing >= MAX_PENDING_REFUSALS) return void destroySoon(raw);
    this.#refusing += 1;
    // Closing immediately with unread bytes would reset the connection and could lose the response.
    const cancel = this.#deps.clock.after(LINGER_MS, () => raw.destroy());
    raw.once('close', () => {
      this.#refusing -= 1;
      cancel();
    });
    sendRefusal(caller);
  }
}

function sendRefusal({ responseSocket, refusal }: Caller): void {
  if (responseSocket === null || refusal === null) return;
  responseSocket.on('error', () => {});
  responseSocket.end(rawResponseOf(refusal));
}

/** Destroys the socket asynchronously, because the server's own listeners expect it to be open. */
function destroySoon(raw: Socket): void {
  raw.on('error', () => {});
  setImmediate(() => raw.destroy());
}

const endpointsOf = ({ remoteAddress, remotePort, localAddress }: Socket): string =>
  `${remoteAddress} ${remotePort} ${localAddress}`;
