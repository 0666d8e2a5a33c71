/**
 * Decides how many processes a function starts on one LLC domain, from what its processes were measured to use. Pure.
 */
import type { Estimate } from '../handlers/use-meter.ts';

/** Processes that load at a time, per CPU. More would only delay each other. */
export const LOADING_PER_CPU = 2;
const MIN_START_SHARE = 0.05;

export interface Situation {
  readonly queued: number;
  /** How long calls have recently waited in the queue, in total. */
  readonly waitedMs: number;
  readonly ready: number;
  readonly loading: number;
  /** The processes that may have calls. */
  readonly budget: number;
  readonly concurrency: number;
  /** Of the domain. Null if each process has CPU reserved, so that only the budget limits them. */
  readonly cpus: number | null;
  readonly estimate: Omit<Estimate, 'memoryBytes'>;
}

/** The processes that keep the CPUs busy. A function that has not been measured is taken to compute. */
export const usefulProcesses = (cpus: number, cpuShare: number | null): number =>
  Math.max(1, cpus, Math.round(cpus / (cpuShare ?? 1)));

export function processesToStart(now: Situation): number {
  const { queued, ready, loading, budget, concurrency, cpus, estimate } = now;
  const wanted = Math.min(Math.ceil(queued / concurrency) - loading, budget - ready - loading);
  if (wanted <= 0) return 0;
  // The first process shows whether the handler loads, and how much memory it takes.
  if (ready === 0) return loading === 0 ? 1 : 0;
  if (cpus === null) return wanted;
  // A start pays if it is quicker than draining the queue, or once calls have waited as long as it takes.
  const drainMs = (queued * estimate.callMs) / (ready * concurrency);
  if (Math.max(drainMs, now.waitedMs) < estimate.startMs) return 0;
  const atOnce = LOADING_PER_CPU * cpus;
  // Starts that mostly wait may overlap more. At most doubling lets the memory estimate keep up.
  const overlapping = Math.min(ready, Math.floor(atOnce / Math.max(MIN_START_SHARE, estimate.startShare)));
  const useful = usefulProcesses(cpus, estimate.cpuShare);
  return Math.max(0, Math.min(wanted, useful - ready - loading, Math.max(atOnce, overlapping) - loading));
}
