/**
 * The application behind the function URL listener. It has no API routes, and gives local callers no special trust.
 */
import type { Server } from 'node:http';
import { type FastifyReply, fastify } from 'fastify';
import type { Header } from '../../../protocols/schema/call-stream.ts';
import type { Cors } from '../../../protocols/schema/cors.ts';
import { isServer } from '../../../protocols/schema/function.ts';
import { type ExecutedCall, MAX_EVENT_BYTES } from '../../../protocols/schema/invocation.ts';
import { isWithin } from '../../../protocols/schema/tenant.ts';
import { type AppContext, answerBrokenRequest, NO_SCHEMAS } from '../app.ts';
import { authenticateBearer, checkScope } from '../auth.ts';
import { cacheHeader } from '../cache-header.ts';
import { admitCall } from '../connection-shares.ts';
import { ApiError, toApiError, unwrap } from '../errors.ts';
import { identifySigner } from '../lambda/authenticate.ts';
import { eventTooLarge, RawBodies } from '../lambda/raw-body.ts';
import { ALGORITHM } from '../lambda/sigv4.ts';
import { drainRest } from '../linger.ts';
import type { Principal } from '../principal.ts';
import { traceOf, traceRequest } from '../request-trace.ts';
import type { App } from '../routes/context.ts';
import { ClientStream } from './client-stream.ts';
import { withCors } from './cors.ts';
import { encodeEvent } from './event.ts';
import { type Destination, type Endpoint, findDestination } from './lookup.ts';
import { describeRequest, requestHeadOf } from './request.ts';
import { decodeHttpResponse, frame, type HttpResponse } from './response.ts';

/** The single route, and its label in metrics and traces. */
const ROUTE = '/function-url';
/** A placeholder event for functions that are web servers, which receive the HTTP request instead of an event. */
const NO_EVENT = Buffer.from('{}');
const PREFLIGHT: HttpResponse = { status: 204, headers: [], body: Buffer.alloc(0) };

export function buildFunctionUrlApp(domain: string, context: AppContext): App {
  const app: App = fastify<Server>({
    serverFactory: context.serverFactory,
    // Send every request to the one route. The path is for the function to interpret, even if the router would reject
    // it.
    rewriteUrl: () => ROUTE,
    schemaController: NO_SCHEMAS,
    clientErrorHandler: answerBrokenRequest,
  }).withTypeProvider();
  const urls = new FunctionUrls(domain, context);
  const serve = (_request: unknown, reply: FastifyReply): Promise<void> => urls.serve(reply);
  // The hook responds before fastify would parse the body.
  app.all(ROUTE, { config: { isDirect: () => true }, onRequest: serve }, serve);
  app.setNotFoundHandler(({ method }, reply) => {
    const allow = app.supportedMethods.join(', ');
    const error = new ApiError(
      'METHOD_NOT_ALLOWED',
      `function URLs do not support ${method}; use one of ${allow}`,
    );
    return reply.code(error.statusCode).header('allow', allow).send(error.toJSON());
  });
  return app;
}

class FunctionUrls {
  readonly #domain: string;
  readonly #context: AppContext;
  readonly #bodies = new RawBodies();

  constructor(domain: string, context: AppContext) {
    this.#domain = domain;
    this.#context = context;
  }

  async serve(reply: FastifyReply): Promise<void> {
    const { clock, metrics, options, newKey } = this.#context;
    const { request, raw } = reply;
    const [requestId, startedAtMs] = [newKey(), clock.monotonicMs()];
    const response = await this.#respond(reply, requestId);
    if (response !== 'streamed') {
      const { status, headers, body } = frame(response, request.method);
      reply.hijack();
      raw.writeHead(status, headers.flat());
      raw.end(body);
    }
    if (!request.raw.complete) drainRest(request.raw, clock, options.lingerMs);
    metrics.observeRequest(request.method, ROUTE, raw.statusCode, (clock.monotonicMs() - startedAtMs) / 1000);
  }

