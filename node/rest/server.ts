/**
 * The REST server of one node. Two HTTP servers feed one Fastify application: the public one, and an internal one that
 * has no listener and serves the mesh streams on which other members forward requests. Function URLs have their own
 * listener and application, with the same timeouts, certificate and shutdown.
 */
import { once } from 'node:events';
import {
  createServer,
  type IncomingMessage,
  type RequestListener,
  type Server,
  type ServerResponse,
} from 'node:http';
import { createServer as createHttpsServer, type Server as HttpsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import type { Duplex } from 'node:stream';
import type { NodeId } from '../../protocols/schema/fields.ts';
import { hostPrefixOf } from '../../protocols/schema/function-url.ts';
import { tenantOf } from '../../protocols/schema/tenant.ts';
import type { Cancel, Clock, Logger, Random } from '../lib/ports.ts';
import { unbracket } from '../net/addresses.ts';
import type { Tracing } from '../tracing/tracing.ts';
import { type AppContext, answerBrokenRequest, buildApp } from './app.ts';
import type { AuthDependencies } from './auth.ts';
import type { RestBackend } from './backend.ts';
import { isOversized } from './body-limits.ts';
import { ConnectionShares } from './connection-shares.ts';
import { Connections } from './connections.ts';
import { ApiError, respondAndClose } from './errors.ts';
import { Forwarder } from './forward.ts';
import { buildFunctionUrlApp } from './function-urls/app.ts';
import { type CallGateways, type CallListener, handOff } from './handoff.ts';
import { RestMetrics } from './metrics.ts';
import { NextMaster } from './next-master.ts';
import { type RestOptions, restDefaults } from './options.ts';
import { SlowClientGuard } from './pace.ts';
import { RateLimits } from './rate-limits.ts';
import type { App } from './routes/context.ts';
import { certificateWarning, loadTls, TlsError, type TlsFiles, type TlsPair } from './tls.ts';
import { isWebSocketHandshake, responseToHandshake } from './upgrades.ts';

export class RestServerError extends Error {
  override readonly name = 'RestServerError';
  readonly code: 'TLS' | 'LISTEN_FAILED' | 'URL_LISTEN_FAILED' | 'STOPPED';

  constructor(code: RestServerError['code'], message: string, cause?: unknown) {
    super(message, { cause });
    this.code = code;
  }
}

export interface RestDependencies extends Pick<AuthDependencies, 'localUser'> {
  readonly backend: RestBackend;
  readonly logger: Logger;
  /** Absent if tracing is disabled. */
  readonly tracing?: Tracing;
  /** Absent if the daemon serves all calls itself. */
  readonly createGateways?: ((listener: CallListener) => CallGateways) | undefined;
  readonly clock: Clock;
  readonly random: Random;
}

export interface RestServer extends AsyncDisposable {
  /** Starts listening. Throws a `RestServerError` with the code TLS, LISTEN_FAILED or STOPPED. */
  start(): Promise<{ readonly host: string; readonly port: number }>;
  /** Waits up to `stopTimeoutMs` for requests in progress, then aborts them. */
  stop(): Promise<void>;
  /** Serves the HTTP requests that a member sends on this stream. The server takes ownership of the stream. */
  acceptForwarded(stream: Duplex, from: NodeId): void;
  /**
   * Reloads the certificate and key for new connections, if TLS is configured. If the new files are invalid, the
   * server logs an error and keeps the old certificate and key.
   */
  reloadTls(): Promise<void>;
  /** Changes the rate limit for subsequent requests. Null removes it. */
  limitRate(perSecond: number | null): void;
  /** Returns a health warning about the certificate, or null if the certificate is fine or TLS is not configured. */
  certificateWarning(): string | null;
  /** `http://HOST:PORT` or `https://HOST:PORT`; empty before `start()`. */
  readonly url: string;
  /** The pattern of this node's function URLs, such as `http://*.localhost:8400`. Null if the node serves none. */
  readonly functionUrls: string | null;
}

/** The interval between checks of the certificate's expiry. */
const EXPIRY_PERIOD_MS = 12 * 3_600_000;

/** The maximum number of pipelined requests that may wait on one connection. Few clients pipeline at all. */
const MAX_PIPELINED = 8;

export const createRestServer = (options: Partial<RestOptions>, dependencies: RestDependencies): RestServer =>
  new FastifyRestServer({ ...restDefaults, ...options }, dependencies);

/** Disconnects a slow client, with a 408 if no response has begun. */
function endSlow(
  { request, response }: { readonly request: IncomingMessage; readonly response: ServerResponse },
  what: 'body' | 'answer',
): void {
  const { socket } = request;
  if (what === 'answer' || response.headersSent || !socket.writable) socket.destroy();
  else
    respondAndClose(
      socket,
      new ApiError('REQUEST_TIMEOUT', 'the request body arrived too slowly: retry on a faster connection'),
    );
}

const REST = { subject: 'REST', flag: '--rest', code: 'LISTEN_FAILED' } as const;
const FUNCTION_URLS = {
  subject: 'the function URL server',
  flag: '--function-urls',
  code: 'URL_LISTEN_FAILED',
} as const;

async function listen(
  app: App,
  { host, port }: Pick<RestOptions, 'host' | 'port'>,
  { subject, flag, code }: typeof REST | typeof FUNCTION_URLS,
): Promise<AddressInfo> {
  await app.ready();
  await once(app.server.listen({ host: unbracket(host), port }), 'listening').catch(
    (error: NodeJS.ErrnoException) => {
      const why =
        error.code === 'EADDRINUSE' ? `the address is in use; choose another with ${flag}` : error.message;
      throw new RestServerError(code, `${subject} cannot listen on ${host}:${port}: ${why}`, error);
    },
  );
  return app.server.address() as AddressInfo;
}

class FastifyRestServer implements RestServer {
  readonly #options: Omit<RestOptions, 'rateLimit'> & { rateLimit: number | null };
  readonly #deps: RestDependencies;
  readonly #app: App;
  readonly #urlApp: App | null;
  readonly #gateways: CallGateways | undefined;
  functionUrls: string | null = null;
  readonly #senders = new WeakMap<Duplex, NodeId>();
  /**
   * Requests that expected `100 Continue` but were refused. Their connections must close, because a body may or may
   * not follow.
   */
  readonly #refused = new WeakSet<IncomingMessage>();
  readonly #streams = new Set<Duplex>();
  readonly #slowClients: SlowClientGuard;
  /** The number of pipelined requests that are waiting on each connection. */
  readonly #waiting = new WeakMap<Duplex, number>();
  #inProgress = 0;
  #whenIdle = () => {};
  readonly #listeners: Server[] = [];
  readonly #internal: Server;
  #state: 'new' | 'serving' | 'stopping' = 'new';
  readonly #stopping = new AbortController();
  #stopped: Promise<void> | null = null;
  #url = '';
  #tls: TlsPair | null = null;
  #stopWatching: Cancel = () => {};
  readonly #unwatch: Cancel;

  constructor(options: RestOptions, dependencies: RestDependencies) {
    const { backend, logger, clock, random, localUser } = dependencies;
    this.#options = options;
    this.#deps = dependencies;
    this.#slowClients = new SlowClientGuard(options, { clock, onSlow: endSlow });
    const metrics = new RestMetrics(backend);
    const nextMaster = new NextMaster(options, dependencies);
    const unwatchMaster = nextMaster.watch();
    this.#unwatch = () => {
      unwatchMaster();
      metrics.stop();
    };
    const onAttempt = (outcome: string) => metrics.countForward(outcome);
    // For a forwarded request, `raw.socket` is the mesh stream.
    const senderOf: AppContext['senderOf'] = ({ raw }) => this.#senders.get(raw.socket) ?? null;
    // Each listener has its own limits, so public traffic cannot lock operators out of the API.
    const newLimits = () => ({
      shares: new ConnectionShares(options),
      rates: new RateLimits(options, { senderOf, clock }),
    });
    const limits = newLimits();
    const gateways = dependencies.createGateways?.({ ...limits, options, metrics, tls: () => this.#tls });
    this.#gateways = gateways;
    if (gateways !== undefined) metrics.watchGateways(gateways);
    const context: AppContext = {
      ...limits,
      gateways,
      options,
      backend,
      metrics,
      logger,
      clock,
      nextMaster,
      stopping: this.#stopping.signal,
      newKey: () => random.id(),
      forwarder: new Forwarder(options, { backend, nextMaster, logger, clock, random, onAttempt }),
      localUser,
      tracing: dependencies.tracing,
      senderOf,
      mustClose: (request) => this.#state === 'stopping' || this.#refused.has(request),
      functionUrlOf: (task) =>
        this.functionUrls?.replace('*', hostPrefixOf(task.name, tenantOf(task))) ?? null,
      serverFactory: (handler) => this.#createListener(handler, gateways),
    };
    this.#app = buildApp(context);
    this.#urlApp =
      options.functionUrls &&
      buildFunctionUrlApp(options.functionUrls.domain, {
        ...context,
        ...newLimits(),
        serverFactory: (handler) => this.#createListener(handler),
      });
    if (this.#urlApp !== null) this.#acceptWebSockets(this.#urlApp.server);
    this.#internal = this.#createServer((request, response) => this.#app.routing(request, response), false);
    this.#internal.on('clientError', answerBrokenRequest);
  }

  get url(): string {
    return this.#url;
  }

  async start(): Promise<{ readonly host: string; readonly port: number }> {
    const { tls, functionUrls } = this.#options;
    if (this.#state !== 'new') throw new RestServerError('STOPPED', 'the REST server was already started');
    if (tls !== null) await this.#startTls(tls);
    const address = await listen(this.#app, this.#options, REST);
    await this.#gateways?.start();
    const scheme = tls === null ? 'http' : 'https';
    this.#state = 'serving';
    this.#slowClients.start();
    if (functionUrls !== null && this.#urlApp !== null) {
      const { port } = await listen(this.#urlApp, functionUrls, FUNCTION_URLS);
      this.functionUrls = `${scheme}://*.${functionUrls.domain}:${port}`;
    }
    const shown = address.family === 'IPv6' ? `[${address.address}]` : address.address;
    this.#url = `${scheme}://${shown}:${address.port}`;
    return { host: address.address, port: address.port };
  }

  stop(): Promise<void> {
    this.#stopped ??= this.#close();
    return this.#stopped;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async reloadTls(): Promise<void> {
    const { tls } = this.#options;
    if (tls === null || this.#state !== 'serving') return;
    const { logger } = this.#deps;
    try {
      const pair = await loadTls(tls);
      const warning = certificateWarning(pair, this.#deps.clock.nowMs());
      if (warning?.refused) throw new TlsError('CERTIFICATE', warning.message);
      this.#useCertificate(pair);
      this.#gateways?.reloadTls();
      logger.info({ validTo: new Date(pair.validToMs).toISOString() }, 'certificate reloaded');
      if (warning !== null) logger.warn({}, warning.message);
    } catch (error) {
      if (!(error instanceof TlsError)) throw error;
      logger.error(
        { err: error },
        `reload failed, so the previous certificate stays in use: ${error.message}`,
      );
    }
  }

  limitRate(perSecond: number | null): void {
    this.#options.rateLimit = perSecond;
  }

  certificateWarning(): string | null {
    return this.#tls && (certificateWarning(this.#tls, this.#deps.clock.nowMs())?.message ?? null);
  }

  acceptForwarded(stream: Duplex, from: NodeId): void {
    if (this.#state !== 'serving' || stream.destroyed) {
      stream.destroy();
      return;
    }
    this.#streams.add(stream);
    this.#senders.set(stream, from);
    stream.on('error', (error) => this.#deps.logger.debug({ err: error }, 'forwarded stream failed'));
    stream.once('close', () => this.#streams.delete(stream));
    this.#internal.emit('connection', stream);
  }

  async #startTls(files: TlsFiles): Promise<void> {
    const { clock, logger } = this.#deps;
    try {
      this.#useCertificate(await loadTls(files));
    } catch (error) {
      if (error instanceof TlsError) throw new RestServerError('TLS', error.message, error);
      throw error;
    }
    // An expired certificate does not prevent startup, because the node can still vote in elections and run functions.
    const checkExpiry = (): void => {
      const warning = this.#tls && certificateWarning(this.#tls, clock.nowMs());
      if (warning?.refused) logger.error({}, warning.message);
      else if (warning) logger.warn({}, warning.message);
    };
    checkExpiry();
    this.#stopWatching = clock.every(EXPIRY_PERIOD_MS, checkExpiry);
  }

  #useCertificate(pair: TlsPair): void {
    this.#tls = pair;
    for (const server of this.#listeners) (server as HttpsServer).setSecureContext(pair.secureContext);
  }

  #createListener(handler: RequestListener, gateways?: CallGateways): Server {
    const connections = new Connections(this.#options, this.#deps);
    const server = this.#createServer(handler, this.#options.tls !== null, connections);
    if (gateways !== undefined) handOff(server, connections, gateways);
    connections.limit(server);
    this.#listeners.push(server);
    return server;
  }

  #createServer(handler: RequestListener, tls: boolean, connections?: Connections): Server {
    const { headersTimeoutMs, requestTimeoutMs, keepAliveMs, keepAliveGraceMs } = this.#options;
    const serve = (request: IncomingMessage, response: ServerResponse) => {
      const { socket } = request;
      if (response.socket === null) return this.#awaitTurn(socket, response, () => serve(request, response));
      const verdict = connections?.verdict(socket) ?? null;
      if (verdict !== null) return void verdict.then(() => serve(request, response));
      if (socket.destroyed || connections?.isRefused(socket)) return;
      this.#inProgress += 1;
      const unwatch = this.#slowClients.watch(request, response);
      const endRequest = connections?.beginRequest(socket);
      response.once('close', () => {
        unwatch();
        endRequest?.();
        this.#inProgress -= 1;
        if (this.#inProgress === 0) this.#whenIdle();
      });
      handler(request, response);
    };
    const limits = {
      headersTimeout: headersTimeoutMs,
      requestTimeout: requestTimeoutMs,
      keepAliveTimeout: keepAliveMs,
      shouldUpgradeCallback: (request: IncomingMessage): boolean =>
        server.listenerCount('upgrade') > 0 && isWebSocketHandshake(request),
      connectionsCheckingInterval: Math.min(5_000, headersTimeoutMs),
    };
    const server: Server = tls
      ? createHttpsServer({ ...limits, handshakeTimeout: headersTimeoutMs }, serve)
      : createServer(limits, serve);
    server.keepAliveTimeoutBuffer = keepAliveGraceMs;
    // A client that sends `Expect: 100-continue` gets a 413 before it sends an oversized body.
    server.on('checkContinue', (request, response) => {
      if (isOversized(request, this.#options)) this.#refused.add(request);
      else response.writeContinue();
      serve(request, response);
    });
    return server;
  }

  #acceptWebSockets(server: Server): void {
    server.on('upgrade', (request, socket, early) => {
      // After an upgrade, the HTTP server no longer closes this socket on shutdown, so track it here.
      this.#streams.add(socket);
      socket.once('close', () => this.#streams.delete(socket));
      const response = responseToHandshake(request, early);
      if (response !== null) server.emit('request', request, response);
    });
  }

  /**
   * Delays a pipelined request until the previous response has finished. Node reports a closed connection only to the
   * response that owns the socket, so a handler started earlier might never be cancelled.
   */
  #awaitTurn(socket: Duplex, response: ServerResponse, begin: () => void): void {
    const waiting = this.#waiting.get(socket) ?? 0;
    if (waiting === MAX_PIPELINED) return void socket.destroy();
    this.#waiting.set(socket, waiting + 1);
    response.once('socket', () => {
      this.#waiting.set(socket, (this.#waiting.get(socket) ?? 1) - 1);
      begin();
    });
  }

  async #close(): Promise<void> {
    const wasServing = this.#state === 'serving';
    this.#stopWatching();
    this.#unwatch();
    this.#slowClients.stop();
    this.#state = 'stopping';
    this.#stopping.abort();
    if (wasServing) {
      const closed = Promise.all(
        this.#listeners.map((server) => new Promise((resolve) => server.close(resolve))),
      );
      for (const server of this.#listeners) server.closeIdleConnections();
      await Promise.all([this.#idle(), this.#gateways?.stop()]);
      for (const server of this.#listeners) server.closeAllConnections();
      for (const stream of this.#streams) stream.destroy();
      await closed;
    } else await this.#gateways?.stop();
    await this.#app.close();
    await this.#urlApp?.close();
  }

  /** Resolves when no request is in progress, at the latest after `stopTimeoutMs`. */
  #idle(): Promise<void> {
    if (this.#inProgress === 0) return Promise.resolve();
    return new Promise((resolve) => {
      const cancel = this.#deps.clock.after(this.#options.stopTimeoutMs, resolve);
      this.#whenIdle = () => {
        cancel();
        resolve();
      };
    });
  }
}
