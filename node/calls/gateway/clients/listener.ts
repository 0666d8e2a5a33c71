/** One of the node's two listeners in a gateway: accepts connections, within the limits, and times them out. */

import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import type { SecureContext } from 'node:tls';
import { tenantOfCaller } from '../../../../protocols/schema/callers.ts';
import { topTenantOf } from '../../../../protocols/schema/tenant.ts';
import type { Cancel, Clock } from '../../../base/lib/ports.ts';
import { nextTurn } from '../../../base/lib/turns.ts';
import { acceptFrom } from '../../../base/net/accept.ts';
import { type Handshake, secured } from '../../../base/net/paced-tls.ts';
import type { FirstContexts } from '../../../base/net/session-tickets.ts';
import { readSendQueues } from '../../../base/os/send-queues.ts';
import type { Endpoints } from '../../http/client.ts';
import type { ConnectionLimits } from '../../http/connections.ts';
import { Connections, tooManyConnections } from '../../http/connections.ts';
import { ApiError } from '../../http/errors.ts';
import { SlowClientGuard } from '../../http/pace.ts';
import type { InstanceEndpoint } from '../instances/instance-endpoint.ts';
import type { SocketName } from '../messages.ts';
import type { ConnectionDependencies } from './client-connection.ts';
import { ClientConnection } from './client-connection.ts';

const BACKLOG = 4096;
/** At most this many refused connections are sent a 503 at a time. Further ones are closed without a response. */
export const MAX_PENDING_REFUSALS = 64;
/** How long a refused client has to read the refusal, including the TLS handshake. */
export const REFUSAL_MS = 1000;
const SWEEP_MS = 1000;
const SWEPT_PER_STEP = 500;

export interface ListenerDependencies extends ConnectionDependencies {
  readonly limits: ConnectionLimits;
  /** Null for plain HTTP. */
  readonly secureContext: (socket: SocketName) => SecureContext | FirstContexts | null;
  /** See `secured`. Never rejects. */
  readonly prepareHandshake: (socket: SocketName, serverName: string) => Promise<Handshake>;
  readonly isTrusted: (socket: Endpoints) => Promise<boolean>;
  readonly onAccept: () => void;
  readonly clock: Clock;
}

export class Listener {
  readonly #deps: ListenerDependencies;
  readonly #limits: Connections;
  readonly #connections = new Set<ClientConnection>();
  readonly #slowClients: SlowClientGuard<ClientConnection>;
  readonly #servers = new Map<SocketName, Server>();
  /** The endpoints of processes, by instance id. */
  readonly #instances = new Map<string, Server>();
  #refusing = 0;
  #cancelSweeps: Cancel | null = null;

