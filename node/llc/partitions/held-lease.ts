/**
 * The partition manager's mutable record of a lease of cache ways: its current state, and the weakest cache isolation
 * that the lease has had.
 */

import type { Hold } from '../../../protocols/schema/capacity.ts';
import type { Enforcement } from '../../../protocols/schema/run.ts';
import { hasMemberYielded } from '../allocation/pool.ts';
import { type Span, spanMask } from '../allocation/spans.ts';
import type { Slowdowns } from '../allocation/spare.ts';
import type { DomainState, WayState } from '../allocation/types.ts';
import type { BestEffortRequest } from '../classes/types.ts';
import { CounterHistory } from './counter-history.ts';
import { ENFORCED, type EnforcementStatus, type PartitionLease, type PartitionRequest } from './types.ts';

/**
 * A run's time is attributed to a partition size (in cache ways) only if at least this share of the samples had that
 * size.
 */
const USUAL_WIDTH_SHARE = 0.8;

const STRENGTH: Readonly<Record<Enforcement, number>> = { unenforced: 0, shared: 1, enforced: 2 };

export class HeldLease implements PartitionLease {
  /** The lease's key in the allocator, and the name of its resctrl group. */
  readonly id: string;
  readonly runId: string;
  readonly attempt: number;
  readonly domain: number;
  readonly sensitive: boolean;
  /** The memory bandwidth that the run is expected to need, in bytes per second, or null if unknown. */
  readonly neededBandwidth: number | null;
  readonly pressure: number | null;
  /** The run's predicted slowdown curve. Null if the run may not borrow free cache ways. */
  readonly slowdowns: Slowdowns | null;
  /** Whether the partition may borrow adjacent free cache ways. False once the kernel has refused a wider mask. */
  mayWiden = true;
  /** The request of a best-effort lease, which gives up cache ways when they are scarce. Null for any other lease. */
  readonly yields: BestEffortRequest | null;
  readonly exclusive: boolean;
  readonly counters = new CounterHistory();
  /** The processes that have entered the lease. */
  readonly pids = new Set<number>();
  /**
   * Whether a process entered since the last verification. The children of that process may not have been moved yet.
   */
  isEntering = false;
  /** Whether another run has moved one of this lease's processes into a different group. */
  sharesProcess = false;
  ways: number;
  /**
   * The group whose counters measure this lease: its monitor group, or its control group if no other lease uses that
   * group. Null if there is no such group.
   */
  monitor: string | null = null;
  released = false;
  /**
   * Whether the lease is counted as using no cache ways, because it has yielded its own or never had any.
   */
  overcommitted = false;
  /** The lease whose partition this lease shares. See `guests.ts`. */
  host: HeldLease | null = null;
  /** The mask of the cache ways that the lease may fill in its domain. */
  mask: number | null = null;
  bandwidthPercent: number | null = null;
  /** The lease's partition together with the free cache ways that it has borrowed, or null if it has borrowed none. */
  wide: Span | null = null;
  /** For each partition width in ways, the number of samples that had that width. */
  readonly #widths = new Map<number, number>();
  readonly #emulated: boolean;
  /** The number of cache ways that the lease requested, before it gave up any ways to other runs. */
  readonly #requestedWays: number;
  #hasShared = false;
  #group: string | null = null;
  #hold: Hold = 'counted';
  #status: EnforcementStatus = { enforcement: 'unenforced', reason: 'its ways are not allocated yet' };
  #recorded: EnforcementStatus | null = null;

  /** @param emulated see `PartitionManagerOptions` */
  constructor(id: string, request: PartitionRequest, emulated = false) {
    this.id = id;
    this.#emulated = emulated;
    this.runId = request.runId;
    this.attempt = request.attempt;
    this.domain = request.domain;
    this.ways = request.ways;
    this.sensitive = request.sensitive;
    this.neededBandwidth = request.bandwidthBytesPerSecond ?? null;
    this.pressure = request.pressure ?? null;
    this.slowdowns = request.slowdowns ?? null;
    this.yields = request.yields ?? null;
    this.exclusive = request.exclusive === true;
    this.#requestedWays = request.ways;
  }

  /** @throws TypeError for a lease from another implementation */
  static of(lease: PartitionLease): HeldLease {
    if (lease instanceof HeldLease) return lease;
    throw new TypeError('this lease belongs to another holder');
  }

  get group(): string | null {
    return this.#group;
  }

  get hold(): Hold {
    return this.#hold;
  }

  get isBestEffort(): boolean {
    return this.yields !== null || !this.sensitive;
  }

