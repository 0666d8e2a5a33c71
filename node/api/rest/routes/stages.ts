/** Routes for stages. A stage is named by its tenant, and a token bound to a tenant manages the stages within it. */
import type { FastifyRequest } from 'fastify';
import Type, { type Static } from 'typebox';
import { nullable, whole } from '../../../../protocols/schema/fields.ts';
import { describeStage } from '../../../../protocols/schema/stage.ts';
import { Stage, TenantName, tenantOf } from '../../../../protocols/schema/tenant.ts';
import { ApiError, unwrap } from '../../../calls/http/errors.ts';
import { sees, tenantAccessOf } from '../../../calls/http/tenancy.ts';
import type { StateStore } from '../../../cluster/state/state-store.ts';
import { unknownTenant } from '../../../master/access/tenants.ts';
import { authorizerOf } from '../audit.ts';
import { timestamp } from '../json.ts';
import { documented, masterErrors, named, Timestamp, text, textList } from '../schemas/fields.ts';
import { visibleTo } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

const StageParams = Type.Object({ tenant: TenantName });

const StageObject = named('Stage', {
  name: text('As `--stage` takes it: a name, or preview/BRANCH.'),
  tenant: { ...TenantName, description: 'The sub-tenant that holds the stage.' },
  production: { ...TenantName, description: 'The tenant whose stage it is.' },
  functions: textList('Function names.'),
  created_at: Timestamp,
  expires_at: nullable(Timestamp),
});
const example = {
  name: 'staging',
  tenant: 'default.staging',
  production: 'default',
  functions: ['api'],
  created_at: '2026-01-01T00:00:00.000Z',
  expires_at: null,
};
const StageList = documented('StageList', {
  description: 'Stages and previews.',
  properties: { stages: Type.Array(StageObject) },
  examples: [{ stages: [example] }],
});
const StageBody = documented('StageRequest', {
  properties: {
    branch: Stage.properties.branch,
    expires_in_seconds: Type.Optional(
      whole({
        minimum: 1,
        maximum: 365 * 86_400,
        description: 'When to delete a preview. Default: unchanged.',
      }),
    ),
  },
  examples: [{}],
});
const DeletedStage = documented('DeletedStage', {
  description: 'What was deleted. A stage with kept volumes stays, with its secrets and tokens.',
  properties: { functions: textList('The deleted functions.'), kept_volumes: textList('Volume names.') },
  examples: [{ functions: ['api'], kept_volumes: [] }],
});

function listStages(stateStore: StateStore): Static<typeof StageObject>[] {
  const tasks = Map.groupBy(stateStore.tasks(), tenantOf);
  return stateStore.tenants.all().flatMap(({ name: tenant, stage, createdAtMs }) =>
    stage === undefined
      ? []
      : {
          ...describeStage(tenant, stage),
          tenant,
          functions: [...new Set(tasks.get(tenant)?.flatMap(({ name, staged }) => (staged ? [] : name)))],
          created_at: timestamp(createdAtMs),
          expires_at: stage.expiresAtMs === undefined ? null : timestamp(stage.expiresAtMs),
        },
  );
}

/** The audit hook calls this first, so a refused request leaves no entry. @throws ApiError */
function tenantIn(request: FastifyRequest): string {
  const { tenant } = request.params as Static<typeof StageParams>;
  const access = tenantAccessOf(request);
  if (sees(access, { tenant })) return tenant;
  throw new ApiError(
    'FORBIDDEN',
    `the request is restricted to tenant ${access.within}, and cannot access ${tenant}`,
  );
}

export function stageRoutes(app: App, context: RouteContext): void {
  const route = routeGroup(app, 'stages');
  const { master, stateStore } = context;

  route('GET', '/stages', {
    operationId: 'listStages',
    summary: 'List stages and previews',
    config: { scope: 'read' },
    response: { 200: StageList, ...masterErrors() },
    handler: async (request) => ({ stages: visibleTo(request, listStages(stateStore), (stage) => stage) }),
  });

  route('PUT', '/stages/:tenant', {
    operationId: 'putStage',
    summary: 'Create a stage or a preview, unless it exists',
    description:
      'Select it in later requests with the header Fsched-Tenant. The tenant of a preview is PRODUCTION.preview.LABEL, and the error for another names the label of its branch.',
    config: { scope: 'deploy' },
    params: StageParams,
    body: StageBody,
    response: {
      200: { ...StageObject, description: 'The stage.', examples: [example] },
      ...masterErrors(404, 409),
    },
    handler: async (request) => {
      const tenant = tenantIn(request);
      const { branch, expires_in_seconds: seconds } = request.body;
      const wanted = {
        tenant,
        ...(branch !== undefined && { branch }),
        expiresInMs: seconds && 1000 * seconds,
      };
      unwrap(await master.runAndPropagate(({ stages }) => stages.put(wanted)));
      return listStages(stateStore).find((each) => each.tenant === tenant) ?? unwrap(unknownTenant(tenant));
    },
  });

  route('DELETE', '/stages/:tenant', {
    operationId: 'deleteStage',
    summary: 'Delete a stage or a preview',
    description:
      'Deletes its projects, functions and secrets. A preview also loses its volumes. Any other stage keeps them, and needs the scope `operate`. If the request fails, repeat it.',
    config: { scope: 'deploy', subject: tenantIn },
    params: StageParams,
    response: { 200: DeletedStage, ...masterErrors(404, 409) },
    handler: async (request) => {
      const tenant = tenantIn(request);
      const authorize = authorizerOf(request, tenant, context, tenant);
      const deleted = unwrap(await master.runAndPropagate(({ stages }) => stages.delete(tenant, authorize)));
      return { functions: [...deleted.functions], kept_volumes: [...deleted.keptVolumes] };
    },
  });
}
