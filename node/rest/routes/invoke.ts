/** Invokes a handler: directly on a resident instance, or as a durable run if the request needs one. */
import type { FastifyReply, FastifyRequest } from 'fastify';
import type { Static } from 'typebox';
import { MAX_PARAMETERS_BYTES } from '../../../protocols/schema/fields.ts';
import { MAX_EVENT_BYTES } from '../../../protocols/schema/invocation.ts';
import { isTerminal } from '../../../protocols/schema/run.ts';
import { invokeByName } from '../../invoke/invoke-by-name.ts';
import { INVOKE_ROUTE, JSON_TYPE, presentCall } from '../call-response.ts';
import { admitCall, functionSubject } from '../connection-shares.ts';
import { ApiError, unwrap } from '../errors.ts';
import { eventTooLarge } from '../lambda/raw-body.ts';
import { traceOf } from '../request-trace.ts';
import { Event, InvokeAnswer, InvokeFailure, InvokeParams, InvokeQuery } from '../schemas/deployments.ts';
import { Accepted } from '../schemas/execution.ts';
import { masterErrors, toMs } from '../schemas/fields.ts';
import { qualify, tenantAccessOf } from '../tenancy.ts';
import { limitWait, redirectToWait, StillWaiting } from '../wait-limit.ts';
import { type App, clientSignal, idempotencyKey, preferredWaitMs, type RouteContext } from './context.ts';
import { accept } from './execution.ts';

type InvokeRequest = FastifyRequest<{
  Params: Static<typeof InvokeParams>;
  Querystring: Static<typeof InvokeQuery>;
}>;

const EMPTY_EVENT = Buffer.from('{}');
const DURABLE_TOO_LARGE = `the event is larger than the limit of ${MAX_PARAMETERS_BYTES} bytes for a durable call; send less data, or pass it as an input file of a run`;

/** Whether the request needs a durable run. This function is also called before the query is validated. */
function needsRun(request: FastifyRequest): boolean {
  const { headers } = request;
  const { durable = false, max_slowdown, time_limit_seconds } = request.query as Record<string, unknown>;
  if ((headers['idempotency-key'] ?? max_slowdown ?? time_limit_seconds) !== undefined) return true;
  return String(durable) !== 'false' || (headers.prefer !== undefined && preferredWaitMs(request) !== null);
}

export function invokeRoutes(app: App, context: RouteContext & { readonly newKey: () => string }): void {
  const isDirect = (request: FastifyRequest): boolean =>
    context.backend.invoker.isSupported && !needsRun(request);
  // A direct call is counted against its share of the connections later, once its function is known, so that a refusal
  // appears in that function's statistics.
  const waitsFor = (request: FastifyRequest): string | null => {
    if (isDirect(request)) return null;
    const { name } = request.params as Static<typeof InvokeParams>;
    return functionSubject(name.replace(/@[\w-]+$/, ''));
  };
  const tooLarge = (request: FastifyRequest): ApiError =>
    isDirect(request) ? eventTooLarge() : new ApiError('TOO_LARGE', DURABLE_TOO_LARGE);
  app.route({
    method: 'POST',
    url: INVOKE_ROUTE,
    bodyLimit: MAX_EVENT_BYTES,
    config: { repeatable: true, scope: 'submit', isDirect, waitsFor, tooLarge },
    schema: {
      operationId: 'invokeFunction',
      tags: ['execution'],
      summary: 'Invoke a handler',
      description:
        'Calls the handler with the body as its event, and responds with its return value. By default the call goes directly to a resident instance and executes at most once; after 429 or 503 it has not started. The header Fsched-Cache says which cache ways it had, and whether they were enforced. It is a durable run instead, which executes at least once, with `durable=true`, an Idempotency-Key, `max_slowdown`, `time_limit_seconds` or `Prefer: respond-async, wait=SECONDS`. With that preference a slow run returns 202. Use POST /submit for input files, retries and plain programs.',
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
    },
    handler: (request, reply) =>
      isDirect(request)
        ? invokeDirectly(request, reply, context.newKey(), context)
        : invokeDurably(request, reply, context),
  });
}

async function invokeDirectly(
  request: InvokeRequest,
  reply: FastifyReply,
  requestId: string,
  context: RouteContext,
): Promise<unknown> {
  const { invoker } = context.backend;
  const { body, bodyText, params, query } = request;
  // The body stays in bytes unless it had to be converted from another encoding.
  const event = Buffer.isBuffer(body) ? body : bodyText === null ? EMPTY_EVENT : Buffer.from(bodyText);
  if (event.length > MAX_EVENT_BYTES) throw eventTooLarge();
  const call = { requestId, event, wantsLogTail: query.logs === true, ...traceOf(request) };
  reply.header('fsched-request-id', requestId);
  const target = qualify(request, params.name);
  const drawn = unwrap(await invoker.resolve(target.name, target.tenant));
  admitCall(reply, drawn, context);
  const { task, result } = unwrap(
    await invokeByName(invoker, target, call, () => reply.raw.destroyed, drawn),
  );
  const response = presentCall(result, requestId, task.version ?? 1);
  reply.code(response.status).headers(response.headers);
  if (context.senderOf(request) === null && context.gateways?.shouldMove(request.raw))
    reply.header('connection', 'close');
  return response.body;
}

async function invokeDurably(
  request: InvokeRequest,
  reply: FastifyReply,
  { backend, clock }: RouteContext,
): Promise<unknown> {
  const submitted = await backend.submit({
    tenant: tenantAccessOf(request).own,
    functionName: request.params.name,
    requiresHandler: true,
    parameters: request.bodyText?.trim() ?? null,
    secrets: [],
    maxSlowdown: request.query.max_slowdown ?? null,
    timeLimitMs: toMs(request.query.time_limit_seconds),
    idempotencyKey: idempotencyKey(request),
    ...traceOf(request),
  });
  const { id } = unwrap(submitted).spec;
  reply.header('fsched-run-id', id);
  const preferredMs = preferredWaitMs(request);
  const { run, value } = unwrap(
    await backend.awaitRun(id, limitWait(request, preferredMs, clock), clientSignal(reply)),
  );
  if (!isTerminal(run)) return preferredMs === null ? redirectToWait(reply, id) : accept(run, reply);
  if (run.state !== 'succeeded') {
    const exception = run.result?.exception;
    const message = run.error ?? `run ${id} ${run.state}`;
    return reply
      .code(422)
      .send({ code: 'UNPROCESSABLE', message, run_id: id, ...(exception && { exception }) });
  }
  if (value == null)
    throw new ApiError('UNAVAILABLE', `run ${id} succeeded, but no reachable node has its return value`);
  return reply.type(JSON_TYPE).send(value);
}
