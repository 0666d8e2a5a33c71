/** Builds the Fastify application: its hooks, in order, its routes and its error responses. */

import type { IncomingMessage, Server } from 'node:http';
import type { Duplex } from 'node:stream';
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox';
import { errorCodes, type FastifyReply, type FastifyRequest, fastify } from 'fastify';
import type { Logger } from '../../base/lib/ports.ts';
import { VERSION } from '../../base/lib/version.ts';
import type { Tracing } from '../../base/tracing/tracing.ts';
import { checkScope, identify, needsToken } from '../../calls/http/auth.ts';
import { loggedAddress } from '../../calls/http/client.ts';
import {
  ApiError,
  brokenRequest,
  INTERNAL_ERROR,
  noMaster,
  respondAndClose,
  toApiError,
  unwrap,
} from '../../calls/http/errors.ts';
import { isRead, loggable, NOT_MASTER_HEADER } from '../../calls/http/http-headers.ts';
import { checkEncoding } from '../../calls/http/json-body.ts';
import { lambdaErrorOf, STS_PATH } from '../../calls/http/lambda/errors.ts';
import type { Principal, RouteScope } from '../../calls/http/principal.ts';
import {
  anonymousCounter,
  callerCounter,
  type RateCounter,
  type RateLimits,
} from '../../calls/http/rate-limits.ts';
import { isOversized } from '../../calls/http/request-target.ts';
import { traceIdOfRequest, traceRequest } from '../../calls/http/request-trace.ts';
import { checkTenant } from '../../calls/http/tenancy.ts';
import { serializerCompiler, validatorCompiler } from '../../calls/http/validation.ts';
import { addAuditHook, checkConfig } from './audit.ts';
import { jsonTooLarge, oversized } from './body-limits.ts';
import { addJsonBodies } from './json-bodies.ts';
import { addKeyHooks } from './key-hooks.ts';
import { identifyLambdaCaller, isLambdaRequest, lambdaRoutes } from './lambda/api.ts';
import { routeSts } from './lambda/caller-identity.ts';
import { drainRest } from './linger.ts';
import { holdConnection, watchCaller } from './long-requests.ts';
import { registerOpenApi } from './openapi.ts';
import { aliasRoutes } from './routes/aliases.ts';
import { arrayReadRoutes } from './routes/array-reads.ts';
import { arrayRoutes } from './routes/arrays.ts';
import { attemptRoutes } from './routes/attempts.ts';
import { backupRoutes } from './routes/backups.ts';
import { blobStoreRoutes } from './routes/blob-store.ts';
import { callOverviewRoutes } from './routes/call-overview.ts';
import { cancelRoutes } from './routes/cancel-runs.ts';
import { clusterRoutes } from './routes/cluster.ts';
import type { App, RouteContext } from './routes/context.ts';
import { dashboardRoutes } from './routes/dashboard.ts';
import { deploymentRoutes } from './routes/deployments.ts';
import { domainRoutes } from './routes/domains.ts';
import { eventSourceRoutes } from './routes/event-sources.ts';
import { eventRoutes } from './routes/events.ts';
import { execRoutes } from './routes/exec.ts';
import { executionRoutes } from './routes/execution.ts';
import { failedDeployRoutes } from './routes/failed-deploys.ts';
import { failedEventRoutes } from './routes/failed-events.ts';
import { outputRoutes, uploadRoutes } from './routes/files.ts';
import { functionActivityRoutes } from './routes/function-activity.ts';
import { functionRoutes } from './routes/functions.ts';
import { invokeRoutes } from './routes/invoke.ts';
import { predictorRoutes } from './routes/predictor.ts';
import { projectRoutes } from './routes/projects.ts';
import { registryRoutes } from './routes/registries.ts';
import { routeSetRoutes } from './routes/route-sets.ts';
import { runRoutes } from './routes/runs.ts';
import { scheduleRoutes } from './routes/schedules.ts';
import { secretRoutes } from './routes/secrets.ts';
import { serverRequestRoutes } from './routes/server-request.ts';
import { serviceRoutes } from './routes/service.ts';
import { stageRoutes } from './routes/stages.ts';
import { taskRoutes } from './routes/tasks.ts';
import { tenantRoutes } from './routes/tenants.ts';
import { tlsCheckRoutes } from './routes/tls-check.ts';
import { tokenRoutes } from './routes/tokens.ts';
import { triggerRoutes } from './routes/triggers.ts';
import { volumeRoutes } from './routes/volumes.ts';
import { webhookRoutes } from './routes/webhooks.ts';
import { mayServeStale } from './staleness.ts';
import { confirmLease } from './token-lease.ts';
import { beginWait } from './wait-limit.ts';

