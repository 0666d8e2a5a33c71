/**
 * The listeners of one node. Gateways accept their connections and serve the direct calls. The Fastify application
 * gets all other requests from them, and the requests that other members forward over the mesh.
 */

import { existsSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import type { Duplex } from 'node:stream';
import type { FastifyRequest } from 'fastify';
import type { NodeId } from '../../../protocols/schema/fields.ts';
import { hostPrefixOf } from '../../../protocols/schema/function-url.ts';
import { CodedError } from '../../../protocols/schema/outcome.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Cancel, Clock, Logger, Random } from '../../base/lib/ports.ts';
import { unbracket } from '../../base/net/addresses.ts';
import { bindSocket } from '../../base/net/bound-socket.ts';
import type { PermitFor } from '../../base/net/outbound-policy.ts';
import type { Tracing } from '../../base/tracing/tracing.ts';
import type { Lookups } from '../../calls/entries/lookups.ts';
import type { CallListeners, GatewayPool } from '../../calls/gateway/gateway-pool.ts';
import { createAuthenticator, type LocalUser } from '../../calls/http/auth.ts';
import { type Client, clientOf } from '../../calls/http/client.ts';
import { OpenResponses } from '../../calls/http/open-responses.ts';
import { type RestOptions, restDefaults } from '../../calls/http/options.ts';
import { TlsError } from '../../calls/http/tls.ts';
import type { ApiServices } from '../service/services.ts';
import { ApiServer } from './api-server.ts';
import { buildApp } from './app.ts';
import { Certificate } from './certificate.ts';
import { createGatewayControl } from './control/gateway-control.ts';
import { Forwarder } from './forward.ts';
import { RawBodies } from './lambda/raw-body.ts';
import { RestMetrics } from './metrics.ts';
import { NextMaster } from './next-master.ts';
import type { App, RouteContext } from './routes/context.ts';

export class RestServerError extends CodedError<
  'TLS' | 'LISTEN_FAILED' | 'URL_LISTEN_FAILED' | 'HTTPS_LISTEN_FAILED' | 'STOPPED'
> {
  override readonly name = 'RestServerError';
}

export interface RestDependencies {
  readonly localUser: LocalUser;
  readonly services: ApiServices;
  readonly permitFor: PermitFor;
  /** Absent without `--https`. */
  readonly certificates?: Pick<Lookups, 'keyPair' | 'thumbprint'> | undefined;
  readonly logger: Logger;
  /** Absent if tracing is disabled. */
  readonly tracing?: Tracing;
  readonly createGateways: (listeners: CallListeners) => GatewayPool;
  readonly clock: Clock;
  readonly random: Random;
}

export const createRestServer = (options: Partial<RestOptions>, dependencies: RestDependencies): RestServer =>
  new RestServer({ ...restDefaults, ...options }, dependencies);

const REST = { name: 'api', subject: 'REST', flag: '--rest', code: 'LISTEN_FAILED' } as const;
const FUNCTION_URLS = {
  name: 'urls',
  subject: 'the function URL server',
  flag: '--function-urls',
  code: 'URL_LISTEN_FAILED',
} as const;
const PUBLIC = { subject: '--https', flag: '--https-listen', code: 'HTTPS_LISTEN_FAILED' } as const;
const PUBLIC_PORTS = [
  { ...PUBLIC, name: 'https', port: 443 },
  { ...PUBLIC, name: 'http', port: 80 },
] as const;

/** `::` also accepts IPv4, but a kernel without IPv6 refuses it. */
const anyAddress = (): string => (existsSync('/proc/net/if_inet6') ? '::' : '0.0.0.0');

async function listen(
  gateways: GatewayPool,
  { host, port }: Pick<RestOptions, 'host' | 'port'>,
  { name, subject, flag, code }: typeof REST | typeof FUNCTION_URLS | (typeof PUBLIC_PORTS)[number],
): Promise<AddressInfo> {
  try {
    const socket = await bindSocket(unbracket(host), port);
    await gateways.listen(name, socket);
    return socket.address;
  } catch (error) {
    const isInUse = (error as NodeJS.ErrnoException).code === 'EADDRINUSE';
    const why = isInUse ? `the address is in use; choose another with ${flag}` : (error as Error).message;
    throw new RestServerError(code, `${subject} cannot listen on ${host}:${port}: ${why}`, { cause: error });
  }
}

export class RestServer implements AsyncDisposable {
  /** `http://HOST:PORT` or `https://HOST:PORT`; empty before `start()`. */
  url = '';
  /** The pattern of this node's function URLs, such as `http://*.localhost:8400`. Null if the node serves none. */
  functionUrls: string | null = null;
  readonly #options: Omit<RestOptions, 'rateLimit'> & { rateLimit: number | null };
  readonly #deps: RestDependencies;
  readonly gateways: GatewayPool;
  readonly #server: ApiServer;
  readonly #app: App;
  readonly #certificate: Certificate | null;
  readonly #responses: OpenResponses;
  readonly #senders = new WeakMap<Duplex, NodeId>();
  #state: 'new' | 'serving' | 'stopping' = 'new';
  readonly #stopping = new AbortController();
  #stopped: Promise<void> | null = null;
  readonly #unwatch: Cancel;

  constructor(options: RestOptions, dependencies: RestDependencies) {
    const { services, logger, clock, random, localUser, tracing } = dependencies;
    this.#options = options;
    this.#deps = dependencies;
    this.#server = new ApiServer(options, {
      clock,
      handler: (request, response) => this.#app.routing(request, response),
    });
    this.#certificate =
      options.tls &&
      new Certificate(options.tls, {
        clock,
        logger,
        onLoad: () => this.gateways.reloadTls(),
      });
    const metrics = new RestMetrics(services, clock);
    const nextMaster = new NextMaster(options, { localNode: services.localNode, clock });
    const unwatchMaster = nextMaster.watch();
    this.#unwatch = () => {
      unwatchMaster();
      metrics.stop();
    };
    const authenticator = createAuthenticator(services.principals, localUser);
    this.#responses = new OpenResponses(dependencies);
    const common = {
      ...services,
      authenticator,
      responses: this.#responses,
      metrics,
      tracing,
      clock,
      random,
      logger,
    };
    const observeRequest = metrics.observeRequest.bind(metrics);
    const control = createGatewayControl(options, { ...dependencies, ...common, observeRequest });
    this.gateways = dependencies.createGateways({
      options,
      control,
      tls: () => this.#certificate?.pair ?? null,
      acceptRelayed: (socket, client) => this.#server.acceptRelayed(socket, client),
    });
    metrics.watchGateways(this.gateways);
    const onAttempt = (outcome: string) => metrics.countForward(outcome);
    // For a forwarded request, `raw.socket` is the mesh stream.
    const senderOf = ({ raw }: FastifyRequest): NodeId | null => this.#senders.get(raw.socket) ?? null;
    const clientOfRequest = (request: FastifyRequest): Client =>
      clientOf(request.raw.socket, request.raw.headers, options, senderOf(request));

    this.#app = buildApp({
      ...common,
      options,
      nextMaster,
      bodies: new RawBodies(),
      rates: control.rates.api,
      shares: control.shares,
      signingKeys: control.signingKeys,
      stopping: this.#stopping.signal,
      newKey: () => random.id(),
      forwarder: new Forwarder(options, { ...common, nextMaster, onAttempt, clientOf: clientOfRequest }),
      senderOf,
      clientOf: clientOfRequest,
      mustClose: (request) => this.#state === 'stopping' || this.#server.isContinueWithheld(request),
      functionUrlOf: this.functionUrlOf,
      serverFactory: () => this.#server.server,
    });
  }

  readonly functionUrlOf: RouteContext['functionUrlOf'] = (task) =>
    (this.#options.functionPublicUrl?.replace('://', '://*.') ?? this.functionUrls)?.replace(
      '*',
      hostPrefixOf(task.name, tenantOf(task)),
    ) ?? null;

  /** Starts listening. Throws a `RestServerError` with the code TLS, LISTEN_FAILED or STOPPED. */
  async start(): Promise<{ readonly host: string; readonly port: number }> {
    const { tls, functionUrls, https } = this.#options;
    if (this.#state !== 'new') throw new RestServerError('STOPPED', 'the REST server was already started');
    await this.#certificate?.start().catch((error: unknown) => {
      throw error instanceof TlsError ? new RestServerError('TLS', error.message, { cause: error }) : error;
    });
    await this.#app.ready();
    const address = await listen(this.gateways, this.#options, REST);
    const scheme = tls === null ? 'http' : 'https';
    this.#state = 'serving';

    if (functionUrls !== null) {
      const { port } = await listen(this.gateways, functionUrls, FUNCTION_URLS);
      this.functionUrls = `${scheme}://*.${functionUrls.domain}:${port}`;
    }
    for (const each of https === null ? [] : PUBLIC_PORTS)
      await listen(this.gateways, { host: https?.host ?? anyAddress(), port: each.port }, each);
    const shown = address.family === 'IPv6' ? `[${address.address}]` : address.address;
    this.url = `${scheme}://${shown}:${address.port}`;
    return { host: address.address, port: address.port };
  }

  /** Waits up to `stopTimeoutMs` for requests in progress, then aborts them. */
  stop(): Promise<void> {
    this.#stopped ??= this.#close();
    return this.#stopped;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  /**
   * Reloads the certificate and key for new connections, if TLS is configured. If the new files are invalid, the
   * server logs an error and keeps the old certificate and key.
   */
  async reloadTls(): Promise<void> {
    if (this.#state === 'serving') await this.#certificate?.reload();
  }

  /** Resolves when no gateway and no response in progress acts on a state older than this node's. */
  async sync(): Promise<void> {
    await Promise.all([this.#responses.check(), this.gateways.sync('access')]);
  }

  /** Changes the rate limit for subsequent requests. Null removes it. */
  limitRate(perSecond: number | null): void {
    this.#options.rateLimit = perSecond;
  }

  /** Returns a health warning about the certificate, or null if the certificate is fine or TLS is not configured. */
  certificateWarning(): string | null {
    return this.#certificate?.warning?.message ?? null;
  }

  /** Serves the HTTP requests that a member sends on this stream. The server takes ownership of the stream. */
  acceptForwarded(stream: Duplex, from: NodeId): void {
    if (this.#state !== 'serving' || stream.destroyed) {
      stream.destroy();
      return;
    }

    this.#senders.set(stream, from);
    stream.on('error', (error) => this.#deps.logger.debug({ err: error }, 'forwarded stream failed'));
    this.#server.accept(stream);
  }

  async #close(): Promise<void> {
    this.#certificate?.stop();
    this.#unwatch();

    this.#state = 'stopping';
    this.#stopping.abort();
    await this.#server.close(this.gateways.stop());
    this.#responses.stop();
    await this.#app.close();
  }
}
