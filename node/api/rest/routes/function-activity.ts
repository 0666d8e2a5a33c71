/** Logs, requests, statistics and instances of a function. Any node serves them, with or without a master. */

import Type from 'typebox';
import { FunctionLog, FunctionStats, MAX_SEARCH } from '../../../../protocols/schema/function-activity.ts';
import { RequestLog, StatusFilter } from '../../../../protocols/schema/request-log.ts';
import { deferredList } from '../../../base/lib/json-writer.ts';
import { InvokeParams } from '../../../calls/entries/invoke/schema.ts';
import { ApiError, unwrap } from '../../../calls/http/errors.ts';
import { tenantAccessOf } from '../../../calls/http/tenancy.ts';
import type { LogQuery, ResolvedTask, TimeRange } from '../../../calls/routing/types.ts';
import { jsonOf, toJson } from '../json.ts';
import { masterErrors } from '../schemas/fields.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

const total = { calls: 120, errors: 1, rejected: 0, cold_starts: 1, p50_ms: 0.5, p95_ms: 1, p99_ms: 32 };
const at = '2025-01-31T12:00:00.000Z';

const StatsAnswer = {
  ...jsonOf(FunctionStats),
  title: 'FunctionStats',
  description:
    'Direct invocations in the requested range, by default the last 15 minutes, and the current instances. NAME covers all versions; NAME@VERSION and NAME@ALIAS cover those that they name.',
  examples: [
    {
      total,
      versions: [{ version: 1, task_id: '3f1c9a52d0e84b6f9d2a7c15e8b04d63', ...total }],
      intervals: [{ at, ...total }],
      cache: [{ class: 'guaranteed', ways: 6, enforcement: 'enforced', calls: 120 }],
      max_slowdown: 1.05,
      guarantee: { enforced: 120, emulated: 0, missed: 0 },
      interval_seconds: 10,
      instances: [],
      gaps: [],
      unreachable: [],
    },
  ],
};

const LogAnswer = {
  ...jsonOf(FunctionLog),
  title: 'FunctionLog',
  description:
    'Output and errors of direct invocations, about 2000 entries at most. NAME covers all versions; NAME@VERSION and NAME@ALIAS cover those that they name.',
  examples: [
    {
      entries: [{ at, version: 1, request_id: null, stream: 'stdout', text: 'ready\n', node: 'n1' }],
      cursor: '',
      more: false,
      gaps: [],
      unreachable: [],
    },
  ],
};

const RequestsAnswer = {
  ...jsonOf(RequestLog),
  title: 'RequestLog',
  description:
    'HTTP requests to the function, about 2000 at most. NAME covers all versions; NAME@VERSION and NAME@ALIAS cover those that they name.',
  examples: [
    {
      entries: [
        {
          at,
          version: 1,
          request_id: '9d2a7c15e8b04d633f1c9a52d0e84b6f',
          method: 'GET',
          path: '/cart',
          status: 200,
          duration_ms: 12.5,
          failed: false,
          node: 'n1',
        },
      ],
      cursor: '',
      more: false,
      gaps: [],
      unreachable: [],
    },
  ],
};

const time = (description: string) =>
  Type.Optional(
    Type.String({ format: 'date-time', description, 'x-expected': 'a time such as 2025-01-31T12:00:00Z' }),
  );

const RangeQuery = Type.Object({
  since: time('Only from this time on.'),
  until: time('Only before this time.'),
});

/** Parses the requested time range. Times are clamped to the years 1970 to 9999. */
function rangeOf({ since, until }: Type.Static<typeof RangeQuery>): TimeRange {
  const [sinceMs, untilMs] = [since, until].map((text) => {
    if (text === undefined) return undefined;
    if (Number.isNaN(Date.parse(text)))
      throw new ApiError('BAD_REQUEST', `${text} is not a valid time: use one such as 2025-01-31T12:00:00Z`);
    return Math.min(Math.max(0, Date.parse(text)), Date.UTC(9999, 0));
  });
  if (sinceMs !== undefined && untilMs !== undefined && sinceMs > untilMs)
    throw new ApiError('BAD_REQUEST', '"since" is later than "until"; swap them');
  return { ...(sinceMs !== undefined && { sinceMs }), ...(untilMs !== undefined && { untilMs }) };
}

