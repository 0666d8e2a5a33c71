/**
 * Computes the capacity that each LLC domain has left. Gossip supplies only a node's total capacity; allocations come
 * from the runs table and from pending proposals.
 * The master and the nodes must count alike. A node's free ways are its allocatable ways minus the ways of its runs.
 * Cache-insensitive runs count together as `sharedWays`, whether or not a pool partition exists. A run that waits in
 * the pool for a CLOSID counts as the partition that it will get.
 */

import type { CacheGeometry } from '../../../../predictor/types.ts';
import type { CapacityNotice } from '../../../../protocols/schema/capacity.ts';
import type { NodeId } from '../../../cluster/consensus/types.ts';
import {
  type Allocated,
  AllocatedWays,
  isAlone,
  isSharing,
  NOTHING_ALLOCATED,
} from '../../../cluster/state/allocated-ways.ts';
import { baseCpus, roundCpus } from '../../../cluster/state/cpus.ts';
import { poolCapacity, sharedWays } from '../../../llc/allocation/pool.ts';
import { DEFAULT_POOL_LIMITS } from '../../../llc/allocation/types.ts';
import { bestEffortPartitions } from '../../../llc/allocation/yielding.ts';
import { popCount } from '../../../llc/masks.ts';
import { isBestEffort, type WayDemand, type WayRange } from '../demand.ts';

/** The capacity that an LLC domain has left for the next run. */
export interface DomainOffer extends CacheGeometry {
  readonly node: NodeId;
  readonly domain: number;
  readonly freeWays: number;
  /**
   * By how many cache ways the allocations exceed the domain's `ways`, as a result of overcommit.
   * @default 0
   */
  readonly excessWays?: number;
  /**
   * Whether hardware enforces the domain's partitions.
   * @default false
   */
  readonly isEnforced?: boolean;
  /**
   * False if the domain's node neither enforces nor emulates partitions, so that ways are only counted.
   * @default true
   */
  readonly isPartitioned?: boolean;
  /**
   * The most partitions that the domain's CLOSIDs allow.
   * @default any number
   */
  readonly partitions?: number | undefined;
  /**
   * The number of guaranteed runs that have their own cache partition.
   * @default 0
   */
  readonly dedicated?: number;
  readonly cpus: number;
  /** Physical cores. @default cpus */
  readonly cores?: number | undefined;
  readonly freeCpus: number;
  /** The smallest allocation that the domain supports, in ways. @default 1 */
  readonly minWays?: number;
  /**
   * The number of cache-insensitive runs in the shared pool.
   * @default 0
   */
  readonly sharing?: number;
  /**
   * The number of best-effort runs, whose cache ways can be reclaimed when cache is scarce.
   * @default 0
   */
  readonly yielding?: number;
  /**
   * Free ways plus the ways held by best-effort runs; negative if the pool is overcommitted.
   * @default freeWays
   */
  readonly openWays?: number;
  /**
   * Whether the replicated state or the node's gossip shows a run on the domain.
   * @default false
   */
  readonly isBusy?: boolean;
  /**
   * False if the domain's node is drained, shutting down or out of disk space.
   * @default true
   */
  readonly takesRuns?: boolean;
  /** Present if the domain's node is below its disk reserve, and is not drained. */
  readonly lowDisk?: CapacityNotice['lowDisk'];
  /**
   * The labels of the domain's node.
   * @default none
   */
  readonly labels?: CapacityNotice['labels'];
}

/** Identifies a domain across the cluster. */
export const keyOf = ({ node, domain }: Pick<DomainOffer, 'node' | 'domain'>): string => `${node} ${domain}`;

export const geometryOf = ({
  ways,
  wayBytes,
  l2Bytes,
  inclusive,
  reservedWays,
}: CacheGeometry): CacheGeometry => ({
  ways,
  wayBytes,
  ...(l2Bytes !== undefined && { l2Bytes }),
  ...(inclusive !== undefined && { inclusive }),
  ...(reservedWays !== undefined && { reservedWays }),
});

export const geometryKey = ({ ways, wayBytes, l2Bytes, inclusive, reservedWays }: CacheGeometry): string =>
  `${ways} ${wayBytes} ${l2Bytes} ${inclusive} ${reservedWays}`;

/** The limits of the shared pool, which are the same on every node. */
const LIMITS = DEFAULT_POOL_LIMITS;

type Shares = CapacityNotice['runs'];
const reported = new WeakMap<Shares, AllocatedWays>();

