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
import type { Command } from '../../protocols/schema/command.ts';
import { type Assignment, isPlaced, isTerminal, type Run, type RunSpec } from '../../protocols/schema/run.ts';
import { finishRun } from './run-lifecycle.ts';

/** Returns the original run, linked to its new speculative attempt. */
export function enterRace(first: Run, spec: RunSpec, assignment: Assignment | null): Run | null {
  const { rivalOf, createdAtMs } = spec;
  if (!isPlaced(first) || first.assignment === null || assignment === null || rivalOf === undefined)
    return null;
  if (first.spec.race !== true || first.rival !== undefined) return null;
  // The clock of a new master may be behind that of the previous one.
  const afterMs = Math.max(0, createdAtMs - first.assignment.atMs);
  const { expectedMs } = rivalOf;
  return { ...first, rival: { runId: spec.id, node: assignment.node, afterMs, expectedMs } };
}

/** Returns the original run, finished with the result of its speculative attempt, which counts as one more attempt. */
export function overtake(first: Run, rival: Run, step: Extract<Command, { type: 'run-finish' }>): Run | null {
  const won = step.state === 'succeeded' ? finishRun(rival, step) : null;
  if (won === null || won.assignment === null || isTerminal(first)) return null;
  if (first.rival?.runId !== rival.spec.id || first.assignment === null) return null;
  const attempts = first.attempts + 1;
  const { state, startedAtMs, finishedAtMs, result, error } = won;
  return {
    ...first,
    ...{ state, startedAtMs, finishedAtMs, result, error, attempts },
    assignment: { ...won.assignment, attempt: attempts },
    rival: { ...first.rival, beaten: first.assignment },
  };
}

/** Ends the speculative attempt of a finished run: as succeeded if it won, and otherwise as cancelled. */
export function endWith(first: Run, rival: Run): Run | null {
  if (isTerminal(rival)) return null;
  const { startedAtMs, finishedAtMs, result } = first;
  return first.rival?.beaten === undefined
    ? { ...rival, state: 'cancelled', finishedAtMs, error: 'the run that it raced was over first' }
    : { ...rival, state: 'succeeded', startedAtMs, finishedAtMs, result };
}

/** Records in the original run that its speculative attempt ended without success. */
export const noteEnd = (first: Run, { state }: Run): Run | null =>
  isTerminal(first) || first.rival === undefined
    ? null
    : { ...first, rival: { ...first.rival, ended: state } };

/** The run with its original assignment, for accounting. The speculative attempt is charged through its own record. */
export const heldBy = (run: Run): Run =>
  run.rival?.beaten === undefined ? run : { ...run, assignment: run.rival.beaten };
