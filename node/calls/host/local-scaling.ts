/**
 * Decides how many processes a function starts at one site, from what its processes were measured to use. Pure.
 */
import { LOADING_PER_CPU } from '../../worker/handlers/load-gate.ts';
import type { Estimate } from '../../worker/handlers/use-meter.ts';

const MIN_START_SHARE = 0.05;
/** With this many processes for brief calls, a gateway finds several responses at each poll, and serves a third more. */
const FOR_BRIEF_CALLS = { perCpu: 3, most: 6 };
/** Waiting this long justifies a process however slowly it starts, because recorded waits decay. */
const MAX_PATIENCE_MS = 3000;

export interface Situation {
  readonly queued: number;
  /** How long calls have recently waited in the queue, in total. */
  readonly waitedMs: number;
  readonly ready: number;
  readonly loading: number;
  /** How many processes may take calls. */
  readonly budget: number;
  readonly concurrency: number;
  /**
   * The number of CPUs in the site's LLC domains. Null if each process has reserved CPU, in which case only the budget limits
   * the processes.
   */
  readonly cpus: number | null;
  /** The part of `cpus` that the function may fill. @default cpus */
  readonly cpusLeft?: number;
  readonly estimate: Omit<Estimate, 'memoryBytes'>;
}

/**
 * Returns how many processes it takes to keep the CPUs busy. A function that has not been measured is assumed to be
 * CPU-bound.
 */
export function usefulProcesses(
  cpus: number,
  { cpuShare, isBrief }: Pick<Estimate, 'cpuShare' | 'isBrief'>,
): number {
  const least = isBrief ? Math.min(FOR_BRIEF_CALLS.most, FOR_BRIEF_CALLS.perCpu * cpus) : 0;
  return Math.max(1, Math.round(Math.max(least, cpus / Math.min(1, cpuShare ?? 1))));
}

export function processesToStart(now: Situation): number {
  const { queued, ready, loading, budget, concurrency, cpus, estimate } = now;
  const wanted = Math.min(Math.ceil(queued / concurrency) - loading, budget - ready - loading);
  if (wanted <= 0) return 0;
  // The first process shows whether the handler loads, and how much memory it takes.
  if (ready === 0) return loading === 0 ? 1 : 0;
  if (cpus === null) return wanted;
  // A new process is worthwhile only if its startup time is less than the time to drain the queue, or than the time
  // that calls have already waited.
  const drainMs = (queued * estimate.callMs) / (ready * concurrency);
  if (Math.max(drainMs, now.waitedMs) < Math.min(MAX_PATIENCE_MS, estimate.startMs)) return 0;
  const atOnce = LOADING_PER_CPU * cpus;
  // More processes may load at once if loading uses little CPU. Their number at most doubles, so that the memory
  // estimate can keep up.
  const overlapping = Math.min(ready, Math.floor(atOnce / Math.max(MIN_START_SHARE, estimate.startShare)));
  const useful = usefulProcesses(now.cpusLeft ?? cpus, estimate);
  return Math.max(0, Math.min(wanted, useful - ready - loading, Math.max(atOnce, overlapping) - loading));
}
