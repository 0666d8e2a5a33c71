/**
 * Routes for queue triggers. Changing a trigger needs the `operate` scope, because a trigger makes the master connect
 * to another host.
 */
import { unwrap } from '../../../calls/http/errors.ts';
import { qualify, tenantAccessOf } from '../../../calls/http/tenancy.ts';
import { unknownName } from '../../../master/names.ts';
import type { TriggerView } from '../../../master/triggers/queue/service.ts';
import { masterErrors } from '../schemas/fields.ts';
import {
  presentTrigger,
  TriggerAnswer,
  TriggerBody,
  TriggerList,
  TriggerParams,
  toTriggerRequest,
} from '../schemas/triggers.ts';
import { auditSubject, callerName, visibleTo } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

export function triggerRoutes(app: App, { master, stateStore }: RouteContext): void {
  const route = routeGroup(app, 'triggers');
  const views = (): TriggerView[] =>
    stateStore.triggers
      .all()
      .map((trigger) => master.current?.triggers.view(trigger) ?? { trigger, status: null });

  route('GET', '/triggers', {
    operationId: 'listTriggers',
    summary: 'List queue triggers',
    config: { scope: 'read' },
    response: { 200: TriggerList, ...masterErrors() },
    handler: async (request) => ({
      triggers: visibleTo(request, views(), ({ trigger }) => trigger.settings).map(presentTrigger),
    }),
  });

  route('GET', '/triggers/:name', {
    operationId: 'getTrigger',
    summary: 'Show a queue trigger and its status',
    config: { scope: 'read' },
    params: TriggerParams,
    response: { 200: TriggerAnswer, ...masterErrors(404) },
    handler: async (request) => {
      const { tenant, name } = qualify(request, request.params.name);
      const view = views().find(
        ({ trigger: { settings } }) => settings.tenant === tenant && settings.name === name,
      );
      return presentTrigger(view ?? unwrap(unknownName('trigger', { tenant, name })));
    },
  });

  route('POST', '/triggers', {
    operationId: 'createTrigger',
    summary: 'Run a function for each message in a RabbitMQ queue',
    description:
      'The master first connects to the broker, and responds with 422 if the login fails or the queue does not exist. Repeating the request with other credentials replaces them.',
    config: { scope: 'operate', subject: (request) => auditSubject(request, request.body) },
    body: TriggerBody,
    response: { 201: TriggerAnswer, ...masterErrors(404, 409, 422) },
    handler: async (request, reply) => {
      const wanted = toTriggerRequest(request.body, tenantAccessOf(request).own, callerName(request));
      const made = unwrap(await master.run(({ triggers }) => triggers.create(wanted)));
      return reply.code(201).send(presentTrigger(made));
    },
  });

  route('DELETE', '/triggers/:name', {
    operationId: 'deleteTrigger',
    summary: 'Remove a queue trigger',
    description: 'Messages in progress return to the queue. Their runs continue, but send no reply.',
    config: { scope: 'operate', subject: (request) => auditSubject(request, request.params) },
    params: TriggerParams,
    response: { 200: TriggerAnswer, ...masterErrors(404) },
    handler: async (request) => {
      const name = qualify(request, request.params.name);
      return presentTrigger(unwrap(await master.run(({ triggers }) => triggers.remove(name))));
    },
  });
}
