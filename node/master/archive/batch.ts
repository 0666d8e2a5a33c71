/** Chooses the finished runs for the next archive segment. Pure. */
import { MAX_SEGMENT_RUNS, runCount, type Segment } from '../../../protocols/schema/archive.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import { sumOf } from '../../../protocols/schema/statistics.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { unconfirmedUntilMs } from '../../cluster/state/releases.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { memoryBytes } from '../../cluster/store/history/segment.ts';

/** The size limit of an archive segment. It bounds the time for which parsing a segment blocks the event loop. */
const MAX_SEGMENT_BYTES = 2 * 1024 ** 2;
const MAX_CANDIDATES = 10 * MAX_SEGMENT_RUNS;
/**
 * A finished run stays in memory this long, so that requests which were waiting for it still find the run in memory.
 */
const SETTLE_MS = 2_000;
/** How long to wait for a cancelled run's result, because its node still reports the partial output. */
const LATE_RESULT_MS = 60_000;

/** Returns the oldest finished runs of the tenant whose finished runs occupy the most memory. */
export function nextBatch(stateStore: StateStore, nowMs: number): readonly Run[] {
  const shownBySchedules = new Set(stateStore.schedules.all().map(({ lastRun }) => lastRun?.runId));
  const candidates: Run[] = [];
  for (const run of stateStore.finishedRuns()) {
    // The function's next release must find a release command that may still be executing.
    const isNeeded = shownBySchedules.has(run.spec.id) || unconfirmedUntilMs(run) > nowMs;
    if (isSettled(run, nowMs) && !isNeeded) candidates.push(run);
    if (candidates.length === MAX_CANDIDATES) break;
  }
  const [largest] = [...Map.groupBy(candidates, ({ spec }) => tenantOf(spec)).values()]
    .map((runs) => ({ runs, bytes: sumOf(runs, memoryBytes) }))
    .sort((a, b) => b.bytes - a.bytes);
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
