/** Invokes a handler as a durable run. Gateways serve direct calls (node/calls/entries/invoke/). */

import type { FastifyReply, FastifyRequest } from 'fastify';
import type { Static } from 'typebox';
import { MAX_RUN_EVENT_BYTES } from '../../../../protocols/schema/async-event.ts';
import { MAX_EVENT_BYTES } from '../../../../protocols/schema/invocation.ts';
import { isTerminal } from '../../../../protocols/schema/run.ts';
import { INVOKE_ROUTE, JSON_TYPE, needsRun, type Query } from '../../../calls/entries/invoke/entry.ts';
import { InvokeParams, InvokeQuery } from '../../../calls/entries/invoke/schema.ts';
import { ownKeyOf, seesOutput } from '../../../calls/http/callees.ts';
import { functionSubject } from '../../../calls/http/connection-shares.ts';
import { ApiError, eventTooLarge, unwrap } from '../../../calls/http/errors.ts';
import { preferredWaitMs } from '../../../calls/http/http-headers.ts';
import { traceOf } from '../../../calls/http/request-trace.ts';
import type { SubmitRequest } from '../../../master/requests.ts';
import { clientSignal, idempotencyKey } from '../request-state.ts';
import { Event, InvokeAnswer, InvokeFailure } from '../schemas/deployments.ts';
import { Accepted } from '../schemas/execution.ts';
import { masterErrors, toMs } from '../schemas/fields.ts';
import { presentFailure } from '../schemas/started-run.ts';
import { limitWait, redirectToWait, StillWaiting } from '../wait-limit.ts';
import { admittedCallee } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';
import { accept } from './execution.ts';

type InvokeRequest = FastifyRequest<{
  Params: Static<typeof InvokeParams>;
  Querystring: Static<typeof InvokeQuery>;
}>;

const DURABLE_TOO_LARGE = `the event is larger than the limit of ${MAX_RUN_EVENT_BYTES} bytes for a durable call; send less data, or pass it as an input file of a run`;

export function invokeRoutes(app: App, context: RouteContext): void {
  const route = routeGroup(app, 'execution');
  const waitsFor = (request: FastifyRequest): string => {
    const { name } = request.params as Static<typeof InvokeParams>;
    return functionSubject(name.replace(/@[\w-]+$/, ''));
  };
  // A direct call comes here only if its declared length exceeds the limit of every request.
  const tooLarge = ({ headers, query }: FastifyRequest): ApiError =>
    needsRun(headers, query as Query) ? new ApiError('TOO_LARGE', DURABLE_TOO_LARGE) : eventTooLarge();
  route('POST', INVOKE_ROUTE, {
    operationId: 'invokeFunction',
    summary: 'Invoke a handler',
    description:
      'Calls the handler with the body as its event, and responds with its return value. By default the call goes directly to a resident instance and executes at most once; after 429 or 503 it has not started. The header Fsched-Cache says which cache ways it had, and whether they were enforced. It is a durable run instead, which executes at least once, with `durable=true`, an Idempotency-Key, `max_slowdown`, `time_limit_seconds` or `Prefer: respond-async, wait=SECONDS`. With that preference a slow run returns 202. Use POST /submit for input files, retries and plain programs.',
    config: { repeatable: true, scope: 'invoke', waitsFor, tooLarge },
    options: { bodyLimit: MAX_EVENT_BYTES },
    params: InvokeParams,
    querystring: InvokeQuery,
    body: Event,
    response: {
      200: InvokeAnswer,
      202: Accepted,
      307: StillWaiting,
      422: InvokeFailure,
      ...masterErrors(404, 409),
    },
    handler: (request, reply) => invokeDurably(request, reply, context),
  });
}

async function invokeDurably(
  request: InvokeRequest,
  reply: FastifyReply,
  { master, stateStore, runReader, clock }: RouteContext,
): Promise<unknown> {
  const preferredMs = preferredWaitMs(request);
  const { principal, query } = request;
  const callee = await admittedCallee(request, request.params.name, stateStore);
  if (principal?.scope === 'invoke' && (query.max_slowdown ?? query.time_limit_seconds) !== undefined)
    throw new ApiError(
      'FORBIDDEN',
      'this caller may only invoke the function, and not change its time limit or slowdown',
    );
  const asked: SubmitRequest = {
    ...callee,
    requiresHandler: true,
    parameters: request.bodyText?.trim() ?? null,
    secrets: [],
    maxSlowdown: request.query.max_slowdown ?? null,
    timeLimitMs: toMs(request.query.time_limit_seconds),
    idempotencyKey: ownKeyOf(principal, idempotencyKey(request)),
    ...(preferredMs !== null && { asyncEvent: {} }),
    ...traceOf(request),
  };
  const { id } = unwrap(await master.run(({ runs }) => runs.submit(asked))).spec;
  reply.header('fsched-run-id', id);
  const { run, value } = unwrap(
    await runReader.awaitEnd(id, limitWait(request, preferredMs, clock), clientSignal(reply)),
  );
  if (!isTerminal(run)) return preferredMs === null ? redirectToWait(reply, id) : accept(run, reply);
  if (run.state !== 'succeeded') {
    const { error, exception } = presentFailure(run, seesOutput(principal, callee.tenant));
    const message = error ?? `run ${id} ${run.state}`;
    return reply
      .code(422)
      .send({ code: 'UNPROCESSABLE', message, run_id: id, ...(exception && { exception }) });
  }
  if (value == null)
    throw new ApiError('UNAVAILABLE', `run ${id} succeeded, but no reachable node has its return value`);
  return reply.type(JSON_TYPE).send(value);
}
