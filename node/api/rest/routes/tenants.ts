/** Routes for tenants, their limits and their usage. */
import type { Static } from 'typebox';
import type { TenantLimits } from '../../../../protocols/schema/tenant.ts';
import { unwrap } from '../../../calls/http/errors.ts';
import { exceptionWarnings } from '../../service/rule-warnings.ts';
import { MessageBody, masterErrors } from '../schemas/fields.ts';
import { presentTenant, TenantAnswer, TenantBody, TenantList, TenantParams } from '../schemas/tenants.ts';
import { visibleTo } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

const subject = ({ params }: { readonly params: unknown }): string =>
  (params as Static<typeof TenantParams>).name;

const toLimits = (limits: Static<typeof TenantBody>['limits']): TenantLimits => ({
  runs: limits?.runs ?? null,
  ways: limits?.ways ?? null,
  waySecondsPerDay: limits?.way_seconds_per_day ?? null,
  queued: limits?.queued ?? null,
  storedBytes: limits?.stored_bytes ?? null,
});

export function tenantRoutes(app: App, { master, stateStore, invoker, ruleWarnings }: RouteContext): void {
  const route = routeGroup(app, 'tenants');

  route('GET', '/tenants', {
    operationId: 'listTenants',
    summary: 'List tenants with their quotas and usage',
    config: { scope: 'read' },
    response: { 200: TenantList, ...masterErrors() },
    handler: async (request) => {
      const all = master.current?.tenants.list() ?? [];
      const seen = visibleTo(request, all, ({ tenant }) => ({ tenant: tenant.name }));
      const memory = await invoker.activity.memory();
      return {
        tenants: seen.map((view) => ({
          ...presentTenant(view),
          memory_bytes: memory.get(view.tenant.name) ?? 0,
        })),
      };
    },
  });

  route('PUT', '/tenants/:name', {
    operationId: 'putTenant',
    summary: 'Create a tenant or replace its settings',
    config: { scope: 'admin', subject },
    params: TenantParams,
    body: TenantBody,
    response: { 200: TenantAnswer, ...masterErrors(404, 409) },
    handler: async ({ params, body }) => {
      const { weight = 1, limits, retention, network } = body;
      const wanted = {
        weight,
        limits: toLimits(limits),
        ...(retention && { retention }),
        ...(network !== undefined && { network }),
      };
      const tenant = presentTenant(
        unwrap(await master.run(({ tenants }) => tenants.put(params.name, wanted))),
      );
      const warnings = network
        ? [...(await ruleWarnings(network)), ...exceptionWarnings(tenant.name, network, stateStore)]
        : [];
      return { ...tenant, ...(warnings.length > 0 && { warnings }) };
    },
  });

  route('DELETE', '/tenants/:name', {
    operationId: 'deleteTenant',
    summary: 'Delete an empty tenant',
    config: { scope: 'admin', subject },
    params: TenantParams,
    response: {
      200: MessageBody('The tenant was deleted.', 'tenant acme deleted'),
      ...masterErrors(404, 409),
    },
    handler: async ({ params }) => {
      unwrap(await master.runAndPropagate(({ tenants }) => tenants.delete(params.name)));
      return { message: `tenant ${params.name} deleted` };
    },
  });
}
