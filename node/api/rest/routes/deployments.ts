import type { FastifyReply, FastifyRequest } from 'fastify';
import type { Static } from 'typebox';
import { succeed } from '../../../../protocols/schema/outcome.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import { isTrusted } from '../../../../protocols/schema/trust.ts';
import { functionKey } from '../../../base/lib/function-reference.ts';
import { ApiError, unwrap } from '../../../calls/http/errors.ts';
import { preferredWaitMs } from '../../../calls/http/http-headers.ts';
import { includes } from '../../../calls/http/principal.ts';
import { qualify, sees, tenantAccessOf } from '../../../calls/http/tenancy.ts';
import type { StateStore } from '../../../cluster/state/state-store.ts';
import type {
  DeployRequest,
  DeployProgress as Progress,
  VersionRequest,
} from '../../../master/functions/deploy-types.ts';
import { lostByDeletion } from '../../../master/functions/lost-volumes.ts';
import { findPromoted, uploadOf } from '../../../master/functions/promotion.ts';
import { findFunction, listTasks } from '../../service/task-views.ts';
import { authorizerOf } from '../audit.ts';
import { idempotencyKey } from '../request-state.ts';
import {
  DeployBody,
  PlainNameParams,
  RollbackBody,
  toDeployRequest,
  toUpdateRequest,
  UpdateBody,
  VolumePlanBody,
} from '../schemas/deploy-requests.ts';
import {
  DeployAnswer,
  DeployProgress,
  EphemeralAnswer,
  PlanAnswer,
  presentDeployment,
  presentProgress,
  VolumePlanAnswer,
} from '../schemas/deployments.ts';
import { masterErrors } from '../schemas/fields.ts';
import { limitWait, redirectToWait, StillWaiting } from '../wait-limit.ts';
import { trustOf } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

export const mayReadSecrets = ({ principal }: FastifyRequest): boolean =>
  principal !== null && includes(principal.scope, 'deploy');

/** Gives a request the code of the version that it promotes. The header selects the target, so the token decides. */
export function withPromoted<Wanted extends Pick<DeployRequest, 'promoted' | 'sha256'>>(
  wanted: Wanted,
  request: FastifyRequest,
  stateStore: StateStore,
): Wanted {
  if (wanted.promoted === undefined) return wanted;
  if (wanted.sha256 !== undefined)
    throw new ApiError('BAD_REQUEST', 'give "promote" or "sha256", but not both');
  if (!mayReadSecrets(request))
    throw new ApiError('FORBIDDEN', 'a build may contain secrets, so a promotion needs the scope deploy');
  const access = tenantAccessOf({ headers: {}, principal: request.principal });
  const visible = (id: string): Task | undefined => {
    const task = stateStore.task(id);
    return task && sees(access, task) ? task : undefined;
  };
  const task = unwrap(findPromoted(wanted.promoted, { task: visible }));
  const { sha256, fileName } = uploadOf(task);
  return { ...wanted, sha256, fileName, ...(!isTrusted(task) && { untrusted: true }) };
}

/** The responses of a deployment that has not succeeded, or not yet. */
export const UNFINISHED = { 202: DeployProgress, 307: StillWaiting, ...masterErrors(404, 409, 422, 507) };

/** Reports the progress to a client that polls, and redirects any other client so that it keeps waiting. */
export function stillDeploying(progress: Progress, reply: FastifyReply) {
  if (preferredWaitMs(reply.request) === null) return redirectToWait(reply, progress.runId);
  reply.code(202);
  return presentProgress(progress);
}

