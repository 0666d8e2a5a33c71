/**
 * The listeners of one node. Two HTTP servers feed one Fastify application: the public one, and an internal one that
 * serves the mesh streams on which other members forward requests. Function URLs have their own listener, on which
 * every request is a direct call.
 */
import { once } from 'node:events';
import type { IncomingMessage, RequestListener, Server, ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Duplex } from 'node:stream';
import type { NodeId } from '../../../protocols/schema/fields.ts';
import { hostPrefixOf } from '../../../protocols/schema/function-url.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Cancel, Clock, Logger, Random } from '../../base/lib/ports.ts';
import { unbracket } from '../../base/net/addresses.ts';
import type { Tracing } from '../../base/tracing/tracing.ts';
import { NodeExchange } from '../../calls/entries/node-exchange.ts';
import { type OpenEntry, serve } from '../../calls/entries/serve.ts';
import { urlEntry } from '../../calls/entries/urls/entry.ts';
import type { CallGateways, CallListeners, ListenerName, LocalControl } from '../../calls/gateway/handoff.ts';
import { createAuthenticator, type LocalUser } from '../../calls/http/auth.ts';
import { type Client, clientOf } from '../../calls/http/client.ts';
import { RawBodies } from '../../calls/http/lambda/raw-body.ts';
import { OpenResponses } from '../../calls/http/open-responses.ts';
import { type RestOptions, restDefaults } from '../../calls/http/options.ts';
import { TlsError } from '../../calls/http/tls.ts';
import { answerBrokenRequest, buildApp } from './app.ts';
import type { RestBackend } from './backend.ts';
import { Certificate } from './certificate.ts';
import { createLocalControl } from './control/local-control.ts';
import { answerProbe } from './control/readiness.ts';
import { Forwarder } from './forward.ts';
import { HttpServers } from './http-servers.ts';
import { RestMetrics } from './metrics.ts';
import { NextMaster } from './next-master.ts';
import type { App } from './routes/context.ts';

export class RestServerError extends Error {
  override readonly name = 'RestServerError';
  readonly code: 'TLS' | 'LISTEN_FAILED' | 'URL_LISTEN_FAILED' | 'STOPPED';

  constructor(code: RestServerError['code'], message: string, cause?: unknown) {
    super(message, { cause });
    this.code = code;
  }
}

export interface RestDependencies {
  readonly localUser: LocalUser;
  readonly backend: RestBackend;
  readonly logger: Logger;
  /** Absent if tracing is disabled. */
  readonly tracing?: Tracing;
  /** Absent if the daemon serves all calls itself. */
  readonly createGateways?: ((listeners: CallListeners) => CallGateways) | undefined;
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
  /** Resolves when no gateway and no response in progress acts on a state older than this node's. */
  sync(): Promise<void>;
  /** Changes the rate limit for subsequent requests. Null removes it. */
  limitRate(perSecond: number | null): void;
  /** Returns a health warning about the certificate, or null if the certificate is fine or TLS is not configured. */
  certificateWarning(): string | null;
  /** `http://HOST:PORT` or `https://HOST:PORT`; empty before `start()`. */
  readonly url: string;
  /** The pattern of this node's function URLs, such as `http://*.localhost:8400`. Null if the node serves none. */
  readonly functionUrls: string | null;
}

export const createRestServer = (options: Partial<RestOptions>, dependencies: RestDependencies): RestServer =>
  new FastifyRestServer({ ...restDefaults, ...options }, dependencies);

const REST = { subject: 'REST', flag: '--rest', code: 'LISTEN_FAILED' } as const;
const FUNCTION_URLS = {
  subject: 'the function URL server',
  flag: '--function-urls',
  code: 'URL_LISTEN_FAILED',
} as const;

