/**
 * Lambda's API on the REST listener: authentication for all operations, Invoke and InvokeWithResponseStream.
 * https://docs.aws.amazon.com/lambda/latest/api/API_Invoke.html
 */

import { hash } from 'node:crypto';
import { Readable } from 'node:stream';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { MAX_PARAMETERS_BYTES } from '../../../protocols/schema/fields.ts';
import type { ExecutedCall } from '../../../protocols/schema/invocation.ts';
import { isUnpublished } from '../../../protocols/schema/lambda.ts';
import { type Answer, succeed } from '../../../protocols/schema/outcome.ts';
import { printable } from '../../../protocols/schema/text.ts';
import { invokeByName } from '../../invoke/invoke-by-name.ts';
import type { ResolvedTask } from '../../invoke/types.ts';
import type { Logger } from '../../lib/ports.ts';
import { admitCall, holderOf } from '../connection-shares.ts';
import { ApiError, noMaster, unwrap } from '../errors.ts';
import type { Forwarder } from '../forward.ts';
import { includes, type Principal } from '../principal.ts';
import { traceOf } from '../request-trace.ts';
import { type App, idempotencyKey, type RouteContext } from '../routes/context.ts';
import { tenantAccessOf } from '../tenancy.ts';
import { identifySigner } from './authenticate.ts';
import { callerIdentityRoute } from './caller-identity.ts';
import { LambdaError, STS_PATH } from './errors.ts';
import { type InvokeRequest, parseInvoke } from './invoke-request.ts';
import { type InvokeResult, presentResult } from './invoke-result.ts';
import { queryWith } from './management/operation.ts';
import { managementRoutes } from './management/routes.ts';
import { type BodyLimit, EVENT_LIMIT, RawBodies } from './raw-body.ts';
import { CollectedStream, EventStream } from './response-streams.ts';
import { RetryGuard } from './retry-guard.ts';

declare module 'fastify' {
  interface FastifyContextConfig {
    /**
     * Marks a route that AWS clients call, and limits its body. The body is read before authentication, because the
     * signature covers the body.
     */
    readonly signedBody?: BodyLimit;
  }
}

const INVOKE = '/2015-03-31/functions/:name/invocations';
const INVOKE_WITH_STREAM = '/2021-11-15/functions/:name/response-streaming-invocations';
/** Lambda retries a failed asynchronous call twice, after one minute and after two more. */
const EVENT_RETRY = { times: 2, backoffMs: 60_000, exits: null, timeouts: true };
const UNKNOWN_OUTCOME: ExecutedCall = {
  type: 'error',
  failure: 'crash',
  error: {
    type: 'Error',
    message: "the node failed during the call, which may have run; see the node's log",
    stack: '',
  },
  durationMs: 0,
};

interface LambdaContext extends RouteContext {
  readonly logger: Logger;
  readonly forwarder: Forwarder;
  readonly newKey: () => string;
}

/** The path of every Lambda operation starts with the date of its API version. */
export const isLambdaRequest = (request: FastifyRequest): boolean => /^\/\d{4}-\d\d-\d\d\//.test(request.url);

export class LambdaApi {
  readonly #context: LambdaContext;
  readonly #bodies = new RawBodies();
  readonly #retries = new RetryGuard<InvokeResult>();
  readonly #streamRetries = new RetryGuard<ExecutedCall>();

  constructor(context: LambdaContext) {
    this.#context = context;
  }

