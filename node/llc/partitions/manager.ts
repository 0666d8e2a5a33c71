/**
 * Enforces allocations of cache ways with resctrl, and reports when an allocation is not enforced. The allocator
 * decides and `Mount` executes, with each operation serialized by `MountMonitor.alone`. This file manages the leases,
 * and retries when the kernel is temporarily out of ids.
 */

import type { CallCache } from '../../../protocols/schema/invocation.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { CacheUse } from '../../../protocols/schema/run.ts';
import { backOff } from '../../base/lib/back-off.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import { DEFAULT_POOL_LIMITS, DEFAULT_RESERVE_WAYS, type PoolLimits } from '../allocation/types.ts';
import { CacheClasses } from '../classes/cache-classes.ts';
import type { ClassMember, ClassRequest } from '../classes/types.ts';
import { GroupNames } from '../groups/group-names.ts';
import { readOccupancy } from '../resctrl/occupancy.ts';
import { ResctrlError } from '../resctrl/port.ts';
import { Accounts } from './accounts.ts';
import { refresh } from './foreign-changes.ts';
import type { Shortage } from './groups.ts';
import { mustShare } from './guests.ts';
import { HeldLease } from './held-lease.ts';
import { addGuest, allocateLease, promoteAll, releaseLease } from './lease-changes.ts';
import { enterLease, verifyAll } from './lease-threads.ts';
import type { Mount } from './mount.ts';
import { MountMonitor, type MountMonitorDependencies } from './mount-monitor.ts';
import {
  type EnforcementStatus,
  type PartitionLease,
  type PartitionRefusal,
  type PartitionRequest,
  type Partitions,
  type PartitionsView,
  STOPPING,
  unenforced,
} from './types.ts';

export interface PartitionManagerOptions {
  /**
   * The number of cache ways in each domain that are never allocated, and remain for all other processes.
   * @default 2
   */
  readonly reserveWays?: number;
  /** The size and bandwidth limits of the shared pool. @default DEFAULT_POOL_LIMITS */
  readonly pool?: PoolLimits;
  /**
   * Whether a best-effort run with heavy memory traffic is throttled while it has a partition to itself.
   * @default false
   */
  readonly runBandwidth?: boolean;
  /**
   * How many times to try creating a group while all free monitoring ids are in limbo (not yet reusable).
   * @default 5
   */
  readonly limboTries?: number;
  /**
   * The delay before the second attempt to create a group. The delay doubles with each further attempt.
   * @default 50
   */
  readonly limboBackoffMs?: number;
  /** Interval for sampling counters, giving partitions to waiting runs and polling for a lost mount. @default 1000 */
  readonly maintenanceMs?: number;
  /**
   * Whether resctrl is emulated. The emulator performs every operation but enforces nothing. Leases then report
   * `unenforced`, together with the status that they would have on hardware, so that a demo is not mistaken for real
   * isolation.
   * @default false
   */
  readonly emulated?: boolean;
}

export interface PartitionManagerDependencies extends Omit<MountMonitorDependencies, 'names' | 'functions'> {
  readonly clock: Clock;
  /** The peer id, whose hash is part of each group name. */
  readonly nodeId: string;
}

const DEFAULTS = {
  reserveWays: DEFAULT_RESERVE_WAYS,
  pool: DEFAULT_POOL_LIMITS,
  runBandwidth: false,
  limboTries: 5,
  limboBackoffMs: 50,
  maintenanceMs: 1000,
  emulated: false,
};
const SHORTAGE: Readonly<Record<Shortage, string>> = {
  CLOSID: 'other programs hold all classes of service (CLOSIDs)',
  RMID: 'all monitoring ids (RMIDs) are in use',
  LIMBO: 'monitoring ids (RMIDs) were in limbo for too long',
};

export class PartitionManager implements Partitions {
  readonly #options: Required<PartitionManagerOptions>;
  readonly #dependencies: PartitionManagerDependencies;
  readonly #names: GroupNames;
  readonly #accounts: Accounts;
  readonly #monitor: MountMonitor;
  readonly #classes: CacheClasses;
  /** The startup or maintenance round in progress. */
  #round: Promise<void> | null = null;
  #cancelTimer: Cancel = () => {};
  #stopped: Promise<void> | null = null;

