/** Routes that start runs: run, benchmark and submit. */

import { createHash } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { MAX_RUN_EVENT_BYTES } from '../../../../protocols/schema/async-event.ts';
import { MAX_COMMAND_BYTES } from '../../../../protocols/schema/fields.ts';
import { type Answer, succeed } from '../../../../protocols/schema/outcome.ts';
import { isTerminal, type Run } from '../../../../protocols/schema/run.ts';
import type { Profile } from '../../../../protocols/schema/task.ts';
import { ApiError, failureToError, noMaster, unwrap } from '../../../calls/http/errors.ts';
import { preferredWaitMs } from '../../../calls/http/http-headers.ts';
import { traceOf } from '../../../calls/http/request-trace.ts';
import { tenantAccessOf } from '../../../calls/http/tenancy.ts';
import type { ExecuteRequest, SubmitRequest } from '../../../master/requests.ts';
import type { RunView } from '../../service/run-reader.ts';
import { POLL_GRACE_MS, PolledJobs } from '../polled-jobs.ts';
import { clientSignal, idempotencyKey } from '../request-state.ts';
import {
  Accepted,
  BatchAnswer,
  BatchBody,
  BENCHMARKED,
  BenchmarkAnswer,
  BenchmarkBody,
  BenchmarkProgress,
  NOT_READY,
  RunAnswer,
  RunBody,
  type RunBodyJson,
  SubmitBody,
  type SubmitBodyJson,
  SubmitQuery,
} from '../schemas/execution.ts';
import { masterErrors, toMs } from '../schemas/fields.ts';
import { toFiles } from '../schemas/files.ts';
import { presentRunDetail, RunDetail } from '../schemas/run-detail.ts';
import { toRunOptions } from '../schemas/run-options.ts';
import { presentResult } from '../schemas/run-result.ts';
import { toSecrets } from '../schemas/secrets.ts';
import { presentBestTime } from '../schemas/tasks.ts';
import { limitWait, redirectToWait, StillWaiting } from '../wait-limit.ts';
import { trustOf } from './caller.ts';
import { type App, type RouteContext, waitsWith } from './context.ts';
import { routeGroup } from './declare.ts';

/**
 * Converts a request body, and handles what the schema cannot express: length limits in bytes, and input sizes that
 * are sent as strings.
 */
function toRequest(
  body: Omit<RunBodyJson, 'max_slowdown' | 'secrets'>,
  request: FastifyRequest,
): ExecuteRequest {
  if (Buffer.byteLength(body.command ?? '') > MAX_COMMAND_BYTES) {
    throw new ApiError('BAD_REQUEST', `"command" must be at most ${MAX_COMMAND_BYTES} bytes`);
  }
  const inputSize = body.input_size === undefined ? null : Number(body.input_size);
  if (inputSize !== null && !Number.isSafeInteger(inputSize)) {
    const expected = `a whole number from 0 to ${Number.MAX_SAFE_INTEGER}`;
    throw new ApiError('BAD_REQUEST', `"input_size" must be ${expected}`);
  }
  const limit = body.time_limit_seconds;
  return {
    taskId: body.task_id,
    command: body.command ?? null,
    inputSize,
    ...(body.parameters !== undefined && { parameters: body.parameters }),
    ...toFiles(body),
    timeLimitMs: toMs(limit),
    idempotencyKey: idempotencyKey(request),
    within: tenantAccessOf(request).within,
    ...trustOf(request),
    ...traceOf(request),
  };
}

export const toSubmission = (
  body: SubmitBodyJson,
  request: FastifyRequest,
  nowMs: number,
): Omit<SubmitRequest, 'idempotencyKey'> => {
  const { own: tenant, within } = tenantAccessOf(request);
  return {
    ...trustOf(request),
    tenant,
    ...(within !== null && { within }),
    functionName: body.function_name,
    parameters: body.parameters ?? null,
    secrets: toSecrets(body.secrets),
    maxSlowdown: body.max_slowdown ?? null,
    timeLimitMs: toMs(body.time_limit_seconds),
    ...toRunOptions(body, nowMs),
    ...toFiles({ ...body, inputs: [...(body.inputs ?? []), ...parentInputs(body)] }),
  };
};

/** A submitted run is an asynchronous event, unlike an item of an array. */
const toEvent: typeof toSubmission = (body, ...rest) => ({
  ...toSubmission(body, ...rest),
  asyncEvent: body.retries === 0 ? { isOnce: true } : {},
});

function parentInputs({ after, after_outputs: wanted }: SubmitBodyJson): { name: string; run_id: string }[] {
  if (wanted !== true) return [];
  if (after === undefined)
    throw new ApiError('BAD_REQUEST', '"after_outputs" needs "after": name the parent runs');
  return [after].flat().map((id, index) => ({ name: `after/${index}`, run_id: id }));
}

