/** Pages of runs, merged from the run table and the archive. Only segments that can contribute to a page are read. */
import type { Segment } from '../../protocols/schema/archive.ts';
import type { Run } from '../../protocols/schema/run.ts';
import { isWithin } from '../../protocols/schema/tenant.ts';
import type { RunHistory } from '../history/run-history.ts';
import { sumOf } from '../history/segment.ts';
import type { RunFilter } from '../rest/backend.ts';
import type { Tables } from '../state/tables.ts';
import { matchesFilter, type Page, pageOfRuns } from './run-page.ts';

const serialOf = (run: Run | undefined): number => run?.serial ?? 0;

export async function listRuns(
  filter: RunFilter,
  { tables, history }: { readonly tables: Tables; readonly history: RunHistory },
): Promise<Page> {
  if (tables.archive.segments.length === 0) return pageOfRuns([...tables.runs()], filter);
  const { after, limit } = filter;
  const anchor = after && (await history.run(after.id));
  // If the last run of the previous page has expired, its creation time stands in for it.
  const isOlder = (serial: number, createdAtMs: number): boolean =>
    after === null || (anchor ? serial < serialOf(anchor) : createdAtMs <= after.createdAtMs);
  const isCandidate = (run: Run): boolean =>
    matchesFilter(run, filter) && isOlder(serialOf(run), run.spec.createdAtMs);

  const recent = [...tables.runs()].filter((run) => matchesFilter(run, filter));
  const segments = tables.archive.segments.filter((segment) => countMatches(segment, filter) > 0);
  const total = recent.length + sumOf(segments, (segment) => countMatches(segment, filter));
  // One more than the limit shows whether there is a next page.
  let newest = recent
    .filter(isCandidate)
    .slice(-(limit + 1))
    .reverse();
  for (const segment of segments.sort((a, b) => b.maxSerial - a.maxSerial)) {
    if (newest.length > limit && serialOf(newest.at(-1)) > segment.maxSerial) break;
    if (!isOlder(segment.minSerial, segment.minCreatedAtMs)) continue;
    const archived = (await history.segments.read(segment)).filter(isCandidate);
    newest = [...newest, ...archived].sort((a, b) => serialOf(b) - serialOf(a)).slice(0, limit + 1);
  }
  const last = newest.length > limit ? newest[limit - 1]?.spec : undefined;
  return {
    runs: newest.slice(0, limit),
    total,
    next: last ? { id: last.id, createdAtMs: last.createdAtMs } : null,
  };
}

function countMatches({ tenant, listed }: Segment, filter: RunFilter): number {
  if (filter.within !== null && !isWithin(tenant, filter.within)) return 0;
  return sumOf(listed, ({ taskId, state, count }) =>
    (filter.taskId ?? taskId) === taskId && (filter.state ?? state) === state ? count : 0,
  );
}
