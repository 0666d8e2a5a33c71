/** The entry for function URLs and routes. It has no API routes, and gives local callers no special trust. */

import type { Header } from '../../../../protocols/schema/call-stream.ts';
import { isServer } from '../../../../protocols/schema/function.ts';
import { hostNameOf, type PayloadFormat } from '../../../../protocols/schema/function-url.ts';
import {
  describeFailure,
  type ExecutedCall,
  MAX_EVENT_BYTES,
} from '../../../../protocols/schema/invocation.ts';
import { isWithin } from '../../../../protocols/schema/tenant.ts';
import { asBuffer } from '../../../base/lib/bytes.ts';
import { runJob } from '../../../base/os/payload-thread.ts';
import { authenticateBearer } from '../../http/auth.ts';
import { checkListed } from '../../http/callees.ts';
import { ApiError, eventTooLarge, failureToError, unwrap } from '../../http/errors.ts';
import type { Exchange } from '../../http/exchange.ts';
import { identifySigner } from '../../http/lambda/authenticate.ts';
import { ALGORITHM } from '../../http/lambda/sigv4.ts';
import type { Principal } from '../../http/principal.ts';
import type { Refusal, ResolvedTask } from '../../routing/types.ts';
import type { Grant } from '../authorizers/grant.ts';
import { cacheHeader } from '../cache-header.ts';
import type { Control } from '../control.ts';
import { payerOf } from '../control.ts';
import { watchAccess } from '../revocation.ts';
import type { CallInput, Entry, OpenEntry } from '../serve.ts';
import { ClientStream, type ClientStreamOptions } from './client-stream.ts';
import { withCookieDomains } from './cookies.ts';
import { withCors } from './cors.ts';
import {
  calleeOf,
  type Destination,
  destinationOf,
  type Endpoint,
  type RouteEndpoint,
} from './destination.ts';
import { encodeEvent } from './event.ts';
import { isRoot, reachesEventPath } from './event-path.ts';
import { hasEncodedDelimiter } from './path-readings.ts';
import { describeRequest, isOwnCredential, requestHeadOf } from './request.ts';
import { decodeHttpResponse, errorResponse, frame, type HttpResponse } from './response.ts';
import { siteKeyOf } from './site-cache.ts';

/** The methods of handlers. A web server gets every method that the parser knows. */
const METHODS = ['GET', 'HEAD', 'TRACE', 'DELETE', 'OPTIONS', 'PATCH', 'PUT', 'POST', 'QUERY'];
/** A placeholder event for functions that are web servers, which receive the HTTP request instead of an event. */
const NO_EVENT = Buffer.from('{}');
const PREFLIGHT: HttpResponse = { status: 204, headers: [], body: Buffer.alloc(0) };

export const urlEntry: OpenEntry = (exchange, control, requestId) =>
  new UrlEntry(exchange, control, requestId);

class UrlEntry implements Entry {
  readonly route = '/function-url';
  refusal: Refusal | undefined;
  #isAdmitted = false;
  readonly #exchange: Exchange;
  readonly #control: Control;
  readonly #requestId: string;
  #destination: Destination | undefined;
  #principal: Principal | null = null;
  #grant: Grant | null = null;
  #stream: ClientStream | undefined;
  /** Why a call that succeeded has a 5xx status, if it has one. */
  #fault = 'the handler returned this status';

  constructor(exchange: Exchange, control: Control, requestId: string) {
    this.#exchange = exchange;
    this.#control = control;
    this.#requestId = requestId;
  }

  get routePath(): string | undefined {
    return this.#destination?.type === 'route' ? this.#destination.match.route.path : undefined;
  }

  get endlessSinceMs(): number | undefined {
    return this.#stream?.isEndless ? this.#stream.beganAtMs : undefined;
  }

