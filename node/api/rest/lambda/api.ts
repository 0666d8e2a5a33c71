/**
 * Lambda's API on the REST listener: authentication, and Invoke with the type Event. Synchronous calls take the call
 * path (node/calls/entries/lambda/).
 */

import { Readable } from 'node:stream';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { MAX_RUN_EVENT_BYTES } from '../../../../protocols/schema/async-event.ts';
import { printable } from '../../../../protocols/schema/text.ts';
import { tokenRecipe } from '../../../base/lib/token-advice.ts';
import { unaccounted } from '../../../base/lib/turns.ts';
import { LAMBDA_INVOKE, LAMBDA_STREAM } from '../../../calls/entries/lambda/entry.ts';
import {
  type InvokeRequest,
  parseInvoke,
  refuseUnpublished,
  retryKeyOf,
} from '../../../calls/entries/lambda/invoke-request.ts';
import { ownKeyOf } from '../../../calls/http/callees.ts';
import { ApiError, noMaster, unwrap } from '../../../calls/http/errors.ts';
import type { HttpHead } from '../../../calls/http/exchange.ts';
import { identifySigner } from '../../../calls/http/lambda/authenticate.ts';
import { LambdaError, STS_PATH } from '../../../calls/http/lambda/errors.ts';
import { includes, type Principal } from '../../../calls/http/principal.ts';
import { traceOf } from '../../../calls/http/request-trace.ts';
import type { SubmitRequest } from '../../../master/requests.ts';
import { findFunction } from '../../service/task-views.ts';
import { idempotencyKey } from '../request-state.ts';
import { admittedCallee } from '../routes/caller.ts';
import type { App, RouteContext } from '../routes/context.ts';
import { callerIdentityRoute } from './caller-identity.ts';
import { queryWith } from './management/operation.ts';
import { managementRoutes } from './management/routes.ts';
import { type BodyLimit, EVENT_LIMIT } from './raw-body.ts';

declare module 'fastify' {
  interface FastifyContextConfig {
    /**
     * Marks a route that AWS clients call, and limits its body. The body is read before authentication, because the
     * signature covers the body.
     */
    readonly signedBody?: BodyLimit;
  }
}

/** The path of every Lambda operation starts with the date of its API version. */
export const isLambdaRequest = (request: FastifyRequest): boolean => /^\/\d{4}-\d\d-\d\d\//.test(request.url);

/** Replaces bearer authentication for Lambda requests. @throws ApiError */
export async function identifyLambdaCaller(
  context: RouteContext,
  reply: FastifyReply,
  mayWait: () => Promise<void>,
): Promise<Principal> {
  const { request } = reply;
  reply.header('x-amzn-requestid', context.newKey());
  const { signedBody, scope } = request.routeOptions.config;
  if (signedBody === undefined)
    throw new LambdaError(
      'BAD_REQUEST',
      'UnknownOperationException',
      `fsched does not support the Lambda operation ${request.method} ${printable(request.url.replace(/\?.*/s, '')).slice(0, 200)}; docs/reference/lambda-api.md lists those that it has`,
    );
  const { method, originalUrl: url, raw } = request;
  const head: HttpHead = {
    method,
    url,
    httpVersion: raw.httpVersion,
    headers: raw.headers,
    rawHeaders: raw.rawHeaders,
  };
  const readBody = (signer: Principal): Promise<Buffer> => context.bodies.read(reply, signer, signedBody);
  const signed = { head, client: context.clientOf(request), pace: unaccounted(context.clock), readBody };
  const service = request.url === STS_PATH ? 'sts' : 'lambda';
  const principal = await identifySigner(signed, context, mayWait, service);
  if (scope === 'operate' && !includes(principal.scope, scope))
    throw new ApiError(
      'FORBIDDEN',
      `this access key cannot manage functions; create one with "${tokenRecipe(['--aws', '--scope', 'operate'], principal.tenant)}"`,
    );
  return principal;
}

export function lambdaRoutes(app: App, context: RouteContext): void {
  app.register(async (scope) => {
    // Authentication has already read the body.
    scope.removeAllContentTypeParsers();
    scope.addContentTypeParser('*', (_request, _payload, done) => done(null));
    managementRoutes(scope as App, context);
    callerIdentityRoute(scope as App, context);
    // Gateways serve all other requests for these routes.
    for (const url of [LAMBDA_INVOKE, LAMBDA_STREAM])
      scope.route<{ Params: { name: string }; Querystring: { Qualifier?: string | string[] } }>({
        method: 'POST',
        url,
        config: { local: true, repeatable: true, scope: 'invoke', signedBody: EVENT_LIMIT },
        schema: { hide: true, querystring: queryWith('Qualifier') },
        handler: async ({ params, query, headers, principal }, reply) => {
          const body = await context.bodies.read(reply, principal);
          const asked = await parseInvoke(
            params.name,
            query.Qualifier?.toString(),
            { headers, principal },
            body,
          );
          return submitEvent(context, asked, reply);
        },
      });
  });
}

async function submitEvent(
  context: RouteContext,
  { reference, event, type }: InvokeRequest,
  reply: FastifyReply,
): Promise<FastifyReply> {
  if (type !== 'Event')
    throw new ApiError('BAD_REQUEST', 'the path of a synchronous call must be in its plain form');
  const { master, stateStore, nextMaster, forwarder, senderOf } = context;
  const { request } = reply;
  if (event.length > MAX_RUN_EVENT_BYTES)
    throw new ApiError(
      'TOO_LARGE',
      `the payload has ${event.length} bytes, over the limit of ${MAX_RUN_EVENT_BYTES} for the invocation type Event; use RequestResponse`,
    );
  if ((await nextMaster.known(reply)).kind !== 'self') {
    if (senderOf(request) !== null) throw noMaster('this node is no longer the master; try again');
    const isAnswered = (await forwarder.forward(request, reply, Readable.from([event]))) === undefined;
    if (isAnswered) return reply;
  }
  const callee = await admittedCallee(request, reference, stateStore);
  const named = findFunction(stateStore, { name: callee.functionName, tenant: callee.tenant });
  if (named.ok) refuseUnpublished(named.value, /@(\d+)$/.exec(reference)?.[1]);
  const asked: SubmitRequest = {
    ...callee,
    requiresHandler: true,
    parameters: event.toString(),
    secrets: [],
    maxSlowdown: null,
    asyncEvent: { defaultRetries: 2 },
    idempotencyKey:
      retryKeyOf(request, request.principal) ?? ownKeyOf(request.principal, idempotencyKey(request)),
    ...traceOf(request),
  };
  const run = unwrap(await master.run(({ runs }) => runs.submit(asked)));
  return reply.code(202).header('x-amzn-requestid', run.spec.id).send();
}