  constructor(options: PartitionManagerOptions, dependencies: PartitionManagerDependencies) {
    this.#options = { ...DEFAULTS, ...options };
    this.#dependencies = dependencies;
    this.#names = new GroupNames(dependencies.nodeId);
    const { reserveWays, pool: limits } = this.#options;
    this.#accounts = new Accounts({ topology: dependencies.topology, reserveWays, limits });
    this.#classes = new CacheClasses(this.#options, { ...dependencies, monitor: () => this.#monitor });
    this.#monitor = new MountMonitor(
      { ...this.#options, limits },
      { ...dependencies, names: this.#names, functions: this.#classes },
    );
  }

  /** Starts the manager. If resctrl is not mounted, this still succeeds, and the manager polls for the mount. */
  async start(): Promise<void> {
    if (this.#monitor.state !== 'new') return;
    await this.#once(() => this.#monitor.open());
    if (this.#stopped !== null) return;
    const { maintenanceMs } = this.#options;
    this.#cancelTimer = this.#dependencies.clock.every(maintenanceMs, () => void this.maintain());
  }

  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async acquire(request: PartitionRequest): Promise<Outcome<PartitionLease, PartitionRefusal>> {
    const lease = new HeldLease(this.#newId(request), request, this.#options.emulated);
    this.#accounts.asked.add(lease);
    try {
      const refusal = await this.#acquire(lease);
      if (refusal !== null) return fail(refusal);
    } finally {
      this.#accounts.asked.delete(lease);
    }
    this.#dependencies.onChange?.();
    return succeed(lease);
  }

  async enter(lease: PartitionLease, pid: number): Promise<EnforcementStatus> {
    const held = HeldLease.of(lease);
    const first = held.pids.size === 0;
    this.#classes.forget(pid);
    await this.#readBack(held, (mount) => enterLease(mount, held, pid));
    held.entered(pid);
    if (first) await this.#sample(held, 'begin');
    return held.status;
  }

  async release(lease: PartitionLease): Promise<void> {
    const held = HeldLease.of(lease);
    if (held.released) return;
    held.released = true;
    this.#accounts.leases.delete(held);
    // If opening the resctrl mount fails here, `maintain` tries again.
    await this.#monitor.alone(async (mount) => {
      await refresh(mount);
      await releaseLease(mount, held);
      await promoteAll(mount);
    });
    this.#dependencies.onChange?.();
  }

  async observe(lease: PartitionLease): Promise<CacheUse> {
    const held = HeldLease.of(lease);
    held.noteWidth();
    await this.#sample(held);
    return held.counters.summary();
  }

  joinClass(request: ClassRequest): ClassMember {
    return this.#classes.join(request);
  }

  runTraffic(): ReadonlyMap<number, number> {
    return this.#accounts.traffic();
  }

  sharedWays(domain: number): number | null {
    return this.#monitor.mount?.unowned.sharedWays(domain) ?? null;
  }

  sharedCache(domain: number): CallCache {
    return this.#classes.sharedCache(domain);
  }

  get partitionsCalls(): boolean {
    return this.#monitor.mount !== null && this.#classes.lack === null;
  }

  get healthWarning(): string | null {
    const { mount, isCrowdedOut, reason } = this.#monitor;
    if (isCrowdedOut) return `no work gets a cache partition: ${reason}`;
    const { lack } = this.#classes;
    const cause = lack && mount?.describeLack(lack);
    return cause ? `some calls with a target get no cache partition: ${cause}` : null;
  }

  view(): PartitionsView {
    const { state, mount, reason } = this.#monitor;
    const domains = this.#accounts.view(mount);
    return {
      state: state === 'new' ? 'lost' : state,
      reason: state === 'lost' ? reason : null,
      domains: state === 'stopped' ? domains.map((domain) => ({ ...domain, freeWays: 0 })) : domains,
    };
  }

  /** Runs one maintenance round, as the timer does. */
  maintain(): Promise<void> {
    return this.#once(async () => {
      if (this.#monitor.state === 'lost') await this.#monitor.open();
      await this.#monitor.alone(async (mount) => {
        await refresh(mount);
        if (await this.#monitor.leaveIfCrowdedOut(mount)) return;
        for (const lease of mount.leases) if (lease.released) await releaseLease(mount, lease);
        await this.#classes.maintain(mount);
        await verifyAll(mount);
        await promoteAll(mount);
        for (const lease of mount.leases) lease.noteWidth();
        for (const { id } of mount.state.domains) await mount.rebalance(id);
      });
      for (const lease of [...this.#accounts.leases]) await this.#sample(lease);
    });
  }

  /**
   * Runs `work` as a maintenance round, or joins the round in progress, so that rounds do not pile up when the kernel
   * is slow.
   */
  #once(work: () => Promise<void>): Promise<void> {
    const { logger } = this.#dependencies;
    this.#round ??= work()
      .catch((error: unknown) => logger.error({ err: error }, 'partition maintenance failed'))
      .finally(() => {
        this.#round = null;
      });
    return this.#round;
  }

  /** Resolves to null if the lease was granted, whether or not resctrl enforces it, and otherwise to the refusal. */
  async #acquire(lease: HeldLease): Promise<PartitionRefusal | null> {
    const { limboTries, limboBackoffMs } = this.#options;
    const { clock } = this.#dependencies;
    for (let tries = 1; ; tries++) {
      const wait = tries > limboTries ? SHORTAGE.LIMBO : null;
      const answer = await this.#monitor.alone<PartitionRefusal | 'limbo' | null>(
        (mount) => this.#allocateIn(mount, lease, wait),
        (reason) => this.#count(lease, reason),
      );
      if (answer !== 'limbo') return answer;
      // The backoff happens outside the lock, so it blocks no other operation.
      if (tries === limboTries) continue;
      await pause(clock, backOff({ firstMs: limboBackoffMs, longestMs: Infinity }, tries - 1));
    }
  }

  async #allocateIn(
    mount: Mount,
    lease: HeldLease,
    wait: string | null,
  ): Promise<PartitionRefusal | 'limbo' | null> {
    await refresh(mount);
    const refusal = this.#refuse(lease);
    if (refusal !== null) return refusal;
    if (!mustShare(lease, mount.leases, mount.state)) {
      const answer = await this.#allocate(mount, lease, wait);
      if (answer === 'limbo' || answer?.code !== 'FULL' || !lease.isBestEffort) return answer;
    }
    if (!(await addGuest(mount, lease))) {
      lease.overcommit(null);
      lease.setStatus({
        enforcement: 'shared',
        reason: 'all ways are allocated, so it runs in the system reserve',
      });
    }
    this.#accounts.leases.add(lease);
    return null;
  }

  async #allocate(
    mount: Mount,
    lease: HeldLease,
    wait: string | null,
  ): Promise<PartitionRefusal | 'limbo' | null> {
    // The allocator does not know about unenforced leases, so check the capacity of a guarantee here as well.
    const full = this.#accounts.counted(mount).length > 0 && this.#accounts.refuseFull(lease, mount);
    if (full) return full;
    let allocation = await allocateLease(mount, lease, wait);
    if (allocation.kind === 'short' && wait === null) {
      if (allocation.of === 'LIMBO') return 'limbo';
      allocation = await allocateLease(mount, lease, SHORTAGE[allocation.of]);
    }
    if (allocation.kind === 'short') return this.#count(lease, SHORTAGE[allocation.of]);
    if (allocation.kind === 'failed') return this.#count(lease, allocation.reason);
    if (allocation.kind === 'refused') {
      const { code, message } = allocation.refusal;
      const isFull = code === 'NO_WAYS' || lease.exclusive;
      return isFull ? { code: 'FULL', message } : this.#count(lease, message);
    }
    this.#accounts.leases.add(lease);
    return null;
  }

  /** Grants a lease whose cache ways are accounted for but not enforced by resctrl. */
  #count(lease: HeldLease, reason: string): PartitionRefusal | null {
    const refusal = this.#refuse(lease) ?? this.#accounts.count(lease, reason, this.#monitor.mount);
    if (refusal !== null) return refusal;
    const { runId, attempt } = lease;
    this.#dependencies.logger.warn({ runId, attempt, reason }, 'partition is not enforced');
    return null;
  }

  #refuse(lease: HeldLease): PartitionRefusal | null {
    const isClosed = this.#stopped !== null || this.#monitor.state === 'new';
    return isClosed ? STOPPING : this.#accounts.refuse(lease, this.#monitor.mount);
  }

  /** Runs `work` for one lease. On failure the lease is marked as unenforced, because its state is unknown. */
  #readBack(lease: HeldLease, work: (mount: Mount) => Promise<void>): Promise<void> {
    return this.#monitor.alone(
      async (mount) => {
        if (mount.has(lease)) await work(mount);
      },
      (reason) => {
        if (lease.group !== null) lease.setStatus(unenforced(`it could not be read back: ${reason}`));
      },
    );
  }

  async #sample(lease: HeldLease, as: 'begin' | 'add' = 'add'): Promise<void> {
    const { fs, clock } = this.#dependencies;
    if (lease.monitor === null) return;
    try {
      const counters = await readOccupancy(fs, lease.monitor);
      const own = counters.find(({ domain }) => domain === lease.domain);
      if (own === undefined) return;
      lease.counters[as](clock.monotonicMs(), own);
    } catch (error) {
      if (!(error instanceof ResctrlError)) throw error;
      // Ignore the error, because the next maintenance round diagnoses the problem.
    }
  }

  async #stop(): Promise<void> {
    this.#cancelTimer();
    await this.#round;
    await this.#monitor.alone((mount) => mount.close());
    this.#monitor.stop();
    for (const lease of this.#accounts.leases) if (lease.group !== null) lease.lose(this.#monitor.reason);
    await this.#dependencies.fs[Symbol.asyncDispose]();
  }

  /**
   * Returns a unique lease id. A suffix is added if needed, because two leases can briefly have the same run id and
   * attempt number.
   */
  #newId({ runId, attempt }: PartitionRequest): string {
    const name = this.#names.of(runId, attempt);
    const taken = new Set([...this.#accounts.known(this.#monitor.mount)].map(({ id }) => id));
    for (let suffix = 1; ; suffix++) {
      const id = suffix === 1 ? name : `${name}-${suffix}`;
      if (!taken.has(id) && !this.#monitor.mount?.groups.has(id)) return id;
    }
  }
}
