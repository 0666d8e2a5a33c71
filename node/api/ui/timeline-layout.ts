/**
 * Lays out runs on a timeline, with one lane (row) per cache. A run's width is its duration and its height is its
 * number of cache ways, so its area is its cost. Pure.
 */
import type { Run } from '../../../client/index.ts';

export type DrawnRun = Pick<
  Run,
  'run_id' | 'node' | 'domain' | 'ways' | 'created_at' | 'assigned_at' | 'finished_at'
>;

export interface Bar<R> {
  readonly run: R;
  /** Milliseconds since the epoch, clipped to the visible window. */
  readonly fromMs: number;
  readonly toMs: number;
  /**
   * The bar's vertical position in its timeline row, in cache ways. The position is unrelated to the run's cache mask.
   */
  readonly level: number;
}

export interface Lane<R> {
  /** The lane's key, in the form `NODE/DOMAIN`. */
  readonly key: string;
  /** The lane's height in cache ways. It is at least the number of ways that the LLC domain has. */
  readonly height: number;
  readonly bars: readonly Bar<R>[];
}

interface Window {
  readonly fromMs: number;
  readonly toMs: number;
}

export const laneKey = (node: string, domain: number): string => `${node}/${domain}`;

/**
 * Arranges the runs as bars, in one lane per LLC domain.
 * @param domains the number of ways of each lane, by key and in display order
 */
export function layOut<R extends DrawnRun>(
  runs: readonly R[],
  domains: ReadonlyMap<string, number>,
  window: Window,
): readonly Lane<R>[] {
  const lanes = new Map([...domains].map(([key, ways]) => [key, { ways, bars: [] as Bar<R>[] }]));
  const placed = runs
    .flatMap((run) => placeOf(run, window.toMs))
    .toSorted((a, b) => a.fromMs - b.fromMs || (a.run.run_id < b.run.run_id ? -1 : 1));
  for (const { key, run, fromMs, toMs } of placed) {
    const lane = lanes.get(key);
    // Runs outside the window are laid out too, so that the visible ones do not move.
    lane?.bars.push({ run, fromMs, toMs, level: lowestFree(lane.bars, { fromMs, ways: run.ways }) });
  }
  return [...lanes].map(([key, { ways, bars }]) => {
    const shown = bars.filter(({ fromMs, toMs }) => toMs >= window.fromMs && fromMs <= window.toMs);
    const tops = shown.map(({ level, run }) => level + run.ways);
    return {
      key,
      height: Math.max(ways, ...tops),
      bars: shown.map((bar) => ({ ...bar, fromMs: Math.max(bar.fromMs, window.fromMs) })),
    };
  });
}

/** The average share of a cache that was allocated during the window, from 0 to 1. */
export function allocatedShare<R extends DrawnRun>(
  bars: readonly Bar<R>[],
  ways: number,
  { fromMs, toMs }: Window,
): number {
  const allocated = bars.reduce((sum, bar) => sum + bar.run.ways * (bar.toMs - bar.fromMs), 0);
  return Math.min(1, allocated / (ways * (toMs - fromMs)));
}

/** Returns the run's place on the timeline. The result is empty if the run is not assigned to a node and domain. */
function placeOf<R extends DrawnRun>(
  run: R,
  nowMs: number,
): readonly { readonly key: string; readonly run: R; readonly fromMs: number; readonly toMs: number }[] {
  const { node, domain, assigned_at, finished_at } = run;
  if (node === null || domain === null || assigned_at === null) return [];
  const fromMs = Date.parse(assigned_at);
  const toMs = finished_at === null ? Math.max(nowMs, fromMs) : Date.parse(finished_at);
  return [{ key: laneKey(node, domain), run, fromMs, toMs }];
}

/** The lowest level at which a bar of height `ways` fits between the bars that are still active at `fromMs`. */
function lowestFree<R extends DrawnRun>(
  bars: readonly Bar<R>[],
  { fromMs, ways }: { readonly fromMs: number; readonly ways: number },
): number {
  const there = bars.filter(({ toMs }) => toMs > fromMs).toSorted((a, b) => a.level - b.level);
  let level = 0;
  for (const bar of there) {
    if (bar.level - level >= ways) break;
    level = Math.max(level, bar.level + bar.run.ways);
  }
  return level;
}

const STEPS_MS = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600].map((seconds) => seconds * 1000);

/** Returns at most `most` round times for the axis labels. */
export function ticksOf({ fromMs, toMs }: Window, most: number): readonly number[] {
  const step = STEPS_MS.find((each) => (toMs - fromMs) / each <= most) ?? (toMs - fromMs) / most;
  const first = Math.ceil(fromMs / step) * step;
  return Array.from({ length: Math.floor((toMs - first) / step) + 1 }, (_, index) => first + index * step);
}
