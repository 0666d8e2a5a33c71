/** The output of one attempt of a run. */
import { Readable } from 'node:stream';
import Type from 'typebox';
import { isPlaced, type Run, type RunResult } from '../../../../protocols/schema/run.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import { ApiError, unwrap } from '../../../calls/http/errors.ts';
import { masterErrors } from '../schemas/fields.ts';
import { OutputAnswer, OutputQuery, RunParams } from '../schemas/runs.ts';
import type { App, RouteContext } from './context.ts';
import { routeGroup } from './declare.ts';
import { visibleRun } from './runs.ts';

function outputsOf(run: Run, attempt: number): Pick<RunResult, 'stdout' | 'stderr'> {
  const name = `attempt ${attempt} of run ${run.spec.id}`;
  const isLatest = attempt === run.attempts;
  const outcome = run.earlierAttempts?.find((each) => each.attempt === attempt) ?? (isLatest ? run : null);
  if (outcome?.result) return outcome.result;
  if (attempt > run.attempts)
    throw new ApiError('NOT_FOUND', `there is no ${name}: it has had ${run.attempts}`);
  if (isLatest && isPlaced(run))
    throw new ApiError('CONFLICT', `${name} is still ${run.state}: follow the output of the run instead`);
  throw new ApiError(
    'NOT_FOUND',
    `${name} has no recorded output${outcome?.error ? `: ${outcome.error}` : ''}`,
  );
}

export function attemptRoutes(app: App, context: RouteContext): void {
  const route = routeGroup(app, 'runs');

  route('GET', '/runs/:run_id/attempts/:attempt/output', {
    operationId: 'getAttemptOutput',
    summary: 'Get the output of a finished attempt',
    description: 'Attempts count from 1. The run lists their outcomes in `earlier_attempts`.',
    config: { scope: 'read' },
    params: Type.Object({
      ...RunParams.properties,
      attempt: Type.String({
        pattern: '^[1-9][0-9]{0,5}$',
        'x-expected': 'an attempt number, starting at 1',
      }),
    }),
    querystring: Type.Object({ stream: OutputQuery.properties.stream }),
    response: { 200: OutputAnswer, ...masterErrors(404, 409) },
    handler: async (request, reply) => {
      const { params, query } = request;
      const run = await visibleRun(context, request);
      const output = outputsOf(run, Number(params.attempt))[query.stream ?? 'stdout'];
      const content =
        output.kind === 'inline'
          ? Readable.from([Buffer.from(output.data, output.encoding)])
          : unwrap(await context.runReader.openBlob(output.sha256, tenantOf(run.spec)));
      return reply
        .headers({
          'content-length': output.size,
          'fsched-truncated': String(output.truncated),
          'x-content-type-options': 'nosniff',
        })
        .type('application/octet-stream')
        .send(content);
    },
  });
}