  /** Replaces bearer authentication for Lambda requests. @throws ApiError */
  async identify(reply: FastifyReply, mayWait: () => Promise<void>): Promise<Principal> {
    const { request } = reply;
    reply.header('x-amzn-requestid', this.#context.newKey());
    const { signedBody, scope } = request.routeOptions.config;
    if (signedBody === undefined)
      throw new LambdaError(
        'BAD_REQUEST',
        'UnknownOperationException',
        `fsched does not support the Lambda operation ${request.method} ${printable(request.url.replace(/\?.*/s, '')).slice(0, 200)}; docs/lambda-api.md lists those that it has`,
      );
    const read = (): Promise<Buffer> => this.#bodies.read(reply, signedBody);
    const principal = await identifySigner(
      request,
      this.#context,
      read,
      mayWait,
      request.url === STS_PATH ? 'sts' : 'lambda',
    );
    if (scope === 'operate' && !includes(principal.scope, scope))
      throw new ApiError(
        'FORBIDDEN',
        'this access key cannot manage functions; create one with "fsched token create --aws --scope operate"',
      );
    return principal;
  }

  register(app: App): void {
    app.register(async (scope) => {
      // Authentication has already read the body.
      scope.removeAllContentTypeParsers();
      scope.addContentTypeParser('*', (_request, _payload, done) => done(null));
      managementRoutes(scope as App, this.#context, this.#bodies);
      callerIdentityRoute(scope as App, this.#bodies);
      scope.route<{ Params: { name: string }; Querystring: { Qualifier?: string | string[] } }>({
        method: 'POST',
        url: INVOKE,
        config: {
          local: true,
          repeatable: true,
          scope: 'submit',
          signedBody: EVENT_LIMIT,
          isDirect: ({ headers }) => headers['x-amz-invocation-type'] !== 'Event',
        },
        schema: { hide: true, querystring: queryWith('Qualifier') },
        handler: async ({ params, query, headers }, reply) => {
          const body = await this.#bodies.read(reply);
          const asked = parseInvoke(params.name, query.Qualifier?.toString(), headers, body);
          return asked.type === 'Event' ? this.#submit(asked, reply) : this.#call(asked, reply);
        },
      });
      scope.route<{ Params: { name: string }; Querystring: { Qualifier?: string | string[] } }>({
        method: 'POST',
        url: INVOKE_WITH_STREAM,
        config: { local: true, scope: 'submit', signedBody: EVENT_LIMIT, isDirect: () => true },
        schema: { hide: true, querystring: queryWith('Qualifier') },
        handler: async ({ params, query, headers }, reply) => {
          const body = await this.#bodies.read(reply);
          return this.#stream(parseInvoke(params.name, query.Qualifier?.toString(), headers, body), reply);
        },
      });
    });
  }

  async #call(
    { reference, type, event, wantsLogTail }: InvokeRequest,
    reply: FastifyReply,
  ): Promise<FastifyReply> {
    const { backend, logger, newKey, shares } = this.#context;
    const { request } = reply;
    const target = { name: reference, tenant: tenantAccessOf(request).own };
    const resolved = unwrap(await backend.invoker.resolve(target.name, target.tenant));
    refuseUnpublished(resolved);
    if (type === 'DryRun') return reply.code(204).send();
    const key = retryKey(request);
    if (!this.#retries.knows(key)) admitCall(reply, resolved, this.#context);
    // Refuse with CONFLICT, because a 429 would tell the SDK that the call has not started.
    else if (shares.hold(reply, holderOf(resolved)) !== null)
      throw new ApiError(
        'CONFLICT',
        "this is a retry of a call that may have started, and its function has too many requests in progress to wait for it; set the client's read timeout above the function's time limit",
      );
    const stream = new CollectedStream();
    const call = { requestId: newKey(), event, wantsLogTail, stream, ...traceOf(request) };
    const start = async (isAbandoned: () => boolean): Promise<Answer<InvokeResult>> => {
      const answer = await invokeByName(backend.invoker, target, call, isAbandoned).catch(
        (error: unknown) => {
          // Respond that the call's outcome is unknown instead of sending a 500, because an SDK would repeat the call
          // after a 500.
          logger.error({ err: error, requestId: call.requestId }, 'invocation failed');
          return succeed({ task: resolved, result: UNKNOWN_OUTCOME });
        },
      );
      if (!answer.ok) return answer;
      const { task, result } = answer.value;
      return succeed(presentResult(stream.resultOf(result), { ...call, version: executedVersion(task) }));
    };
    const { headers, payload } = unwrap(await this.#retries.once(key, () => reply.raw.destroyed, start));
    return reply.headers(headers).send(payload);
  }

  async #stream(
    { reference, type, event, wantsLogTail }: InvokeRequest,
    reply: FastifyReply,
  ): Promise<FastifyReply> {
    const { backend, clock, newKey } = this.#context;
    const { request } = reply;
    if (type === 'Event')
      throw new ApiError('BAD_REQUEST', 'InvocationType must be one of RequestResponse, DryRun');
    const { encodeEvent: encode } = await import('./event-encoding.ts');
    const key = retryKey(request);
    const requestId = newKey();
    // If the function version is deleted while the call is queued, the call has not started, so look up the function
    // again and retry.
    for (;;) {
      const task = unwrap(await backend.invoker.resolve(reference, tenantAccessOf(request).own));
      refuseUnpublished(task);
      if (type === 'DryRun') return reply.code(204).send();
      if (this.#streamRetries.knows(key))
        throw new ApiError(
          'CONFLICT',
          "this is a retry of a call that may have started, and a stream cannot be repeated; set the client's read timeout above the function's time limit",
        );
      admitCall(reply, task, this.#context);
      const facts = { requestId, wantsLogTail, version: executedVersion(task) };
      const stream = new EventStream(reply, { encode, facts, clock });
      const call = { requestId, event, wantsLogTail, stream, ...traceOf(request) };
      const answer = await this.#streamRetries.once(
        key,
        () => reply.raw.destroyed,
        (isAbandoned) => backend.invoker.invoke(task, call, isAbandoned),
      );
      if (!answer.ok && answer.error.code === 'NOT_FOUND') continue;
      stream.complete(unwrap(answer));
      return reply;
    }
  }

  async #submit({ reference, event }: InvokeRequest, reply: FastifyReply): Promise<FastifyReply> {
    const { backend, nextMaster, forwarder, senderOf } = this.#context;
    const { request } = reply;
    if (event.length > MAX_PARAMETERS_BYTES)
      throw new ApiError(
        'TOO_LARGE',
        `the payload has ${event.length} bytes, over the limit of ${MAX_PARAMETERS_BYTES} for the invocation type Event; use RequestResponse`,
      );
    if ((await nextMaster.known(reply)).kind !== 'self') {
      if (senderOf(request) !== null) throw noMaster('this node is no longer the master; try again');
      const isAnswered = (await forwarder.forward(request, reply, Readable.from([event]))) === undefined;
      if (isAnswered) return reply;
    }
    const named = backend.functionNamed({ name: reference, tenant: tenantAccessOf(request).own });
    if (named.ok) refuseUnpublished(named.value.task, /@(\d+)$/.exec(reference)?.[1]);
    const run = unwrap(
      await backend.submit({
        tenant: tenantAccessOf(request).own,
        functionName: reference,
        requiresHandler: true,
        parameters: event.toString(),
        secrets: [],
        maxSlowdown: null,
        retry: EVENT_RETRY,
        idempotencyKey: retryKey(request) ?? idempotencyKey(request),
        ...traceOf(request),
      }),
    );
    return reply.code(202).header('x-amzn-requestid', run.spec.id).send();
  }
}

/**
 * Rejects a call that uses a version number to address the unpublished $LATEST version. fsched numbers every version
 * at once, but Lambda's clients must not see the number until the version is published.
 */
function refuseUnpublished(task: ResolvedTask, qualifier = task.selection?.qualifier): void {
  if (isUnpublished(task) && qualifier === String(task.version))
    throw new ApiError(
      'NOT_FOUND',
      `${task.name} has no published version ${qualifier}; publish it, or use $LATEST`,
    );
}

/**
 * Returns the version to report for a call: $LATEST or a number. Versions that were deployed through fsched's own API
 * are always reported by number.
 */
const executedVersion = (task: ResolvedTask): string =>
  isUnpublished(task) || (task.lambda?.state && !task.selection) ? '$LATEST' : String(task.version);

/** Returns a key that is the same for all attempts of one SDK call, or null if the client sends no invocation id. */
function retryKey({ headers, principal, url }: FastifyRequest): string | null {
  const id = headers['amz-sdk-invocation-id'];
  return id === undefined ? null : hash('sha256', `${principal?.tokenId} ${url} ${id}`, 'base64url');
}
