/** Creates this node's groups, writes the masks that the allocator plans, and limits memory bandwidth. */
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { Logger } from '../../base/lib/ports.ts';
import { partitionClosids } from '../allocation/allocator.ts';
import { nominalSpan } from '../allocation/domain.ts';
import { type Span, sameSpan, spanMask } from '../allocation/spans.ts';
import type { DomainState, PoolLimits, Step, WayState } from '../allocation/types.ts';
import { isAbsent, type Masks, removeGroup, schemataOf } from '../groups/survey.ts';
import { inGroup, nullIf, ResctrlError, type ResctrlFs } from '../resctrl/port.ts';
import type { ResctrlTopology } from '../resctrl/resctrl-topology.ts';
import { formatSchemata, parseSchemata } from '../resctrl/schemata.ts';
import { GroupTable } from './group-table.ts';
import type { HeldLease } from './held-lease.ts';

/**
 * Why the kernel cannot create a group: no CLOSID, no monitoring id (RMID), or all free RMIDs are in limbo (not yet
 * reusable).
 */
export type Shortage = 'CLOSID' | 'RMID' | 'LIMBO';

export type WriteOutcome =
  | { readonly ok: true }
  /**
   * A mask write failed. `broken` lists the partitions (null for the pool) whose previous mask could not be restored.
   */
  | { readonly ok: false; readonly cause: unknown; readonly broken: readonly (string | null)[] };

export interface OwnGroupsParts {
  readonly fs: ResctrlFs;
  readonly logger: Logger;
  readonly topology: ResctrlTopology;
  /** The name of the pool's group. */
  readonly pool: string;
  readonly limits: PoolLimits;
  /**
   * Removes the group of a cache class, and resolves with false if there is none. A guaranteed class gives way only to
   * a guaranteed run.
   */
  readonly freeGroup: (isForGuarantee: boolean) => Promise<boolean>;
  /** The number of CLOSIDs that guaranteed cache classes use. */
  readonly guaranteedClasses: () => number;
  /** See `PartitionManagerOptions`. */
  readonly runBandwidth: boolean;
}

type SpanIn = (domain: DomainState) => Span | null | undefined;

export class OwnGroups {
  readonly #parts: OwnGroupsParts;
  /** Whether the pool's group may exist. */
  hasPool = false;
  readonly table = new GroupTable();
  /** By domain, the unowned ways that the pool uses after it has yielded. */
  readonly widePools = new Map<number, Span>();
  /** By domain, the span that replaces the own ways of every best-effort partition and of the pool. */
  readonly confined = new Map<number, Span>();
  readonly #unwritten = new Set<number>();

  constructor(parts: OwnGroupsParts) {
    this.#parts = parts;
  }

  /** Creates a group. Returns `'there'` if the group already exists, which is normal for the pool. */
  async make(group: string, isForGuarantee = false): Promise<'made' | 'there' | Shortage> {
    const { fs, pool, freeGroup } = this.#parts;
    try {
      await fs.mkdir(group);
    } catch (error) {
      if (!(error instanceof ResctrlError)) throw error;
      if (error.code === 'EEXIST') return 'there';
      if (error.code === 'EBUSY') return 'LIMBO';
      if (error.code === 'ENOSPC' && (await freeGroup(isForGuarantee)))
        return this.make(group, isForGuarantee);
      // The status may contain older lines; only the last belongs to this command.
      if (error.code === 'ENOSPC')
        return /Out of RMIDs\s*$/.test(error.lastCmdStatus ?? '') ? 'RMID' : 'CLOSID';
      throw error;
    }
    if (group === pool) await this.#limitPool();
    return 'made';
  }

