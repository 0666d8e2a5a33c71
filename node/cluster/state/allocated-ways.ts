/** The allocated resources of each LLC domain. They are counted incrementally, because every placement reads them. */
import type { RunSpec } from '../../../protocols/schema/run.ts';
import { TRAITS } from '../../llc/profiler-traits.ts';
import type { NodeId } from '../consensus/types.ts';
import { baseCpus, type CpuDemand, roundCpus } from './cpus.ts';

export interface WayPlacement {
  readonly node: NodeId;
  readonly domain: number;
  readonly ways: number;
  /**
   * The holder's lane: a node's queue of short runs that share one reservation. The reservation is counted once per
   * lane.
   */
  readonly lane?: string;
  /**
   * The CPUs that the holder reserves, at most one.
   * @default see `baseCpus`
   */
  readonly cpus?: number;
}

/** A run or a budget block that holds cache ways. */
export interface Holder extends WayPlacement {
  /**
   * False if the holder gains nothing from dedicated ways, and so uses the shared pool.
   * @default true
   */
  readonly sensitive?: boolean;
  /** True for best-effort work, whose cache ways can be reclaimed when cache is scarce. */
  readonly yields?: boolean;
  /** True if the holder needs the whole domain to itself. */
  readonly alone?: boolean;
}

export const holderOf = (
  spec: Pick<RunSpec, 'sensitive' | 'yields' | 'measure'> & CpuDemand,
  { node, domain, ways, lane, cpus }: WayPlacement,
): Holder => ({
  node,
  domain,
  ways,
  cpus: cpus ?? baseCpus(spec),
  sensitive: spec.sensitive,
  ...(lane !== undefined && { lane }),
  ...(spec.yields === true && { yields: true }),
  ...(isAlone(spec) && { alone: true }),
});

/**
 * Whether a profiling run needs the LLC domain to itself. Its partition still has only the cache ways being measured.
 */
export const isAlone = ({ measure }: Pick<RunSpec, 'measure'>): boolean =>
  measure !== null && TRAITS[measure.profiler].needsQuiet;

export const isSharing = ({ sensitive }: { readonly sensitive?: boolean }): boolean => sensitive === false;

/** The totals that are allocated on one domain. */
export interface Allocated {
  readonly runs: number;
  readonly cpus: number;
  /** The total cache ways of the runs outside the shared pool. */
  readonly ways: number;
  /** The number of runs in the shared pool. */
  readonly sharing: number;
  /** The number of best-effort runs. `yieldingWays` is the part of `ways` that they hold. */
  readonly yielding: number;
  readonly yieldingWays: number;
  /** The number of runs that need the domain to themselves. */
  readonly alone: number;
}

export const NOTHING_ALLOCATED: Allocated = {
  runs: 0,
  cpus: 0,
  ways: 0,
  sharing: 0,
  yielding: 0,
  yieldingWays: 0,
  alone: 0,
};
const NO_DOMAINS: ReadonlyMap<number, Allocated> = new Map();

export class AllocatedWays {
  readonly #byNode = new Map<NodeId, Map<number, Allocated>>();
  readonly #laneSizes = new Map<string, number>();

  constructor(holders: Iterable<Holder> = []) {
    for (const holder of holders) this.add(holder);
  }

  add(holder: Holder): void {
    this.#count(holder, 1);
  }

  remove(holder: Holder): void {
    this.#count(holder, -1);
  }

  clear(): void {
    this.#byNode.clear();
    this.#laneSizes.clear();
  }

  /** The allocations by domain. Domains without a run are omitted. */
  on(node: NodeId): ReadonlyMap<number, Allocated> {
    return this.#byNode.get(node) ?? NO_DOMAINS;
  }

  /** How many runs a node has, on all of its domains. */
  runsOn(node: NodeId): number {
    return [...this.on(node).values()].reduce((sum, { runs }) => sum + runs, 0);
  }

  /**
   * Updates the number of runs in a lane (a queue of short runs that share one reservation). Returns true if the first
   * run entered the lane or the last run left it.
   */
  #countInLane(lane: string, by: 1 | -1): boolean {
    const before = this.#laneSizes.get(lane) ?? 0;
    if (before + by > 0) this.#laneSizes.set(lane, before + by);
    else this.#laneSizes.delete(lane);
    return before === 0 || before + by === 0;
  }

  #count(holder: Holder, by: 1 | -1): void {
    const { node, domain, ways, yields, alone, lane, cpus = 1 } = holder;
    if (lane !== undefined && !this.#countInLane(lane, by)) return;
    const shares = isSharing(holder);
    const domains = this.#byNode.get(node) ?? new Map<number, Allocated>();
    const known = domains.get(domain) ?? NOTHING_ALLOCATED;
    const allocated = {
      runs: known.runs + by,
      cpus: roundCpus(known.cpus + by * cpus),
      ways: known.ways + (shares ? 0 : by * ways),
      sharing: known.sharing + (shares ? by : 0),
      yielding: known.yielding + (yields === true ? by : 0),
      yieldingWays: known.yieldingWays + (yields === true ? by * ways : 0),
      alone: known.alone + (alone === true ? by : 0),
    };
    if (allocated.runs > 0) domains.set(domain, allocated);
    else domains.delete(domain);
    if (domains.size > 0) this.#byNode.set(node, domains);
    else this.#byNode.delete(node);
  }
}
