/**
 * State transitions of speculative execution. A straggler gets a speculative attempt on another node. That attempt is
 * a run record of its own, so it has its own placement and fence. The first success provides the result:
 *
 * - If the speculative attempt succeeds, the run succeeds with that attempt's node, times and output.
 * - If the run finishes or is cancelled first, the speculative attempt is cancelled in the same step.
 * - If the speculative attempt fails, the run continues, and gets no further speculative attempt.
 *
 * Pure. Each transition returns null if it is stale.
 */
import type { Command } from '../../../protocols/schema/command.ts';
import {
  type Assignment,
  isPlaced,
  isTerminal,
  type Run,
  type RunSpec,
} from '../../../protocols/schema/run.ts';
import { finishRun } from './run-lifecycle.ts';

/** Returns the original run, linked to its new speculative attempt. */
export function startSpeculation(original: Run, spec: RunSpec, assignment: Assignment | null): Run | null {
  const { rivalOf, createdAtMs } = spec;
  if (!isPlaced(original) || original.assignment === null || assignment === null || rivalOf === undefined)
    return null;
  if (original.spec.race !== true || original.rival !== undefined) return null;
  // The clock of a new master may be behind that of the previous one.
  const afterMs = Math.max(0, createdAtMs - original.assignment.atMs);
  const { expectedMs } = rivalOf;
  return { ...original, rival: { runId: spec.id, node: assignment.node, afterMs, expectedMs } };
}

/** Returns the original run, finished with the result of its speculative attempt, which counts as one more attempt. */
export function finishWithSpeculative(
  original: Run,
  speculative: Run,
  step: Extract<Command, { type: 'run-finish' }>,
): Run | null {
  const won = step.state === 'succeeded' ? finishRun(speculative, step) : null;
  if (won === null || won.assignment === null || isTerminal(original)) return null;
  if (original.rival?.runId !== speculative.spec.id || original.assignment === null) return null;
  const attempts = original.attempts + 1;
  const { state, startedAtMs, finishedAtMs, result, error } = won;
  return {
    ...original,
    state,
    startedAtMs,
    finishedAtMs,
    result,
    error,
    attempts,
    assignment: { ...won.assignment, attempt: attempts },
    rival: { ...original.rival, beaten: original.assignment },
  };
}

/** Ends the speculative attempt of a finished run: as succeeded if it won, and otherwise as cancelled. */
export function endSpeculative(original: Run, speculative: Run): Run | null {
  if (isTerminal(speculative)) return null;
  const { startedAtMs, finishedAtMs, result } = original;
  return original.rival?.beaten === undefined
    ? { ...speculative, state: 'cancelled', finishedAtMs, error: 'the run that it raced was over first' }
    : { ...speculative, state: 'succeeded', startedAtMs, finishedAtMs, result };
}

/** Records in the original run that its speculative attempt ended without success. */
export const recordSpeculativeEnd = (original: Run, { state }: Run): Run | null =>
  isTerminal(original) || original.rival === undefined
    ? null
    : { ...original, rival: { ...original.rival, ended: state } };

/** The run with its original assignment, for accounting. The speculative attempt is charged through its own record. */
export const withOriginalAssignment = (run: Run): Run =>
  run.rival?.beaten === undefined ? run : { ...run, assignment: run.rival.beaten };
