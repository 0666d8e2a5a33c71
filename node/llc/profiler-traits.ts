/** Static properties of each profiler, which the master can read without running the profiler. Pure. */
import { LINE_BYTES } from '../../predictor/cachegrind.ts';
import type { ProfilerName } from '../../protocols/schema/task.ts';
import type { LlcGeometry } from './geometry.ts';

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

/**
 * Returns the cache geometry that a profiler measures instead of `domain`, while the cluster lacks the feature
 * `cacheHierarchy`. Cachegrind needs the number of sets to be a power of two. The way size is therefore rounded down
 * to a power of two, and the number of ways is increased: 16 ways of 1.25 MiB are measured as 20 ways of 1 MiB. The
 * total size stays within half a way of the real size.
 */
export function measuredGeometry(profiler: ProfilerName, domain: LlcGeometry): LlcGeometry {
  if (profiler !== 'cachegrind') return { ways: domain.ways, wayBytes: domain.wayBytes };
  const sets = 2 ** Math.floor(Math.log2(Math.max(1, domain.wayBytes / LINE_BYTES)));
  const wayBytes = sets * LINE_BYTES;
  return { ways: Math.max(1, Math.round((domain.ways * domain.wayBytes) / wayBytes)), wayBytes };
}
