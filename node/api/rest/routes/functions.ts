/** Functions by name: list, look up, delete. */

import { succeed } from '../../../../protocols/schema/outcome.ts';
import type { QualifiedName } from '../../../../protocols/schema/tenant.ts';
import { functionKey } from '../../../base/lib/function-reference.ts';
import { ApiError, unwrap } from '../../../calls/http/errors.ts';
import { qualify, tenantAccessOf } from '../../../calls/http/tenancy.ts';
import type { StateStore } from '../../../cluster/state/state-store.ts';
import { unknownTenant } from '../../../master/access/tenants.ts';
import { beingDeployed, deleteFunction } from '../../../master/functions/delete-function.ts';
import { resourcesOf } from '../../../master/functions/function-resources.ts';
import { findFunction, listTasks, viewTask } from '../../service/task-views.ts';
import { authorizerOf } from '../audit.ts';
import { examine } from '../function-summaries.ts';
import { toJson } from '../json.ts';
import { masterErrors } from '../schemas/fields.ts';
import { FunctionList, FunctionQuery, FunctionResources, WholeFunctionParams } from '../schemas/functions.ts';
import { pageOf } from '../schemas/pages.ts';
import { ProcessTypeList, ProcessTypeQuery, presentProcessType } from '../schemas/process-types.ts';
import { FunctionParams, presentTaskDetail, TaskDetail } from '../schemas/tasks.ts';
import { auditSubject, OPERATES_TENANT, visibleTo } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

export function functionRoutes(app: App, context: RouteContext): void {
  const route = routeGroup(app, 'tasks');
  const { master, stateStore, clock, functionUrlOf } = context;

  route('GET', '/functions', {
    operationId: 'listFunctions',
    summary: 'List functions with their health',
    config: { scope: 'read' },
    querystring: FunctionQuery,
    response: { 200: FunctionList, ...masterErrors(404) },
    handler: async (request) => {
      const { name, ...paging } = request.query;
      const { within } = tenantAccessOf(request);
      const wanted = name === undefined ? null : functionKey(qualify(request, name));
      const versions = visibleTo(request, listTasks(stateStore), (task) => task);
      // Versions are in the order of their creation, so each key ends up with the newest.
      const newest = [...new Map(versions.map((task) => [functionKey(task), task])).values()]
        .filter((task) => wanted === null || functionKey(task) === wanted)
        .sort((a, b) => b.createdAtMs - a.createdAtMs);
      const { items, ...page } = pageOf(newest, paging, (task) => task);
      // Only the master lists tenants, and `examine` fails on any other node.
      const { functions, unreachable } = await examine(items, within, context);
      const isListed = (): boolean =>
        master.current?.tenants.list().some(({ tenant }) => tenant.name === within) ?? false;
      if (within && page.total === 0 && !isListed()) unwrap(unknownTenant(within));
      const placement =
        wanted !== null && items[0] ? (master.current?.budgets.placement(items[0].id) ?? null) : null;
      return {
        functions: functions.map((each) => (placement === null ? each : { ...each, placement })),
        unreachable,
        ...page,
      };
    },
  });

  route('GET', '/functions/:name', {
    operationId: 'getFunction',
    summary: 'Look up a function by name',
    description:
      'Returns the task that /submit would run. The name is resolved in one tenant: that of the Fsched-Tenant header, else that of the token, else `default`.',
    config: { scope: 'read' },
    params: FunctionParams,
    response: { 200: TaskDetail, ...masterErrors(404) },
    handler: async (request) => {
      const task = unwrap(findFunction(stateStore, qualify(request, request.params.name)));
      return presentTaskDetail(viewTask(stateStore, task, clock.nowMs()), functionUrlOf);
    },
  });

  route('GET', '/functions/:name/resources', {
    operationId: 'getFunctionResources',
    summary: 'List what belongs to a function',
    config: { scope: 'read' },
    params: WholeFunctionParams,
    response: { 200: FunctionResources, ...masterErrors(404, 409) },
    handler: async (request) => {
      const name = qualify(request, request.params.name);
      const found = resourcesOf(stateStore, name);
      if (!found.ok && master.current?.functions.service.isDeploying(name)) unwrap(beingDeployed(name));
      return toJson(unwrap(found));
    },
  });

  route('GET', '/process-types', {
    operationId: 'listProcessTypes',
    summary: 'List the state of background workers',
    config: { scope: 'read' },
    querystring: ProcessTypeQuery,
    response: { 200: ProcessTypeList, ...masterErrors(409) },
    handler: async (request) => {
      const { function_name: name } = request.query;
      const wanted = name === undefined ? null : functionKey(qualify(request, name));
      const statuses = await master.run(async ({ budgets }) => succeed(budgets.workers.statuses()));
      const all = visibleTo(request, unwrap(statuses), ({ task }) => task);
      return {
        process_types: all
          .filter(({ task }) => wanted === null || functionKey(task) === wanted)
          .map(presentProcessType),
      };
    },
  });

  route('DELETE', '/functions/:name', {
    operationId: 'deleteFunction',
    summary: 'Delete a function',
    description:
      'Deletes all versions, aliases, schedules, triggers and domains, cancels unfinished runs, and stops instances and workers. Finished runs remain. Fails with 409 while the function is being deployed. After a 503, repeat the request to finish the deletion.',
    config: { ...OPERATES_TENANT, subject: (request) => auditSubject(request, request.params) },
    params: WholeFunctionParams,
    response: { 200: FunctionResources, ...masterErrors(404, 409) },
    handler: async (request) => {
      const name = qualify(request, request.params.name);
      if (request.principal?.tenant) refuseQueueTriggers(name, stateStore);
      unwrap(await authorizerOf(request, name.name, context)(deletedWith(name, stateStore)));
      const answer = await master.runAndPropagate(async (role) => {
        const deleted = await deleteFunction(name, stateStore, role);
        if (deleted.ok) role.functions.service.failures.supersede(name.tenant, name.name);
        return deleted;
      });
      return toJson(unwrap(answer));
    },
  });
}

function deletedWith(name: QualifiedName, stateStore: StateStore): string[] {
  const resources = resourcesOf(stateStore, name);
  if (!resources.ok) return [];
  const { triggers, domains, schedules } = resources.value;
  return [
    ...triggers.map((each) => `delete the trigger ${each}`),
    ...domains.map((each) => `delete the domain ${each}`),
    ...schedules.map((each) => `delete the schedule ${each}`),
  ];
}

/** A token that is restricted to a tenant may not remove a RabbitMQ trigger, not even together with its function. */
function refuseQueueTriggers(name: QualifiedName, stateStore: StateStore): void {
  const resources = resourcesOf(stateStore, name);
  const found = stateStore.triggers
    .all()
    .map(({ settings }) => settings)
    .find(
      (each) => each.tenant === name.tenant && resources.ok && resources.value.triggers.includes(each.name),
    );
  if (found === undefined) return;
  const message = `${name.name} has the RabbitMQ trigger ${found.name}, which only a token without a tenant can remove`;
  throw new ApiError('FORBIDDEN', message);
}
