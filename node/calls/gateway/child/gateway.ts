/**
 * One gateway. It accepts the connections of both listeners, serves their direct calls, and relays all other requests to
 * the daemon. It normally has a process of its own, and runs inside the daemon with `--gateways 0`.
 */

import { once } from 'node:events';
import type { Socket } from 'node:net';
import { connect } from 'node:net';
import { createSecureContext, type SecureContext } from 'node:tls';
import { tenantOfCaller } from '../../../../protocols/schema/callers.ts';
import { hostNameOf } from '../../../../protocols/schema/function-url.ts';
import { traceIdOf } from '../../../../protocols/schema/trace.ts';
import type { Logger } from '../../../base/lib/ports.ts';
import { TenantPool } from '../../../base/lib/tenant-shares.ts';
import type { TurnsDependencies } from '../../../base/lib/turns.ts';
import { connectLocally, listenLocally } from '../../../base/net/local-socket.ts';
import type { InstanceIdentity, Origin } from '../../../worker/process/instance-apis.ts';
import { apiEntry } from '../../entries/api-entries.ts';
import { type Control, payerOfHost, payerOfToken, type Served } from '../../entries/control.ts';
import { serve } from '../../entries/serve.ts';
import { urlEntry } from '../../entries/urls/entry.ts';
import { endpointsOf, loggedAddress } from '../../http/client.ts';
import { ConnectionShares, halved } from '../../http/connection-shares.ts';
import type { ConnectionLimits } from '../../http/connections.ts';
import type { ApiError } from '../../http/errors.ts';
import type { Exchange } from '../../http/exchange.ts';
import { sendBody } from '../../http/exchange.ts';
import { CALLS_PROBE, isRead, loggable } from '../../http/http-headers.ts';
import { OpenResponses } from '../../http/open-responses.ts';
import { isOversized } from '../../http/request-target.ts';
import { ApiRelay } from '../clients/api-relay.ts';
import { BUFFER_BYTES } from '../clients/buffer-budget.ts';
import type { ClientConnection } from '../clients/client-connection.ts';
import { Listener } from '../clients/listener.ts';
import type { SocketExchange } from '../clients/socket-exchange.ts';
import { InstanceEndpoint } from '../instances/instance-endpoint.ts';
import { Origins } from '../instances/origins.ts';
import type { GatewayParts } from '../loans/borrowed.ts';
import type {
  Ask,
  CacheLease,
  FromGateway,
  GatewaySettings,
  ListenerName,
  Purpose,
  SocketName,
  ToGateway,
} from '../messages.ts';
import { Accounts } from './accounts.ts';
import { AnswerCache } from './answer-cache.ts';
import type { CallParts } from './call-path.ts';
import { openCallPath } from './call-path.ts';
import { DaemonChannel } from './daemon-channel.ts';
import type { Dispatcher } from './dispatcher.ts';
import { admittedHost, isChallenge, PublicPorts } from './public-ports.ts';
import { createRemoteControl, remoteLookUp } from './remote-control.ts';
import { remoteRetries } from './remote-retries.ts';
import { Reports } from './reports.ts';

const DRAIN_POLL_MS = 20;

export interface GatewayDependencies extends Omit<GatewayParts, 'send'>, Pick<Control, 'tracing' | 'random'> {
  readonly send: (message: FromGateway) => void;
  /** Called once the gateway has drained, and has sent its last report. */
  readonly onDrained: () => void;
  /** `busyMs` is the time for which the event loop has not waited for events. */
  readonly loop: Omit<TurnsDependencies, 'clock'> & { readonly busyMs: () => number };
  readonly logger: Logger;
  /** Replaces the execution of admitted calls. */
  readonly dispatcher?: Pick<Dispatcher, 'invoke' | 'reject'> | undefined;
}

export class Gateway {
  readonly #settings: GatewaySettings;
  readonly #deps: GatewayDependencies;
  readonly #channel: DaemonChannel;
  readonly #answers: AnswerCache;
  readonly #accounts: Accounts;
  readonly #reports: Reports;
  readonly #calls: CallParts;
  readonly #retries: ReturnType<typeof remoteRetries>;
  readonly #responses: OpenResponses;
  readonly #buffers = new TenantPool(BUFFER_BYTES);
  readonly #urlShares: ConnectionShares;
  readonly #listeners: Readonly<Record<ListenerName, Listener>>;
  readonly #controls: Readonly<Record<ListenerName, Control<SocketExchange>>>;
  readonly #publicPorts: PublicPorts;
  readonly #relays = new WeakMap<ClientConnection, ApiRelay>();
  readonly #origins = new Origins();
  readonly #stack = new DisposableStack();
  #node: CacheLease = { validMs: 0, weights: new Map(), logsRequests: false };
  #secureContext: SecureContext | null = null;
  #wasCrowded = false;

