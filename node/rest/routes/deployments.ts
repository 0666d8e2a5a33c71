/** Deploys and invokes functions. */

import { isTerminal } from '../../../protocols/schema/run.ts';
import { ApiError, unwrap } from '../errors.ts';
import { traceOf } from '../request-trace.ts';
import {
  DeployAnswer,
  DeployBody,
  DeployProgress,
  Event,
  InvokeAnswer,
  InvokeFailure,
  InvokeParams,
  InvokeQuery,
} from '../schemas/deployments.ts';
import { Accepted } from '../schemas/execution.ts';
import { masterErrors, toMs } from '../schemas/fields.ts';
import { toSecrets } from '../schemas/secrets.ts';
import { presentTask } from '../schemas/tasks.ts';
import { reachOf } from '../tenancy.ts';
import { limitWait, redirectToWait, StillWaiting } from '../wait-limit.ts';
import { type App, clientSignal, idempotencyKey, patienceOf, type RouteContext } from './context.ts';
import { accept } from './execution.ts';

export function deploymentRoutes(app: App, { backend, clock }: RouteContext): void {
  const config = { repeatable: true, scope: 'submit' } as const;

  app.route({
    method: 'POST',
    url: '/functions',
    config,
    schema: {
      operationId: 'deployFunction',
      tags: ['tasks'],
      summary: 'Deploy a function',
      description:
        'Deploys code that was uploaded with POST /files: detects the handler, installs the dependencies and commits a new version. Fields override fsched.json. A failed build returns 422 with the output of the installer and leaves the previous version live. With an Idempotency-Key and `Prefer: respond-async, wait=SECONDS`, a slow deployment returns 202; repeat the request to poll it.',
      body: DeployBody,
      response: {
        200: DeployAnswer,
        202: DeployProgress,
        307: StillWaiting,
        ...masterErrors(404, 409, 422, 507),
      },
    },
    handler: async (request, reply) => {
      const { sha256, file_name: fileName, secrets, upgrade = false, ...config } = request.body;
      const deployment = {
        tenant: reachOf(request).own,
        sha256,
        fileName,
        config,
        upgrade,
        secrets: toSecrets(secrets),
      };
      const key = idempotencyKey(request) ?? request.id;
      const preferredMs = patienceOf(request);
      const outcome = unwrap(await backend.deploy(deployment, key, limitWait(request, preferredMs, clock)));
      if ('stage' in outcome && preferredMs === null) return redirectToWait(reply, outcome.runId);
      if ('stage' in outcome) return reply.code(202).send({ stage: outcome.stage, run_id: outcome.runId });
      const { task, isNew, build, warnings } = outcome;
      return { ...presentTask(task), created: isNew, build, warnings: [...warnings] };
    },
  });

  app.route({
    method: 'POST',
    url: '/functions/:name/invoke',
    config,
    schema: {
      operationId: 'invokeFunction',
      tags: ['execution'],
      summary: 'Invoke a handler',
      description:
        'Calls the handler with the body as its event, as a durable run, and responds with its return value. With `Prefer: respond-async, wait=SECONDS`, a slow call returns 202 and the run id. Use POST /submit for input files, retries and plain programs.',
      params: InvokeParams,
      querystring: InvokeQuery,
      body: Event,
      response: {
        200: InvokeAnswer,
        202: Accepted,
        307: StillWaiting,
        422: InvokeFailure,
        ...masterErrors(404, 409),
      },
    },
    handler: async (request, reply) => {
      const submitted = await backend.submit({
        tenant: reachOf(request).own,
        functionName: request.params.name,
        requiresHandler: true,
        parameters: request.bodyText?.trim() ?? null,
        secrets: [],
        maxSlowdown: request.query.max_slowdown ?? null,
        timeLimitMs: toMs(request.query.time_limit_seconds),
        idempotencyKey: idempotencyKey(request),
        ...traceOf(request),
      });
      const { id } = unwrap(submitted).spec;
      reply.header('fsched-run-id', id);
      const preferredMs = patienceOf(request);
      const { run, value } = unwrap(
        await backend.awaitRun(id, limitWait(request, preferredMs, clock), clientSignal(reply)),
      );
      if (!isTerminal(run)) return preferredMs === null ? redirectToWait(reply, id) : accept(run, reply);
      if (run.state !== 'succeeded') {
        const exception = run.result?.exception;
        const message = run.error ?? `run ${id} ${run.state}`;
        return reply
          .code(422)
          .send({ code: 'UNPROCESSABLE', message, run_id: id, ...(exception && { exception }) });
      }
      if (value == null)
        throw new ApiError('UNAVAILABLE', `run ${id} succeeded, but no reachable node has its return value`);
      return reply.type('application/json; charset=utf-8').send(value);
    },
  });
}
