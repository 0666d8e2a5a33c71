/** One gateway process: the client connections that the daemon has handed to it, and a call path for each listener. */
import type { Socket } from 'node:net';
import { availableParallelism } from 'node:os';
import type { Logger } from '../../../base/lib/ports.ts';
import type { Control } from '../../entries/control.ts';
import { serve } from '../../entries/serve.ts';
import { OpenResponses } from '../../http/open-responses.ts';
import { SlowClientGuard } from '../../http/pace.ts';
import { NodeLinks } from '../../routing/node-links.ts';
import { NodeLoads } from '../../routing/node-loads.ts';
import { REPORT_MS } from '../call-groups.ts';
import type { ListenerName } from '../handoff.ts';
import { Borrower, type BorrowerDependencies } from '../loans/borrower.ts';
import type { ChannelName, FromGateway, GatewaySettings, ToGateway } from '../messages.ts';
import type { IssuedPass } from '../peers/link-passes.ts';
import { PeerHost } from '../peers/peer-host.ts';
import { PeerLinks } from '../peers/peer-links.ts';
import { PeerRouter } from '../peers/peer-router.ts';
import type { PeerReport } from '../peers/placements.ts';
import { AnswerCache } from './answer-cache.ts';
import { ClientConnection } from './client-connection.ts';
import { DaemonChannel } from './daemon-channel.ts';
import { createRemoteControl } from './remote-control.ts';
import { RequestTally } from './request-tally.ts';
import { TlsHandshakes } from './tls-handshakes.ts';

const SWEEP_MS = 250;

export interface GatewayDependencies
  extends Omit<BorrowerDependencies, 'send'>,
    Pick<Control, 'tracing' | 'random'> {
  readonly logger: Logger;
  readonly send: (message: FromGateway) => void;
}

interface Channel {
  readonly channel: DaemonChannel;
  readonly borrower: Borrower;
}

interface Listener {
  readonly control: Control;
  readonly peers: PeerRouter;
}

export class Gateway {
  readonly #settings: GatewaySettings;
  readonly #deps: GatewayDependencies;
  readonly #answers: AnswerCache;
  readonly #responses: OpenResponses;
  readonly #channels: Readonly<Record<ChannelName, Channel>>;
  readonly #links: PeerLinks;
  readonly #nodes: NodeLinks;
  readonly #host: PeerHost;
  /** The call links from other nodes. */
  readonly #linkSockets = new Map<string, Socket>();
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
    this.#responses = new OpenResponses(dependencies);
    this.#channels = {
      api: this.#openChannel('api'),
      urls: this.#openChannel('urls'),
      peers: this.#openChannel('peers'),
    };
    const { ask } = this.#channels.peers.channel;
    this.#answers = new AnswerCache({ clock, askLease: () => ask('lease', null) });
    this.#links = new PeerLinks({
      ...dependencies,
      obtainPass: (node, kind) => ask('linkPass', { node, kind }),
    });
    this.#nodes = new NodeLinks(settings, { invoke: (...call) => this.#links.call(...call), clock });
    this.#host = new PeerHost({ ...dependencies, ...this.#channels.peers, answers: this.#answers });
    // A gateway weighs only other nodes, so it knows no load of its own.
    const nodeLoads = new NodeLoads('', { current: 0, mean: 0, cpus: availableParallelism() });
    this.#listeners = {
      api: this.#openListener('api', nodeLoads),
      urls: this.#openListener('urls', nodeLoads),
    };
    this.#tls = tls && new TlsHandshakes(tls.secureContext, options.headersTimeoutMs);
    this.#slowClients = new SlowClientGuard(options, {
      clock,
      onSlow: ({ request }) => request.socket.destroy(),
    });
  }

  async start(): Promise<void> {
    const { clock, send } = this.#deps;
    this.#slowClients.start();
    this.#responses.start();
    clock.every(REPORT_MS, () => this.#reportSentCalls(false));
    clock.every(SWEEP_MS, () => {
      this.#reportRequests();
      void this.#answers.renew();
      this.#links.sweep();
      for (const connection of this.#connections.values()) connection.checkTimeouts();
    });
    await this.#answers.renew();
    send({ type: 'alive' });
  }

  /** Reports what is left. Call this just before the gateway exits. */
  finish(): void {
    this.#reportSentCalls(true);
    this.#reportRequests();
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
      case 'link':
        if (socket !== undefined) this.#acceptLink(message.connection, message.pass, socket);
        break;
      case 'peer-lost':
        this.#links.drop(message.node);
        break;
      case 'close':
        this.#linkSockets.get(message.connection)?.destroy();
        this.#connections.get(message.connection)?.closeAfterCall();
        break;
      case 'channel': {
        const { borrower, channel } = this.#channels[message.channel];
        if (message.message.type === 'loan') borrower.receive(message.message.message);
        else channel.receive(message.message);
        break;
      }
      case 'invalidate':
        this.#answers.invalidate();
        break;
      case 'sync':
        void this.#responses.check().then(() => this.#deps.send({ type: 'synced', id: message.id }));
        break;
      case 'drain':
        this.#drain = message.isStopping ? 'stopping' : 'draining';
        this.#host.isDraining = true;
        for (const connection of this.#connections.values()) this.#applyDrain(connection);
    }
  }

  #reportSentCalls(isLast: boolean): void {
    for (const { peers } of Object.values(this.#listeners)) peers.report(isLast);
  }

  #reportRequests(): void {
    const groups = this.#tally.take();
    if (groups.length > 0) this.#deps.send({ type: 'served', groups });
  }

  #openChannel(name: ChannelName): Channel {
    const channel = new DaemonChannel((message) =>
      this.#deps.send({ type: 'channel', channel: name, message }),
    );
    const borrower = new Borrower({
      ...this.#deps,
      send: (message) => channel.send({ type: 'loan', message }),
    });
    return { channel, borrower };
  }

  #openListener(name: ListenerName, nodeLoads: NodeLoads): Listener {
    const { channel, borrower } = this.#channels[name];
    const review = (report: PeerReport) => channel.ask('placement', report);
    const peers = new PeerRouter({
      links: this.#links,
      nodes: this.#nodes,
      nodeLoads,
      review,
      clock: this.#deps.clock,
    });
    const control = createRemoteControl({
      ...{ ...this.#deps, channel, borrower, peers, answers: this.#answers, options: this.#settings.options },
      responses: this.#responses,
      connectionOf: (socket) => this.#ids.get(socket) ?? '',
      observe: ({ head }, served) => this.#tally.add(head.method, served),
    });
    return { control, peers };
  }

  #accept(id: string, listener: ListenerName, socket: Socket): void {
    if (this.#tls === null) return void this.#serve(id, listener, socket);
    socket.once('close', () => this.#deps.send({ type: 'closed', connection: id }));
    this.#tls.begin(socket, (secure) => this.#serve(id, listener, secure));
  }

  #acceptLink(id: string, pass: IssuedPass, socket: Socket): void {
    this.#linkSockets.set(id, socket);
    socket.once('close', () => {
      this.#linkSockets.delete(id);
      this.#deps.send({ type: 'closed', connection: id });
    });
    void this.#host.serve(socket, pass);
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
