import type { CacheGeometry } from '../../predictor/types.ts';

/** One last-level cache and the CPUs that share it. */
export interface LlcDomain extends CacheGeometry {
  readonly id: number;
  /** Online CPUs, ascending. */
  readonly cpus: readonly number[];
  /** The physical package, whose domains share its memory bandwidth. @default 0 */
  readonly socket?: number;
  /** The number of physical cores among `cpus`. Absent if no two of these CPUs are SMT siblings. */
  readonly cores?: number;
  /**
   * The number of sub-NUMA nodes that split the cache. `wayBytes` is already divided by this number. Absent without
   * sub-NUMA clustering.
   */
  readonly subNumaNodes?: number;
}

export interface Topology {
  readonly domains: readonly LlcDomain[];
  /** The origin of the geometry: sysfs, a flag, or an assumption because the machine reports none. */
  readonly source: 'sysfs' | 'override' | 'assumed';
  readonly cpuModel: string;
}