  /**
   * Finds a group for a new partition. A group is reused across domains only when CLOSIDs run short, because a program
   * that leaves its own domain's CPUs could fill the group's other partition. Best-effort runs share groups once half
   * of the CLOSIDs are taken, which leaves the others for guarantees.
   */
  async claim(lease: HeldLease, state: WayState): Promise<'made' | 'there' | Shortage> {
    const closids = partitionClosids(state);
    const { id, domain, isBestEffort } = lease;
    const used = this.table.groups.size + this.#parts.guaranteedClasses();
    const early = isBestEffort && used >= closids / 2 ? this.table.unusedIn(domain, true) : undefined;
    const reused = early ?? (used < closids ? undefined : this.table.unusedIn(domain));
    const made = reused === undefined ? await this.make(id, !isBestEffort) : 'made';
    if (made === 'made' || made === 'there') this.table.add(id, reused ?? id, domain, isBestEffort);
    return made;
  }

  /**
   * Releases a partition, and removes its resctrl group unless the group serves another domain. Safe to retry after an
   * error.
   */
  async vacate(partition: string, domain: number, domains: readonly DomainState[]): Promise<void> {
    const group = this.table.groupOf(partition);
    if (group === undefined) return;
    if (this.table.isReused(partition)) await this.#write(group, domains, domain, null);
    else await removeGroup(this.#parts.fs, group);
    this.table.delete(partition);
  }

  /** Lets the pool fill the span `wide` in a domain. Passing null restores the pool's own ways. */
  async widenPool({ domains }: WayState, domain: number, wide: Span | null): Promise<void> {
    if (sameSpan(this.widePools.get(domain) ?? null, wide)) return;
    if (this.hasPool)
      await this.#writePool(
        domains,
        ({ id, pool }) => (id === domain ? wide : this.widePools.get(id)) ?? pool,
      );
    if (wide === null) this.widePools.delete(domain);
    else this.widePools.set(domain, wide);
  }

  /**
   * Moves the best-effort partitions and the pool of a domain to `span`, or back to their own ways if it is null.
   * @throws the kernel's error, in which case the next call writes all of their masks again
   */
  async confine({ domains }: WayState, domain: number, span: Span | null): Promise<void> {
    if (sameSpan(this.confined.get(domain) ?? null, span) && !this.#unwritten.has(domain)) return;
    this.#unwritten.add(domain);
    if (span === null) this.confined.delete(domain);
    else this.confined.set(domain, span);
    // A group that another program has removed has no threads left to confine.
    const write = (work: Promise<void>): Promise<unknown> => nullIf(['ENOENT'], work);
    for (const group of this.table.bestEffortIn(domain))
      await write(this.#write(group, domains, domain, this.table.spanOf(group, domain) ?? null));
    if (
      this.hasPool &&
      domains.some(({ id, pool }) => id === domain && (pool !== null || this.widePools.has(id)))
    )
      await write(this.#writePool(domains, ({ id, pool }) => this.widePools.get(id) ?? pool));
    this.#unwritten.delete(domain);
  }

  /** The masks that the group of a lease must have. */
  expectedMasks(lease: HeldLease, { domains }: WayState): Masks {
    const owner = lease.host ?? lease;
    if (lease.hold === 'pool')
      return this.#masksOf(null, domains, ({ id, pool }) => this.widePools.get(id) ?? pool);
    return this.#masksOf(lease.group, domains, (domain) => {
      const { id } = domain;
      if (id !== lease.domain) return this.table.spanOf(lease.group ?? '', id);
      return owner.wide ?? nominalSpan(domain, owner.id);
    });
  }

  /**
   * Returns the masks of a group, or of the pool if `group` is null. In a domain where the group has no ways, the mask
   * is the reserve (the cache ways that are never allocated).
   */
  #masksOf(group: string | null, domains: readonly DomainState[], spanIn: SpanIn): Masks {
    return new Map(
      domains.map((domain) => {
        const own = spanIn(domain);
        const confined = this.confined.get(domain.id);
        const isConfined =
          own && confined && (group === null || this.table.bestEffortIn(domain.id).includes(group));
        return [domain.id, spanMask(isConfined ? confined : (own ?? domain.reserve))];
      }),
    );
  }