export interface AppContext extends RouteContext {
  readonly logger: Logger;
  /** The rate limits of the HTTP listener that this application serves. */
  readonly rates: RateLimits;
  /** Absent if tracing is disabled. */
  readonly tracing?: Tracing | undefined;
  /** Returns the HTTP server, which passes its requests to `routing`. */
  readonly serverFactory: () => Server;
  /** Whether the connection must be closed after the response. */
  readonly mustClose: (request: IncomingMessage) => boolean;
}

/** `/runs/` means `/runs`, not a run with an empty id. Gateways match the paths of calls in the same way. */
export const ROUTER_OPTIONS = { maxParamLength: 512, ignoreTrailingSlash: true };

export function buildApp(context: AppContext): App {
  const { options } = context;
  const admit = admission(context);
  const app: App = fastify<Server>({
    serverFactory: context.serverFactory,
    bodyLimit: options.maxBodyBytes,
    exposeHeadRoutes: true,
    rewriteUrl: routeSts,
    routerOptions: ROUTER_OPTIONS,
    schemaController: NO_SCHEMAS,
    clientErrorHandler: answerBrokenRequest,
    // No hook runs for a path that the router rejects, so authenticate and rate-limit such requests here.
    frameworkErrors: async (error, request, reply) => {
      const refusal = await admit(request, reply).catch((thrown: unknown) => thrown);
      return refuse(context, request, reply, refusal ?? error);
    },
  }).withTypeProvider<TypeBoxTypeProvider>();
  app.setValidatorCompiler(validatorCompiler);
  app.setSerializerCompiler(serializerCompiler);
  app.removeAllContentTypeParsers();
  app.setErrorHandler(async (error, request, reply) => {
    const isLost = toApiError(error)?.code === 'NO_MASTER' && context.senderOf(request) === null;
    if (isLost && (await context.forwarder.takeOver(request, reply))) return reply;
    return refuse(context, request, reply, error);
  });
  app.setNotFoundHandler((request, reply) => {
    const message = `no route for ${request.method} ${path(request)}; GET /openapi.json describes this API`;
    return refuse(context, request, reply, new ApiError('NOT_FOUND', message));
  });
  addHooks(app, context, admit);
  addJsonBodies(app, context.clock);
  registerOpenApi(app, VERSION);
  app.addHook('onRoute', checkConfig);
  const methods = collectMethods(app);
  // Add the routes after the OpenAPI plugin has loaded, because the plugin does not see routes that were added
  // earlier.
  app.after(() => {
    for (const add of [
      serviceRoutes,
      taskRoutes,
      functionRoutes,
      aliasRoutes,
      projectRoutes,
      executionRoutes,
      deploymentRoutes,
      execRoutes,
      invokeRoutes,
      serverRequestRoutes,
      functionActivityRoutes,
      callOverviewRoutes,
      runRoutes,
      cancelRoutes,
      arrayRoutes,
      arrayReadRoutes,
      uploadRoutes,
      outputRoutes,
      attemptRoutes,
      eventRoutes,
      scheduleRoutes,
      webhookRoutes,
      triggerRoutes,
      eventSourceRoutes,
      routeSetRoutes,
      domainRoutes,
      volumeRoutes,
      backupRoutes,
      tlsCheckRoutes,
      registryRoutes,
      secretRoutes,
      stageRoutes,
      failedDeployRoutes,
      failedEventRoutes,
      blobStoreRoutes,
      dashboardRoutes,
      clusterRoutes,
      predictorRoutes,
      tenantRoutes,
      tokenRoutes,
      lambdaRoutes,
    ])
      add(app, context);
    app.after(() => refuseOtherMethods(app, methods));
  });
  return app;
}

const unused = (): never => {
  throw new Error('replaced by setValidatorCompiler and setSerializerCompiler');
};

