import Type from 'typebox';
import { TimeLimitField } from '../../../../protocols/schema/fields.ts';
import { ArgumentVector } from '../../../../protocols/schema/function.ts';
import { InvokeParams } from '../../../calls/entries/invoke/schema.ts';
import { unwrap } from '../../../calls/http/errors.ts';
import { qualify } from '../../../calls/http/tenancy.ts';
import { DEFAULT_EXEC_TIME_LIMIT_MS, describeCommand } from '../../../master/functions/command-service.ts';
import { findFunction } from '../../service/task-views.ts';
import { idempotencyKey } from '../request-state.ts';
import { documented, masterErrors, toMs } from '../schemas/fields.ts';
import { presentRunDetail, RunDetail } from '../schemas/run-detail.ts';
import { auditSubject, trustOf } from './caller.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';

const ExecBody = documented('ExecRequest', {
  properties: {
    command: ArgumentVector,
    time_limit_seconds: Type.Optional({
      ...TimeLimitField,
      description: `Time limit of the command. Default: ${DEFAULT_EXEC_TIME_LIMIT_MS / 1000}.`,
    }),
  },
  examples: [{ command: ['python', 'manage.py', 'clearsessions'] }],
});

export function execRoutes(app: App, { master, stateStore, runReader }: RouteContext): void {
  const route = routeGroup(app, 'tasks');

  route('POST', '/functions/:name/exec', {
    operationId: 'execCommand',
    summary: 'Run a one-off command',
    description:
      "Submits a run that executes the command with the version's code, dependencies, variables, secrets and network. The run is never started twice. Follow it with GET /runs/{run_id}/output, and stop it with DELETE /runs/{run_id}.",
    config: {
      repeatable: true,
      scope: 'operate',
      isTenantScoped: true,
      subject: (request) =>
        `${auditSubject(request, request.params)}: ${describeCommand(request.body.command)}`,
    },
    params: InvokeParams,
    body: ExecBody,
    response: { 202: RunDetail, ...masterErrors(404, 409, 422) },
    handler: async (request, reply) => {
      const { command: argv, time_limit_seconds: seconds } = request.body;
      const task = unwrap(findFunction(stateStore, qualify(request, request.params.name)));
      const timeLimitMs = toMs(seconds);
      const key = idempotencyKey(request) ?? request.id;
      const asked = { task, argv, timeLimitMs, idempotencyKey: key, ...trustOf(request) };
      const run = unwrap(await master.run(({ functions }) => functions.exec(asked)));
      reply.code(202);
      return presentRunDetail((await runReader.view(run.spec.id)) ?? { run, stdout: null, stderr: null });
    },
  });
}
