/** Routes for cron schedules. */
import type { QualifiedName } from '../../../../protocols/schema/tenant.ts';
import { orNull } from '../../../base/lib/or-null.ts';
import { checkScope } from '../../../calls/http/auth.ts';
import { ApiError, unwrap } from '../../../calls/http/errors.ts';
import type { Principal } from '../../../calls/http/principal.ts';
import { qualify, tenantAccessOf } from '../../../calls/http/tenancy.ts';
import { masterErrors } from '../schemas/fields.ts';
import {
  PauseBody,
  presentSchedule,
  ScheduleAnswer,
  ScheduleBody,
  ScheduleList,
  ScheduleParams,
  toScheduleRequest,
} from '../schemas/schedules.ts';
import { callerName, visibleTo } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

/** Rejects parameters that cannot be serialized again, because responses include them with the schedule. */
function checkShowable(parameters: unknown): void {
  if (orNull(() => JSON.stringify(parameters)) === null)
    throw new ApiError('BAD_REQUEST', '"parameters" is nested too deeply');
}

export function scheduleRoutes(app: App, { backend }: RouteContext): void {
  const route = routeGroup(app, 'schedules');

  /** Whoever may not run a command may not resume or stop one either. */
  function checkCommandScope(principal: Principal | null, name: QualifiedName): void {
    const found = backend.scheduleNamed(name);
    if (principal && found.ok && found.value.schedule.argv !== undefined) checkScope(principal, 'operate');
  }

  route('GET', '/schedules', {
    operationId: 'listSchedules',
    summary: 'List the schedules',
    config: { scope: 'read' },
    response: { 200: ScheduleList, ...masterErrors() },
    handler: async (request) => ({
      schedules: visibleTo(request, backend.schedules(), ({ schedule }) => schedule).map(presentSchedule),
    }),
  });

  route('GET', '/schedules/:name', {
    operationId: 'getSchedule',
    summary: 'Show a schedule',
    config: { scope: 'read' },
    params: ScheduleParams,
    response: { 200: ScheduleAnswer, ...masterErrors(404) },
    handler: async (request) =>
      presentSchedule(unwrap(backend.scheduleNamed(qualify(request, request.params.name)))),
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
      const { body, bodyText } = request;
      if (body.command !== undefined && request.principal) checkScope(request.principal, 'operate');
      checkShowable(body.parameters);
      const wanted = toScheduleRequest(body, bodyText ?? '', tenantAccessOf(request).own);
      const made = await backend.createSchedule(wanted, callerName(request));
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
      checkCommandScope(request.principal, name);
      return presentSchedule(unwrap(await backend.pauseSchedule(name, request.body.paused)));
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
      checkCommandScope(request.principal, name);
      return presentSchedule(unwrap(await backend.deleteSchedule(name)));
    },
  });
}
