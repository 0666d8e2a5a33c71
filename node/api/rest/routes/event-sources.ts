/** Routes for event sources. A change needs the `operate` scope, because it makes nodes connect to other hosts. */

import type { FastifyRequest } from 'fastify';
import Type, { type Static } from 'typebox';
import { unwrap } from '../../../calls/http/errors.ts';
import { qualify } from '../../../calls/http/tenancy.ts';
import { unknownName } from '../../../master/names.ts';
import type { SourceView } from '../../../master/sources/service.ts';
import {
  presentSource,
  SourceAnswer,
  SourceBody,
  SourceList,
  SourceParams,
  settingsOf,
} from '../schemas/event-sources.ts';
import { documented, masterErrors } from '../schemas/fields.ts';
import { auditSubject, callerName, OPERATES_TENANT, visibleTo } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

const change = {
  ...OPERATES_TENANT,
  subject: (request: FastifyRequest) => auditSubject(request, request.params as Static<typeof SourceParams>),
} as const;

export function eventSourceRoutes(app: App, { master, stateStore }: RouteContext): void {
  const route = routeGroup(app, 'triggers');
  const views = (): readonly SourceView[] =>
    master.current?.sources.list() ??
    stateStore.eventSources.all().map((source) => ({ source, status: null }));

  route('GET', '/event-sources', {
    operationId: 'listEventSources',
    summary: 'List event sources',
    config: { scope: 'read' },
    response: { 200: SourceList, ...masterErrors() },
    handler: async (request) => {
      const visible = visibleTo(request, views(), ({ source }) => source.settings);
      return { event_sources: visible.map(presentSource) };
    },
  });

  route('GET', '/event-sources/:name', {
    operationId: 'getEventSource',
    summary: 'Show an event source and its status',
    config: { scope: 'read' },
    params: SourceParams,
    response: { 200: SourceAnswer, ...masterErrors(404) },
    handler: async (request) => {
      const { tenant, name } = qualify(request, request.params.name);
      const view = views().find(
        ({ source: { settings } }) => settings.tenant === tenant && settings.name === name,
      );
      return presentSource(view ?? unwrap(unknownName('event source', { tenant, name })));
    },
  });

  route('PUT', '/event-sources/:name', {
    operationId: 'putEventSource',
    summary: 'Call a function with batches from SQS, Kafka or RabbitMQ',
    description:
      'Creates the source, or replaces its settings. The master first connects to the broker, and responds with 422 if it cannot use the queue or topic.',
    config: change,
    params: SourceParams,
    body: SourceBody,
    response: { 200: SourceAnswer, ...masterErrors(404, 409, 422) },
    handler: async (request) => {
      const { function_name: functionName, credentials, paused } = request.body;
      const settings = settingsOf({ ...qualify(request, request.params.name), functionName }, request.body);
      const wanted = { settings, credentials, paused, by: callerName(request) };
      return presentSource(unwrap(await master.run(({ sources }) => sources.put(wanted))));
    },
  });

  route('POST', '/event-sources/:name/pause', {
    operationId: 'pauseEventSource',
    summary: 'Pause or resume an event source',
    description: 'Calls in progress finish, and messages wait in the broker.',
    config: { ...change, repeatable: true },
    params: SourceParams,
    body: documented('PauseEventSource', {
      properties: { paused: Type.Boolean() },
      examples: [{ paused: true }],
    }),
    response: { 200: SourceAnswer, ...masterErrors(404, 409) },
    handler: async (request) => {
      const name = qualify(request, request.params.name);
      return presentSource(
        unwrap(await master.run(({ sources }) => sources.pause(name, request.body.paused))),
      );
    },
  });

  route('DELETE', '/event-sources/:name', {
    operationId: 'deleteEventSource',
    summary: 'Remove an event source',
    description: "Calls in progress finish. Messages and a consumer group's offsets stay in the broker.",
    config: change,
    params: SourceParams,
    response: { 200: SourceAnswer, ...masterErrors(404) },
    handler: async (request) => {
      const name = qualify(request, request.params.name);
      return presentSource(unwrap(await master.run(({ sources }) => sources.remove(name))));
    },
  });
}
