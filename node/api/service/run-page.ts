/** Pagination of the run list. */
import type { Run, RunState } from '../../../protocols/schema/run.ts';
import { isWithin, type QualifiedName, tenantOf } from '../../../protocols/schema/tenant.ts';

/** Identifies the last item of a page. */
export interface Cursor {
  readonly id: string;
  readonly createdAtMs: number;
}

export interface RunFilter {
  /** Only runs of any version of this function. */
  readonly function?: QualifiedName;
  /** Only failed events. `function` then also matches the events of deleted versions. */
  readonly isFailedEvent?: true;
  /** Words that a run must match; see `textMatcher`. */
  readonly search?: string;
  readonly state: RunState | null;
  readonly taskId: string | null;
  /** Only runs of this tenant and its sub-tenants. Null means all tenants. */
  readonly within: string | null;
  /** The maximum number of runs to return, newest first. */
  readonly limit: number;
  /** Only runs after this cursor. Null starts at the newest run. */
  readonly after: Cursor | null;
}

export interface Page {
  /** The number of archived runs that the text search did not read. */
  readonly unsearched?: number;
  /** Newest first. */
  readonly runs: readonly Run[];
  /** The number of matching runs on all pages. */
  readonly total: number;
  /** The `after` cursor for the next page, or null on the last page. */
  readonly next: Cursor | null;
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
