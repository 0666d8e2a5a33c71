/** Routes for projects. They need the scope `submit`, and `operate` for what `projectEffects` lists. */

import type { Project } from '../../../../protocols/schema/project.ts';
import { providerWarnings } from '../../../calls/entries/authorizers/provider-warnings.ts';
import { ApiError, unwrap } from '../../../calls/http/errors.ts';
import { preferredWaitMs } from '../../../calls/http/http-headers.ts';
import { qualify } from '../../../calls/http/tenancy.ts';
import { unknownName } from '../../../master/names.ts';
import { viewProject } from '../../../master/projects/project-service.ts';
import type { ProjectView } from '../../../master/projects/types.ts';
import { authorizerOf } from '../audit.ts';
import { idempotencyKey } from '../request-state.ts';
import { presentDeployment } from '../schemas/deployments.ts';
import { masterErrors } from '../schemas/fields.ts';
import {
  ProjectAnswer,
  ProjectBody,
  ProjectDeployment,
  ProjectList,
  ProjectParams,
  presentProject,
  toProjectRequest,
} from '../schemas/projects.ts';
import { limitWait } from '../wait-limit.ts';
import { trustOf, visibleTo } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';
import { mayReadSecrets, stillDeploying, UNFINISHED } from './deployments.ts';

export function projectRoutes(app: App, context: RouteContext): void {
  const route = routeGroup(app, 'projects');
  const { master, stateStore, functionUrlOf, clock } = context;
  const urlOf = (project: Project): string | null => (project.hasRoutes ? functionUrlOf(project) : null);
  const present = (view: ProjectView) => presentProject(view, urlOf(view.project));

  route('GET', '/projects', {
    operationId: 'listProjects',
    summary: 'List projects',
    config: { scope: 'read' },
    response: { 200: ProjectList, ...masterErrors() },
    handler: async (request) => ({
      projects: visibleTo(request, stateStore.projects.all(), (project) => project).map((project) =>
        present(viewProject(project, stateStore)),
      ),
    }),
  });

  route('GET', '/projects/:name', {
    operationId: 'getProject',
    summary: 'Show a project',
    config: { scope: 'read' },
    params: ProjectParams,
    response: { 200: ProjectAnswer, ...masterErrors(404) },
    handler: async (request) => {
      const name = qualify(request, request.params.name);
      const project = stateStore.projects.named(name) ?? unwrap(unknownName('project', name));
      return present(viewProject(project, stateStore));
    },
  });

  route('PUT', '/projects/:name', {
    operationId: 'deployProject',
    summary: 'Deploy a project',
    description:
      'Builds and loads every function as POST /functions does, then commits all versions, aliases, schedules, event sources and routes in one step, or none. Schedules, event sources and routes of the previous deployment that the request lacks are removed; functions stay. An alias, a new, changed or removed event source, and removing routes that have a domain need the scope `operate`. It is polled like POST /functions.',
    config: {
      repeatable: true,
      scope: 'submit',
      waitsFor: () => 'POST /functions',
      tooLarge: ({ routeOptions: { bodyLimit } }) =>
        new ApiError(
          'TOO_LARGE',
          `the project's settings, variables and routes are larger than the limit of ${bodyLimit} bytes as JSON; split the project`,
        ),
    },
    params: ProjectParams,
    body: ProjectBody,
    response: { 200: ProjectDeployment, ...UNFINISHED },
    handler: async (request, reply) => {
      const owner = qualify(request, request.params.name);
      const wanted = toProjectRequest(owner, request.body, request.principal?.who ?? 'unknown');
      const authorize = authorizerOf(request, owner.name, context);
      const key = idempotencyKey(request) ?? request.id;
      const waitMs = limitWait(request, preferredWaitMs(request), clock);
      const asked = { ...wanted, ...trustOf(request), authorize, mayKeepSecrets: mayReadSecrets(request) };
      const outcome = unwrap(
        await master.runAndPropagate(
          ({ functions }) => functions.deployProject(asked, key, waitMs),
          (value) => 'project' in value,
        ),
      );
      if ('stage' in outcome) return stillDeploying(outcome, reply);
      return {
        name: owner.name,
        url: urlOf(outcome.project),
        functions: outcome.functions.map((each) => presentDeployment(each, functionUrlOf)),
        warnings: [
          ...outcome.warnings,
          ...(await providerWarnings(wanted.http?.authorizers, context.signingKeys, owner.tenant)),
        ],
      };
    },
  });

  route('DELETE', '/projects/:name', {
    operationId: 'deleteProject',
    summary: 'Delete a project',
    description:
      'Removes its routes, schedules and event sources. Its functions and their aliases stay. With an event source or a domain, it needs the scope `operate`.',
    config: { scope: 'submit' },
    params: ProjectParams,
    response: { 200: ProjectAnswer, ...masterErrors(404) },
    handler: async (request) => {
      const name = qualify(request, request.params.name);
      const authorize = authorizerOf(request, name.name, context);
      return present(
        unwrap(await master.runAndPropagate(({ functions }) => functions.deleteProject(name, authorize))),
      );
    },
  });
}
