/** Routes for cron schedules. */
import type { FastifyRequest } from 'fastify';
import type { ScheduleState } from '../../../../protocols/schema/schedule.ts';
import type { QualifiedName } from '../../../../protocols/schema/tenant.ts';
import { unwrap } from '../../../calls/http/errors.ts';
import { qualify, tenantAccessOf } from '../../../calls/http/tenancy.ts';
import { describeCommand } from '../../../master/functions/command-service.ts';
import { resolveSchedule } from '../../../master/names.ts';
import { viewSchedule } from '../../../master/triggers/schedule-service.ts';
import { authorizerOf } from '../audit.ts';
import { masterErrors } from '../schemas/fields.ts';
import {
  PauseBody,
  presentSchedule,
  ScheduleAnswer,
  ScheduleBody,
  type ScheduleJson,
  ScheduleList,
  ScheduleParams,
  toScheduleRequest,
} from '../schemas/schedules.ts';
import { callerName, trustOf, visibleTo } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

export function scheduleRoutes(app: App, context: RouteContext): void {
  const { master, stateStore } = context;
  const route = routeGroup(app, 'schedules');
  const present = (state: ScheduleState): ScheduleJson =>
    presentSchedule(viewSchedule(state, stateStore, master.current?.cronRunner ?? null));

  /** A scheduled command needs the scope and the audit entry of a one-off command, also to resume or stop it. */
  async function authorize(request: FastifyRequest, verb: string, name: string, argv?: readonly string[]) {
    const effects = argv === undefined ? [] : [`${verb} the scheduled command ${describeCommand(argv)}`];
    unwrap(await authorizerOf(request, name, context)(effects));
  }

  const commandOf = ({ name, tenant }: QualifiedName): readonly string[] | undefined =>
    stateStore.schedules.named(name, tenant)?.schedule.argv;

  route('GET', '/schedules', {
    operationId: 'listSchedules',
    summary: 'List the schedules',
    config: { scope: 'read' },
    response: { 200: ScheduleList, ...masterErrors() },
    handler: async (request) => ({
      schedules: visibleTo(request, stateStore.schedules.all(), ({ schedule }) => schedule).map(present),
    }),
  });

  route('GET', '/schedules/:name', {
    operationId: 'getSchedule',
    summary: 'Show a schedule',
    config: { scope: 'read' },
    params: ScheduleParams,
    response: { 200: ScheduleAnswer, ...masterErrors(404) },
    handler: async (request) =>
      present(unwrap(resolveSchedule(stateStore, qualify(request, request.params.name)))),
  });

  route('POST', '/schedules', {
    operationId: 'createSchedule',
    summary: 'Create a cron schedule',
    description:
      'Each occurrence submits one run. Repeating the request returns the existing schedule. To change a schedule, delete it first.',
    config: { scope: 'submit', repeatable: true },
    body: ScheduleBody,
    response: { 201: ScheduleAnswer, ...masterErrors(404, 409, 422) },
    handler: async (request, reply) => {
      const { body } = request;
      await authorize(request, 'add', body.name, body.command);
      const wanted = toScheduleRequest(body, tenantAccessOf(request).own);
      const made = await master.run(({ schedules }) =>
        schedules.create({ ...wanted, ...trustOf(request) }, callerName(request)),
      );
      return reply.code(201).send(presentSchedule(unwrap(made)));
    },
  });

  route('POST', '/schedules/:name/pause', {
    operationId: 'pauseSchedule',
    summary: 'Pause or resume a schedule',
    config: { scope: 'submit', repeatable: true },
    params: ScheduleParams,
    body: PauseBody,
    response: { 200: ScheduleAnswer, ...masterErrors(404) },
    handler: async (request) => {
      const name = qualify(request, request.params.name);
      await authorize(request, request.body.paused ? 'pause' : 'resume', name.name, commandOf(name));
      return presentSchedule(
        unwrap(await master.run(({ schedules }) => schedules.pause(name, request.body.paused))),
      );
    },
  });

  route('DELETE', '/schedules/:name', {
    operationId: 'deleteSchedule',
    summary: 'Delete a schedule',
    description: 'Runs that the schedule already created are not affected.',
    config: { scope: 'submit' },
    params: ScheduleParams,
    response: { 200: ScheduleAnswer, ...masterErrors(404) },
    handler: async (request) => {
      const name = qualify(request, request.params.name);
      await authorize(request, 'delete', name.name, commandOf(name));
      return presentSchedule(unwrap(await master.run(({ schedules }) => schedules.delete(name))));
    },
  });
}