async function listen(
  server: Server,
  { host, port }: Pick<RestOptions, 'host' | 'port'>,
  { subject, flag, code }: typeof REST | typeof FUNCTION_URLS,
): Promise<AddressInfo> {
  await once(server.listen({ host: unbracket(host), port }), 'listening').catch(
    (error: NodeJS.ErrnoException) => {
      const why =
        error.code === 'EADDRINUSE' ? `the address is in use; choose another with ${flag}` : error.message;
      throw new RestServerError(code, `${subject} cannot listen on ${host}:${port}: ${why}`, error);
    },
  );
  return server.address() as AddressInfo;
}

class FastifyRestServer implements RestServer {
  functionUrls: string | null = null;
  readonly #options: Omit<RestOptions, 'rateLimit'> & { rateLimit: number | null };
  readonly #deps: RestDependencies;
  readonly #servers: HttpServers;
  readonly #app: App;
  readonly #internal: Server;
  readonly #urlServer: Server | null = null;
  readonly #certificate: Certificate | null;
  readonly #gateways: CallGateways | undefined;
  readonly #responses: OpenResponses;
  #stopChecks: Cancel | null = null;
  readonly #senders = new WeakMap<Duplex, NodeId>();
  #state: 'new' | 'serving' | 'stopping' = 'new';
  readonly #stopping = new AbortController();
  #stopped: Promise<void> | null = null;
  #url = '';
  readonly #unwatch: Cancel;