  /** Browsers send no credentials with a preflight request. */
  async authenticate(countAnonymous: () => Promise<void>): Promise<Principal | null> {
    const { head } = this.#exchange;

    const host = unwrap(await this.#control.lookUp('host', hostNameOf(head.headers.host ?? '')));
    const found = destinationOf(host, head);
    const isParsedTwice =
      found.type === 'route' && hasEncodedDelimiter(head.url) && (await this.#getsDecodedPath(found));
    const destination = isParsedTwice ? destinationOf(host, head, true) : found;
    this.#destination = destination;
    this.#grant = null;
    this.#isAdmitted = false;
    if (destination.type === 'refused') throw failureToError(destination.failure);
    if (destination.type === 'preflight' || destination.access === 'public') return null;
    // Checking a signature or a JSON Web Token is costly enough to wait for the tenant's turn.
    if (destination.type === 'route' || head.headers.authorization?.startsWith(ALGORITHM))
      await this.#control.charge(
        this.#exchange,
        destination.type === 'function' && destination.task
          ? payerOf(destination.task)
          : { tenant: destination.tenant, hasTarget: false },
      );
    const isGuarded = destination.type === 'route' && destination.match.route.authorizer !== undefined;
    if (isGuarded && !isOwnCredential(head.headers.authorization ?? '')) {
      this.#grant = await this.#authorize(destination, countAnonymous);
      return null;
    }
    const principal = await this.#identify(countAnonymous);
    const { tenant } = destination;
    if (principal.tenant === null || isWithin(tenant, principal.tenant)) return principal;
    throw new ApiError(
      'FORBIDDEN',
      `the token belongs to tenant ${principal.tenant}; use one of this URL's tenant`,
    );
  }

  async select(principal: Principal | null): Promise<ResolvedTask | null> {
    this.#principal = principal;
    this.#isAdmitted = true;
    if (this.#destination?.type === 'preflight') return this.#send(PREFLIGHT);
    const endpoint = this.#endpoint;
    const task = endpoint.type === 'function' ? endpoint.task : await this.#functionOf(endpoint);
    if (task !== null) {
      const name = task.selection ? `${task.name}@${task.selection.qualifier}` : task.name;
      checkListed(principal, { tenant: endpoint.tenant, name });
      return task;
    }
    const message =
      'the function or alias of this route was deleted or has no handler; deploy it, or change the route';
    return this.#send(errorResponse(502, 'NO_FUNCTION', message));
  }

  prepare(task: ResolvedTask): Promise<CallInput> | null {
    const key = siteKeyOf(task, this.#exchange.head, this.#target);
    if (key === null) return this.#inputOf(task);
    const { sites } = this.#control;
    const known = sites.get(task, key);
    return known
      ? this.#send(known)
      : this.#inputOf(task, (...response) => sites.copy(task, key, ...response));
  }

  async #inputOf(task: ResolvedTask, copy?: ClientStreamOptions['copy']): Promise<CallInput> {
    const exchange = this.#exchange;
    const requestId = this.#requestId;
    const { clock } = this.#control;
    const admission = { principal: this.#principal, requestId, grant: this.#grant };
    const request = isServer(task) ? requestHeadOf(exchange, admission, this.#target) : null;
    const eventPath = task.deployment?.handler?.eventPath ?? '/';
    if (request !== null && reachesEventPath(request.method, request.target, eventPath))
      await this.#admitToEventPath(task, eventPath);
    if (request === null && !METHODS.includes(exchange.head.method)) {
      const allow = METHODS.join(', ');
      const message = `the URL of a handler does not support ${exchange.head.method}; use one of ${allow}`;
      throw new ApiError('METHOD_NOT_ALLOWED', message, { allow });
    }
    const event = request === null ? await this.#eventOf(task) : NO_EVENT;
    const decorate = (headers: readonly Header[]): Header[] => this.#decorate(headers);
    const onUnbounded = request === null ? undefined : () => this.#watchAccess();
    this.#stream = new ClientStream(exchange, { request, decorate, copy, onUnbounded, clock });
    return { event, stream: this.#stream };
  }

  /** A token may send events anyway, and a route that names the path publishes it on purpose. */
  async #admitToEventPath({ name }: ResolvedTask, eventPath: string): Promise<void> {
    const endpoint = this.#endpoint;
    if (this.#principal !== null || (endpoint.type === 'route' && endpoint.match.route.path === eventPath))
      return;
    if (isRoot(eventPath) && !unwrap(await this.#control.lookUp('hasEventSender', name, endpoint.tenant)))
      return;
    throw new ApiError(
      'FORBIDDEN',
      "this path receives the function's events, which a visitor may not send; to serve visitors here, give the function another --event-path",
    );
  }

  #watchAccess(): void {
    const admission = { endpoint: this.#endpoint, hasToken: this.#principal !== null };
    watchAccess(this.#exchange, admission, this.#control);
  }

  async respond(task: ResolvedTask, result: ExecutedCall): Promise<void> {
    const stream = this.#stream as ClientStream;
    if (stream.beganAtMs !== undefined) stream.close();
    else if (stream.problem !== null) this.#send(this.#invalidResponse(stream.problem));
    else {
      const response = await this.#responseTo(task, result);
      this.#send({ ...response, headers: [...response.headers, ...Object.entries(cacheHeader(result))] });
    }
    if (result.type === 'value' && (this.#exchange.status ?? 0) < 400) return;
    const { method, url } = this.#exchange.head;
    const isPlain = url === '/' && (method === 'GET' || method === 'HEAD');
    this.refusal = {
      tenant: this.#endpoint.tenant,
      reference: task.id,
      cause: this.#fault,
      outcome: result.type,
      isDoubtful: !isPlain && this.#principal === null && this.#grant === null,
      // The client of an event stream connects again after the time limit.
      isVoid: result.type === 'error' && result.failure === 'timeout' && stream.isEndless,
    };
  }

  /** Errors also get CORS headers, so that a page can read them. */
  refuse({ statusCode, code, message, headers, cause }: ApiError): void {
    const callee = this.#isAdmitted ? undefined : this.#destination && calleeOf(this.#destination);
    this.refusal = callee && { ...callee, cause: typeof cause === 'string' ? cause : message };
    this.#send(errorResponse(statusCode, code, message, headers));
  }

  /** Precondition: the request was admitted, and is no preflight request. */
  get #endpoint(): Endpoint {
    return this.#destination as Endpoint;
  }

  /** Undefined unless the request was routed. */
  get #target(): string | undefined {
    const endpoint = this.#endpoint;
    return endpoint.type === 'route' ? endpoint.target : undefined;
  }

  #identify(countAnonymous: () => Promise<void>): Promise<Principal> {
    const { authorization } = this.#exchange.head.headers;
    if (authorization === undefined) {
      const message = 'this URL needs authentication; send a bearer token or a SigV4 signature';
      throw new ApiError('UNAUTHORIZED', message, { 'www-authenticate': 'Bearer realm="fsched"' });
    }
    return authorization.startsWith(ALGORITHM)
      ? identifySigner(this.#exchange, this.#control, countAnonymous)
      : authenticateBearer(authorization, this.#control.authenticator, countAnonymous);
  }

  #authorize(endpoint: RouteEndpoint, countAnonymous: () => Promise<void>): Promise<Grant> {
    const { match, target } = endpoint;
    const exchange = this.#exchange;
    const control = this.#control;
    const authorizer = match.set.authorizers?.find(({ name }) => name === match.route.authorizer);
    if (authorizer === undefined) throw new Error('a stored route names an authorizer that its set lacks');
    const http = describeRequest(exchange, null, target);
    return control.authorizers.admit(
      { ...endpoint, authorizer, http, requestId: this.#requestId },
      {
        lookUp: (name, ...query) => control.lookUp(name, ...query),
        invoke: (task, call) => control.invoke(task, call, exchange),
        countAnonymous,
        clock: control.clock,
        random: control.random,
      },
    );
  }

  async #functionOf({ match, tenant }: Extract<Endpoint, { type: 'route' }>): Promise<ResolvedTask | null> {
    const found = await this.#control.lookUp('function', match.route.functionName, tenant);
    return found.ok || found.error.code === 'UNAVAILABLE' ? unwrap(found) : null;
  }

  async #getsDecodedPath(endpoint: RouteEndpoint): Promise<boolean> {
    if (endpoint.match.route.payload === '1.0') return false;
    const task = await this.#functionOf(endpoint);
    return task === null || !(task.selection?.versions ?? [task]).every(isServer);
  }

  #payloadOf({ settings }: ResolvedTask): PayloadFormat {
    const endpoint = this.#endpoint;
    return endpoint.type === 'route' ? endpoint.match.route.payload : (settings?.urlPayload ?? '2.0');
  }

  async #eventOf(task: ResolvedTask): Promise<Uint8Array> {
    const endpoint = this.#endpoint;
    const request = describeRequest(this.#exchange, this.#principal, this.#target);
    const facts = {
      urlId: endpoint.urlId,
      domain: endpoint.domain?.name,
      match: endpoint.type === 'route' ? endpoint.match : null,
      payload: this.#payloadOf(task),
      requestId: this.#requestId,
      grant: this.#grant,
      body: await this.#exchange.readBody(),
      nowMs: this.#control.clock.nowMs(),
    };
    const event = await encodeEvent(request, facts, { tenant: endpoint.tenant, pace: this.#exchange.pace });
    if (event.length > MAX_EVENT_BYTES) throw eventTooLarge();
    return event;
  }

  async #responseTo(task: ResolvedTask, result: ExecutedCall): Promise<HttpResponse> {
    if (result.type === 'error') {
      // Callers may be anonymous, so the response does not reveal the function's exception.
      const message = `the function ${describeFailure(result, this.#requestId)}`;
      return errorResponse(502, 'FUNCTION_FAILED', message);
    }
    const { tenant, type } = this.#endpoint;
    const value = asBuffer(result.value);
    const owner = { tenant, pace: this.#exchange.pace };
    const response = await runJob(owner, decodeHttpResponse, value, this.#payloadOf(task), type === 'route');
    return response.ok ? response.value : this.#invalidResponse(response.error);
  }

  #invalidResponse(problem: string): HttpResponse {
    this.#fault = `the function returned an invalid response: ${problem}`;
    return errorResponse(502, 'INVALID_RESPONSE', this.#fault);
  }

  /** Limits the cookies of a response, and adds the listener's own headers. Every response passes through here. */
  #decorate(headers: readonly Header[]): Header[] {
    const destination = this.#destination;
    const { head } = this.#exchange;
    const domain = destination && 'domain' in destination ? destination.domain : undefined;
    const own = withCookieDomains(headers, domain?.cookieDomains ?? []);
    const all =
      destination?.cors === undefined ? own : withCors(own, destination.cors, head.method, head.headers);
    all.push(['x-amzn-requestid', this.#requestId]);
    return all;
  }

  #send(response: HttpResponse): null {
    const decorated = { ...response, headers: this.#decorate(response.headers) };
    const { status, headers, body } = frame(decorated, this.#exchange.head.method);
    this.#exchange.send(status, headers, body);
    return null;
  }
}