  /** Adds the function URL listener's own headers to a response's headers. */
  #decorate(
    { request }: FastifyReply,
    requestId: string,
    cors: Cors | undefined,
    headers: readonly Header[],
  ): Header[] {
    const all = cors === undefined ? [...headers] : withCors(headers, cors, request.method, request.headers);
    all.push(['x-amzn-requestid', requestId]);
    if (this.#context.mustClose(request.raw)) all.push(['connection', 'close']);
    return all;
  }

  /**
   * Produces the response to a request, and never rejects. Errors also get CORS headers, so that a page can read them.
   */
  async #respond(reply: FastifyReply, requestId: string): Promise<HttpResponse | 'streamed'> {
    const { request } = reply;
    let cors: Cors | undefined;
    let response: HttpResponse | 'streamed' | null = null;
    try {
      // If the function version is deleted while the call is queued, authorize the call again, because the replacement
      // version has its own access setting.
      for (let isRepeated = false; response === null; isRepeated = true) {
        const destination = await findDestination(this.#context.backend, this.#domain, request);
        cors = destination.cors;
        await this.#admit(reply, destination);
        response =
          destination.type === 'endpoint'
            ? await this.#call(reply, destination, requestId, isRepeated)
            : PREFLIGHT;
      }
    } catch (error) {
      const known = toApiError(error);
      if (known === null)
        this.#context.logger.error({ err: error, requestId }, 'function URL request failed');
      const shown = known ?? new ApiError('INTERNAL', 'this node failed to respond; its log has the cause');
      response = errorResponse(shown.statusCode, shown.code, shown.message, shown.headers);
    }
    if (response === 'streamed') return response;
    return { ...response, headers: this.#decorate(reply, requestId, cors, response.headers) };
  }

  /** Calls the function. Returns null if the version was deleted before the call started. */
  async #call(
    reply: FastifyReply,
    endpoint: Endpoint,
    requestId: string,
    isRepeated: boolean,
  ): Promise<HttpResponse | 'streamed' | null> {
    const { backend, clock, mustClose } = this.#context;
    const { request } = reply;
    const { task } = endpoint;
    if (task === null) {
      const message =
        'the function or alias of this route was deleted or has no handler; deploy it, or change the route';
      return errorResponse(502, 'NO_FUNCTION', message);
    }
    admitCall(reply, task, this.#context);
    if (!isRepeated) traceRequest(request, reply, this.#context);
    const head = isServer(task) ? requestHeadOf(request, requestId) : null;
    const event = head === null ? await this.#eventOf(reply, endpoint, requestId) : NO_EVENT;
    const isSigned = request.principal !== null && request.headers.authorization?.startsWith(ALGORITHM);
    // The listener withholds 100 Continue if the body exceeds the API's size limits. Send it now, because those limits
    // do not apply to a function that is a web server.
    if (head?.input === 'body' && request.headers.expect && mustClose(request.raw)) reply.raw.writeContinue();
    const stream = new ClientStream(reply, {
      request: head,
      body: head !== null && isSigned ? await this.#bodies.read(reply) : undefined,
      decorate: (headers) => this.#decorate(reply, requestId, endpoint.cors, headers),
      clock,
    });
    const call = { requestId, event, stream, ...traceOf(request) };
    const answer = await backend.invoker.invoke(task, call, () => reply.raw.destroyed);
    if (stream.beganAtMs !== undefined) {
      stream.close();
      return 'streamed';
    }
    if (stream.problem !== null) return invalidResponse(stream.problem);
    if (!answer.ok && answer.error.code === 'NOT_FOUND') return null;
    const result = unwrap(answer);
    const response = responseTo(result, endpoint, requestId);
    return { ...response, headers: [...response.headers, ...Object.entries(cacheHeader(result))] };
  }

  async #eventOf(reply: FastifyReply, endpoint: Endpoint, requestId: string): Promise<Buffer> {
    const body = await this.#bodies.read(reply);
    const nowMs = this.#context.clock.nowMs();
    const event = encodeEvent(describeRequest(reply.request), { ...endpoint, requestId, nowMs, body });
    if (event.length > MAX_EVENT_BYTES) throw eventTooLarge();
    return event;
  }

  /** Authenticates the caller and applies the rate limit. Browsers send no credentials with a preflight request. */
  async #admit(reply: FastifyReply, destination: Destination): Promise<void> {
    const { request } = reply;
    let counted: Promise<void> | undefined;
    const countAnonymous = (): Promise<void> =>
      (counted ??= this.#context.rates.countUnauthenticated(request));
    const refuse = async (error: unknown): Promise<never> => {
      await countAnonymous();
      throw error;
    };
    if (destination.type === 'unknown') return refuse(destination.error);
    const isPublic = destination.type === 'preflight' || destination.access === 'public';
    request.principal = isPublic
      ? null
      : await this.#authorize(reply, destination.tenant, countAnonymous).catch(refuse);
    await (isPublic
      ? this.#context.rates.countPublicCall(request)
      : this.#context.rates.countAuthenticated(request));
  }

  async #authorize(reply: FastifyReply, tenant: string, mayWait: () => Promise<void>): Promise<Principal> {
    const { authorization } = reply.request.headers;
    if (authorization === undefined)
      throw new ApiError(
        'UNAUTHORIZED',
        'this URL needs authentication; send a bearer token or a SigV4 signature',
        {
          'www-authenticate': 'Bearer realm="fsched"',
        },
      );
    const principal = authorization.startsWith(ALGORITHM)
      ? await identifySigner(reply.request, this.#context, () => this.#bodies.read(reply), mayWait)
      : await authenticateBearer(authorization, this.#context.backend, mayWait);
    checkScope(principal, 'submit');
    if (principal.tenant === null || isWithin(tenant, principal.tenant)) return principal;
    throw new ApiError('FORBIDDEN', `the token belongs to tenant ${principal.tenant}; use one of ${tenant}`);
  }
}

function responseTo(result: ExecutedCall, { payload, match }: Endpoint, requestId: string): HttpResponse {
  if (result.type === 'error') {
    // Callers may be anonymous, so the response does not reveal the function's exception.
    const message = `the function failed (${result.failure}); look for request ${requestId} in its logs`;
    return errorResponse(502, 'FUNCTION_FAILED', message);
  }
  const response = decodeHttpResponse(result.value, payload, match !== null);
  return response.ok ? response.value : invalidResponse(response.error);
}

const invalidResponse = (problem: string): HttpResponse =>
  errorResponse(502, 'INVALID_RESPONSE', `the function returned an invalid response: ${problem}`);

const errorResponse = (
  status: number,
  code: string,
  message: string,
  headers: ApiError['headers'] = {},
): HttpResponse => ({
  status,
  headers: Object.entries({ ...headers, 'content-type': 'application/json' }),
  body: Buffer.from(JSON.stringify({ message, code })),
});