  constructor(options: RestOptions, dependencies: RestDependencies) {
    const { backend, logger, clock, random, localUser, tracing } = dependencies;
    this.#options = options;
    this.#deps = dependencies;
    this.#servers = new HttpServers(options, dependencies);
    this.#certificate =
      options.tls &&
      new Certificate(options.tls, {
        ...{ clock, logger },
        onLoad: (pair) => {
          this.#servers.useCertificate(pair);
          this.#gateways?.reloadTls();
        },
      });
    const metrics = new RestMetrics(backend);
    const nextMaster = new NextMaster(options, dependencies);
    const unwatchMaster = nextMaster.watch();
    this.#unwatch = () => {
      unwatchMaster();
      metrics.stop();
    };
    const authenticator = createAuthenticator(backend, localUser);
    this.#responses = new OpenResponses(dependencies);
    const common = {
      backend,
      authenticator,
      responses: this.#responses,
      metrics,
      tracing,
      clock,
      random,
      logger,
    };
    // Each listener has its own limits, so public traffic cannot lock operators out of the API.
    const controls = { api: createLocalControl(options, common), urls: createLocalControl(options, common) };
    const tls = () => this.#certificate?.pair ?? null;
    this.#gateways = dependencies.createGateways?.({ options, controls, metrics, tls });
    if (this.#gateways !== undefined) metrics.watchGateways(this.#gateways);
    const onAttempt = (outcome: string) => metrics.countForward(outcome);
    const clientOfRequest = ({ raw }: { readonly raw: IncomingMessage }): Client => this.#clientOf(raw);
    const bodies = new RawBodies();
    this.#app = buildApp({
      ...{ ...common, options, nextMaster, bodies, rates: controls.api.rates, shares: controls.api.shares },
      signingKeys: controls.urls.signingKeys,
      stopping: this.#stopping.signal,
      newKey: () => random.id(),
      forwarder: new Forwarder(options, { ...common, nextMaster, onAttempt, clientOf: clientOfRequest }),
      // For a forwarded request, `raw.socket` is the mesh stream.
      senderOf: ({ raw }) => this.#senders.get(raw.socket) ?? null,
      clientOf: clientOfRequest,
      mustClose: (request) => this.#mustClose(request),
      functionUrlOf: (task) =>
        (options.functionPublicUrl?.replace('://', '://*.') ?? this.functionUrls)?.replace(
          '*',
          hostPrefixOf(task.name, tenantOf(task)),
        ) ?? null,
      serverFactory: (handler) => this.#createListener('api', handler),
      serveCall: this.#callServer('api', controls.api, bodies),
    });
    if (options.functionUrls !== null) {
      const serveCall = this.#callServer('urls', controls.urls, new RawBodies());
      this.#urlServer = this.#createListener('urls', (request, response) => {
        if (!answerProbe(request, response, backend, options)) serveCall(urlEntry, response);
      });
      this.#servers.acceptWebSockets(this.#urlServer.on('clientError', answerBrokenRequest));
    }
    this.#internal = this.#servers.createInternal((request, response) =>
      this.#app.routing(request, response),
    );
    this.#internal.on('clientError', answerBrokenRequest);
  }

  get url(): string {
    return this.#url;
  }

  async start(): Promise<{ readonly host: string; readonly port: number }> {
    const { tls, functionUrls } = this.#options;
    if (this.#state !== 'new') throw new RestServerError('STOPPED', 'the REST server was already started');
    await this.#certificate?.start().catch((error: unknown) => {
      throw error instanceof TlsError ? new RestServerError('TLS', error.message, error) : error;
    });
    await this.#app.ready();
    const address = await listen(this.#app.server, this.#options, REST);
    await this.#gateways?.start();
    const scheme = tls === null ? 'http' : 'https';
    this.#state = 'serving';
    this.#servers.start();
    this.#stopChecks = this.#responses.start();
    if (functionUrls !== null && this.#urlServer !== null) {
      const { port } = await listen(this.#urlServer, functionUrls, FUNCTION_URLS);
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
    if (this.#state === 'serving') await this.#certificate?.reload();
  }

  async sync(): Promise<void> {
    await Promise.all([this.#responses.check(), this.#gateways?.sync()]);
  }

  limitRate(perSecond: number | null): void {
    this.#options.rateLimit = perSecond;
  }

  certificateWarning(): string | null {
    return this.#certificate?.warning?.message ?? null;
  }

  acceptForwarded(stream: Duplex, from: NodeId): void {
    if (this.#state !== 'serving' || stream.destroyed) {
      stream.destroy();
      return;
    }
    this.#servers.track(stream);
    this.#senders.set(stream, from);
    stream.on('error', (error) => this.#deps.logger.debug({ err: error }, 'forwarded stream failed'));
    this.#internal.emit('connection', stream);
  }

  #clientOf({ socket, headers }: IncomingMessage): Client {
    return clientOf(socket, headers, this.#options, this.#senders.get(socket) ?? null);
  }

  #mustClose(request: IncomingMessage): boolean {
    return this.#state === 'stopping' || this.#servers.isContinueWithheld(request);
  }

  #createListener(name: ListenerName, handler: RequestListener): Server {
    const gateways = this.#gateways;
    return this.#servers.createListener(
      handler,
      gateways && ((connection) => gateways.take(name, connection)),
    );
  }

  /** Returns the function that serves a listener's direct calls in the daemon. */
  #callServer(name: ListenerName, control: LocalControl, bodies: RawBodies) {
    const moving = new WeakSet<IncomingMessage>();
    const dependencies = {
      ...{ bodies, clock: this.#deps.clock, lingerMs: this.#options.lingerMs },
      mustClose: (request: IncomingMessage) => moving.has(request) || this.#mustClose(request),
      awaitsContinue: (request: IncomingMessage) => this.#servers.isContinueWithheld(request),
    };
    return (entry: OpenEntry, response: ServerResponse): void => {
      const client = this.#clientOf(response.req);
      if (client.member === null && this.#gateways?.shouldMove(name, response.req)) moving.add(response.req);
      void serve(entry, new NodeExchange(response, client, dependencies), control);
    };
  }

  async #close(): Promise<void> {
    this.#certificate?.stop();
    this.#unwatch();
    this.#stopChecks?.();
    this.#state = 'stopping';
    this.#stopping.abort();
    await this.#servers.close(this.#gateways?.stop());
    await this.#app.close();
  }
}
