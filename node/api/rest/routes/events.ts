/** The cluster's event stream. Any node serves it. */
import { pipeline, Readable } from 'node:stream';
import type { FastifyRequest } from 'fastify';
import { needsToken } from '../../../calls/http/auth.ts';
import { ApiError } from '../../../calls/http/errors.ts';
import { tenantAccessOf } from '../../../calls/http/tenancy.ts';
import { EventStreams, streamEvents } from '../event-streams.ts';
import { EventQuery, EventStream } from '../schemas/events.ts';
import { localErrors } from '../schemas/fields.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

const HEADERS = {
  'content-type': 'text/event-stream',
  'cache-control': 'no-store',
  'x-content-type-options': 'nosniff',
  // Without this header, nginx delays events until its buffer is full.
  'x-accel-buffering': 'no',
};

export function eventRoutes(app: App, context: RouteContext): void {
  const route = routeGroup(app, 'cluster');
  const { localNode, clock, options, stopping } = context;
  const streams = new EventStreams(options);

  route('GET', '/events', {
    operationId: 'followEvents',
    summary: 'Stream cluster events',
    description:
      'Every node serves the same events with the same ids, even without a master. To resume at any node, send the last id in the Last-Event-ID header or in `after`; the header takes precedence. A lagging node waits until it catches up. A node that no longer retains all requested events sends `events-missed` first. A removed node sends `events-ended` and closes the stream.',
    config: { local: true, scope: 'read', isEndless: true, waitsFor: () => 'GET /events' },
    querystring: EventQuery,
    response: { 200: EventStream, ...localErrors(503) },
    handler: async (request, reply) => {
      const { after = null, type = null, run = null, task = null, node = null } = request.query;
      const { within } = tenantAccessOf(request);
      const asked = { after: lastEventId(request) ?? after, filter: { type, run, task, node, within } };
      if (request.principal === null) throw needsToken();
      if (request.method === 'HEAD') {
        reply.hijack();
        return void reply.raw.writeHead(200, HEADERS).end();
      }
      const leave = streams.enter(request.principal);
      const ended = new AbortController();
      const end = (): void => ended.abort();
      reply.raw.once('close', end);
      stopping.addEventListener('abort', end);
      if (stopping.aborted) end();
      // Bypass Fastify, because the headers must be sent before the first event.
      reply.hijack();
      reply.raw.writeHead(200, HEADERS);
      reply.raw.flushHeaders();
      const staleMs = () => localNode.staleMs();
      const endReason = () => localNode.health().removed;
      const { signal } = ended;
      const frames = streamEvents(asked, { feed: context.events, staleMs, endReason, clock, signal });
      pipeline(Readable.from(frames), reply.raw, () => {
        stopping.removeEventListener('abort', end);
        leave();
      });
    },
  });
}

/** Returns the id in the Last-Event-ID header, or null if the client has not received an event id yet. */
function lastEventId({ headers }: FastifyRequest): number | null {
  const id = headers['last-event-id'];
  if (id === undefined || id === '') return null;
  if (typeof id === 'string' && /^\d{1,15}$/.test(id)) return Number(id);
  throw new ApiError('BAD_REQUEST', 'Last-Event-ID must be an event id (a whole number)');
}
