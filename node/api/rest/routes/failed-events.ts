/** Failed asynchronous events: list, read, replay and discard. */
import type { FastifyRequest } from 'fastify';
import type { Static } from 'typebox';
import type { Run } from '../../../../protocols/schema/run.ts';
import type { QualifiedName } from '../../../../protocols/schema/tenant.ts';
import { JSON_TYPE } from '../../../calls/entries/invoke/entry.ts';
import { ApiError, unwrap } from '../../../calls/http/errors.ts';
import { qualify, sees, tenantAccessOf } from '../../../calls/http/tenancy.ts';
import { failedEventCounts } from '../../../cluster/store/history/failed-events.ts';
import type { Action } from '../../../master/async-events/failed-events.ts';
import { findFunction } from '../../service/task-views.ts';
import {
  DiscardBody,
  EventAnswer,
  FailedEventList,
  FailedEventQuery,
  HandledEvents,
  presentDestination,
  presentFailedEvent,
  presentHandled,
  ReplayBody,
} from '../schemas/failed-events.ts';
import { masterErrors } from '../schemas/fields.ts';
import { formatCursor, readPage } from '../schemas/pages.ts';
import { RunParams } from '../schemas/runs.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';
import { missingRun, visibleRun } from './runs.ts';

type Selection = Static<typeof DiscardBody>;
type Answer = Static<typeof HandledEvents>;

export function failedEventRoutes(app: App, context: RouteContext): void {
  const route = routeGroup(app, 'runs');
  const { master, runReader } = context;

  route('GET', '/failed-events', {
    operationId: 'listFailedEvents',
    summary: 'List failed asynchronous events',
    description: 'An event stays until it is replayed or discarded, or until its run expires.',
    config: { scope: 'read' },
    querystring: FailedEventQuery,
    response: { 200: FailedEventList, ...masterErrors(404) },
    handler: async (request) => {
      const { function_name: name, ...page } = request.query;
      const access = tenantAccessOf(request);
      const wanted = name === undefined ? undefined : functionOf(request, name, context);
      const { runs, total, next } = await runReader.list({
        isFailedEvent: true,
        state: null,
        taskId: null,
        within: access.within,
        ...(wanted && { function: wanted }),
        ...readPage(page),
      });
      const statuses = master.current?.asyncEvents.deliveries.statuses() ?? [];
      const outlets = statuses.filter(({ outlet }) =>
        wanted ? outlet.tenant === wanted.tenant && outlet.functionName === name : sees(access, outlet),
      );
      return {
        failed_events: runs.map(({ run }) => presentFailedEvent(run)),
        total,
        next: next && formatCursor(next),
        destinations: outlets.map(presentDestination),
      };
    },
  });

  route('GET', '/failed-events/:run_id', {
    operationId: 'getFailedEvent',
    summary: 'Get the event of a failed run',
    config: { scope: 'read' },
    params: RunParams,
    response: {
      200: EventAnswer,
      ...masterErrors(404),
    },
    handler: async (request, reply) => {
      const run = await visibleRun(context, request);
      const event = unwrap(await master.run(({ asyncEvents }) => asyncEvents.failed.eventOf(run)));
      return reply
        .type(JSON_TYPE)
        .header('x-content-type-options', 'nosniff')
        .send(event ?? '{}');
    },
  });

  route('POST', '/failed-events/replay', {
    operationId: 'replayFailedEvents',
    summary: 'Replay failed events',
    description:
      'Submits each event as a new run of the current version, and takes it off the list. An event is replayed once, however often the request is repeated. If the new run fails, that run is listed.',
    config: { scope: 'submit' },
    body: ReplayBody,
    response: { 200: HandledEvents, ...masterErrors(404) },
    handler: (request) => handle(request, request.body, { type: 'replay', to: request.body.to }, context),
  });

  route('POST', '/failed-events/discard', {
    operationId: 'discardFailedEvents',
    summary: 'Discard failed events',
    description: 'Deletes the events. Their runs stay readable.',
    config: { scope: 'submit' },
    body: DiscardBody,
    response: { 200: HandledEvents, ...masterErrors(404) },
    handler: (request) => handle(request, request.body, { type: 'discard' }, context),
  });
}

/** @throws ApiError for a name that neither a function nor a failed event has, so that a typo shows no empty list */
function functionOf(
  request: FastifyRequest,
  name: string,
  { master, stateStore }: RouteContext,
): QualifiedName {
  const wanted = qualify(request, name);
  for (const each of master.current ? failedEventCounts(stateStore) : [])
    if (each.name === name && each.tenant === wanted.tenant) return wanted;
  const task = unwrap(findFunction(stateStore, wanted));
  if (task.name === name) return wanted;
  throw new ApiError(
    'BAD_REQUEST',
    `failed events belong to a function; give ${task.name} without a version or alias`,
  );
}

async function handle(
  request: FastifyRequest,
  { run_ids: ids, function_name: name, until: given }: Selection,
  action: Action,
  context: RouteContext,
): Promise<Answer> {
  const { master, clock } = context;
  const untilMs = given === undefined ? clock.nowMs() : Date.parse(given);
  if (Number.isNaN(untilMs))
    throw new ApiError('BAD_REQUEST', '"until" must be a time such as 2026-01-31T12:00:00Z');
  const until = new Date(untilMs).toISOString();
  if (ids !== undefined && name === undefined && given === undefined)
    return { ...(await handleListed(request, ids, action, context)), remaining: 0, until, obstacle: null };
  if (ids !== undefined || name === undefined)
    throw new ApiError('BAD_REQUEST', 'give either "run_ids", or "function_name" with an optional "until"');
  const wanted = functionOf(request, name, context);
  const { handled, remaining, obstacle } = unwrap(
    await master.run(({ asyncEvents }) => asyncEvents.failed.handleAll(wanted, untilMs, action)),
  );
  return { ...presentHandled(handled), remaining, until, obstacle: obstacle?.message ?? null };
}

async function handleListed(
  request: FastifyRequest,
  ids: readonly string[],
  action: Action,
  { master, stateStore, history }: RouteContext,
): Promise<Pick<Answer, 'done' | 'refused'>> {
  const access = tenantAccessOf(request);
  const runs: Run[] = [];
  const unknown: Answer['refused'] = [];
  for (const id of ids) {
    const run = await history.run(id);
    if (run !== undefined && sees(access, run.spec)) runs.push(run);
    else unknown.push({ run_id: id, ...missingRun(stateStore, access, id).toJSON() });
  }
  const { done, refused } = presentHandled(
    unwrap(await master.run(({ asyncEvents }) => asyncEvents.failed.handle(runs, action))),
  );
  return { done, refused: [...unknown, ...refused] };
}