  /**
   * Whether the lease can move from the shared pool to its own partition. That requires a monitor group, because
   * nothing else identifies the lease's threads within the pool.
   */
  get canMoveUp(): boolean {
    return this.monitor !== null || this.pids.size === 0;
  }

  get enforcement(): Enforcement {
    return this.status.enforcement;
  }

  get reason(): string | null {
    return this.status.reason;
  }

  get status(): EnforcementStatus {
    return this.#reported(this.#status);
  }

  get recorded(): EnforcementStatus {
    return this.#reported(this.#recorded ?? this.#status);
  }

  /**
   * Records that a process has entered the lease. The lease's weakest cache isolation is tracked from the first
   * process onwards.
   */
  entered(pid: number): void {
    this.pids.add(pid);
    this.#recorded ??= this.#status;
  }

  overcommit(host: HeldLease | null): void {
    this.overcommitted = true;
    this.host = host;
    this.ways = 1;
  }

  /** Takes over the partition that this lease shared with `host`, which has ended. */
  succeed(host: HeldLease): void {
    this.host = null;
    this.wide = host.wide;
  }

  join(hold: Hold, group: string, monitor: string | null, status: EnforcementStatus): void {
    this.#hold = hold;
    this.#group = group;
    this.monitor = monitor;
    this.setStatus(status);
  }

  setStatus(status: EnforcementStatus): void {
    this.#status = status;
    const weaker =
      this.#recorded !== null && STRENGTH[status.enforcement] < STRENGTH[this.#recorded.enforcement];
    if (weaker) this.#recorded = status;
  }

  /** Marks a partition as shared for the given reason, or as exclusive if `reason` is null. */
  share(reason: string | null): void {
    if (this.hold !== 'partition' || this.#status.enforcement === 'unenforced') return;
    this.setStatus(reason === null ? ENFORCED : { enforcement: 'shared', reason });
    if (reason !== null) this.#hasShared = true;
  }

  /** Detaches the lease from its group and marks the lease as unenforced. */
  lose(reason: string): void {
    this.leave();
    this.setStatus({ enforcement: 'unenforced', reason });
  }

  /** Detaches the lease from its group without changing its enforcement status. */
  leave(): void {
    this.#group = null;
    this.#hold = 'counted';
    this.host = null;
    this.monitor = null;
    this.mask = null;
    this.wide = null;
  }

  /** Samples the partition's current width for `usualWays`. Call this periodically. */
  noteWidth(): void {
    if (this.hold !== 'partition') return;
    const width = this.wide?.count ?? this.ways;
    this.#widths.set(width, (this.#widths.get(width) ?? 0) + 1);
  }

  get usualWays(): number | null {
    // If other runs also filled these cache ways, this run's effective number of ways is unknown.
    if (this.#hasShared) return null;
    const all = [...this.#widths];
    if (all.every(([width]) => width === this.#requestedWays)) return null;
    const samples = all.reduce((sum, [, count]) => sum + count, 0);
    return all.find(([, count]) => count >= USUAL_WIDTH_SHARE * samples)?.[0] ?? 0;
  }

  #reported({ enforcement, reason }: EnforcementStatus): EnforcementStatus {
    if (!this.#emulated) return { enforcement, reason };
    const why = reason === null ? '' : ` (${reason})`;
    return {
      enforcement: 'unenforced',
      reason: `emulated: with cache allocation it would be ${enforcement}${why}`,
    };
  }
}

/**
 * Updates each lease's mask, and the number of cache ways that each best-effort lease still has, from the allocator's
 * state.
 */
export function updateMasks(
  leases: ReadonlyMap<string, HeldLease>,
  { domains }: WayState,
  { widePools, confined }: Readonly<Record<'widePools' | 'confined', ReadonlyMap<number, Span>>>,
): void {
  const show = (domain: DomainState, id: string, span: Span | null, ways: number | null) => {
    const lease = leases.get(id);
    if (lease === undefined) return;
    const isConfined = span !== null && (lease.isBestEffort || lease.hold === 'pool');
    lease.mask = spanMask(
      (isConfined ? confined.get(domain.id) : null) ?? lease.wide ?? span ?? domain.reserve,
    );
    lease.overcommitted = ways === null;
    if (lease.yields !== null) lease.ways = ways ?? 1;
  };
  for (const domain of domains) {
    const { partitions, yielded, members, pool, reserve } = domain;
    for (const { id, span } of partitions) show(domain, id, span, span.count);
    for (const { id } of yielded) show(domain, id, reserve, null);
    const span = widePools.get(domain.id) ?? pool;
    for (const member of members)
      show(domain, member.id, span, hasMemberYielded(domain, member) ? null : member.ways);
  }
  for (const lease of leases.values()) if (lease.host !== null) lease.mask = lease.host.mask;
}
