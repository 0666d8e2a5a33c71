/**
 * The run lifecycle, as pure transitions:
 * `queued -> assigned -> running -> succeeded | failed | timed_out | cancelled | lost`.
 * Every step of an attempt is fenced by (term, attempt), so a late command, or one from a superseded master or node,
 * changes nothing. A run therefore has exactly one recorded result.
 */
import type { Command } from '../../../protocols/schema/command.ts';
import {
  type Assignment,
  isPlaced,
  isTerminal,
  MAX_ATTEMPTS,
  MAX_UNFIT,
  type Run,
  type RunSpec,
} from '../../../protocols/schema/run.ts';

/**
 * The most attempts of one run that may be exempt from the attempt limit. Without this cap, a node could cause endless
 * retries by always claiming to be shutting down.
 */
export const MAX_EXCUSED = 100;

export function createRun(spec: RunSpec, assignment: Assignment | null): Run {
  return {
    spec,
    state: assignment ? 'assigned' : 'queued',
    assignment,
    attempts: assignment ? 1 : 0,
    startedAtMs: null,
    finishedAtMs: null,
    result: null,
    error: null,
  };
}

function isCurrent(run: Run, fence: { readonly term: number; readonly attempt: number }): boolean {
  return isPlaced(run) && run.assignment?.attempt === fence.attempt && run.assignment.term === fence.term;
}

type Step<T extends Command['type']> = Extract<Command, { type: T }>;

/** Like the transitions below, this returns the next record, or null if the step is stale. */
export function assignRun(run: Run, step: Step<'run-assign'>): Run | null {
  if (run.state !== 'queued' || step.assignment.attempt !== run.attempts + 1) return null;
  return {
    ...run,
    state: 'assigned',
    assignment: step.assignment,
    attempts: step.assignment.attempt,
    error: null,
  };
}

export function startRun(run: Run, step: Step<'run-start'>): Run | null {
  if (run.state !== 'assigned' || !isCurrent(run, step)) return null;
  return { ...run, state: 'running', startedAtMs: step.atMs };
}

export function finishRun(run: Run, step: Step<'run-finish'>): Run | null {
  if (!isCurrent(run, step)) return null;
  const waitMs = retryAfterMs(run, step);
  if (waitMs !== null) return retryRun(run, step, waitMs);
  return {
    ...run,
    state: step.state,
    startedAtMs: step.result?.startedAtMs ?? run.startedAtMs,
    finishedAtMs: step.atMs,
    result: step.result,
    error: step.error,
  };
}

/** Returns the delay before retrying a run whose program failed, or null if the run is not retried. */
export function retryAfterMs(
  { spec, retried = 0 }: Run,
  { state, result }: Pick<Run, 'state'> & { readonly result: { readonly exitStatus: number } | null },
): number | null {
  const { retry } = spec;
  if (retry === undefined || retried >= retry.times) return null;
  const isRetryable =
    state === 'timed_out'
      ? retry.timeouts
      : state === 'failed' && result !== null && (retry.exits?.includes(result.exitStatus) ?? true);
  return isRetryable ? retry.backoffMs * 2 ** retried : null;
}

function retryRun(run: Run, { state, result, atMs }: Step<'run-finish'>, waitMs: number): Run {
  const how = state === 'timed_out' ? 'reached its time limit' : `ended with status ${result?.exitStatus}`;
  return {
    ...run,
    state: 'queued',
    startedAtMs: null,
    retried: (run.retried ?? 0) + 1,
    notBeforeMs: atMs + waitMs,
    error: `attempt ${run.attempts} ${how}, and it is tried again`,
  };
}

export function requeueRun(run: Run, step: Step<'run-requeue'>): Run | null {
  if (!isPlaced(run) || run.assignment?.attempt !== step.attempt) return null;
  const excused = Math.min(MAX_EXCUSED, (run.excused ?? 0) + (step.excused === true ? 1 : 0));
  const { node } = run.assignment;
  const unfit = step.unfit === true ? [...(run.unfit ?? []), node].slice(-MAX_UNFIT) : run.unfit;
  const deaths = step.died === true ? [...new Set([...(run.deaths ?? []), node])] : run.deaths;
  const counted = {
    ...run,
    ...(excused > 0 && { excused }),
    ...(unfit !== undefined && { unfit }),
    ...(deaths !== undefined && { deaths }),
  };
  // Benchmarks and speculative attempts are not retried. A benchmark's measurements are comparable only if they come
  // from one LLC domain.
  // A release command or one-off command moves to another node only if it is known not to have started.
  const mayHaveStarted = run.spec.argv !== undefined && step.excused !== true;
  const hasSingleAttempt =
    run.spec.purpose === 'benchmark' || run.spec.rivalOf !== undefined || mayHaveStarted;
  if (run.attempts - excused - (run.retried ?? 0) >= MAX_ATTEMPTS || hasSingleAttempt) {
    return {
      ...counted,
      state: 'lost',
      finishedAtMs: step.atMs,
      error: `${step.reason}; gave up after attempt ${run.attempts}`,
    };
  }
  return { ...counted, state: 'queued', startedAtMs: null, error: step.reason };
}

export function cancelRun(run: Run, step: Step<'run-cancel'>): Run | null {
  if (isTerminal(run)) return null;
  const error = step.forDeletion ? 'cancelled because its version was deleted' : 'cancelled by request';
  return { ...run, state: 'cancelled', finishedAtMs: step.atMs, error };
}

/** Records the late result of a cancelled run. The run stays cancelled. */
export function attachCancelledResult(run: Run, { term, attempt, result }: Step<'run-result'>): Run | null {
  const isSameAttempt = run.assignment?.attempt === attempt && run.assignment.term === term;
  if (run.state !== 'cancelled' || run.result !== null || !isSameAttempt) return null;
  return { ...run, startedAtMs: result.startedAtMs, result };
}

export function moveRun(run: Run, { fields }: Step<'run-move'>): Run | null {
  if (run.state !== 'queued') return null;
  const { outputs: _outputs, needs: _needs, concurrency: _concurrency, ...kept } = run.spec;
  return { ...run, spec: { ...kept, ...fields } };
}

export function expireRun(run: Run, step: Step<'run-expire'>): Run | null {
  if (run.state !== 'queued') return null;
  return { ...run, state: step.state, finishedAtMs: step.atMs, error: step.reason };
}