/** Keeps fastify from loading Ajv and fast-json-stringify, which it would never use. */
const NO_SCHEMAS = { compilersFactory: { buildValidator: unused, buildSerializer: unused } };

const path = (request: FastifyRequest): string => request.url.split('?', 1)[0] as string;

const isMonitoring = ({ routeOptions: { url } }: FastifyRequest): boolean =>
  url === '/healthz' || url === '/metrics';

type Admission = (request: FastifyRequest, reply: FastifyReply) => Promise<void>;

/** Returns the hook that authenticates a request, checks its scope and applies the rate limits. */
function admission(context: AppContext): Admission {
  const { options, rates } = context;
  return async (request, reply) => {
    const startedAtMs = context.clock.monotonicMs();
    const client = context.clientOf(request);
    reply.raw.once('close', () => {
      const status = reply.raw.writableFinished ? reply.raw.statusCode : 499;
      const seconds = (context.clock.monotonicMs() - startedAtMs) / 1000;
      const route = request.routeOptions.url ?? 'unknown';
      context.metrics.observeRequest(request.method, route, status, seconds);
      const line = {
        method: request.method,
        url: loggable(request.url),
        client: loggedAddress(client),
        status,
        seconds,
        trace_id: traceIdOfRequest(request),
      };
      context.logger.debug(line, 'request');
    });
    if (isOversized(request.raw, options)) throw oversized(request, options);
    const { scope = 'read', local = false } = request.routeOptions.config;
    request.isLocal = request.is404 || local || mayServeStale(request, reply, context.localNode);
    // Health probes skip authentication, which would cost more than the response itself.
    if (scope === 'probe') return;
    // Monitoring has separate counters, so that it still works for a caller that is over its limit.
    const count = async (counter: RateCounter | null): Promise<void> => {
      if (counter !== null)
        rates.count(isMonitoring(request) ? { ...counter, key: `${counter.key} watch` } : counter);
    };
    let counted: Promise<void> | null = null;
    const countUnauthenticated = () => (counted ??= count(anonymousCounter(client)));
    if (request.routeOptions.config.isPublic) return countUnauthenticated();
    const identified = async (): Promise<Principal | null> =>
      isLambdaRequest(request)
        ? identifyLambdaCaller(context, reply, countUnauthenticated)
        : identify(request.headers, client, context, countUnauthenticated);
    request.principal = await identified().catch(async (error: unknown) => {
      await countUnauthenticated();
      throw error;
    });
    if (request.principal !== null) await count(callerCounter(client, request.principal, 'other'));
    // An anonymous health check is not counted. Its response is cheaper than a refusal. Also, all clients behind a
    // proxy share one address, so an anonymous flood would make the proxy's health checks fail.
    else if (request.routeOptions.url !== '/healthz') await countUnauthenticated();
    await authorize(request, reply, scope, context);
  };
}

async function authorize(
  request: FastifyRequest,
  reply: FastifyReply,
  scope: Exclude<RouteScope, 'probe'>,
  context: AppContext,
): Promise<void> {
  const lease = await confirmLease(request, context);
  // Monitoring must still learn that the node is up and has no master, which is public.
  if (!lease.ok && (scope === 'anyone' || isMonitoring(request))) {
    request.principal = null;
    return;
  }
  unwrap(lease);
  if (scope === 'anyone') {
    if (request.principal?.scope === 'invoke') request.principal = null;
    return;
  }
  if (request.principal === null) throw needsToken();
  if (!(request.principal.callers && request.routeOptions.config.admitsFunctions))
    checkScope(request.principal, scope);
  checkTenant(request.principal, scope, request.routeOptions.config.isTenantScoped === true);
  holdConnection(request, reply, context);
  watchCaller(request, reply, context);
  traceRequest(request, reply, context);
}