  constructor(dependencies: ListenerDependencies) {
    this.#deps = dependencies;
    this.#limits = new Connections(dependencies.limits);
    this.#slowClients = new SlowClientGuard(dependencies.options, {
      clock: dependencies.clock,
      onSlow: endSlow,
      readSendQueues,
    });
  }

  get size(): number {
    return this.#connections.size;
  }

  /** @param handle the bound socket, which the daemon and the other gateways also have */
  async listen(name: SocketName, handle: object): Promise<void> {
    this.unlisten(name);
    const server = createServer().listen(handle, BACKLOG);
    const isPlain = (): boolean => this.#deps.secureContext(name) === null;
    this.#servers.set(name, server);
    acceptFrom(server, isPlain, (raw) => this.#accept(raw, name));
    await once(server, 'listening');
  }

  /** Also accepts on a process's own endpoint, which is plain HTTP. */
  async listenFor(endpoint: InstanceEndpoint, handle: object): Promise<void> {
    const server = createServer().listen(handle, BACKLOG);
    this.unlistenFor(endpoint.identity.id);
    this.#instances.set(endpoint.identity.id, server);
    acceptFrom(
      server,
      () => true,
      (raw) => this.#accept(raw, 'api', endpoint),
    );
    await Promise.race([once(server, 'listening'), once(server, 'close')]);
  }

  unlistenFor(instance: string): void {
    this.#instances.get(instance)?.close();
    this.#instances.delete(instance);
  }

  /** Leaves new connections to the other gateways. */
  unlisten(name: SocketName): void {
    this.#servers.get(name)?.close();
    this.#servers.delete(name);
  }

  /** Closes each connection after its next response. With `isUrgent`, those without a request close at once. */
  drain(isUrgent: boolean): void {
    this.#unlistenAll();
    for (const connection of this.#connections) connection.stop(isUrgent);
  }

  close(): void {
    this.#unlistenAll();
    for (const { socket } of this.#connections) socket.destroy();
    this.#stopTimers();
  }

  #unlistenAll(): void {
    for (const name of this.#servers.keys()) this.unlisten(name);
    for (const instance of this.#instances.keys()) this.unlistenFor(instance);
  }

  #accept(raw: Socket, name: SocketName, endpoint: InstanceEndpoint | null = null): void {
    const { secureContext, onAccept, isTrusted } = this.#deps;
    const { remoteAddress } = raw;
    onAccept();
    if (remoteAddress === undefined) return void raw.destroy();
    const evict = (): void => connection.evict();
    const place = endpoint
      ? this.#limits.admitTenant(topTenantOf(tenantOfCaller(endpoint.identity.caller)), evict)
      : this.#limits.admit(remoteAddress, evict);
    if (place instanceof ApiError && this.#refusing >= MAX_PENDING_REFUSALS) return void raw.destroy();
    const context = endpoint ? null : secureContext(name);
    const socket =
      context === null ? raw : secured(raw, context, (host) => this.#deps.prepareHandshake(name, host));
    const connection = this.#add(socket);
    connection.endpoint = endpoint;
    connection.acceptedOn = name;
    if (place instanceof ApiError) return void this.#refuse(connection, place);
    connection.place = place;
    if (!place.needsTrust) return;
    socket.pause();
    void isTrusted(socket).then((mayStay) => {
      if (!mayStay && !socket.destroyed) this.#refuse(connection, tooManyConnections());
      socket.resume();
    });
  }

  #add(socket: Socket): ClientConnection {
    const { clock, options } = this.#deps;
    const connection = new ClientConnection(socket, this.#deps);
    const unwatch = this.#slowClients.watch(connection);
    this.#connections.add(connection);
    if (this.#cancelSweeps === null) {
      this.#slowClients.start();
      this.#cancelSweeps = clock.every(Math.min(SWEEP_MS, options.headersTimeoutMs), () => {
        if (this.#connections.size === 0) this.#stopTimers();
        else void this.#sweep();
      });
    }
    socket.on('close', () => {
      unwatch();
      this.#connections.delete(connection);
    });
    return connection;
  }

  #refuse(connection: ClientConnection, error: ApiError): void {
    this.#refusing += 1;
    connection.socket.once('close', () => void this.#refusing--);
    connection.place?.leave();
    connection.fail(error, REFUSAL_MS);
  }

  async #sweep(): Promise<void> {
    const pace = this.#deps.newPace();
    const nowMs = this.#deps.clock.monotonicMs();
    let count = 0;
    for (const connection of this.#connections) {
      connection.checkTimeouts(nowMs);
      if (++count % SWEPT_PER_STEP === 0) await nextTurn(pace);
    }
  }

  #stopTimers(): void {
    this.#cancelSweeps?.();
    this.#cancelSweeps = null;
    this.#slowClients.stop();
  }
}

function endSlow(connection: ClientConnection, what: 'body' | 'answer'): void {
  const message = 'the request body arrived too slowly: retry on a faster connection';
  if (what === 'answer') connection.socket.destroy();
  else connection.fail(new ApiError('REQUEST_TIMEOUT', message), REFUSAL_MS);
}
