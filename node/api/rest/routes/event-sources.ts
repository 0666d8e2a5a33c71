/** Routes for event sources. A change needs the `operate` scope, because it makes nodes connect to other hosts. */
import type { FastifyRequest } from 'fastify';
import Type, { type Static } from 'typebox';
import { unwrap } from '../../../calls/http/errors.ts';
import { qualify, sees, tenantAccessOf } from '../../../calls/http/tenancy.ts';
import { unknownName } from '../../../master/names.ts';
import {
  presentSource,
  SourceAnswer,
  SourceBody,
  SourceList,
  SourceParams,
  settingsOf,
} from '../schemas/event-sources.ts';
import { masterErrors } from '../schemas/fields.ts';
import type { App, RouteContext } from './context.ts';
import { auditSubject } from './webhooks.ts';

const tags = ['triggers'];
const change = {
  scope: 'operate',
  isTenantScoped: true,
  subject: (request: FastifyRequest) => auditSubject(request, request.params as Static<typeof SourceParams>),
} as const;

export function eventSourceRoutes(app: App, { backend }: RouteContext): void {
  app.route({
    method: 'GET',
    url: '/event-sources',
    config: { scope: 'read' },
    schema: {
      ...{ operationId: 'listEventSources', tags, summary: 'List event sources' },
      response: { 200: SourceList, ...masterErrors() },
    },
    handler: async (request) => {
      const reach = tenantAccessOf(request);
      const visible = backend.eventSources().filter(({ source }) => sees(reach, source.settings));
      return { event_sources: visible.map(presentSource) };
    },
  });

  app.route({
    method: 'GET',
    url: '/event-sources/:name',
    config: { scope: 'read' },
    schema: {
      ...{ operationId: 'getEventSource', tags, summary: 'Show an event source and its status' },
      params: SourceParams,
      response: { 200: SourceAnswer, ...masterErrors(404) },
    },
    handler: async (request) => {
      const { tenant, name } = qualify(request, request.params.name);
      const view = backend
        .eventSources()
        .find(({ source: { settings } }) => settings.tenant === tenant && settings.name === name);
      return presentSource(view ?? unwrap(unknownName('event source', { tenant, name })));
    },
  });

  app.route({
    method: 'PUT',
    url: '/event-sources/:name',
    config: change,
    schema: {
      ...{
        operationId: 'putEventSource',
        tags,
        summary: 'Call a function with batches from SQS, Kafka or RabbitMQ',
      },
      description:
        'Creates the source, or replaces its settings. The master first connects to the broker, and responds with 422 if it cannot use the queue or topic.',
      params: SourceParams,
      body: SourceBody,
      response: { 200: SourceAnswer, ...masterErrors(404, 409, 422) },
    },
    handler: async (request) => {
      const { function_name: functionName, credentials, paused } = request.body;
      const settings = settingsOf({ ...qualify(request, request.params.name), functionName }, request.body);
      const wanted = { settings, credentials, paused, by: request.principal?.who ?? 'nobody' };
      return presentSource(unwrap(await backend.changeSources((service) => service.put(wanted))));
    },
  });

  app.route({
    method: 'POST',
    url: '/event-sources/:name/pause',
    config: { ...change, repeatable: true },
    schema: {
      ...{ operationId: 'pauseEventSource', tags, summary: 'Pause or resume an event source' },
      description: 'Calls in progress finish, and messages wait in the broker.',
      params: SourceParams,
      body: Type.Object(
        { paused: Type.Boolean() },
        { title: 'PauseEventSource', examples: [{ paused: true }] },
      ),
      response: { 200: SourceAnswer, ...masterErrors(404, 409) },
    },
    handler: async (request) => {
      const name = qualify(request, request.params.name);
      return presentSource(
        unwrap(await backend.changeSources((service) => service.pause(name, request.body.paused))),
      );
    },
  });

  app.route({
    method: 'DELETE',
    url: '/event-sources/:name',
    config: change,
    schema: {
      ...{ operationId: 'deleteEventSource', tags, summary: 'Remove an event source' },
      description: "Calls in progress finish. Messages and a consumer group's offsets stay in the broker.",
      params: SourceParams,
      response: { 200: SourceAnswer, ...masterErrors(404) },
    },
    handler: async (request) => {
      const name = qualify(request, request.params.name);
      return presentSource(unwrap(await backend.changeSources((service) => service.remove(name))));
    },
  });
}
