/** Records the outcome of an attempt when its run goes back to the queue. Pure. */
import type { Command } from '../../../protocols/schema/command.ts';
import {
  type EarlierAttempt,
  MAX_ATTEMPT_ERROR,
  MAX_EARLIER_ATTEMPTS,
  type Run,
} from '../../../protocols/schema/run.ts';

export type AttemptEnd = Extract<Command, { type: 'run-finish' | 'run-requeue' }>;

export function recordAttempt({ assignment, startedAtMs }: Run, next: Run, end: AttemptEnd): Run {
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
