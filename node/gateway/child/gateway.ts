/**
 * One gateway process. The gateway passes the daemon's messages to its client connections and to the handler processes
 * that it has borrowed.
 */
import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import type { Clock, Random } from '../../lib/ports.ts';
import { Borrower, type BorrowerDependencies } from '../loans/borrower.ts';
import type { Ask, FromGateway, GatewaySettings, ToGateway } from '../messages.ts';
import { CallServer } from './call-server.ts';
import { ClientConnection } from './client-connection.ts';

const SWEEP_MS = 500;

interface GatewayDependencies extends Pick<BorrowerDependencies, 'ports' | 'unsentBatches'> {
  readonly send: (message: FromGateway) => void;
  readonly clock: Clock;
  readonly random: Random;
}

/** Identifies a connection by its addresses, because Node does not expose which TCP socket a TLS socket wraps. */
const addressesOf = ({ remoteAddress, remotePort, localAddress }: Socket): string =>
  `${remoteAddress} ${remotePort} ${localAddress}`;

export class Gateway {
  readonly #deps: GatewayDependencies;
  readonly #borrower: Borrower;
  readonly #calls: CallServer;
  readonly #connections = new Map<string, ClientConnection>();
  /** Connection ids by their addresses, during the TLS handshake. */
  readonly #handshakes = new Map<string, string>();
  readonly #replies = new Map<number, (value: never) => void>();
  #settings: GatewaySettings | null = null;
  #tls: Server | null = null;
  #nextQuery = 0;
  #drain: 'no' | 'draining' | 'stopping' = 'no';

  constructor(dependencies: GatewayDependencies) {
    const { send, clock } = dependencies;
    this.#deps = dependencies;
    const ask: Ask = (type, query) =>
      new Promise((resolve) => {
        const id = this.#nextQuery++;
        this.#replies.set(id, resolve);
        send({ type, id, ...query } as FromGateway);
      });
    this.#borrower = new Borrower({ ...dependencies, send: (message) => send({ type: 'loan', message }) });
    this.#calls = new CallServer({ ...dependencies, ask, borrower: this.#borrower });
    clock.every(SWEEP_MS, () => {
      for (const connection of this.#connections.values()) connection.checkTimeouts();
    });
  }

  receive(message: ToGateway, socket: Socket | undefined): void {
    switch (message.type) {
      case 'settings':
        this.#configure(message.settings);
        break;
      case 'ping':
        this.#deps.send({ type: 'alive' });
        break;
      case 'connection':
        if (socket !== undefined) this.#accept(message.connection, socket);
        break;
      case 'close':
        this.#connections.get(message.connection)?.closeAfterCall();
        break;
      case 'reply':
        this.#replies.get(message.id)?.(message.value as never);
        this.#replies.delete(message.id);
        break;
      case 'invalidate':
        this.#calls.invalidate();
        break;
      case 'loan':
        this.#borrower.receive(message.message);
        break;
      case 'drain':
        this.#drain = message.isStopping ? 'stopping' : 'draining';
        for (const connection of this.#connections.values()) this.#applyDrain(connection);
    }
  }

  #configure(settings: GatewaySettings): void {
    this.#settings = settings;
    if (settings.tls === null) return;
    const options = { handshakeTimeout: settings.headersTimeoutMs, ALPNProtocols: ['http/1.1'] };
    this.#tls ??= createServer(options, (socket) => this.#onSecure(socket)).on(
      'tlsClientError',
      (_error, socket) => socket.destroy(),
    );
    this.#tls.setSecureContext(settings.tls.secureContext);
  }

  #accept(id: string, socket: Socket): void {
    if (this.#tls === null) this.#serve(id, socket);
    else this.#shakeHands(this.#tls, id, socket);
  }

  #shakeHands(server: Server, id: string, socket: Socket): void {
    const addresses = addressesOf(socket);
    this.#handshakes.set(addresses, id);
    socket.once('close', () => {
      if (this.#handshakes.get(addresses) === id) this.#handshakes.delete(addresses);
      this.#deps.send({ type: 'closed', connection: id });
    });
    server.emit('connection', socket);
  }

  #onSecure(socket: TLSSocket): void {
    const id = this.#handshakes.get(addressesOf(socket));
    if (id === undefined) socket.destroy();
    else this.#serve(id, socket);
  }

  #serve(id: string, socket: Socket): void {
    if (this.#settings === null) throw new Error('the daemon sent a connection before the settings');
    const connection = new ClientConnection(id, socket, this.#settings, {
      ...this.#deps,
      serve: (head, event) => this.#calls.serve(id, head, event),
    });
    this.#connections.set(id, connection);
    socket.once('close', () => this.#connections.delete(id));
    this.#applyDrain(connection);
  }

  #applyDrain(connection: ClientConnection): void {
    if (this.#drain === 'stopping') connection.stop();
    else if (this.#drain === 'draining') connection.disableKeepAlive();
  }
}
