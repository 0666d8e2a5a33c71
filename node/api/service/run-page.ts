/** Pagination of the run list. */
import type { Run } from '../../../protocols/schema/run.ts';
import { isWithin, tenantOf } from '../../../protocols/schema/tenant.ts';
import type { RunFilter, RunPage } from '../rest/backend.ts';
import type { Cursor } from '../rest/schemas/pages.ts';

export interface Page extends Omit<RunPage, 'runs'> {
  /** The runs of this page, newest first. */
  readonly runs: readonly Run[];
}

export const matchesFilter = (run: Run, filter: RunFilter): boolean =>
  // Speculative attempts are shown as part of their original runs.
  run.spec.rivalOf === undefined &&
  (filter.state === null || run.state === filter.state) &&
  (filter.taskId === null || run.spec.taskId === filter.taskId) &&
  (filter.within === null || isWithin(tenantOf(run.spec), filter.within));

/** @param all all runs, in the order of their creation */
export function pageOfRuns(
  all: readonly Run[],
  filter: RunFilter,
  isWanted = (run: Run): boolean => matchesFilter(run, filter),
): Page {
  const wanted = all.filter(isWanted);
  const left = filter.after === null ? wanted : olderThan(all, filter.after).filter(isWanted);
  const runs = left.slice(-filter.limit).reverse();
  const last = runs.at(-1);
  const next =
    last === undefined || left.length <= filter.limit
      ? null
      : { id: last.spec.id, createdAtMs: last.spec.createdAtMs };
  return { runs, total: wanted.length, next };
}

/**
 * Returns the runs before the cursor. The cursor's run may have expired or stopped matching the filter since the
 * previous page. If that run has expired, its creation time is used instead. Runs from the same millisecond may then
 * repeat, but no run is skipped.
 */
function olderThan(all: readonly Run[], { id, createdAtMs }: Cursor): readonly Run[] {
  const index = all.findIndex(({ spec }) => spec.id === id);
  return index === -1 ? all.filter(({ spec }) => spec.createdAtMs <= createdAtMs) : all.slice(0, index);
}
