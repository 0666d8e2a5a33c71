import type { CacheGeometry } from '../../predictor/types.ts';

/** One last-level cache and the CPUs that share it. */
export interface LlcDomain extends CacheGeometry {
  readonly id: number;
  /** Online CPUs, ascending. */
  readonly cpus: readonly number[];
  /** Physical cores among `cpus`. Absent if no two of them are SMT siblings. */
  readonly cores?: number;
  /** Sub-NUMA nodes that split the cache; `wayBytes` is already divided by it. Absent without sub-NUMA clustering. */
  readonly subNumaNodes?: number;
}

export interface Topology {
  readonly domains: readonly LlcDomain[];
  /** Where the geometry comes from: the machine, a flag, or a guess because the machine tells nothing. */
  readonly source: 'sysfs' | 'override' | 'assumed';
  readonly cpuModel: string;
}
