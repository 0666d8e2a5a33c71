/** The inputs and the report of `fsched selftest cache`. */
import type { NodeEnforcement } from '../../../protocols/schema/capacity.ts';
import type { Interval } from '../../../protocols/schema/interference.ts';
import type { LlcDomain, Topology } from '../../llc/types.ts';

/** The self-test cannot continue on this machine. The message names the remedy. */
export class SelftestError extends Error {
  override readonly name = 'SelftestError';
}

export interface Machine {
  readonly cpuModel: string;
  readonly geometrySource: Topology['source'];
  readonly domain: LlcDomain;
  readonly enforcement: NodeEnforcement;
  /** Why partitions are unavailable. */
  readonly reason: string | null;
  /** `freeWays` and `minWays` are the sizes, in cache ways, of the largest and the smallest possible partition. */
  readonly freeWays: number;
  readonly minWays: number;
  readonly victimCpu: number;
  readonly neighbourCpus: readonly number[];
}

/** One execution of the victim, a pointer chase through `bytes` that is timed for `ms`. */
export interface Trial {
  readonly bytes: number;
  readonly ms: number;
  /** The ways of the victim's partition; its neighbours then run in the pool. Null leaves the cache unpartitioned. */
  readonly ways: number | null;
  readonly hasNeighbours: boolean;
  /** The victim evicts its own data from the cache before each pass through it. */
  readonly isEvicted?: true;
}

export interface Testbed {
  readonly machine: Machine;
  /** Returns nanoseconds per step. */
  measure(trial: Trial): Promise<number>;
}

export interface LatencyPoint {
  readonly bytes: number;
  readonly nanoseconds: number;
}

export interface Scenario extends Pick<Trial, 'ways' | 'hasNeighbours'> {
  readonly name: 'alone' | 'neighbour' | 'partitioned' | 'partition-alone' | 'smallest-partition';
  /** Slowdown, with the model's 5 % and 95 % quantiles. */
  readonly predicted: Interval;
  /** Slowdown relative to the victim alone, with a 95 % confidence interval. Null if `notMeasured` is set. */
  readonly measured: Interval | null;
  readonly notMeasured: string | null;
  /** Nanoseconds per step in each round. */
  readonly samples: readonly number[];
}

export type Verdict = 'yes' | 'no' | 'inconclusive' | 'not-measured';

export interface CacheReport {
  readonly machine: Machine;
  readonly latency: readonly LatencyPoint[];
  /** Null if latency shows no step between the last-level cache and memory. */
  readonly usableBytes: number | null;
  readonly victimBytes: number;
  /**
   * What the prediction is based on: a benchmark in cache partitions at half the victim's size, or the latency curve.
   */
  readonly predictedFrom: 'partitions' | 'latency';
  /**
   * The victim's slowdown when none of its data is cached, which no loss of cache can exceed. It is near 1 if other
   * virtual machines evict the data anyway.
   */
  readonly evicted: Interval;
  readonly maxSlowdown: number;
  readonly scenarios: readonly Scenario[];
  /** Whether the victim stayed within `maxSlowdown` beside its neighbours. */
  readonly withinTarget: { readonly unpartitioned: Verdict; readonly partitioned: Verdict };
}
