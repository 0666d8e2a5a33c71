/** Projects as JSON. */

import Type, { type Static } from 'typebox';
import { AliasName } from '../../../../protocols/schema/alias.ts';
import { MAX_EVENT_SOURCES } from '../../../../protocols/schema/event-source.ts';
import { FunctionName, nullable, TaskId, whole } from '../../../../protocols/schema/fields.ts';
import { ArgumentVector } from '../../../../protocols/schema/function.ts';
import {
  Commit,
  MAX_PROJECT_FUNCTIONS,
  MAX_PROJECT_SCHEDULES,
  Project,
} from '../../../../protocols/schema/project.ts';
import { Schedule } from '../../../../protocols/schema/schedule.ts';
import { partsIn } from '../../../../protocols/schema/setting-parts.ts';
import type { QualifiedName } from '../../../../protocols/schema/tenant.ts';
import type { ProjectRequest, ProjectView } from '../../../master/projects/types.ts';
import { timestamp } from '../json.ts';
import { DeployBody, RollbackBody, toDeployRequest } from './deploy-requests.ts';
import { DeployAnswer, deploymentExample } from './deployments.ts';
import { ProjectSourceBody, settingsOf } from './event-sources.ts';
import { documented, integer, named, Timestamp, text, textList, Verbatim } from './fields.ts';
import { RouteSetBody, toRouteSet } from './route-sets.ts';
import { checkNesting } from './schedules.ts';

const { name, tenant } = Project.properties;
const { upgrade, verify, ...functionFields } = DeployBody.properties;
const url = nullable(
  text('Base URL of its routes. Null without routes, or if the node serves no function URLs.'),
);

const FunctionBody = Type.Object({
  ...functionFields,
  name: FunctionName,
  alias: Type.Optional({
    ...AliasName,
    description: 'An alias to create, or to move to the deployed version.',
  }),
});
const ScheduleBody = Type.Object({
  name: Schedule.properties.name,
  function_name: { ...FunctionName, description: 'A function of the project, as NAME or NAME@ALIAS.' },
  cron: Schedule.properties.cron,
  timezone: Type.Optional({ ...Schedule.properties.timezone, default: 'UTC' }),
  event: Type.Optional(
    Verbatim({ description: "The event of each run. Default: EventBridge's scheduled event." }),
  ),
  command: Type.Optional({
    ...ArgumentVector,
    description:
      "Runs in the function's environment instead of a call. Adding or changing one needs the scope `operate`.",
  }),
  paused: Type.Optional(Type.Boolean()),
});

export const ProjectBody = documented('ProjectRequest', {
  properties: {
    functions: Type.Array(FunctionBody, { minItems: 1, maxItems: MAX_PROJECT_FUNCTIONS }),
    schedules: Type.Optional(Type.Array(ScheduleBody, { maxItems: MAX_PROJECT_SCHEDULES })),
    event_sources: Type.Optional(Type.Array(ProjectSourceBody, { maxItems: MAX_EVENT_SOURCES })),
    http: Type.Optional(Type.Object(RouteSetBody.properties)),
    commit: Type.Optional(Commit),
    upgrade,
    verify,
  },
  examples: [
    {
      functions: [
        { name: 'get-item', sha256: 'ab'.repeat(32), file_name: 'api.zip', handler: 'app.handler' },
      ],
      http: { routes: [{ method: 'GET', path: '/items/{id}', function_name: 'get-item' }] },
    },
  ],
});

export const ProjectParams = Type.Object({ name });

const ProjectObject = named('Project', {
  name,
  tenant,
  url,
  functions: Type.Array(
    Type.Object({
      name: FunctionName,
      version: nullable(integer('The version that the project deployed. Null if it was deleted.')),
    }),
  ),
  schedules: Type.Array(text('Schedule name.')),
  deployed_at: Timestamp,
});
const example = {
  name: 'shop',
  tenant: 'default',
  url: 'http://shop.localhost:8400',
  functions: [{ name: 'get-item', version: 2 }],
  schedules: [],
  deployed_at: '2025-01-31T12:00:00.000Z',
};

export const ProjectAnswer = { ...ProjectObject, description: 'The project.', examples: [example] };
export const ProjectList = documented('ProjectList', {
  description: 'Projects, oldest first.',
  properties: { projects: Type.Array(ProjectObject) },
  examples: [{ projects: [example] }],
});
export const ProjectDeployment = documented('ProjectDeployment', {
  description: 'The function versions that are now live, in the order of the request.',
  properties: {
    name,
    url,
    release: Type.Optional(integer('The number of the release. It stays if nothing has changed.')),
    functions: Type.Array(Type.Object(DeployAnswer.properties)),
    warnings: Type.Array(Type.String()),
  },
  examples: [{ name: example.name, url: example.url, functions: [deploymentExample], warnings: [] }],
});

export const ReleaseList = documented('ReleaseList', {
  description: 'The recent releases, newest first.',
  properties: {
    releases: Type.Array(
      named('Release', {
        number: integer('Starts at 1.'),
        by: text('Who deployed it.'),
        at: Timestamp,
        commit: nullable(Commit),
        origin: nullable(text('Set for a rollback or a promotion.')),
        functions: Type.Array(
          Type.Object({
            name: FunctionName,
            task_id: TaskId,
            version: nullable(integer('Null if the version was deleted.')),
          }),
        ),
        opens: textList('The routes and URLs that a rollback to it would open to more callers.'),
      }),
    ),
  },
  examples: [{ releases: [] }],
});

export const ProjectRollback = documented('ProjectRollback', {
  properties: {
    release: whole({ minimum: 1, description: 'The number of the release to bring back.' }),
    verify,
    skip_release: RollbackBody.properties.skip_release,
  },
  examples: [{ release: 1 }],
});

export function toProjectRequest(
  owner: QualifiedName,
  body: Static<typeof ProjectBody>,
  by: string,
): Omit<ProjectRequest, 'authorize'> {
  return {
    ...owner,
    by,
    upgrade: body.upgrade ?? false,
    verify: body.verify,
    commit: body.commit,
    functions: body.functions.map(({ alias = null, ...fields }) => {
      const request = toDeployRequest(owner.tenant, fields);
      return { ...request, name: fields.name, alias, declared: request.declared ?? partsIn(request.config) };
    }),
    schedules: (body.schedules ?? []).map(
      ({ name, function_name, cron, timezone = 'UTC', event, command, paused = false }) => ({
        name,
        functionName: function_name,
        cron,
        timezone,
        paused,
        ...(command && { argv: command }),
        ...(event === undefined
          ? { parameters: null, ...(!command && { eventBridge: true }) }
          : { parameters: checkNesting(event, 'the event of a schedule') }),
      }),
    ),
    eventSources: (body.event_sources ?? []).map(({ name, function_name: functionName, ...fields }) => ({
      settings: settingsOf({ tenant: owner.tenant, name, functionName }, fields),
      paused: fields.paused ?? false,
    })),
    http: body.http === undefined ? null : toRouteSet(owner, body.http),
  };
}

export const presentProject = (
  { project, functions, schedules }: ProjectView,
  url: string | null,
): Static<typeof ProjectObject> => ({
  name: project.name,
  tenant: project.tenant,
  url,
  functions: [...functions],
  schedules: [...schedules],
  deployed_at: timestamp(project.deployedAtMs),
});