const LogParameters = Type.Object({
  ...RangeQuery.properties,
  search: Type.Optional(
    Type.String({
      maxLength: MAX_SEARCH,
      description: 'Only entries that contain this text, in either case.',
    }),
  ),
  from: Type.Optional(
    Type.Enum(['newest', 'oldest'], {
      description:
        'The end of the selection that a page is taken from; the default is newest. To read all of it, use oldest and pass `cursor` while `more` is true.',
    }),
  ),
  // The cursor has no maximum length, because it grows with the number of nodes. Only the server's header limit
  // applies.
  cursor: Type.Optional(
    Type.String({
      pattern: '^[A-Za-z0-9.-]*$',
      description: 'The cursor of an earlier response.',
      'x-expected': 'the "cursor" value of an earlier response',
    }),
  ),
  request_id: Type.Optional(
    Type.String({ maxLength: 128, description: 'Only the call with this id or id prefix.' }),
  ),
});

const RequestParameters = Type.Object({
  ...LogParameters.properties,
  status: Type.Optional(StatusFilter),
  min_duration_ms: Type.Optional(
    Type.Number({
      minimum: 0,
      maximum: Number.MAX_SAFE_INTEGER,
      description: 'Only requests that took at least this long.',
    }),
  ),
});

function logQueryOf(query: Type.Static<typeof LogParameters>): LogQuery {
  const { cursor, request_id: requestId, search, from } = query;
  return { ...rangeOf(query), ...(search && { search }), isForward: from === 'oldest', cursor, requestId };
}

export function functionActivityRoutes(app: App, { invoker }: RouteContext): void {
  const route = routeGroup(app, 'execution');
  const config = { local: true, scope: 'read' } as const;
  const resolve = async (name: string, tenant: string): Promise<ResolvedTask> =>
    unwrap(await invoker.resolve(name, tenant));

  route('GET', '/functions/:name/stats', {
    operationId: 'getFunctionStats',
    summary: "Get a function's call statistics and instances",
    config,
    params: InvokeParams,
    querystring: RangeQuery,
    response: { 200: StatsAnswer, ...masterErrors(404, 409) },
    handler: async (request) => {
      const task = await resolve(request.params.name, tenantAccessOf(request).own);
      return toJson(await invoker.activity.stats(task, rangeOf(request.query)));
    },
  });

  route('GET', '/functions/:name/logs', {
    operationId: 'getFunctionLogs',
    summary: "Get a function's logs",
    config,
    params: InvokeParams,
    querystring: LogParameters,
    response: { 200: LogAnswer, ...masterErrors(404, 409) },
    handler: async (request) => {
      const task = await resolve(request.params.name, tenantAccessOf(request).own);
      const { entries, ...page } = await invoker.activity.logs(task, logQueryOf(request.query));
      return { entries: deferredList(entries, toJson), ...toJson(page) };
    },
  });

  route('GET', '/functions/:name/requests', {
    operationId: 'getFunctionRequests',
    summary: "Get a function's request log",
    config,
    params: InvokeParams,
    querystring: RequestParameters,
    response: { 200: RequestsAnswer, ...masterErrors(404, 409) },
    handler: async (request) => {
      const task = await resolve(request.params.name, tenantAccessOf(request).own);
      const { status, min_duration_ms: minDurationMs = 0 } = request.query;
      const query = { ...logQueryOf(request.query), ...(status && { status }), minDurationMs };
      const { entries, ...page } = await invoker.activity.requests(task, query);
      return { entries: deferredList(entries, toJson), ...toJson(page) };
    },
  });
}
