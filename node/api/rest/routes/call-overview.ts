/** The calls and instances of all functions that the caller can see. Any node lists them, with or without a master. */

import Type from 'typebox';
import { CallOverview, InstanceList, ListedInstance } from '../../../../protocols/schema/call-overview.ts';
import { ProcessId } from '../../../../protocols/schema/function-activity.ts';
import { unwrap } from '../../../calls/http/errors.ts';
import { tenantAccessOf } from '../../../calls/http/tenancy.ts';
import { jsonOf, toJson } from '../json.ts';
import { localErrors, masterErrors } from '../schemas/fields.ts';
import { OPERATES_TENANT } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

const at = '2025-01-31T12:00:00.000Z';
const counts = { calls: 63, errors: 1, rejected: 37 };
const total = { ...counts, calls_per_second: 1.2, last_rejected_at: at };
const cache = { class: 'guaranteed', ways: 6, mask: 63, enforcement: 'enforced' };
const place = { node: 'alpha', domain: 0 };

const OverviewAnswer = {
  ...jsonOf(CallOverview),
  title: 'CallOverview',
  description: 'Direct invocations in the last 15 minutes, and the cache that each function has now.',
  examples: [
    {
      total,
      intervals: [{ at, ...counts }],
      functions: [
        {
          tenant: 'default',
          name: 'resize',
          task_id: 'task123',
          ...total,
          guarantee: { enforced: 63, emulated: 0, missed: 0 },
          cache: [{ ...place, ...cache, instances: 2 }],
        },
      ],
      unreachable: [],
    },
  ],
};

const instance = {
  id: 'instance123',
  tenant: 'default',
  function_name: 'resize',
  task_id: 'task123',
  version: 1,
  state: 'active',
  ...place,
  ways: 6,
  cache,
  calls: 1,
  finished_calls: 61,
  mode: 'INOP',
  created_at: at,
  memory_bytes: 52_428_800,
  cpu_seconds: 1.25,
};

const ListAnswer = {
  ...jsonOf(InstanceList),
  title: 'InstanceList',
  description: 'Handler processes, as their nodes report them.',
  examples: [{ instances: [instance], unreachable: [] }],
};

const StopAnswer = {
  ...jsonOf(ListedInstance),
  title: 'StoppedInstance',
  description: 'The instance as it was before it was killed.',
  examples: [instance],
};

const InstanceParams = Type.Object({ instance_id: ProcessId });

export function callOverviewRoutes(app: App, { invoker }: RouteContext): void {
  const route = routeGroup(app, 'execution');
  const config = { local: true, scope: 'read' } as const;

  route('GET', '/calls', {
    operationId: 'getCallOverview',
    summary: 'Get the call statistics and cache of all functions',
    config,
    response: { 200: OverviewAnswer, ...localErrors() },
    handler: async (request) => toJson(await invoker.activity.overview(tenantAccessOf(request).within)),
  });

  route('GET', '/instances', {
    operationId: 'listInstances',
    summary: 'List instances',
    description: 'Includes the instances of deleted functions that still have calls.',
    config,
    response: { 200: ListAnswer, ...localErrors() },
    handler: async (request) => toJson(await invoker.activity.instances(tenantAccessOf(request).within)),
  });

  route('DELETE', '/instances/:instance_id', {
    operationId: 'stopInstance',
    summary: 'Stop an instance',
    description:
      'Kills the process. Its calls in progress fail and are not repeated. The node starts another process when calls need one.',
    config: { ...OPERATES_TENANT, subject: ({ params }) => params.instance_id },
    params: InstanceParams,
    response: { 200: StopAnswer, ...masterErrors(404, 409) },
    handler: async (request) =>
      toJson(
        unwrap(
          await invoker.activity.stopInstance(request.params.instance_id, tenantAccessOf(request).within),
        ),
      ),
  });
}