/**
 * Returns the allocations that a node reports. Memoized, because they do not change until the node next gossips its
 * capacity.
 */
function reportedAllocations(node: NodeId, runs: Shares): AllocatedWays {
  const known = reported.get(runs);
  if (known !== undefined) return known;
  const counted = new AllocatedWays(
    runs
      .filter(({ overcommitted }) => !overcommitted)
      .map(({ domain, ways, sensitive }) => ({ node, domain, ways, sensitive })),
  );
  reported.set(runs, counted);
  return counted;
}

/**
 * Returns an offer for each domain in `notices`, after subtracting the given allocations. A domain's allocatable ways
 * are the allocated plus the free ways that its node reports. This is less than the cache's ways if some are reserved
 * for the rest of the machine.
 */
export function offersOf(
  notices: readonly (Pick<CapacityNotice, 'node' | 'domains' | 'runs' | 'takesRuns'> &
    Partial<CapacityNotice>)[],
  allocated: readonly Pick<AllocatedWays, 'on'>[],
): DomainOffer[] {
  return notices.flatMap((notice) => {
    const { node, domains, runs, takesRuns, labels } = notice;
    const reportedByNode = reportedAllocations(node, runs).on(node);
    const knownToMaster = allocated.map((each) => each.on(node));
    return domains.map(
      ({
        id,
        ways: all,
        freeWays,
        wayBytes,
        cpus,
        minWays,
        l2Bytes,
        inclusive,
        cores,
        partitions,
        masks,
      }) => {
        const there = reportedByNode.get(id) ?? NOTHING_ALLOCATED;
        const allocatedThere = allocatedWays(there, minWays);
        const ways = Math.min(all, freeWays + allocatedThere);
        const here = sumOf(knownToMaster, id);
        const isClosed = !takesRuns || here.alone > 0;
        const yielded = here.yieldingWays;
        return {
          node,
          domain: id,
          ways,
          wayBytes,
          freeWays: isClosed ? 0 : Math.max(0, ways - allocatedWays(here, minWays)),
          cpus: cpus.length,
          freeCpus: isClosed ? 0 : Math.max(0, roundCpus(cpus.length - here.cpus)),
          cores,
          minWays,
          partitions,
          isEnforced: notice.enforcement === 'enforced',
          isPartitioned: notice.enforcement !== 'unenforced',
          excessWays: Math.max(0, allocatedWays(here, minWays) - ways),
          dedicated: here.runs - here.sharing - here.yielding,
          sharing: here.sharing,
          yielding: here.yielding,
          openWays: isClosed ? 0 : ways - allocatedWays(here, minWays) + yielded,
          isBusy: here.runs > 0 || there.runs > 0,
          takesRuns,
          ...(notice.lowDisk && { lowDisk: notice.lowDisk }),
          ...(labels !== undefined && { labels }),
          ...(l2Bytes !== undefined && { l2Bytes }),
          ...(inclusive !== undefined && { inclusive }),
          ...(masks.reserve !== 0 && { reservedWays: popCount(masks.reserve) }),
        };
      },
    );
  });
}

/** Sums one domain's allocations over all sources. */
function sumOf(allocated: readonly ReadonlyMap<number, Allocated>[], domain: number): Allocated {
  let sum = NOTHING_ALLOCATED;
  for (const each of allocated) {
    const here = each.get(domain);
    if (here === undefined) continue;
    sum = {
      runs: sum.runs + here.runs,
      cpus: sum.cpus + here.cpus,
      ways: sum.ways + here.ways,
      sharing: sum.sharing + here.sharing,
      yielding: sum.yielding + here.yielding,
      yieldingWays: sum.yieldingWays + here.yieldingWays,
      alone: sum.alone + here.alone,
    };
  }
  return sum;
}

/** Counts ways as nodes do: the pool's size for cache-insensitive runs, plus the ways of all other runs. */
const allocatedWays = ({ ways, sharing }: Allocated, minWays: number): number =>
  ways + poolWays(sharing, minWays);

const poolWays = (sharing: number, minWays: number): number =>
  sharedWays(Math.min(sharing, poolCapacity(LIMITS)), Math.max(minWays, LIMITS.minWays), LIMITS);

/**
 * Returns how many free ways one more run consumes; infinite if the run needs the shared pool and the pool is full.
 * @param ways the ways to grant
 */
