/** Pages of runs, merged from the run table and the archive. Only segments that can contribute to a page are read. */

import type { Segment } from '../../../protocols/schema/archive.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import { sumOf } from '../../../protocols/schema/statistics.ts';
import { isWithin } from '../../../protocols/schema/tenant.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { numbered } from '../../cluster/state/task-versions.ts';
import { countFailedIn, isFailedEventOf } from '../../cluster/store/history/failed-events.ts';
import type { RunHistory } from '../../cluster/store/history/run-history.ts';
import { scheduleIdOf } from '../../master/scheduler/demand.ts';
import { matchesFilter, type Page, pageOfRuns, type RunFilter } from './run-page.ts';

/** A text search has no index, so it reads only this many archive segments: the newest that pass the other filters. */
const SEARCHED_SEGMENTS = 20;

const serialOf = (run: Run | undefined): number => run?.serial ?? 0;

export interface RunNames {
  /** The name of the run's function, or null if the function was deleted. @default null */
  readonly functionName?: string | null;
  /** The name of the schedule that created the run, while that schedule exists. */
  readonly schedule?: string | undefined;
}

export const namesOfRun = ({ spec }: Run, stateStore: Pick<StateStore, 'task' | 'schedules'>): RunNames => ({
  functionName: stateStore.task(spec.taskId)?.name ?? spec.functionName ?? null,
  schedule: stateStore.schedules.get(scheduleIdOf(spec) ?? '')?.schedule.name,
});

export async function listRuns(
  filter: RunFilter,
  { stateStore, history }: { readonly stateStore: StateStore; readonly history: RunHistory },
): Promise<Page> {
  const search = filter.search?.trim() ?? '';
  const hasTask = taskMatcher(filter, stateStore);
  const passes = (run: Run): boolean =>
    matchesFilter(run, filter) &&
    (filter.isFailedEvent ? isFailedEventOf(run, filter.function) : hasTask(run.spec.taskId));
  // If the search text is a complete run id, the index finds the run however old it is.
  const exact = search === '' ? undefined : await history.run(search);
  if (exact && passes(exact)) return { runs: [exact], total: 1, next: null };
  const hasText = textMatcher(search, stateStore);
  const isWanted = (run: Run): boolean => passes(run) && hasText(run);
  if (stateStore.archive.segments.length === 0) return pageOfRuns([...stateStore.runs()], filter, isWanted);
  const { after, limit } = filter;
  const anchor = after && (await history.run(after.id));
  // Continue after the last run of the previous page. If that run has expired, compare creation times instead.
  const isOlder = (serial: number, createdAtMs: number): boolean =>
    after === null || (anchor ? serial < serialOf(anchor) : createdAtMs <= after.createdAtMs);
  const isCandidate = (run: Run): boolean => isOlder(serialOf(run), run.spec.createdAtMs);

  const count = (segment: Segment): number => countMatches(segment, filter, hasTask);
  const recent = [...stateStore.runs()].filter(isWanted);
  const segments = stateStore.archive.segments
    .filter((segment) => count(segment) > 0)
    .sort((a, b) => b.maxSerial - a.maxSerial);
  const unsearched = search === '' ? 0 : sumOf(segments.splice(SEARCHED_SEGMENTS), count);
  let total = recent.length + (search === '' ? sumOf(segments, count) : 0);
  // Take one run more than the limit, to learn whether there is a next page.
  let newest = recent
    .filter(isCandidate)
    .slice(-(limit + 1))
    .reverse();
  for (const segment of segments) {
    // Skip segments that cannot contribute to this page. A text search skips none, because it must count all matches.
    if (search === '') {
      if (newest.length > limit && serialOf(newest.at(-1)) > segment.maxSerial) break;
      if (!isOlder(segment.minSerial, segment.minCreatedAtMs)) continue;
    }
    const archived = (await history.segments.read(segment)).filter(isWanted);
    if (search !== '') total += archived.length;
    newest = [...newest, ...archived.filter(isCandidate)]
      .sort((a, b) => serialOf(b) - serialOf(a))
      .slice(0, limit + 1);
  }
  const last = newest.length > limit ? newest[limit - 1]?.spec : undefined;
  return {
    runs: newest.slice(0, limit),
    total,
    ...(unsearched > 0 && { unsearched }),
    next: last ? { id: last.id, createdAtMs: last.createdAtMs } : null,
  };
}

function countMatches(segment: Segment, filter: RunFilter, hasTask: (id: string) => boolean): number {
  if (filter.within !== null && !isWithin(segment.tenant, filter.within)) return 0;
  if (filter.isFailedEvent) return countFailedIn(segment, filter.function);
  return sumOf(segment.listed, ({ taskId, state, count }) =>
    hasTask(taskId) && (filter.state ?? state) === state ? count : 0,
  );
}

function taskMatcher(
  { taskId, function: wanted }: RunFilter,
  stateStore: StateStore,
): (id: string) => boolean {
  const versions = wanted && new Set(stateStore.versionsOf(wanted.name, wanted.tenant).map(({ id }) => id));
  return (id) => (taskId ?? id) === id && (versions?.has(id) ?? true);
}

/**
 * Returns a predicate for a search text. Every search word must be a prefix of the run's id or node id, or occur in
 * the run's NAME@VERSION, node name or error.
 */
function textMatcher(search: string, stateStore: StateStore): (run: Run) => boolean {
  const words = search.toLowerCase().match(/\S+/g);
  if (words === null) return () => true;
  const tasks = numbered(stateStore.tasks().filter(({ staged }) => !staged));
  const labels = new Map(tasks.map(({ id, name, version }) => [id, `${name}@${version}`]));
  return ({ spec, assignment, error }) => {
    const node = assignment?.node ?? '';
    const ids = [spec.id.toLowerCase(), node.toLowerCase()];
    const label = labels.get(spec.taskId) ?? spec.functionName;
    const text = [label, stateStore.member(node)?.name, error].join(' ').toLowerCase();
    return words.every((word) => text.includes(word) || ids.some((id) => id.startsWith(word)));
  };
}
