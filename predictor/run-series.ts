/** Groups a task's run times into comparable series. Pure. */
import type { Change } from '../protocols/schema/change.ts';

export interface EvidenceTime {
  readonly seconds: number;
  readonly ways: number;
  readonly llc: { readonly ways: number; readonly wayBytes: number; readonly cpuModel: string };
  /**
   * How the node restricted the run to its cache ways. Only the value `enforced` means that the run had exactly `ways`
   * ways.
   */
  readonly enforcement: string;
  readonly atMs: number;
}

/** Runs of the task at one input size. */
export interface EvidenceRuns {
  readonly inputSize: number;
  readonly times: readonly EvidenceTime[];
  /** The change that has been detected in the run times so far, including times that are no longer retained. */
  readonly change: Change | null;
  /** The program's memory pages. Absent if unknown. */
  readonly pages?: number;
  /** The times are of warm handler calls, without start-up. */
  readonly warm?: true;
  /** The times are CPU times of direct calls. */
  readonly calls?: true;
}

export const isPositive = (value: number): boolean => Number.isFinite(value) && value > 0;

/**
 * Times of runs on the same machine with the same number of cache ways, oldest first. Either all or none of the runs
 * were restricted to their ways (`held`).
 */
export interface RunSeries {
  readonly machine: string;
  readonly llc: EvidenceTime['llc'];
  readonly ways: number;
  readonly held: boolean;
  readonly times: readonly EvidenceTime[];
}

export interface GroupedRuns {
  readonly inputSize: number;
  readonly change: Change | null;
  readonly warm: boolean;
  readonly isCpuTime: boolean;
  readonly series: readonly RunSeries[];
}

/**
 * Caches `groupRuns` by object identity. Every run reads all of its task's run times, and usually only one input size
 * has changed since the previous run.
 */
const groupedCache = new WeakMap<EvidenceRuns, GroupedRuns>();

export function groupRuns(runs: EvidenceRuns): GroupedRuns {
  const before = groupedCache.get(runs);
  if (before) return before;
  const { inputSize, change, warm = false } = runs;
  const series = seriesOf(Number.isFinite(inputSize) ? runs.times : []);
  const grouped = { inputSize, change, warm, isCpuTime: runs.calls === true, series };
  groupedCache.set(runs, grouped);
  return grouped;
}

function seriesOf(all: readonly EvidenceTime[]): readonly RunSeries[] {
  const groups = new Map<string, RunSeries & { readonly times: EvidenceTime[] }>();
  for (const time of all) {
    const { seconds, ways, llc, atMs } = time;
    if (!isPositive(seconds) || !isPositive(ways) || !isPositive(llc.wayBytes) || !Number.isFinite(atMs))
      continue;
    const held = time.enforcement === 'enforced';
    const machine = `${held} ${llc.ways} ${llc.wayBytes} ${llc.cpuModel}`;
    const key = `${ways} ${machine}`;
    const group = groups.get(key);
    if (group) group.times.push(time);
    else groups.set(key, { machine, llc, ways, held, times: [time] });
  }
  const series = [...groups].toSorted(([left], [right]) => (left < right ? -1 : 1)).map(([, group]) => group);
  return series.map((each) => ({
    ...each,
    times: each.times.toSorted((a, b) => a.atMs - b.atMs || a.seconds - b.seconds),
  }));
}
