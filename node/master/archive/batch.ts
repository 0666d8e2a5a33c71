/** Chooses the finished runs for the next archive segment. Pure. */
import { MAX_SEGMENT_RUNS, runCount, type Segment } from '../../../protocols/schema/archive.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import { sumOf } from '../../../protocols/schema/statistics.ts';
import { tenantOf, topTenantOf } from '../../../protocols/schema/tenant.ts';
import { recordBytes } from '../../cluster/state/record-size.ts';
import { unconfirmedUntilMs } from '../../cluster/state/release-commands.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { memoryBytes } from '../../cluster/store/history/segment.ts';

/** The size limit of an archive segment. It bounds the time for which parsing a segment blocks the event loop. */
const MAX_SEGMENT_BYTES = 2 * 1024 ** 2;
/** Finished runs are archived, however few they are, once their inline output takes more memory than this. */
export const MEMORY_BYTES = 16 * 1024 ** 2;
/** A backlog is judged by its oldest runs: this many, or more if the limit is higher. */
const MAX_CANDIDATES = 10 * MAX_SEGMENT_RUNS;
/**
 * A finished run stays in memory this long, so that requests which were waiting for it still find the run in memory.
 */
const SETTLE_MS = 2_000;
/** How long to wait for a cancelled run's result, because its node still reports the partial output. */
const LATE_RESULT_MS = 60_000;

/**
 * Returns the oldest finished runs of the top-level tenant that holds the most. Runs that cannot be archived yet count
 * only against their own tenant, because they would otherwise displace the runs in which others' problems are found.
 */
export function nextBatch(stateStore: StateStore, runsInMemory: number, nowMs: number): readonly Run[] {
  const shownBySchedules = new Set(stateStore.schedules.all().map(({ lastRun }) => lastRun?.runId));
  // A large run counts as several, so that one sum covers both limits.
  const weigh = (run: Run): number => Math.max(1, (recordBytes(run) * runsInMemory) / MEMORY_BYTES);
  const holders = new Map<string, { readonly candidates: Run[]; all: number; staying: number }>();
  let archivable = 0;
  for (const run of stateStore.finishedRuns()) {
    const top = topTenantOf(tenantOf(run.spec));
    const holder = holders.getOrInsertComputed(top, () => ({ candidates: [], all: 0, staying: 0 }));
    const weight = weigh(run);
    holder.all += weight;
    // The function's next release must find a release command that may still be executing.
    const isNeeded = shownBySchedules.has(run.spec.id) || unconfirmedUntilMs(run) > nowMs;
    if (isSettled(run, nowMs) && !isNeeded) {
      holder.candidates.push(run);
      archivable += weight;
    } else holder.staying += weight;
    if (archivable > Math.max(MAX_CANDIDATES, runsInMemory)) break;
  }
  const [loser] = [...holders.values()]
    .filter(({ candidates, staying }) => candidates.length > 0 && archivable + staying > runsInMemory)
    .sort((a, b) => b.all - a.all);
  // A segment holds the runs of one tenant.
  const [largest] = [...Map.groupBy(loser?.candidates ?? [], ({ spec }) => tenantOf(spec)).values()]
    .map((runs) => ({ runs, weight: sumOf(runs, weigh) }))
    .sort((a, b) => b.weight - a.weight);
  let bytes = 0;
  return (largest?.runs ?? []).slice(0, MAX_SEGMENT_RUNS).filter((run, index) => {
    bytes += memoryBytes(run);
    return index === 0 || bytes <= MAX_SEGMENT_BYTES;
  });
}

export const hasRoomFor = (segment: Segment, runs: readonly Run[]): boolean =>
  runCount(segment) + runs.length <= MAX_SEGMENT_RUNS &&
  segment.memoryBytes + sumOf(runs, memoryBytes) <= MAX_SEGMENT_BYTES;

function isSettled({ state, assignment, result, finishedAtMs }: Run, nowMs: number): boolean {
  const awaitsResult = state === 'cancelled' && assignment !== null && result === null;
  // Use the absolute difference, because the clock of an earlier master may have been far ahead.
  return Math.abs(nowMs - (finishedAtMs ?? 0)) >= (awaitsResult ? LATE_RESULT_MS : SETTLE_MS);
}
