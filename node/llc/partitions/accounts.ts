/**
 * Accounts for a node's leases of cache ways. Leases that resctrl does not enforce are counted by the allocator's
 * rules: a cache-insensitive run uses its share of a pool, and any other run uses the ways that it requested.
 * Unenforced leases must consume capacity, or their number would be unbounded.
 */
import { STREAMING_BYTES_PER_SECOND, UNKNOWN_PRESSURE } from '../../../predictor/interference.ts';
import { largestAllocation, partitionClosids } from '../allocation/allocator.ts';
import { holdersOf, unreservedWays } from '../allocation/domain.ts';
import { poolCapacity, sharedWays } from '../allocation/pool.ts';
import { spanMask } from '../allocation/spans.ts';
import type { PoolLimits, WayState } from '../allocation/types.ts';
import type { LlcDomain, Topology } from '../types.ts';
import type { HeldLease } from './held-lease.ts';
import type { Mount } from './mount.ts';
import type { DomainAllocations, LeasedWays, PartitionRefusal } from './types.ts';

export interface AccountsOptions {
  readonly topology: Pick<Topology, 'domains'>;
  /** The number of cache ways in each domain that are never allocated. */
  readonly reserveWays: number;
  readonly limits: PoolLimits;
}

/** The fields of a lease that accounting reads. */
type Share = Pick<HeldLease, 'domain' | 'ways' | 'sensitive'>;

/** Memoizes `largestAllocation` by domain, which is safe because states are immutable. */
const known = new WeakMap<WayState, Map<number, number>>();

/**
 * Tracks the leases of cache ways. In every method, `mount` is the resctrl mount, or null if resctrl is not in use.
 */
export class Accounts {
  /** The leases that are granted and not yet released. */
  readonly leases = new Set<HeldLease>();
  /** The leases that are requested and not yet granted. */
  readonly asked = new Set<HeldLease>();
  readonly #options: AccountsOptions;

  constructor(options: AccountsOptions) {
    this.#options = options;
  }

  /** The most cache ways that one more run can get; 0 for an unknown or offline domain. */
  freeWays(domainId: number, mount: Mount | null): number {
    const left = this.#balance(domainId, mount);
    return Math.max(0, mount === null ? left : Math.min(largestIn(mount.state, domainId), left));
  }