  #writePool(domains: readonly DomainState[], spanIn: SpanIn): Promise<void> {
    const { fs, pool, topology } = this.#parts;
    return fs.write(`${pool}/schemata`, schemataOf(topology.caches, this.#masksOf(null, domains, spanIn)));
  }

  /** Creates a monitor group that identifies and measures a lease's threads in the pool. Returns null on failure. */
  async makeMonitor(leaseId: string): Promise<string | null> {
    const group = `${this.#parts.pool}/mon_groups/${leaseId}`;
    try {
      await this.#parts.fs.mkdir(group);
      return group;
    } catch (error) {
      if (!(error instanceof ResctrlError) || error.code === 'ENODEV') throw error;
      return null;
    }
  }

  async removePool(): Promise<void> {
    if (this.hasPool) await removeGroup(this.#parts.fs, this.#parts.pool);
    this.hasPool = false;
    this.widePools.clear();
  }

  /**
   * Writes a plan's masks in order, and rolls back all writes if one fails.
   * @param before the state that the steps start from
   * @param domains the online domains. In each domain where a group has no ways, the group's mask is the reserve (the
   * cache ways that are never allocated).
   */
  async applyPlan(
    before: WayState,
    domains: readonly DomainState[],
    steps: readonly Step[],
  ): Promise<WriteOutcome> {
    const pools = new Map(before.domains.map(({ id, pool }) => [id, pool]));
    const done: Step[] = [];
    try {
      for (const step of steps) {
        await this.#rewrite(domains, pools, step.holder, step.domain, step.to);
        done.push(step);
      }
      return { ok: true };
    } catch (cause) {
      const broken: (string | null)[] = [];
      for (const { holder, domain, from } of done.reverse()) {
        // New partitions need no rollback, because the caller removes them.
        if (from === null && holder !== null) continue;
        await this.#rewrite(domains, pools, holder, domain, from).catch(() => broken.push(holder));
      }
      return { ok: false, cause, broken };
    }
  }

  async #rewrite(
    domains: readonly DomainState[],
    pools: Map<number, Span | null>,
    holder: string | null,
    domain: number,
    to: Span | null,
  ): Promise<void> {
    if (holder === null) {
      pools.set(domain, to);
      return this.#writePool(domains, ({ id }) => this.widePools.get(id) ?? pools.get(id));
    }
    if (to === null) return this.vacate(holder, domain, domains);
    await this.#write(this.table.groupOf(holder) ?? holder, domains, domain, to);
    this.table.setSpan(holder, to);
  }

  #write(group: string, domains: readonly DomainState[], domain: number, span: Span | null): Promise<void> {
    const { fs, topology } = this.#parts;
    const masks = this.#masksOf(group, domains, ({ id }) =>
      id === domain ? span : this.table.spanOf(group, id),
    );
    return fs.write(`${group}/schemata`, schemataOf(topology.caches, masks));
  }

  async #limitPool(): Promise<void> {
    const { pool, limits } = this.#parts;
    this.hasPool = true;
    if (limits.bandwidthPercent !== null) await this.#limit(pool, limits.bandwidthPercent, () => true);
  }

  /** Sets the bandwidth limit of a lease that has just got its partition. */
  async limitRun(lease: HeldLease): Promise<void> {
    const { fs, topology, runBandwidth } = this.#parts;
    if (!runBandwidth || !lease.isBestEffort || !lease.neededBandwidth || lease.group === null) return;
    const wanted = (UNLIMITED_PERCENT * RUN_BYTES_PER_SECOND) / lease.neededBandwidth;
    const held = await enforceableBandwidth(wanted, fs, topology);
    if (!held.ok || held.value === UNLIMITED_PERCENT) return;
    const isSet = await this.#limit(lease.group, held.value, (domain) => domain === lease.domain);
    if (isSet) lease.bandwidthPercent = held.value;
  }

  /** Lifts the bandwidth limit of a lease before another lease reuses the same resctrl group in the same domain. */
  async unlimitRun({ group, domain, bandwidthPercent }: HeldLease): Promise<void> {
    if (group !== null && bandwidthPercent !== null)
      await this.#limit(group, UNLIMITED_PERCENT, (id) => id === domain);
  }

  /**
   * Sets a group's memory bandwidth limit. Returns false on failure, which is no reason to refuse a run. A limit ends
   * with its group, because the kernel gives each new group full bandwidth even if a CLOSID is reused
   * (`rdtgroup_init_mba`).
   */
  async #limit(group: string, percent: number, isMeant: (domain: number) => boolean): Promise<boolean> {
    const { fs, logger } = this.#parts;
    try {
      const domains = [...((await readBandwidth(fs, group))?.values.keys() ?? [])];
      const values = new Map(domains.filter(isMeant).map((domain) => [domain, percent]));
      await fs.write(inGroup(group, 'schemata'), formatSchemata([{ resource: BANDWIDTH, values }]));
      return true;
    } catch (error) {
      if (!(error instanceof ResctrlError) || isAbsent(error)) throw error;
      logger.warn({ err: error, group }, 'a resctrl group has no memory bandwidth limit');
      return false;
    }
  }
}