export function costOn(
  domain: DomainOffer,
  demand: WayDemand,
  ways = rangeOn(domain, demand).wanted,
): number {
  return isSharing(demand) ? poolCost(domain.sharing, domain.minWays) : waysOn(domain, ways);
}

/** Returns how many ways a pool of `sharing` runs grows by when another run joins; infinite if the pool is full. */
export function poolCost(sharing = 0, minWays = 1): number {
  if (sharing >= poolCapacity(LIMITS)) return Number.POSITIVE_INFINITY;
  return poolWays(sharing + 1, minWays) - poolWays(sharing, minWays);
}

/** Clamps a request to the domain's limits, so that a run never waits for more ways than the domain has. */
export function waysOn(domain: Pick<DomainOffer, 'ways' | 'minWays'>, ways: number): number {
  return Math.max(1, Math.min(Math.max(ways, domain.minWays ?? 1), domain.ways));
}

/** The fewest cache ways that a run accepts when cache is scarce: enough to keep the run within its slowdown target. */
export const minimumWays = ({ ways, choice }: Pick<WayDemand, 'ways' | 'choice'>): number =>
  Math.min(ways, choice?.needed ?? ways);

export const rangeOn = (cache: CacheGeometry, demand: WayDemand): WayRange =>
  demand.waysFor?.(cache) ?? { wanted: demand.ways, least: minimumWays(demand) };

export const openWaysOf = ({ openWays, freeWays }: DomainOffer): number => openWays ?? freeWays;

/** The ways that one more run can own once best-effort runs have yielded. */
export const obtainableWays = (domain: DomainOffer): number =>
  openWaysOf(domain) + poolWays(domain.sharing ?? 0, domain.minWays ?? 1);

/** The most partitions that best-effort runs hold on the domain. Each such partition retains a CLOSID. */
const bestEffortHolders = ({ yielding = 0, partitions }: DomainOffer): number =>
  Math.min(yielding, bestEffortPartitions(partitions));

/** Whether the domain counts ways without partitioning the cache, and lets any number of runs exceed that count. */
export const onlyCountsWays = ({ isPartitioned }: DomainOffer): boolean => isPartitioned === false;

export const hasFreeClosid = (domain: DomainOffer): boolean =>
  domain.partitions === undefined || (domain.dedicated ?? 0) + bestEffortHolders(domain) < domain.partitions;

/**
 * Whether the run could start on the domain now.
 * @param ways the ways to grant
 */
export function fitsNow(
  domain: DomainOffer,
  demand: WayDemand,
  ways = rangeOn(domain, demand).wanted,
): boolean {
  if (domain.freeCpus < baseCpus(demand) || domain.freeWays < costOn(domain, demand, ways)) return false;
  return !(isAlone(demand) && domain.isBusy === true);
}

/** The offer after placing a run with `ways` ways. */
export const afterAllocation = (domain: DomainOffer, demand: WayDemand, ways = demand.ways): DomainOffer =>
  counted(domain, demand, ways, 1);

/** The offer after removing a run that had `ways` ways. */
export const afterRelease = (domain: DomainOffer, demand: WayDemand, ways: number): DomainOffer =>
  counted(domain, demand, ways, -1);

function counted(domain: DomainOffer, demand: WayDemand, ways: number, by: 1 | -1): DomainOffer {
  if (isAlone(demand)) {
    const [freeWays, freeCpus] = by > 0 ? [0, 0] : [domain.ways, domain.cpus];
    return { ...domain, freeWays, openWays: freeWays, freeCpus, isBusy: by > 0 };
  }
  const { sharing = 0, yielding = 0, dedicated = 0, excessWays = 0, minWays = 1 } = domain;
  const cost = isSharing(demand)
    ? poolWays(sharing + by, minWays) - poolWays(sharing, minWays)
    : by * waysOn(domain, ways);
  const balance = domain.freeWays - excessWays - cost;
  const freeCpus = roundCpus(domain.freeCpus - by * baseCpus(demand));
  return {
    ...domain,
    freeWays: Math.max(0, balance),
    excessWays: Math.max(0, -balance),
    openWays: openWaysOf(domain) - (demand.yields ? 0 : cost),
    freeCpus,
    isBusy: freeCpus < domain.cpus,
    sharing: sharing + (isSharing(demand) ? by : 0),
    yielding: yielding + (demand.yields ? by : 0),
    dedicated: dedicated + (isBestEffort(demand) ? 0 : by),
  };
}
