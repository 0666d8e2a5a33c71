/** One gateway process: the client connections that the daemon has handed to it, and a call path for each listener. */
import type { Socket } from 'node:net';
import type { Control } from '../../calls/control.ts';
import { serve } from '../../calls/serve.ts';
import type { ListenerName } from '../../rest/handoff.ts';
import { SlowClientGuard } from '../../rest/pace.ts';
import { Borrower, type BorrowerDependencies } from '../loans/borrower.ts';
import type { FromGateway, GatewaySettings, ToGateway } from '../messages.ts';
import { AnswerCache } from './answer-cache.ts';
import { ClientConnection } from './client-connection.ts';
import { DaemonChannel } from './daemon-channel.ts';
import { createRemoteControl } from './remote-control.ts';
import { RequestTally } from './request-tally.ts';
import { TlsHandshakes } from './tls-handshakes.ts';

const SWEEP_MS = 250;
const REPORT_MS = 50;

export interface GatewayDependencies
  extends Omit<BorrowerDependencies, 'send'>,
    Pick<Control, 'tracing' | 'random' | 'logger'> {
  readonly send: (message: FromGateway) => void;
}

interface Listener {
  readonly channel: DaemonChannel;
  readonly borrower: Borrower;
  readonly control: Control;
}

export class Gateway {
  readonly #settings: GatewaySettings;
  readonly #deps: GatewayDependencies;
  readonly #answers: AnswerCache;
  readonly #listeners: Readonly<Record<ListenerName, Listener>>;
  readonly #connections = new Map<string, ClientConnection>();
  readonly #ids = new WeakMap<Socket, string>();
  readonly #tally = new RequestTally();
  readonly #slowClients: SlowClientGuard;
  readonly #tls: TlsHandshakes | null;
  #drain: 'no' | 'draining' | 'stopping' = 'no';

  constructor(settings: GatewaySettings, dependencies: GatewayDependencies) {
    const { clock } = dependencies;
    const { options, tls } = settings;
    this.#settings = settings;
    this.#deps = dependencies;
    this.#answers = new AnswerCache({
      clock,
      askLease: () => this.#listeners.api.channel.ask('lease', null),
    });
    this.#listeners = { api: this.#openListener('api'), urls: this.#openListener('urls') };
    this.#tls = tls && new TlsHandshakes(tls.secureContext, options.headersTimeoutMs);
    this.#slowClients = new SlowClientGuard(options, {
      clock,
      onSlow: ({ request }) => request.socket.destroy(),
    });
  }

  async start(): Promise<void> {
    const { clock, send } = this.#deps;
    this.#slowClients.start();
    clock.every(REPORT_MS, () => this.report());
    clock.every(SWEEP_MS, () => {
      void this.#answers.renew();
      for (const connection of this.#connections.values()) connection.checkTimeouts();
    });
    await this.#answers.renew();
    send({ type: 'alive' });
  }

  /** Sends the metrics of the requests since the last report. */
  report(): void {
    const groups = this.#tally.take();
    if (groups.length > 0) this.#deps.send({ type: 'served', groups });
  }

  receive(message: Exclude<ToGateway, { type: 'exit' }>, socket: Socket | undefined): void {
    switch (message.type) {
      case 'settings':
        if (message.settings.tls !== null) this.#tls?.useCertificate(message.settings.tls.secureContext);
        break;
      case 'ping':
        this.#deps.send({ type: 'alive' });
        break;
      case 'connection':
        if (socket !== undefined) this.#accept(message.connection, message.listener, socket);
        break;
      case 'close':
        this.#connections.get(message.connection)?.closeAfterCall();
        break;
      case 'listener': {
        const { borrower, channel } = this.#listeners[message.listener];
        if (message.message.type === 'loan') borrower.receive(message.message.message);
        else channel.receive(message.message);
        break;
      }
      case 'invalidate':
        this.#answers.invalidate();
        break;
      case 'drain':
        this.#drain = message.isStopping ? 'stopping' : 'draining';
        for (const connection of this.#connections.values()) this.#applyDrain(connection);
    }
  }

  #openListener(listener: ListenerName): Listener {
    const channel = new DaemonChannel((message) => this.#deps.send({ type: 'listener', listener, message }));
    const borrower = new Borrower({
      ...this.#deps,
      send: (message) => channel.send({ type: 'loan', message }),
    });
    const control = createRemoteControl({
      ...{ ...this.#deps, channel, borrower, answers: this.#answers, options: this.#settings.options },
      connectionOf: (socket) => this.#ids.get(socket) ?? '',
      observe: ({ head }, served) => this.#tally.add(head.method, served),
    });
    return { channel, borrower, control };
  }

  #accept(id: string, listener: ListenerName, socket: Socket): void {
    if (this.#tls === null) return void this.#serve(id, listener, socket);
    socket.once('close', () => this.#deps.send({ type: 'closed', connection: id }));
    this.#tls.begin(socket, (secure) => this.#serve(id, listener, secure));
  }

  #serve(id: string, listener: ListenerName, socket: Socket): void {
    const { control } = this.#listeners[listener];
    const connection = new ClientConnection({ ...this.#settings, id, listener }, socket, {
      ...this.#deps,
      serve: (entry, exchange) => void serve(entry, exchange, control),
    });
    this.#ids.set(socket, id);
    this.#connections.set(id, connection);
    // Requests arrive whole, so only responses are watched.
    const unwatch = this.#slowClients.watch(
      { socket, complete: true, readableLength: 0 },
      { headersSent: true },
    );
    socket.once('close', () => {
      unwatch();
      this.#connections.delete(id);
    });
    this.#applyDrain(connection);
  }

  #applyDrain(connection: ClientConnection): void {
    if (this.#drain === 'stopping') connection.stop();
    else if (this.#drain === 'draining') connection.disableKeepAlive();
  }
}