const BANDWIDTH = 'MB';
const UNLIMITED_PERCENT = 100;
/** About one core's share of a large socket's bandwidth. A heavier run is throttled in proportion. */
const RUN_BYTES_PER_SECOND = 2e9;

async function readBandwidth(fs: ResctrlFs, group: string) {
  const lines = parseSchemata(await fs.read(inGroup(group, 'schemata')));
  return lines.find(({ resource }) => resource === BANDWIDTH);
}

/** Adjusts the pool's limits to what the machine supports. Warns if a pool or run bandwidth limit is unsupported. */
export async function enforceableLimits(
  limits: PoolLimits,
  { fs, topology, logger, runBandwidth }: Pick<OwnGroupsParts, 'fs' | 'topology' | 'logger' | 'runBandwidth'>,
): Promise<PoolLimits> {
  const { bandwidthPercent: wanted } = limits;
  if (wanted === null && !runBandwidth) return limits;
  const held = await enforceableBandwidth(wanted ?? UNLIMITED_PERCENT, fs, topology);
  if (runBandwidth && !held.ok) logger.warn({}, `runs have no bandwidth limit: ${held.error}`);
  if (wanted === null) return limits;
  if (held.ok) return { ...limits, bandwidthPercent: held.value };
  logger.warn({ wanted }, `the shared pool has no bandwidth limit: ${held.error}`);
  return { ...limits, bandwidthPercent: null };
}

/**
 * Raises a bandwidth limit in percent to the hardware's minimum, and rounds it up to the hardware's granularity. Fails
 * with a message if the machine has no percentage-based memory bandwidth allocation (MBA) for single threads.
 */
async function enforceableBandwidth(
  wanted: number,
  fs: ResctrlFs,
  { mba }: Pick<ResctrlTopology, 'mba'>,
): Promise<Outcome<number, string>> {
  const root = await readBandwidth(fs, '');
  if (mba === null || root === undefined) return fail('this machine has no memory bandwidth allocation');
  // Values above 100 are not percentages: AMD uses units of 1/8 GB/s, and a mount with mba_MBps uses MB/s.
  if ([...root.values.values()].some((value) => value > UNLIMITED_PERCENT))
    return fail('memory bandwidth is not allocated in percent here');
  if (mba.throttlesSiblings)
    return fail(
      'a limit would also throttle the SMT sibling, because thread_throttle_mode is not per-thread',
    );
  const step = Math.max(1, mba.granularity);
  const rounded = Math.ceil(Math.max(wanted, mba.minBandwidth) / step) * step;
  return succeed(Math.min(UNLIMITED_PERCENT, rounded));
}