function addHooks(app: App, context: AppContext, admit: Admission): void {
  const { master, forwarder, nextMaster, options } = context;
  app.decorateRequest('principal', null);
  app.decorateRequest('isLocal', false);
  app.decorateRequest('bodyText', null);

  app.addHook('onRequest', admit);

  // Forward before the body is parsed, so that it can be streamed. A returned stream replaces the body.
  app.addHook('preParsing', async (request, reply, payload) => {
    beginWait(request, options.proxyTimeout, context.senderOf(request) !== null, context.clock);
    if (!request.is404) checkEncoding(request.raw);
    if (request.isLocal) return payload;
    let authority = await nextMaster.known(reply);
    // Before a read, confirm that this node is still the master. A write needs no such check, because committing it to
    // the log confirms the leadership.
    if (authority.kind === 'self' && isRead(request.method) && !(await master.leads()))
      authority = await nextMaster.known(reply);
    if (authority.kind === 'self') {
      // With an idempotency key, the request can be resent to the next master if this node loses the leadership
      // meanwhile.
      if (request.routeOptions.config.repeatable) request.headers['idempotency-key'] ??= context.newKey();
      return payload;
    }
    // Never forward twice: two nodes that each consider the other the master would pass the request back and forth.
    if (context.senderOf(request) !== null)
      throw noMaster('this node is no longer the master; retry the request');
    if (authority.kind === 'none') throw noMaster(authority.reason, authority.retryAfterSeconds);
    return (await forwarder.forward(request, reply, payload as IncomingMessage)) ?? payload;
  });

  // The client may have left while the request waited for its turn or for a master. A stream to it would never end.
  app.addHook('preHandler', async ({ method }, reply) => {
    if (isRead(method) && reply.raw.destroyed) reply.hijack();
  });

  addKeyHooks(app);
  addAuditHook(app, context);

  app.addHook('onSend', async (request, reply) => {
    if (context.mustClose(request.raw)) {
      reply.header('connection', 'close');
    } else if (!request.raw.complete) {
      // Fastify would close the connection immediately after an invalid body, and the response could be lost.
      reply.removeHeader('connection');
      drainRest(request.raw, context.clock, options.lingerMs);
    }
  });
}

function refuse(
  context: AppContext,
  request: FastifyRequest,
  reply: FastifyReply,
  error: unknown,
): FastifyReply {
  const known =
    error instanceof errorCodes.FST_ERR_CTP_BODY_TOO_LARGE ? jsonTooLarge(request) : toApiError(error);
  if (known === null)
    context.logger.error(
      {
        err: error,
        method: request.method,
        url: loggable(request.url),
        client: loggedAddress(context.clientOf(request)),
        trace_id: traceIdOfRequest(request),
      },
      'request failed',
    );
  const shown = known ?? INTERNAL_ERROR;
  if (shown.code === 'NO_MASTER' && context.senderOf(request) !== null) reply.header(NOT_MASTER_HEADER, '1');
  if (isLambdaRequest(request)) {
    const { status, headers, body } = lambdaErrorOf(shown, request.url === STS_PATH);
    return reply.code(status).headers(headers).send(body);
  }
  return reply
    .code(shown.statusCode)
    .headers(shown.headers)
    .type('application/json; charset=utf-8')
    .send(shown.toJSON());
}

function collectMethods(app: App): Map<string, Set<string>> {
  const methods = new Map<string, Set<string>>();
  app.addHook('onRoute', (route) => {
    const known = methods.get(route.url) ?? new Set();
    for (const method of [route.method].flat()) known.add(method);
    methods.set(route.url, known);
  });
  return methods;
}

function refuseOtherMethods(app: App, methods: ReadonlyMap<string, ReadonlySet<string>>): void {
  const all = ['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS', 'TRACE'];
  for (const [url, allowed] of [...methods]) {
    const allow = [...allowed].sort().join(', ');
    const refuseMethod = async (request: FastifyRequest) => {
      const message = `${request.method} is not allowed at ${path(request)}; allowed methods: ${allow}`;
      throw new ApiError('METHOD_NOT_ALLOWED', message, { allow });
    };
    app.route({
      method: all.filter((method) => !allowed.has(method)),
      url,
      config: { local: true, scope: 'read' },
      schema: { hide: true },
      onRequest: refuseMethod,
      handler: refuseMethod,
    });
  }
}

/** Responds to errors that occur before a request is parsed: invalid HTTP, a timeout or oversized headers. */
function answerBrokenRequest(error: Error & { code?: string }, socket: Duplex): void {
  if (error.code === 'ECONNRESET' || !socket.writable) {
    socket.destroy();
    return;
  }
  respondAndClose(socket, brokenRequest(error.code));
}