  constructor(settings: GatewaySettings, dependencies: GatewayDependencies) {
    const { clock, send, loop } = dependencies;
    const { options } = settings;
    const channel = new DaemonChannel(send);
    const answers = new AnswerCache({
      clock,
      askLease: async () => this.#follow(await channel.ask('lease', null)),
    });
    const accounts = new Accounts({ clock, ...loop });
    const reports = new Reports({ clock, accounts, send: (report) => send({ type: 'report', report }) });
    const urlLimits = { ...options, maxConnections: options.maxUrlConnections };
    this.#settings = settings;
    this.#deps = dependencies;
    this.#channel = channel;
    this.#answers = answers;
    this.#accounts = accounts;
    this.#reports = reports;
    this.#calls = openCallPath(settings, {
      ...dependencies,
      origins: this.#origins,
      channel,
      answers,
      accounts,
      reports,
    });
    this.#retries = remoteRetries(channel, clock);
    this.#responses = new OpenResponses({ ...dependencies, beforeCheck: () => answers.confirm() });
    this.#urlShares = new ConnectionShares(urlLimits);
    this.#publicPorts = new PublicPorts({ lookUp: remoteLookUp({ channel, answers }) });
    this.#controls = {
      api: this.#controlOf('api', new ConnectionShares(halved(options))),
      urls: this.#controlOf('urls', this.#urlShares),
    };
    this.#listeners = {
      api: this.#openListener('api', options),
      urls: this.#openListener('urls', urlLimits),
    };
  }

  /** @throws if the daemon's local socket cannot be reached */
  async start(): Promise<void> {
    const { daemonAddress, directory } = this.#settings;
    const { host, sources } = this.#calls;
    const check = connect(daemonAddress);
    await once(check, 'connect').finally(() => check.destroy());
    const local = await listenLocally<Purpose>(directory, (purpose, socket) => {
      if (purpose.type === 'calls') void host.serve(socket, purpose.kind, false);
      else if (purpose.type === 'source') void sources.serve(socket, purpose);
      else socket.destroy();
    });
    if (this.#stack.disposed) return local[Symbol.dispose]();
    this.#deps.send({ type: 'ready', address: this.#stack.use(local).path });
  }

  /** Closes all connections, and sends what is left to report. */
  stop(): void {
    const { borrower, links, local, host } = this.#calls;
    if (this.#stack.disposed) return;
    this.#stack.dispose();
    for (const listener of Object.values(this.#listeners)) listener.close();
    host.drop(null);
    links.drop(null);
    local.close();
    borrower.stop();
    this.#reports.flush();
    this.#reports.stop();
    this.#responses.stop();
  }

  /** @param handle the socket that is attached to the message */
  receive(message: Exclude<ToGateway, { type: 'settings' }>, handle: object | undefined): void {
    const { borrower, waiting, links, host, peers } = this.#calls;
    switch (message.type) {
      case 'loan':
        return void borrower.receive(message.message);
      case 'call':
        return void waiting.receive(message.message);
      case 'reply':
      case 'refusal':
        return void this.#channel.receive(message);
      case 'retried':
        return void this.#retries.noteRetry(message.key);
      case 'invalidate':
        return void this.#answers.invalidate();
      case 'placement':
        return void peers.receive(message);
      case 'ping':
        if (message.lease) this.#answers.renew(message.lease.fromMs, this.#follow(message.lease));
        this.#reports.reviewTraffic();
        return void this.#sendLoad();
      case 'certificate':
        this.#secureContext = createSecureContext({ honorCipherOrder: true, ...message.certificate });
        return;
      case 'listen':
        return void this.#confirm(
          message.id,
          this.#listenerOf(message.listener).listen(message.listener, handle ?? {}),
        );
      case 'unlisten':
        return void this.#listenerOf(message.listener).unlisten(message.listener);
      case 'instance':
        return void this.#confirm(message.id, this.#serveInstance(message.identity, handle ?? {}));
      case 'instance-ended':
        return void this.#listeners.api.unlistenFor(message.instance);
      case 'origins':
        return void this.#deps.send({
          type: 'confirmed',
          id: message.id,
          origins: this.#origins.of(message.instance),
        });
      case 'link':
        return void (handle && host.accept(handle as Socket, message.pass));
      case 'peer-lost':
        links.drop(message.node);
        return void host.drop(message.node);
      case 'sync':
        if (message.what === 'access') return void this.#confirm(message.id, this.#responses.check());
        borrower.report();
        this.#reports.flush();
        return void this.#confirm(message.id, Promise.resolve());
      case 'drain':
        return void this.#drain(message.isStopping);
    }
  }

  #confirm(id: number, work: Promise<void>): void {
    const { send } = this.#deps;
    work.then(
      () => send({ type: 'confirmed', id }),
      ({ code, message }) => send({ type: 'confirmed', id, error: { code, message } }),
    );
  }

  #serveInstance(identity: InstanceIdentity, handle: object): Promise<void> {
    const origins = (): readonly Origin[] | Promise<readonly Origin[]> => {
      const own = this.#origins.of(identity.id);
      if (own.length > 0 && this.#node.isAlone) return own;
      return this.#channel.ask('origins', identity.id).then((others) => [...own, ...others]);
    };
    return this.#listeners.api.listenFor(new InstanceEndpoint(identity, { ...this.#deps, origins }), handle);
  }

  #sendLoad(): void {
    const { send, loop, clock } = this.#deps;
    this.#wasCrowded = this.#urlShares.isCrowded;
    const { unresponsive } = this.#calls.links;
    send({
      type: 'alive',
      atMs: clock.monotonicMs(),
      load: { busyMs: loop.busyMs(), isCrowded: this.#wasCrowded, unresponsive },
    });
  }

  /** Returns for how long the lease is valid. */
  #follow(lease: CacheLease): number {
    this.#node = lease;
    this.#accounts.setWeights(lease.weights);
    return lease.validMs;
  }

  #drain(isStopping: boolean): void {
    const { borrower, host, sources } = this.#calls;
    const { api, urls } = this.#listeners;
    host.isDraining = true;
    for (const listener of [api, urls]) listener.drain(isStopping);
    // A call that was passed to this gateway just before it returned its last loan arrives within one more poll.
    const poll = (wasDone: boolean): void => {
      if (this.#stack.disposed) return;
      const isIdle = api.size + urls.size + host.calls + sources.calls === 0;
      if (isIdle) borrower.giveUp();
      // A call whose client has gone need not delay the node's stop.
      const isDone = isIdle && !host.expectsCalls && (isStopping || !borrower.hasLoans);
      if (!isDone || !(wasDone || isStopping))
        return void this.#deps.clock.after(DRAIN_POLL_MS, () => poll(isDone));
      this.stop();
      this.#deps.onDrained();
    };
    this.#deps.clock.soon(() => poll(false));
  }

  #listenerOf(socket: SocketName): Listener {
    return this.#listeners[socket === 'api' ? 'api' : 'urls'];
  }

  #controlOf(name: ListenerName, shares: ConnectionShares): Control<SocketExchange> {
    return createRemoteControl({
      ...this.#deps,
      listener: name,
      isAlone: () => this.#node.isAlone === true,
      options: this.#settings.options,
      channel: this.#channel,
      answers: this.#answers,
      accounts: this.#accounts,
      shares,
      dispatcher: this.#deps.dispatcher ?? this.#calls.dispatcher,
      retries: this.#retries,
      sites: this.#calls.sites,
      responses: this.#responses,
      observe: (exchange, served) => this.#observe(exchange, served),
      logRequest: (head, request) => this.#reports.logRequest(head, request),
    });
  }

  #openListener(name: ListenerName, limits: ConnectionLimits): Listener {
    const accounts = this.#accounts;
    const control = this.#controls[name];
    const publicPorts = this.#publicPorts;
    return new Listener({
      options: this.#settings.options,
      limits,
      acceptsWebSockets: name === 'urls',
      buffers: this.#buffers,
      clock: this.#deps.clock,
      secureContext: (socket) =>
        socket === 'https' ? publicPorts.firstContexts : socket === 'http' ? null : this.#secureContext,
      newPace: () => accounts.newPace(accounts.arrivals),
      async prepareHandshake(socket, serverName) {
        const context = socket === 'https' ? await publicPorts.contextFor(serverName) : undefined;
        const payer = name === 'urls' && serverName !== '' ? await payerOfHost(control, serverName) : null;
        return { context, pace: accounts.newPace(payer === null ? accounts.handshakes : accounts.of(payer)) };
      },
      onAccept: () => accounts.turns.hurry(),
      isTrusted: (socket) => this.#channel.ask('isTrusted', endpointsOf(socket)).catch(() => false),
      serve: (exchange, connection) => this.#serve(exchange, connection),
    });
  }

  #serve(exchange: SocketExchange, connection: ClientConnection): void {
    if (connection.acceptedOn === 'https' && isChallenge(exchange))
      void this.#serveChallenge(exchange, connection);
    else this.#route(exchange, connection);
  }

  /** This precedes the check of the handshake's name, because a CDN may use another name for its origin. */
  async #serveChallenge(exchange: SocketExchange, connection: ClientConnection): Promise<void> {
    const hostName = hostNameOf(exchange.head.headers.host ?? '');
    if (!(await this.#publicPorts.answerChallenge(exchange, hostName))) this.#route(exchange, connection);
  }

  #route(exchange: SocketExchange, connection: ClientConnection): void {
    const { acceptedOn } = connection;
    const host = acceptedOn === 'https' ? admittedHost(exchange) : undefined;
    if (host === null) return;
    const isApi =
      acceptedOn === 'api' || (host !== undefined && host === this.#settings.options.https?.apiDomain);
    void (isApi ? this.#serveApi(exchange, connection) : this.#serveUrl(exchange, acceptedOn));
  }

  async #serveUrl(exchange: SocketExchange, acceptedOn: SocketName): Promise<void> {
    const { url, method } = exchange.head;
    const renewal = this.#answers.confirm();
    if (renewal !== undefined) await renewal;
    if (url === CALLS_PROBE && isRead(method) && (await answerProbe(exchange, this.#channel.ask))) return;
    if (!this.#wasCrowded && this.#urlShares.isCrowded) this.#sendLoad();
    return acceptedOn === 'http'
      ? this.#publicPorts.servePlain(exchange)
      : serve(urlEntry, exchange, this.#controls.urls);
  }

  async #serveApi(exchange: SocketExchange, connection: ClientConnection): Promise<void> {
    const control = this.#controls.api;
    const { head } = exchange;
    if (connection.endpoint !== null && !(await connection.endpoint.admit(exchange))) return;
    // The daemon refuses an oversized request, with or without credentials.
    const entry = isOversized(head, this.#settings.options) ? null : apiEntry(head);
    const renewal = entry === null ? undefined : this.#answers.confirm();
    if (renewal !== undefined) await renewal;
    if (entry !== null) return serve(entry, exchange, control);
    const caller = connection.endpoint?.identity.caller;
    const payer = caller
      ? { tenant: tenantOfCaller(caller), hasTarget: false }
      : await payerOfToken(control, head.headers.authorization);
    await control.charge(exchange, payer);
    if (!exchange.isClosed) this.#relayOf(connection).relay(exchange);
  }

  #relayOf(connection: ClientConnection): ApiRelay {
    const known = this.#relays.get(connection);
    if (known?.isOpen) return known;
    const { socket } = connection;
    const tunnel = connectLocally<Purpose>(this.#settings.daemonAddress, {
      type: 'api',
      client: connection.endpoint ? { isInstance: true } : endpointsOf(socket),
    });
    const relay = new ApiRelay(tunnel, this.#deps.clock);
    const close = (): void => relay.close();
    socket.once('close', close);
    tunnel.once('close', () => socket.off('close', close));
    this.#relays.set(connection, relay);
    return relay;
  }

  #observe({ head: { method, url }, client }: Exchange, served: Served): void {
    const { status, seconds, traceparent } = served;
    this.#reports.addRequest(method, served);
    if (!this.#node.logsRequests) return;
    const trace = traceparent === null ? undefined : traceIdOf(traceparent);
    const line = {
      method,
      url: loggable(url),
      client: loggedAddress(client),
      status,
      seconds,
      trace_id: trace,
    };
    this.#deps.logger.debug(line, 'request');
  }
}

/** Returns false if the request is no probe. Under the host name of a function, every path belongs to that function. */
async function answerProbe(exchange: Exchange, ask: Ask): Promise<boolean> {
  const outcome = await ask('probe', hostNameOf(exchange.head.headers.host ?? '')).catch(
    (error: ApiError) => error,
  );
  if (outcome === false) return false;
  const error = outcome === true ? null : outcome;
  const body = Buffer.from(JSON.stringify(error ?? { status: 'ok' }));
  sendBody(
    exchange,
    error?.statusCode ?? 200,
    { ...error?.headers, 'content-type': 'application/json' },
    body,
  );
  return true;
}