  /** The allocatable ways minus those of all leases. It is negative if the domain is overcommitted. */
  #balance(domainId: number, mount: Mount | null): number {
    const { topology, reserveWays, limits } = this.#options;
    const counted = this.#waysOf(this.counted(mount), domainId);
    if (mount === null) return (byId(topology.domains, domainId)?.ways ?? 0) - reserveWays - counted;
    const domain = byId(mount.state.domains, domainId);
    return domain === undefined ? 0 : unreservedWays(domain, limits) - counted;
  }

  /**
   * Returns the leases whose cache ways are accounted for but not enforced by resctrl. The allocator does not know
   * about these leases.
   */
  counted(mount: Mount | null): HeldLease[] {
    const held = heldBy(mount);
    return [...this.leases].filter(({ id, overcommitted }) => !held.has(id) && !overcommitted);
  }

  traffic(): ReadonlyMap<number, number> {
    const traffic = new Map<number, number>();
    for (const { domain, neededBandwidth, pressure } of this.leases) {
      const own = neededBandwidth ?? (pressure ?? UNKNOWN_PRESSURE) * STREAMING_BYTES_PER_SECOND;
      traffic.set(domain, (traffic.get(domain) ?? 0) + own);
    }
    return traffic;
  }

  /** All leases, including those being acquired or released. */
  known(mount: Mount | null): Set<HeldLease> {
    return new Set([...this.leases, ...this.asked, ...(mount?.leases ?? [])]);
  }

  /** The node's domains, except those whose CPUs are all offline. */
  #domains(mount: Mount | null): readonly LlcDomain[] {
    const { domains } = this.#options.topology;
    return mount === null ? domains : domains.filter(({ id }) => byId(mount.state.domains, id) !== undefined);
  }

  /** Why the request is invalid regardless of free capacity; null if it is valid. */
  refuse({ domain, ways }: Share, mount: Mount | null): PartitionRefusal | null {
    if (byId(this.#domains(mount), domain) === undefined)
      return { code: 'UNKNOWN_DOMAIN', message: `this node has no LLC domain ${domain}` };
    if (Number.isInteger(ways) && ways > 0) return null;
    return { code: 'BAD_WAYS', message: `${ways} is not a valid number of ways.` };
  }

  /** Returns why a guaranteed lease does not fit even if all best-effort leases yield; null for any other lease. */
  refuseFull({ domain, ways, isBestEffort }: HeldLease, mount: Mount | null): PartitionRefusal | null {
    if (isBestEffort) return null;
    const yielding = [...new Set([...this.leases, ...(mount?.leases ?? [])])].filter(
      (each) => each.isBestEffort && !each.overcommitted,
    );
    const most = this.#balance(domain, mount) + this.#waysOf(yielding, domain);
    if (ways <= most) return null;
    const message = `LLC domain ${domain} can allocate ${Math.max(0, most)} ways at most, not ${ways}.`;
    return { code: 'FULL', message };
  }

  /**
   * Grants a lease whose cache ways are accounted for but not enforced, or returns the reason for refusing it. If the
   * free ways do not suffice, the domain's best-effort leases count for no ways from then on.
   */
  count(lease: HeldLease, reason: string, mount: Mount | null): PartitionRefusal | null {
    const refusal = this.refuseFull(lease, mount);
    if (refusal !== null) return refusal;
    lease.lose(reason);
    this.leases.add(lease);
    const { domain, ways, yields } = lease;
    const here = this.counted(mount).filter((each) => each.domain === domain);
    const pooled = here.filter(({ sensitive }) => !sensitive);
    if (pooled.length > poolCapacity(this.#options.limits)) for (const each of pooled) each.overcommit(null);
    if (ways < (yields?.wanted ?? 0) || this.#balance(domain, mount) < 0)
      for (const each of here) if (each.isBestEffort) each.overcommit(null);
    return null;
  }

  view(mount: Mount | null): DomainAllocations[] {
    const held = heldBy(mount);
    // As in `freeWays`, a released lease occupies its cache ways until the kernel has been updated.
    const allocated = [...this.known(mount)].filter((lease) => held.has(lease.id) || this.leases.has(lease));
    return this.#domains(mount).map(({ id, ways, wayBytes }) => {
      const leases = allocated.filter(({ domain }) => domain === id).map(describe);
      return {
        id,
        ways,
        wayBytes,
        ...this.#holdingOf(id, mount),
        leases,
        freeWays: this.freeWays(id, mount),
        occupancyBytes: sumOf(leases),
      };
    });
  }

  #holdingOf(
    id: number,
    mount: Mount | null,
  ): Pick<DomainAllocations, 'masks' | 'minWays' | 'partitions' | 'poolBandwidthPercent'> {
    const domain = mount === null ? undefined : byId(mount.state.domains, id);
    if (mount === null || domain === undefined) {
      const ways = byId(this.#options.topology.domains, id)?.ways ?? 0;
      const count = Math.min(this.#options.reserveWays, ways);
      const reserve = count === 0 ? 0 : spanMask({ start: ways - count, count });
      return { masks: { reserve, foreign: 0, io: 0, pool: 0 }, minWays: 1, poolBandwidthPercent: null };
    }
    const { minBits: minWays, reserve, foreignMask: foreign, ioMask: io, pool } = domain;
    return {
      masks: { reserve: spanMask(reserve), foreign, io, pool: pool === null ? 0 : spanMask(pool) },
      minWays,
      partitions: partitionClosids(mount.state),
      poolBandwidthPercent: pool === null ? null : mount.state.limits.bandwidthPercent,
    };
  }

  #waysOf(shares: readonly Share[], domainId: number): number {
    const { limits } = this.#options;
    const here = shares.filter(({ domain }) => domain === domainId);
    const own = here.filter(({ sensitive }) => sensitive);
    const sharing = here.length - own.length;
    return own.reduce((sum, { ways }) => sum + ways, 0) + sharedWays(sharing, limits.minWays, limits);
  }
}

function byId<T extends Pick<LlcDomain, 'id'>>(domains: readonly T[], wanted: number): T | undefined {
  return domains.find(({ id }) => id === wanted);
}

function largestIn(state: WayState, domainId: number): number {
  const found = known.get(state) ?? new Map<number, number>();
  known.set(state, found);
  const largest = found.get(domainId) ?? largestAllocation(state, domainId);
  found.set(domainId, largest);
  return largest;
}

/** Ids of the leases that the allocator counts. */
function heldBy(mount: Mount | null): ReadonlySet<string> {
  return new Set(mount?.state.domains.flatMap(holdersOf));
}

function describe({
  runId,
  attempt,
  ways,
  sensitive,
  hold,
  mask,
  counters,
  overcommitted,
}: HeldLease): LeasedWays {
  const occupancyBytes = counters.summary().occupancyBytes?.last ?? null;
  return {
    runId,
    attempt,
    ways,
    sensitive,
    hold,
    mask,
    occupancyBytes,
    ...(overcommitted && { overcommitted }),
  };
}

/** Returns the leases' total cache occupancy in bytes, or null if no lease has a counter reading. */
function sumOf(leases: readonly LeasedWays[]): number | null {
  const counted = leases.map(({ occupancyBytes }) => occupancyBytes).filter((bytes) => bytes !== null);
  return counted.length === 0 ? null : counted.reduce((sum, bytes) => sum + bytes, 0);
}
