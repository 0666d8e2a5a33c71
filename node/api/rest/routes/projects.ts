/** Routes for projects. They need the scope `submit`, and `operate` for what `projectEffects` lists. */

import type { FastifyReply, FastifyRequest } from 'fastify';
import type { Project } from '../../../../protocols/schema/project.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import { providerWarnings } from '../../../calls/entries/authorizers/provider-warnings.ts';
import { ApiError, unwrap } from '../../../calls/http/errors.ts';
import { preferredWaitMs } from '../../../calls/http/http-headers.ts';
import { qualify } from '../../../calls/http/tenancy.ts';
import { unknownName } from '../../../master/names.ts';
import { versionOf, viewProject } from '../../../master/projects/project-service.ts';
import { openedBy, rollbackRequest } from '../../../master/projects/rollback.ts';
import type { ProjectRequest, ProjectView } from '../../../master/projects/types.ts';
import { auditEventOf, authorizerOf } from '../audit.ts';
import { timestamp } from '../json.ts';
import { idempotencyKey } from '../request-state.ts';
import { presentDeployment } from '../schemas/deployments.ts';
import { masterErrors } from '../schemas/fields.ts';
import {
  ProjectAnswer,
  ProjectBody,
  ProjectDeployment,
  ProjectList,
  ProjectParams,
  ProjectRollback,
  presentProject,
  ReleaseList,
  toProjectRequest,
} from '../schemas/projects.ts';
import { limitWait } from '../wait-limit.ts';
import { auditSubject, callerName, trustOf, visibleTo } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';
import { mayReadSecrets, stillDeploying, UNFINISHED, withPromoted } from './deployments.ts';

const DEPLOYS = { repeatable: true, scope: 'submit', waitsFor: () => 'POST /functions' } as const;

export function projectRoutes(app: App, context: RouteContext): void {
  const route = routeGroup(app, 'projects');
  const { master, stateStore, functionUrlOf, clock } = context;
  const urlOf = (project: Project): string | null => (project.hasRoutes ? functionUrlOf(project) : null);
  const present = (view: ProjectView) => presentProject(view, urlOf(view.project));

  async function deploy(
    wanted: Omit<ProjectRequest, 'authorize'>,
    request: FastifyRequest,
    reply: FastifyReply,
  ) {
    const { name, tenant } = wanted;
    const { principal } = request;
    const event = principal && auditEventOf(request, principal, auditSubject(request, wanted), context);
    const asked = {
      ...wanted,
      ...trustOf(request),
      ...(event && { auditEvent: () => event }),
      authorize: authorizerOf(request, name, context),
      mayKeepSecrets: mayReadSecrets(request),
    };
    const key = idempotencyKey(request) ?? request.id;
    const waitMs = limitWait(request, preferredWaitMs(request), clock);
    const outcome = unwrap(
      await master.runAndPropagate(
        ({ functions }) => functions.deployProject(asked, key, waitMs),
        (value) => 'project' in value,
      ),
    );
    if ('stage' in outcome) return stillDeploying(outcome, reply);
    return {
      name,
      url: urlOf(outcome.project),
      ...(outcome.release !== null && { release: outcome.release }),
      functions: outcome.functions.map((each) => presentDeployment(each, functionUrlOf)),
      warnings: [
        ...outcome.warnings,
        ...(await providerWarnings(wanted.http?.authorizers, context.signingKeys, tenant)),
      ],
    };
  }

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
      ...DEPLOYS,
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
      const functions = wanted.functions.map((each) => withPromoted(each, request, stateStore));
      const source = stateStore.task(functions.find(({ promoted }) => promoted)?.promoted ?? '');
      return deploy(
        { ...wanted, functions, origin: source && `promoted from ${tenantOf(source)}` },
        request,
        reply,
      );
    },
  });

  route('GET', '/projects/:name/releases', {
    operationId: 'listReleases',
    summary: 'List the releases of a project',
    config: { scope: 'read' },
    params: ProjectParams,
    response: { 200: ReleaseList, ...masterErrors(404) },
    handler: async (request) => {
      const name = qualify(request, request.params.name);
      const project = stateStore.projects.named(name) ?? unwrap(unknownName('project', name));
      const releases = stateStore.releases.of(project).map((release) => ({
        number: release.number,
        by: release.by,
        at: timestamp(release.atMs),
        commit: release.commit ?? null,
        origin: release.origin ?? null,
        functions: release.content.functions.map((each) => ({
          name: each.name,
          task_id: each.taskId,
          version: versionOf(each, name.tenant, stateStore),
        })),
        opens: openedBy(release, stateStore),
      }));
      return { releases: releases.reverse() };
    },
  });

  route('POST', '/projects/:name/rollback', {
    operationId: 'rollBackProject',
    summary: 'Roll a project back',
    description:
      'Brings back the functions, routes, schedules and event sources of a release, as a new release: all of them or none. Secrets keep their values. It needs the same scopes as PUT /projects/{name}, and is polled like it.',
    config: DEPLOYS,
    params: ProjectParams,
    body: ProjectRollback,
    response: { 200: ProjectDeployment, ...UNFINISHED },
    handler: async (request, reply) => {
      const { release, verify, skip_release: skipsRelease } = request.body;
      const wanted = unwrap(rollbackRequest(qualify(request, request.params.name), release, stateStore));
      return deploy({ ...wanted, verify, skipsRelease, by: callerName(request) }, request, reply);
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
