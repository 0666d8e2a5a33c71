/** Commands of the run lifecycle, and their effects on arrays, schedules, tenants and webhooks. */

import type { Command } from '../../../../protocols/schema/command.ts';
import {
  type EarlierAttempt,
  isTerminal,
  MAX_ATTEMPT_ERROR,
  MAX_EARLIER_ATTEMPTS,
  type Run,
} from '../../../../protocols/schema/run.ts';
import type { State } from '../registry.ts';
import { NOT_FOUND, STALE } from '../results.ts';
import {
  assignRun,
  attachCancelledResult,
  cancelRun,
  createRun,
  expireRun,
  finishRun,
  moveRun,
  requeueRun,
  startRun,
} from '../run-lifecycle.ts';
import {
  endSpeculative,
  finishWithSpeculative,
  recordSpeculativeEnd,
  startSpeculation,
  withOriginalAssignment,
} from '../speculation.ts';
import type { ApplyResult } from '../types.ts';
import { retireInputs } from './async-events.ts';
import { type CommandOf, changed, type Handlers } from './handler.ts';

export const RUN_HANDLERS = {
  'run-create': create,
  'run-assign': (state, command) => stepRun(state, command.runId, (run) => assignRun(run, command)),
  'run-start': (state, command) => stepRun(state, command.runId, (run) => startRun(run, command)),
  'run-requeue': (state, command) => stepRun(state, command.runId, (run) => endAttempt(state, run, command)),
  'run-cancel': (state, command) =>
    stepRun(state, command.runId, (run) => cancelRun(run, command), !command.forDeletion),
  'run-expire': (state, command) =>
    stepRun(state, command.runId, (run) => expireRun(run, command), command.state === 'cancelled'),
  'run-move': (state, command) =>
    state.tasks.get(command.fields.taskId)
      ? stepRun(state, command.runId, (run) => moveRun(run, command))
      : NOT_FOUND,
  'run-finish': finish,
  'run-result': recordCancelledResult,
} satisfies Partial<Handlers>;

function create(state: State, { spec, assignment }: CommandOf<'run-create'>): ApplyResult {
  const { runs, versions } = state;
  if (!state.tasks.get(spec.taskId)) return NOT_FOUND;
  const existing = runs.withKey(spec.idempotencyKey) ?? runs.get(spec.id);
  if (existing) return { ok: false, code: 'EXISTS', runId: existing.spec.id };
  if (!state.clusterKeys.accepts(spec.secrets) || !state.arrays.admits(spec)) return STALE;
  if (spec.rivalOf !== undefined) {
    const raced = stepRun(state, spec.rivalOf.runId, (first) => startSpeculation(first, spec, assignment));
    if (!raced.ok) return STALE;
  }
  const run = {
    ...createRun(spec, assignment),
    ...(versions.supports('runHistory') && { serial: versions.counters.runs }),
  };
  runs.put(run);
  state.arrays.follow(run);
  if (spec.idempotencyKey !== null) state.schedules.recordRun(spec.idempotencyKey, spec.id);
  changed(state, 'runs');
  return { ok: true, runId: spec.id };
}

function finish(state: State, command: CommandOf<'run-finish'>): ApplyResult {
  const speculative = command.rival === undefined ? null : state.runs.get(command.rival);
  if (speculative === undefined) return NOT_FOUND;
  const result = stepRun(state, command.runId, (run) =>
    speculative === null ? endAttempt(state, run, command) : finishWithSpeculative(run, speculative, command),
  );
  const run = result.ok ? state.runs.get(command.runId) : undefined;
  if (run && state.runTimes.record(run)) changed(state, 'observations');
  return result;
}

function recordCancelledResult(state: State, command: CommandOf<'run-result'>): ApplyResult {
  const run = state.runs.get(command.runId);
  if (run === undefined) return NOT_FOUND;
  const next = attachCancelledResult(run, command);
  if (next === null) return STALE;
  state.runs.put(next);
  if (!state.versions.supports('runHistory')) state.runs.evictOldest();
  return changed(state, 'runs');
}

function endAttempt(state: State, run: Run, end: AttemptEnd): Run | null {
  const next = end.type === 'run-finish' ? finishRun(run, end) : requeueRun(run, end);
  return next && state.versions.supports('runHistory') ? recordAttempt(run, next, end) : next;
}

/**
 * @param step returns the next record, or null if the command is stale
 * @param isWithdrawn see `retireInputs`
 */
function stepRun(
  state: State,
  runId: string,
  step: (run: Run) => Run | null,
  isWithdrawn = false,
): ApplyResult {
  const run = state.runs.get(runId);
  if (!run) return NOT_FOUND;
  const next = step(run);
  if (!next) return STALE;
  const stored = isTerminal(next) ? retireInputs(state, next, isWithdrawn) : next;
  state.runs.put(stored);
  state.arrays.follow(stored);
  if (isTerminal(stored)) onFinished(state, stored);
  return changed(state, 'runs');
}

function onFinished(state: State, run: Run): void {
  const { rival, spec } = run;
  const hasHistory = state.versions.supports('runHistory');
  state.tenants.record(withOriginalAssignment(run));
  state.webhooks.onRunFinished(run, state.tasks.get(spec.taskId)?.name, hasHistory);
  // A speculative attempt ends with its run, but a run continues without its speculative attempt.
  if (rival !== undefined) stepRun(state, rival.runId, (other) => endSpeculative(run, other));
  if (spec.rivalOf !== undefined)
    stepRun(state, spec.rivalOf.runId, (first) => recordSpeculativeEnd(first, run));
  if (!hasHistory) state.runs.evictOldest();
}

type AttemptEnd = Extract<Command, { type: 'run-finish' | 'run-requeue' }>;

/** Records the outcome of an attempt when its run goes back to the queue. */
function recordAttempt({ assignment, startedAtMs }: Run, next: Run, end: AttemptEnd): Run {
  if (next.state !== 'queued' || assignment === null) return next;
  const { state, error, result } =
    end.type === 'run-finish' ? end : ({ state: 'lost', error: end.reason, result: null } as const);
  const attempt: EarlierAttempt = {
    attempt: assignment.attempt,
    node: assignment.node,
    state,
    // Truncation can split a surrogate pair, and a lone surrogate would not survive a snapshot.
    error: error?.slice(0, MAX_ATTEMPT_ERROR).toWellFormed() ?? null,
    startedAtMs: result?.startedAtMs ?? startedAtMs,
    finishedAtMs: end.atMs,
    result: result && {
      exitStatus: result.exitStatus,
      signal: result.signal,
      executionTimeNs: result.executionTimeNs,
      stdout: result.stdout,
      stderr: result.stderr,
      ...(result.exception && { exception: result.exception }),
    },
  };
  return {
    ...next,
    earlierAttempts: [...(next.earlierAttempts ?? []), attempt].slice(-MAX_EARLIER_ATTEMPTS),
  };
}
