/** Commands that archive, pin and delete finished runs. */

import { isTerminal } from '../../../../protocols/schema/run.ts';
import { revisionsOf, withoutFiles } from '../archive.ts';
import type { State } from '../registry.ts';
import { NOT_FOUND, STALE } from '../results.ts';
import type { ApplyResult } from '../types.ts';
import { withDeletedNames } from './deleted-names.ts';
import { changed, type Handlers } from './handler.ts';

export const HISTORY_HANDLERS = {
  'runs-forget': (state, { endedBeforeMs, keep }) => {
    let surplus = state.runs.finishedSize.count - keep;
    // Check every run, because finish times may be out of order if the clocks of two masters differ.
    for (const { spec, finishedAtMs } of state.runs.finished()) {
      if (surplus > 0 || (finishedAtMs ?? 0) < endedBeforeMs) state.runs.forget(spec.id);
      surplus -= 1;
    }
    return changed(state, 'runs');
  },
  'runs-archive': (state, change) => {
    const runs = change.runIds.flatMap((id) => state.runs.get(id) ?? []).filter(isTerminal);
    const isUnchanged = runs.length === change.runIds.length && revisionsOf(runs) === change.revisions;
    const add = change.add && withDeletedNames(state, change.add);
    if (!isUnchanged || !state.archive.change({ ...change, add })) return STALE;
    const pin = new Set(change.pin);
    for (const run of runs) {
      state.runs.forget(run.spec.id);
      if (pin.has(run.spec.id)) state.archive.pinned.set(run.spec.id, run);
    }
    return changed(state, 'runs');
  },
  'run-pin': (state, command) => {
    state.archive.pinned.set(command.run.spec.id, command.run);
    return changed(state, 'runs');
  },
  'runs-unpin': (state, command) => {
    for (const id of command.runIds) state.archive.pinned.delete(id);
    return changed(state, 'runs');
  },
  'run-files-delete': (state, command) => deleteOutputs(state, command.runId),
} satisfies Partial<Handlers>;

/**
 * Deletes a run's output files. They are also removed from the record of the run's speculative attempt, because a
 * winning speculative attempt lists the same files.
 */
function deleteOutputs(state: State, runId: string): ApplyResult {
  const { runs, archive } = state;
  const run = runs.get(runId) ?? archive.pinned.get(runId);
  if (run?.result?.files === undefined) return NOT_FOUND;
  if (runs.get(runId)) runs.put(withoutFiles(run));
  else archive.pinned.set(runId, withoutFiles(run));
  if (run.rival !== undefined) deleteOutputs(state, run.rival.runId);
  return changed(state, 'runs');
}