/** Enforces the keys that the original API requires. A request that has `parameters` or `inputs` is exempt. */
async function requireOriginalKeys({ body }: FastifyRequest): Promise<void> {
  const given = body ?? {};
  if (typeof given !== 'object' || Array.isArray(given) || 'parameters' in given || 'inputs' in given) return;
  const missing = ['command', 'task_id', 'input_size'].filter((key) => !Object.hasOwn(given, key));
  if (missing.length > 0) throw new ApiError('BAD_REQUEST', `missing in the body: ${missing.join(', ')}`);
}

export function accept({ spec: { id }, state }: Run, reply: FastifyReply) {
  const status_url = `/runs/${encodeURIComponent(id)}`;
  return reply.code(202).header('location', status_url).send({ run_id: id, status_url, state });
}

/** This many runs of a batch are proposed in one turn of the event loop, so they share a commit. */
const RUNS_PER_COMMIT = 32;

/**
 * Returns the idempotency key of one run in a batch. The batch's key is hashed, because that key may already have the
 * maximum length.
 */
const keyOfPart = (key: string, index: number): string =>
  `${createHash('sha256').update(key).digest('hex')} ${index}`;

export function executionRoutes(app: App, context: RouteContext): void {
  const route = routeGroup(app, 'execution');
  const { master, runReader, clock } = context;
  const config = { repeatable: true, scope: 'submit' } as const;
  const jobs = new PolledJobs<Answer<Profile>>(clock, context.stopping);
  const submit = (asked: SubmitRequest): Promise<Answer<Run>> => master.run(({ runs }) => runs.submit(asked));

  route('POST', '/controller/task/run', {
    operationId: 'runTask',
    summary: 'Run a task and wait for its result',
    description:
      'Runs a task whose cache need is known from a benchmark or earlier runs. Any other task (mode INOP) runs only with `unmeasured`, or through /submit. With `Prefer: respond-async, wait=SECONDS`, a slower run returns 202 and its id. Repeating a request with the same Idempotency-Key returns the same run. A failed program also returns 200: check `state`, `exit_status` and `error`.',
    config: { ...config, waitsFor: () => 'POST /controller/task/run' },
    options: { preValidation: requireOriginalKeys },
    body: RunBody,
    response: { 200: RunAnswer, 202: Accepted, 307: StillWaiting, ...masterErrors(404, 409, 422) },
    handler: async (request, reply) => {
      const asked = {
        ...toRequest(request.body, request),
        maxSlowdown: request.body.max_slowdown ?? null,
        secrets: toSecrets(request.body.secrets),
        ...(request.body.race && { race: true as const }),
        ...(request.body.unmeasured && { unmeasured: true }),
      };
      const preferredMs = preferredWaitMs(request);
      const signal = clientSignal(reply);
      const waitMs = limitWait(request, preferredMs, clock);
      const view = unwrap(
        await master.run<RunView | null>(async ({ runs }) => {
          const admitted = await runs.run(asked);
          if (!admitted.ok) return admitted;
          return admitted.value ? runReader.awaitEnd(admitted.value.spec.id, waitMs, signal) : succeed(null);
        }),
      );
      reply.header('fsched-mode', view?.run.spec.mode ?? 'INOP');
      if (view === null) return { message: NOT_READY };
      if (!isTerminal(view.run)) {
        if (preferredMs === null) return redirectToWait(reply, view.run.spec.id);
        reply.header('preference-applied', 'respond-async');
        return accept(view.run, reply);
      }
      return { result: presentResult(view), mode: view.run.spec.mode };
    },
  });

  route('POST', '/controller/task/benchmark', {
    operationId: 'benchmarkTask',
    summary: 'Benchmark a task',
    description:
      'Measures the task at enough way counts to determine its slowdown curve, which makes it ready for execution. The program executes several times. If one execution measures the whole curve, a second profile may be taken at half the input size. A handler without an input size needs only `parameters`; its profile has size 0. Afterwards, GET /predictor/explain has a recommendation. GET /runs?task_id= shows progress. Disconnecting cancels the benchmark. With an Idempotency-Key and `Prefer: respond-async, wait=SECONDS`, a slow benchmark returns 202; repeat the request to poll it.',
    config: { ...config, waitsFor: () => 'POST /controller/task/benchmark' },
    options: { preValidation: requireOriginalKeys },
    body: BenchmarkBody,
    response: {
      200: BenchmarkAnswer,
      202: BenchmarkProgress,
      307: StillWaiting,
      ...masterErrors(404, 409, 422),
    },
    handler: async (request, reply) => {
      const asked = {
        ...toRequest(request.body, request),
        profiler: request.body.profiler ?? 'auto',
        executions: request.body.executions ?? null,
        ...(request.body.rounds !== undefined && { rounds: request.body.rounds }),
      };
      const preferredMs = preferredWaitMs(request);
      const answer = await jobs.poll(
        JSON.stringify([asked.within, asked.idempotencyKey, request.bodyText]),
        (signal) => master.run(({ benchmarks }) => benchmarks.benchmark(asked, signal)),
        limitWait(request, preferredMs, clock),
        clientSignal(reply),
      );
      if (answer === null && preferredMs === null) return redirectToWait(reply, null);
      if (answer === null)
        return reply
          .code(202)
          .send({ idempotency_key: asked.idempotencyKey ?? '', poll_within_seconds: POLL_GRACE_MS / 1000 });
      const profile = unwrap(answer);
      const exec_time = { input_size: profile.inputSize, time: presentBestTime(profile) };
      return { message: BENCHMARKED, exec_time };
    },
  });

  route('POST', '/submit', {
    operationId: 'submit',
    summary: 'Submit a function',
    description:
      'Runs the newest version of the function, or the one given as NAME@VERSION or NAME@ALIAS. Responds when the run is committed or, with `wait`, when it finishes. Repeating a request with the same Idempotency-Key returns the same run.',
    config: { ...config, waitsFor: waitsWith('wait', 'POST /submit?wait') },
    options: { bodyLimit: MAX_RUN_EVENT_BYTES + context.options.maxBodyBytes },
    body: SubmitBody,
    querystring: SubmitQuery,
    response: { 200: RunDetail, 202: Accepted, ...masterErrors(404, 409, 422) },
    handler: async (request, reply) => {
      const asked = toEvent(request.body, request, clock.nowMs());
      const run = unwrap(
        await submit({ ...asked, ...traceOf(request), idempotencyKey: idempotencyKey(request) }),
      );
      const wait = request.query.wait ?? 0;
      const ended = wait > 0 ? await awaitEnd(run.spec.id, wait, request, reply) : null;
      if (ended !== null) return reply.code(200).send(ended);
      return accept(run, reply);
    },
  });

  route('POST', '/runs/batch', {
    operationId: 'submitBatch',
    summary: 'Submit many runs',
    description:
      'Combines several /submit requests. If a run is rejected because the queue is full, so are all later runs in the batch. Repeating a request with the same Idempotency-Key returns the same runs.',
    config,
    body: BatchBody,
    response: { 202: BatchAnswer, ...masterErrors() },
    handler: async (request, reply) => {
      const { runs } = request.body;
      const key = idempotencyKey(request);
      // Convert all runs before submitting any, so that a batch that gets a 400 creates no runs.
      const submissions = runs.map((body, at) => {
        try {
          return toEvent(body, request, clock.nowMs());
        } catch (error) {
          if (!(error instanceof ApiError)) throw error;
          throw new ApiError(error.code, `runs[${at}]: ${error.message}; this request created no runs`);
        }
      });
      const answers: Answer<Run>[] = [];
      while (answers.length < runs.length) {
        const last = answers.at(-1);
        if (last?.ok === false && last.error.code === 'QUEUE_FULL') {
          answers.push(last);
          continue;
        }
        const asked = submissions
          .slice(answers.length, answers.length + RUNS_PER_COMMIT)
          .map((submission, index) => {
            const at = answers.length + index;
            const idempotencyKey = key && keyOfPart(key, at);
            return submit({ ...submission, ...traceOf(request), idempotencyKey });
          });
        answers.push(...(await Promise.all(asked)));
        // Refused runs wait for no commit.
        if (answers.length < runs.length) await nextTurn();
      }
      // A retry of the batch with the same idempotency key returns all runs, including those that were already
      // created.
      const lost = answers.find((answer) => !answer.ok && answer.error.code === 'NO_MASTER');
      if (lost !== undefined)
        throw noMaster(
          `the master changed, and part of the batch may have been accepted; repeat the request with "Idempotency-Key: ${key}" to get every run exactly once`,
        );
      return reply.code(202).send({
        runs: answers.map((answer) =>
          answer.ok
            ? { run_id: answer.value.spec.id, state: answer.value.state }
            : { code: answer.error.code, message: answer.error.message },
        ),
      });
    },
  });

  async function awaitEnd(id: string, seconds: number, request: FastifyRequest, reply: FastifyReply) {
    const answer = await runReader.awaitEnd(
      id,
      limitWait(request, seconds * 1000, clock),
      clientSignal(reply),
    );
    if (answer.ok) return isTerminal(answer.value.run) ? presentRunDetail(answer.value) : null;
    // Fail a forwarded request, so that the forwarding member resends it to the next master with the same idempotency
    // key. A direct client gets the run's id instead of an error, because the run is committed.
    if (context.senderOf(request) !== null) throw failureToError(answer.error);
    return null;
  }
}
