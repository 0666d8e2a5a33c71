/**
 * Lets gateway processes serve the connections of both listeners. The daemon still accepts every
 * connection and retains its descriptor, so connection limits hold for the node, and a gateway can hand a connection
 * back to the daemon.
 */

import type { IncomingMessage, Server } from 'node:http';
import type { Socket } from 'node:net';
import type { Task } from '../../../protocols/schema/task.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import type { SigningKeys } from '../entries/authorizers/signing-keys.ts';
import type { Control } from '../entries/control.ts';
import type { Client } from '../http/client.ts';
import type { ConnectionShares } from '../http/connection-shares.ts';
import type { Connections } from '../http/connections.ts';
import type { RestOptions } from '../http/options.ts';
import type { RateLimits } from '../http/rate-limits.ts';
import type { TlsPair } from '../http/tls.ts';

export interface HandedConnection {
  /**
   * The daemon's socket, from which nothing has been read. Once it is destroyed, the connection is no longer counted.
   */
  readonly raw: Socket;
  /** Marks the connection as idle or busy. An idle connection may be evicted to admit a new connection. */
  setIdle(isIdle: boolean): void;
  /**
   * Hands a connection without TLS back to the daemon. `bytes` are the request bytes that the gateway process has
   * already read.
   */
  resume(bytes: Uint8Array): void;
  /** Serves a TLS connection in the daemon, through a stream of its decrypted bytes. */
  resumeThrough(tunnel: Socket): void;
}

/** The REST listener, or the listener for function URLs. */
export type ListenerName = 'api' | 'urls';

/** The daemon's own `Control`, with the parts that it shares with its gateways. */
export interface LocalControl extends Control {
  readonly signingKeys: SigningKeys;
  readonly rates: RateLimits;
  readonly shares: ConnectionShares;
  /**
   * Takes a connection from a function's share. The returned function gives it back. A refusal is recorded in the
   * function's statistics.
   * @param mayClose whether a refusal may close the connection
   * @throws ApiError QUEUE_FULL
   */
  takeShare(task: Task, client: Pick<Client, 'address'>, mayClose: boolean): Cancel;
}

export type GatewayControl = Pick<
  LocalControl,
  'authenticator' | 'lookUp' | 'retries' | 'rates' | 'shares' | 'takeShare'
>;

/** The state of the listeners that the gateway processes share. */
export interface CallListeners {
  readonly options: RestOptions;
  readonly controls: Readonly<Record<ListenerName, GatewayControl>>;
  readonly metrics: {
    observeRequest(method: string, route: string, status: number, seconds: number, count?: number): void;
  };
  readonly tls: () => TlsPair | null;
}

/**
 * How a gateway executed a call: on a process of its node, through its daemon, or on another node. A `received` call
 * came from a gateway of another node.
 */
export type CallPath = 'borrowed' | 'forwarded' | 'sent' | 'received';

export interface CallGateways {
  readonly status: {
    readonly running: number;
    readonly failures: number;
    readonly calls: Readonly<Record<CallPath, number>>;
  };
  start(): Promise<void>;
  stop(): Promise<void>;
  /** Hands a connection to a gateway process. Returns false if no gateway is running. */
  take(listener: ListenerName, connection: HandedConnection): boolean;
  /**
   * Counts a direct call that the daemon serves. Returns true if the client should reconnect so that a gateway process
   * can serve its calls.
   */
  shouldMove(listener: ListenerName, request: IncomingMessage): boolean;
  /** Resolves when no gateway acts on a state older than the daemon's. */
  sync(): Promise<void>;
  reloadTls(): void;
}

/** Offers each admitted connection to the gateways first. Call this before `connections.limit(server)`. */
export function handOff(
  server: Server,
  connections: Connections,
  gateways: { take(connection: HandedConnection): boolean },
): void {
  const usesTls = 'setSecureContext' in server;
  const ownListeners = server.listeners('connection') as ((socket: Socket) => void)[];
  // `http.Server` does not pass `pauseOnConnect` on to `net.Server`, so set the property that `net.Server` reads.
  const setPausing = (pauseOnConnect: boolean): unknown => Object.assign(server, { pauseOnConnect });
  const serve = (raw: Socket): void => {
    // Turn `pauseOnConnect` off here, because a TLS server would also pause the TLS socket.
    setPausing(false);
    for (const listener of ownListeners) listener.call(server, raw);
    setPausing(true);
    if (!usesTls) raw.resume();
  };
  setPausing(true);
  server.removeAllListeners('connection').on('connection', (raw: Socket) => {
    if (!connections.isAdmitted(raw)) return serve(raw);
    let endRequest: Cancel | null = null;
    const setIdle = (isIdle: boolean): void => {
      if (isIdle) endRequest?.();
      endRequest = isIdle ? null : (endRequest ?? connections.beginRequest(raw));
    };
    const resume = (bytes: Uint8Array): void => {
      setIdle(true);
      raw.unshift(bytes);
      serve(raw);
    };
    const resumeThrough = (tunnel: Socket): void => {
      setIdle(true);
      // Copy the original addresses to the tunnel, because rate limits and the trust in local users depend on them.
      for (const key of ['remoteAddress', 'remotePort', 'localAddress', 'localPort'] as const)
        Object.defineProperty(tunnel, key, { value: raw[key] });
      // A Unix socket cannot be reset. Closing `raw` makes the gateway drop the connection without close_notify.
      tunnel.resetAndDestroy = () => raw.destroy();
      server.emit('secureConnection', tunnel);
    };
    if (gateways.take({ raw, setIdle, resume, resumeThrough })) setIdle(false);
    else serve(raw);
  });
}