export function deploymentRoutes(app: App, context: RouteContext): void {
  const { master, stateStore, functionUrlOf, clock } = context;
  const route = routeGroup(app, 'tasks');
  const config = { repeatable: true, scope: 'submit', waitsFor: () => 'POST /functions' } as const;
  const response = { 200: DeployAnswer, ...UNFINISHED };

  async function deploy(version: VersionRequest, request: FastifyRequest, reply: FastifyReply) {
    const key = idempotencyKey(request) ?? request.id;
    const waitMs = limitWait(request, preferredWaitMs(request), clock);
    const outcome = unwrap(
      await master.runAndPropagate(
        ({ functions }) => functions.deploy({ ...version, ...trustOf(request) }, key, waitMs),
        (value) => 'task' in value,
      ),
    );
    return 'stage' in outcome ? stillDeploying(outcome, reply) : presentDeployment(outcome, functionUrlOf);
  }

  const versionOf = (request: FastifyRequest, body: Static<typeof DeployBody>): VersionRequest => ({
    ...withPromoted(toDeployRequest(tenantAccessOf(request).own, body), request, stateStore),
    mayKeepSecrets: mayReadSecrets(request),
    authorize: authorizerOf(request, body.name ?? body.file_name ?? 'image', context),
  });

  const updateOf = (
    request: FastifyRequest,
    name: string,
    body: Static<typeof UpdateBody>,
  ): VersionRequest => ({
    ...toUpdateRequest(qualify(request, name), body),
    mayKeepSecrets: mayReadSecrets(request),
    authorize: authorizerOf(request, name, context),
  });

  function rollbackOf(request: FastifyRequest, wanted: string, version: number): VersionRequest {
    const { name, tenant } = qualify(request, wanted);
    const found = findFunction(stateStore, { tenant, name: `${name}@${version}` });
    if (!found.ok)
      throw new ApiError(
        'NOT_FOUND',
        `${name} has no version ${version}; "fsched task list" shows the versions`,
      );
    const authorize = authorizerOf(request, name, context);
    return {
      tenant,
      name,
      from: found.value.id,
      changes: {},
      mayKeepSecrets: mayReadSecrets(request),
      authorize,
    };
  }

  route('POST', '/functions', {
    operationId: 'deployFunction',
    summary: 'Deploy a function',
    description:
      'Deploys code that was uploaded with POST /files: runs the build command, detects the handler, installs the dependencies, runs the release command, loads the handler and commits a new version. Fields override fsched.json. Changing max_running needs the scope `operate`. A failed build, release or load returns 422 with its output and leaves the previous version live. With an Idempotency-Key and `Prefer: respond-async, wait=SECONDS`, a slow deployment returns 202; repeat the request to poll it.',
    config,
    body: DeployBody,
    response,
    handler: (request, reply) => deploy(versionOf(request, request.body), request, reply),
  });

  route('POST', '/deployments/plan', {
    operationId: 'planDeployment',
    summary: 'Preview a deployment',
    description:
      'Validates the body of POST /functions, and returns the settings that it would keep or drop. It builds, loads and changes nothing.',
    config: { scope: 'submit' },
    body: DeployBody,
    response: { 200: PlanAnswer, ...masterErrors(404, 409, 422, 507) },
    handler: async (request) => {
      const version = { ...versionOf(request, request.body), ...trustOf(request) };
      const { ephemeral, lostVolumes, keptUrl, ...plan } = unwrap(
        await master.run(({ functions }) => functions.service.plan(version)),
      );
      return {
        ...plan,
        dropped: [...plan.dropped],
        kept: [...plan.kept],
        ...(keptUrl && { kept_url: keptUrl }),
        warnings: [...plan.warnings],
        derived: [...(plan.derived ?? [])],
        candidates: [...(plan.candidates ?? [])],
        ...(lostVolumes && { lost_volumes: [...lostVolumes] }),
        ...(ephemeral && { ephemeral_files: [...ephemeral] }),
      };
    },
  });

  route('GET', '/functions/:name/ephemeral-files', {
    operationId: 'getEphemeralFiles',
    summary: 'Find data outside volumes',
    description: 'A node that runs the function and does not respond counts as having some.',
    config: { scope: 'read' },
    params: PlainNameParams,
    response: { 200: EphemeralAnswer, ...masterErrors(404) },
    handler: async (request) => {
      const task = unwrap(findFunction(stateStore, qualify(request, request.params.name)));
      const found = await master.run(async ({ functions }) =>
        succeed(await functions.service.ephemeralFiles(task)),
      );
      return { ephemeral_files: [...unwrap(found)] };
    },
  });

  route('POST', '/functions/:name/volume-plan', {
    operationId: 'planVolumes',
    summary: 'Preview what a change means for volumes',
    description: 'Covers an update, a rollback or the deletion of a version. It changes nothing.',
    config: { scope: 'submit' },
    params: PlainNameParams,
    body: VolumePlanBody,
    response: { 200: VolumePlanAnswer, ...masterErrors(404, 409, 422, 507) },
    handler: async (request) => {
      const { params, body } = request;
      if (Object.keys(body).length !== 1)
        throw new ApiError('BAD_REQUEST', 'give exactly one of "update", "rollback" and "delete"');
      const { tenant, name } = qualify(request, params.name);
      const task = unwrap(findFunction(stateStore, { tenant, name }));
      if (task.settings?.volumes === undefined) return { lost_volumes: [] };
      if (body.delete !== undefined) {
        if (body.delete !== task.version) return { lost_volumes: [] };
        const versions = listTasks(stateStore).filter((each) => functionKey(each) === functionKey(task));
        return { lost_volumes: lostByDeletion(task.id, versions) };
      }
      const change =
        body.rollback === undefined
          ? updateOf(request, params.name, body.update ?? {})
          : rollbackOf(request, params.name, body.rollback);
      const plan = unwrap(await master.run(({ functions }) => functions.service.plan(change)));
      return { lost_volumes: [...(plan.lostVolumes ?? [])] };
    },
  });

  route('PATCH', '/functions/:name', {
    operationId: 'updateFunction',
    summary: 'Change settings of a function',
    description:
      'Creates a version from the stored code, dependencies, secrets and settings of the newest one. An absent field stays, and null removes it. Concurrent updates apply one after the other. Keeping a secret needs the scope `deploy`, and changing max_running `operate`. It is verified and polled like POST /functions.',
    config,
    params: PlainNameParams,
    body: UpdateBody,
    response,
    handler: (request, reply) => deploy(updateOf(request, request.params.name, request.body), request, reply),
  });

  route('POST', '/functions/:name/rollback', {
    operationId: 'rollBackFunction',
    summary: 'Roll a function back',
    description:
      'Creates a version with the code, dependencies, settings and profiles of an earlier one, and the current secrets. If these have changed since, it needs the scope `deploy`. It deletes nothing. If the earlier version has a volume, its aliases move to the copy, which needs the scope `operate`. It is verified and polled like POST /functions.',
    config,
    params: PlainNameParams,
    body: RollbackBody,
    response,
    handler: (request, reply) => {
      const { version, verify, skip_release: skipsRelease } = request.body;
      const copy = { ...rollbackOf(request, request.params.name, version), verify };
      return deploy({ ...copy, ...(skipsRelease && { skipsRelease }) }, request, reply);
    },
  });
}
