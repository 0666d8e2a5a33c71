/** What an applied command means to who counts runs: pure, as `event-of.ts` is to who follows them. */
import type { Command } from '../../../protocols/schema/command.ts';
import { isTerminal } from '../../../protocols/schema/run.ts';
import type { RunProgress } from '../../rest/backend.ts';
import type { Tables } from '../../state/tables.ts';
import type { ApplyResult } from '../../state/types.ts';

/**
 * `tables`: as they are after the command. Null for what is neither the beginning of an attempt nor the end of a run. A
 * second attempt that races the first is an attempt, and no run.
 */
export function progressOf(
  command: Command,
  result: ApplyResult,
  tables: Pick<Tables, 'run'>,
): RunProgress | null {
  if (!result.ok) return null;
  switch (command.type) {
    case 'run-create':
    case 'run-assign': {
      const id = command.type === 'run-create' ? command.spec.id : command.runId;
      const spec = tables.run(id)?.spec;
      const { assignment } = command;
      if (spec === undefined || assignment === null) return null;
      // Who waits for another run to end doesn't wait for a place all the time.
      const hasWaited = assignment.attempt === 1 && spec.after === undefined && spec.rivalOf === undefined;
      const waitSeconds = hasWaited ? Math.max(0, assignment.atMs - spec.createdAtMs) / 1000 : null;
      return { type: 'placed', purpose: spec.purpose, waitSeconds };
    }
    case 'run-finish':
    case 'run-requeue':
    case 'run-expire':
    case 'run-cancel': {
      const run = tables.run(command.runId);
      if (run === undefined || !isTerminal(run) || run.spec.rivalOf !== undefined) return null;
      const seconds = run.result && run.result.executionTimeNs / 1e9;
      const { rival } = run;
      const wonBy = rival === undefined ? null : rival.beaten === undefined ? 'first' : 'second';
      return { type: 'ended', purpose: run.spec.purpose, state: run.state, seconds, wonBy };
    }
    default:
      return null;
  }
}
