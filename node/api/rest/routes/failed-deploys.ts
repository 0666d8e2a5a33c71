/** The failed deployments that the master remembers. */
import Type, { type Static } from 'typebox';
import { nullable } from '../../../../protocols/schema/fields.ts';
import { succeed } from '../../../../protocols/schema/outcome.ts';
import { ApiError, unwrap } from '../../../calls/http/errors.ts';
import { sees, tenantAccessOf } from '../../../calls/http/tenancy.ts';
import { FAILURE_LIMITS, type FailedDeploy } from '../../../master/functions/failed-deploys.ts';
import { toJson } from '../json.ts';
import { documented, flag, masterErrors, text } from '../schemas/fields.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

const Listed = Type.Object({
  id: Type.String(),
  tenant: Type.String(),
  function_name: text('The function may not exist.'),
  failed_at: Type.String({ format: 'date-time' }),
  stage: text('The stage that failed, as in the progress of a deployment, or `commit`.'),
  run_id: nullable(text('The run of that stage, which has its whole output.')),
  summary: text('The first line of the error.'),
  superseded: flag('True if a later deployment of the function has succeeded.'),
});

const example = {
  id: 'failure123',
  tenant: 'default',
  function_name: 'shop',
  failed_at: '2025-01-31T12:00:00.000Z',
  stage: 'verify',
  run_id: null,
  summary: 'the server of shop did not start',
  superseded: false,
};

const ListAnswer = documented('FailedDeploymentList', {
  description: 'Newest first.',
  properties: { failed_deployments: Type.Array(Listed) },
  examples: [{ failed_deployments: [example] }],
});

const DetailAnswer = documented('FailedDeployment', {
  description: 'The failed deployment and its output.',
  properties: {
    ...Listed.properties,
    output: text(
      `The error with the output that it quotes, shortened to ${FAILURE_LIMITS.outputCharacters} characters.`,
    ),
  },
  examples: [{ ...example, output: `${example.summary}\nModuleNotFoundError: No module named 'shop'` }],
});

const present = ({ output: _, ...listed }: FailedDeploy): Static<typeof Listed> => toJson(listed);

export function failedDeployRoutes(app: App, { master }: RouteContext): void {
  const route = routeGroup(app, 'tasks');
  const failedDeploys = async (): Promise<readonly FailedDeploy[]> =>
    unwrap(await master.run(async ({ functions }) => succeed(functions.service.failures.list())));

  route('GET', '/deployments/failed', {
    operationId: 'listFailedDeployments',
    summary: 'List recent failed deployments',
    description: `The master retains the last ${FAILURE_LIMITS.perTenant} of each tenant and ${FAILURE_LIMITS.total} in all. A new master starts with none.`,
    config: { scope: 'read' },
    response: { 200: ListAnswer, ...masterErrors() },
    handler: async (request) => {
      const access = tenantAccessOf(request);
      const all = await failedDeploys();
      return { failed_deployments: all.filter((each) => sees(access, each)).map(present) };
    },
  });

  route('GET', '/deployments/failed/:id', {
    operationId: 'getFailedDeployment',
    summary: 'Show a failed deployment and its output',
    config: { scope: 'read' },
    params: Type.Object({
      id: Type.String({ maxLength: 128, description: 'The id of a listed failed deployment.' }),
    }),
    response: { 200: DetailAnswer, ...masterErrors(404) },
    handler: async (request) => {
      const access = tenantAccessOf(request);
      const found = (await failedDeploys()).find(({ id }) => id === request.params.id);
      if (found === undefined || !sees(access, found))
        throw new ApiError(
          'NOT_FOUND',
          'the master has no such failed deployment; it retains only the latest, and none across a failover',
        );
      return { ...present(found), output: found.output };
    },
  });
}
