/** Runs: list, show, output, cancel. */

import { pipeline } from 'node:stream';
import type { FastifyRequest } from 'fastify';
import type { Static } from 'typebox';
import type { Run } from '../../../../protocols/schema/run.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import { seesOutput } from '../../../calls/http/callees.ts';
import { ApiError, failureToError, unwrap } from '../../../calls/http/errors.ts';
import { qualify, sees, type TenantAccess, tenantAccessOf } from '../../../calls/http/tenancy.ts';
import { expiredRun } from '../../../cluster/store/history/lookup.ts';
import { HEARTBEAT_MS } from '../event-streams.ts';
import { frameOutput } from '../output-framer.ts';
import { FRAMES_TYPE } from '../output-frames.ts';
import { clientSignal } from '../request-state.ts';
import { masterErrors } from '../schemas/fields.ts';
import { readPage } from '../schemas/pages.ts';
import { presentRunDetail, RunDetail, type RunDetailJson } from '../schemas/run-detail.ts';
import { OutputAnswer, OutputQuery, presentRuns, RunList, RunParams, RunQuery } from '../schemas/runs.ts';
import { presentStartedRun, type StartedRunJson } from '../schemas/started-run.ts';
import { limitWait } from '../wait-limit.ts';
import { callingFunctionId } from './caller.ts';
import { type App, type RouteContext, waitsWith } from './context.ts';
import { routeGroup } from './declare.ts';

const MIN_HEARTBEAT_MS = 250;

const unknownRun = (id: string) => new ApiError('NOT_FOUND', `there is no run "${id}"; GET /runs lists them`);

/**
 * Returns the error for a run that was not found. Only a caller who could have seen the run is told that it has
 * expired.
 */
export function missingRun(
  stateStore: RouteContext['stateStore'],
  reach: TenantAccess,
  id: string,
): ApiError {
  const tenant = stateStore.archive.expiredIn(id);
  return tenant !== null && sees(reach, { tenant }) ? failureToError(expiredRun(id)) : unknownRun(id);
}

export type RunRequest = FastifyRequest<{ Params: Static<typeof RunParams> }>;

/** Returns the run that the path names. Another tenant's run gives the same error as an unknown run. */
export async function visibleRun({ history, stateStore }: RouteContext, request: RunRequest): Promise<Run> {
  const id = request.params.run_id;
  const run = await history.run(id);
  if (run === undefined || !sees(tenantAccessOf(request), run.spec))
    throw missingRun(stateStore, tenantAccessOf(request), id);
  return run;
}

/** Returns a run to the function that has started it. Any other run, and an expired one, seems not to exist. */
async function startedRun(
  { history, stateStore, runReader }: RouteContext,
  request: RunRequest,
): Promise<StartedRunJson> {
  const id = request.params.run_id;
  const owner = callingFunctionId(request, stateStore);
  const isOwn = owner !== undefined && (await history.run(id))?.spec.startedBy === owner;
  const view = isOwn ? await runReader.view(id) : null;
  if (view === null)
    throw new ApiError(
      'NOT_FOUND',
      `this function has started no run "${id}", or that run has expired or began before all nodes were upgraded`,
    );
  return presentStartedRun(view, seesOutput(request.principal, tenantOf(view.run.spec)));
}

export function runRoutes(app: App, context: RouteContext): void {
  const { master, stateStore, history, runReader, clock } = context;
  const route = routeGroup(app, 'runs');

  route('GET', '/runs', {
    operationId: 'listRuns',
    summary: 'List runs',
    config: { scope: 'read' },
    querystring: RunQuery,
    response: { 200: RunList, ...masterErrors() },
    handler: async (request) => {
      const { state = null, task_id: taskId = null, function_name: name, search, ...page } = request.query;
      const { within } = tenantAccessOf(request);
      return presentRuns(
        await runReader.list({
          state,
          taskId,
          within,
          ...(name && { function: qualify(request, name) }),
          ...(search && { search }),
          ...readPage(page),
        }),
      );
    },
  });

  route('GET', '/runs/:run_id', {
    operationId: 'getRun',
    summary: 'Show a run',
    description:
      'A function needs no scope for a run that it has started. It gets only `run_id`, `state`, `error`, the times of creation, start and finish, and the outcome in `result`.',
    config: { scope: 'read', admitsFunctions: true },
    params: RunParams,
    response: { 200: RunDetail, ...masterErrors(404) },
    handler: async (request) => {
      if (request.principal?.callers) return (await startedRun(context, request)) as RunDetailJson;
      const { params } = request;
      const view = await runReader.view(params.run_id);
      if (view === null || !sees(tenantAccessOf(request), view.run.spec))
        throw missingRun(stateStore, tenantAccessOf(request), params.run_id);
      return presentRunDetail(view);
    },
  });

  route('DELETE', '/runs/:run_id', {
    operationId: 'cancelRun',
    summary: 'Cancel a run',
    description: 'A queued run is removed from the queue. A running one is killed.',
    config: { scope: 'submit' },
    params: RunParams,
    response: { 200: RunDetail, ...masterErrors(404, 409) },
    handler: async (request) => {
      const { params } = request;
      await visibleRun(context, request);
      const run = unwrap(await master.run((role) => role.cancel(params.run_id)));
      return presentRunDetail((await runReader.view(params.run_id)) ?? { run, stdout: null, stderr: null });
    },
  });

  route('GET', '/runs/:run_id/output', {
    operationId: 'getRunOutput',
    summary: 'Get the output of a run',
    description:
      "Returns one stream's output so far. With follow=true, streams it until the run finishes. The header Fsched-Truncated marks the output of a finished run that exceeded the limit. With `Accept: application/x-ndjson` the response is JSON lines of type `data`, `heartbeat` and `end`, which a proxy does not time out.",
    config: { scope: 'read', waitsFor: waitsWith('follow', 'followed output') },
    params: RunParams,
    querystring: OutputQuery,
    response: { 200: OutputAnswer, ...masterErrors(404) },
    handler: async (request, reply) => {
      const { params, query } = request;
      await visibleRun(context, request);
      const { stream = 'stdout' } = query;
      // A HEAD request has no body, so it must not wait for the run to finish.
      const follow = query.follow === true && request.method !== 'HEAD';
      const isFramed = request.headers.accept?.includes(FRAMES_TYPE) === true;
      const isTruncated = async (): Promise<boolean> =>
        (await history.run(params.run_id))?.result?.[stream].truncated === true;
      const flag = (await isTruncated()) && { 'fsched-truncated': 'true' };
      const content = unwrap(
        await runReader.output.open(params.run_id, stream, { follow, signal: clientSignal(reply) }),
      );
      // Bypass Fastify, because the headers must be sent even if the program has written nothing yet.
      reply.hijack();
      if (reply.raw.destroyed) return void content.destroy();
      reply.raw.writeHead(200, {
        'content-type': isFramed ? FRAMES_TYPE : 'application/octet-stream',
        'x-accel-buffering': 'no',
        ...flag,
        'x-content-type-options': 'nosniff',
      });
      reply.raw.flushHeaders();
      const heartbeatMs = Math.max(MIN_HEARTBEAT_MS, limitWait(request, 3 * HEARTBEAT_MS, clock) / 3);
      pipeline(
        isFramed ? frameOutput(content, { heartbeatMs, isTruncated, clock }) : content,
        reply.raw,
        () => {},
      );
    },
  });
}
