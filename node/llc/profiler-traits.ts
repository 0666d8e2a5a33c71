/** Static properties of each profiler, which the master can read without running the profiler. Pure. */
import type { ProfilerName } from '../../protocols/schema/task.ts';

interface Traits {
  readonly deterministic: boolean;
  /**
   * Whether the profiler simulates the cache. If so, the profiler needs only one real cache way and disturbs no other
   * run.
   */
  readonly simulates: boolean;
  /**
   * Whether other runs would distort the results. If so, the profiler needs a whole LLC domain to itself, whatever
   * number of cache ways it measures.
   */
  readonly needsQuiet: boolean;
  /** Multiplier for a measured run's time limit. Cachegrind slows a program down 30 to 100 times. */
  readonly timeFactor: number;
  /** The maximum number of times that a function is executed to measure one slowdown curve. */
  readonly maxExecutions: number;
}

const WALLCLOCK: Traits = {
  deterministic: false,
  simulates: false,
  needsQuiet: false,
  timeFactor: 1,
  maxExecutions: 16,
};

const SEES_CACHE: Traits = { ...WALLCLOCK, maxExecutions: 48 };

export const TRAITS: Readonly<Record<ProfilerName, Traits>> = {
  resctrl: { ...SEES_CACHE, needsQuiet: true },
  cachegrind: { ...SEES_CACHE, deterministic: true, simulates: true, timeFactor: 100 },
  wallclock: WALLCLOCK,
};
