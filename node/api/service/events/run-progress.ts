/** Converts an applied command into an update of the run counters. Pure, like `event-of.ts`. */
import type { Command } from '../../../../protocols/schema/command.ts';
import { isTerminal, type Run, type RunState } from '../../../../protocols/schema/run.ts';
import type { StateStore } from '../../../cluster/state/state-store.ts';
import type { ApplyResult } from '../../../cluster/state/types.ts';

/** A run was placed on a node or has finished. */
export type RunProgress =
  | {
      readonly type: 'placed';
      readonly purpose: Run['spec']['purpose'];
      /**
       * Time from the run's acceptance to its placement. Null if the run was placed before, or waited for another run.
       */
      readonly waitSeconds: number | null;
    }
  | {
      readonly type: 'ended';
      readonly purpose: Run['spec']['purpose'];
      readonly state: RunState;
      /** Wall time of the program alone. Null if the run has no result. */
      readonly seconds: number | null;
      /** The attempt that finished the run. Null if no speculative second attempt was started. */
      readonly wonBy: 'first' | 'second' | null;
    };

/**
 * Returns null unless the command begins an attempt or ends a run. A speculative attempt counts as an attempt but not
 * as a run. `stateStore` is the state after the command was applied.
 */
export function progressOf(
  command: Command,
  result: ApplyResult,
  stateStore: Pick<StateStore, 'run'>,
): RunProgress | null {
  if (!result.ok) return null;
  switch (command.type) {
    case 'run-create':
    case 'run-assign': {
      const id = command.type === 'run-create' ? command.spec.id : command.runId;
      const spec = stateStore.run(id)?.spec;
      const { assignment } = command;
      if (spec === undefined || assignment === null) return null;
      // Do not record the wait of a run with dependencies, because only part of that wait was for capacity.
      const hasWaited = assignment.attempt === 1 && spec.after === undefined && spec.rivalOf === undefined;
      const waitSeconds = hasWaited ? Math.max(0, assignment.atMs - spec.createdAtMs) / 1000 : null;
      return { type: 'placed', purpose: spec.purpose, waitSeconds };
    }
    case 'run-finish':
    case 'run-requeue':
    case 'run-expire':
    case 'run-cancel': {
      const run = stateStore.run(command.runId);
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
