/**
 * Manages the cache classes of a node with resctrl. `#settle` moves one function from its current class to the class
 * that it should have. Joining, updates, retries and repairs all use `#settle`. A guaranteed class has exclusive ways
 * only on the domains where it has calls, and holds none in the allocator, so it never delays a run.
 */
import type { CallCache } from '../../../protocols/schema/invocation.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import { allocatableMask } from '../allocation/domain.ts';
import type { WayState } from '../allocation/types.ts';
import type { Lack } from '../groups/shortage.ts';
import { isAbsent } from '../groups/survey.ts';
import type { Topology } from '../types.ts';
import { cacheOf } from './call-cache.ts';
import type { ClassGroup } from './class-groups.ts';
import { DomainCalls } from './domain-calls.ts';
import { ClassMembership, type Home, type MemberHost } from './member.ts';
import { findStrays, groupOf, moveFamilies, moveInto, type PlacementParts } from './placement.ts';
import { guaranteeKey } from './plan.ts';
import type { ClassMember, ClassRequest, GuaranteeRoom, Occupant } from './types.ts';
import { unenforcedCache } from './unenforced.ts';
import type { CallDemand, Functions, LeasedWays, UnownedWays } from './unowned-ways.ts';

export interface CacheClassesDependencies extends PlacementParts {
  readonly monitor: () => MountAccess;
  readonly topology: Topology;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Another program may hold the resctrl lock. After waiting this long, a call starts with its current cache ways. */
export const MAX_CALL_DELAY_MS = 2000;
/** The threads of idle functions are verified only once in this many maintenance rounds. */
const IDLE_VERIFY_ROUNDS = 10;

export class CacheClasses implements Functions, MemberHost {
  /** Why some function with a target could get no partition in the latest maintenance round, or null. */
  lack: Lack | null = null;
  readonly #isEmulated: boolean;
  readonly #deps: CacheClassesDependencies;
  readonly #members = new Set<ClassMembership>();
  readonly #domains = new Map<number, DomainCalls>();
  #rounds = 0;

  constructor({ emulated }: { readonly emulated: boolean }, dependencies: CacheClassesDependencies) {
    this.#isEmulated = emulated;
    this.#deps = dependencies;
  }

  join(request: ClassRequest): ClassMember {
    const member = new ClassMembership(request, this);
    this.#members.add(member);
    const applied = this.apply(member);
    if (request.guarantee !== null) member.delayCalls(applied);
    return member;
  }

  apply(member: ClassMembership): Promise<void> {
    return this.#deps.monitor().alone(
      (mount) => this.#settle(mount, member),
      () => {
        // If resctrl is mounted, the next maintenance round tries again.
        if (this.#deps.monitor().mount === null && member.isClosed) this.#remove(member);
      },
    );
  }

  async enter(member: ClassMembership, pid: number): Promise<void> {
    if (member.isClosed) return;
    member.pids.add(pid);
    member.entering.add(pid);
    member.isInTransit = true;
    const isInside = await this.#deps.monitor().alone(
      async (mount) => {
        if (!member.pids.has(pid)) return true;
        member.isInTransit = true;
        mount.forget(pid);
        return moveInto(member.home, [pid], this.#deps);
      },
      () => false,
    );
    member.entering.delete(pid);
    if (!isInside) member.hasStrays = true;
    member.refresh();
  }

  /** Removes a process from its cache class, because a run is moving the process into the run's own partition. */
  forget(pid: number): void {
    for (const member of this.#members) member.leave(pid);
  }

  wake(member: ClassMembership): Promise<void> | null {
    const monitor = this.#deps.monitor();
    const { domain } = member.request;
    const calls = this.#callsOn(domain);
    const hadCalls = calls.active.size > 0;
    member.isActive = true;
    calls.active.add(member);
    member.refresh();
    if (monitor.mount === null) return null;
    const isFirst = !hadCalls && monitor.mount.leases.some((lease) => lease.domain === domain);
    if (isFirst) void calls.waitFor(monitor.alone((mount) => mount.rebalance(domain)));
    // The class of an idle tenant may have given its CLOSID to another.
    const lacksGroup = member.request.guarantee !== null && this.#guaranteedGroup(member) === null;
    return lacksGroup ? this.apply(member) : calls.written;
  }

  claim(member: ClassMembership, occupant: Occupant): ReturnType<MemberHost['claim']> {
    const monitor = this.#deps.monitor();
    const { domain, guarantee } = member.request;
    const calls = this.#callsOn(domain);
    const claim = calls.claimOf(guaranteeKey(member.request) ?? '');
    const before = claim.ways;
    claim.arrive(occupant, guarantee?.ways ?? 0);
    const { mount } = monitor;
    if (mount === null) return { claim, written: null };
    const group = this.#guaranteedGroup(member);
    const exclusive = mount.unowned.exclusiveWays(domain, group);
    const isMoving = mount.unowned.isMoving(domain, group);
    const fits = exclusive >= claim.need && !isMoving;
    const hasGrown = claim.ways > before && before < mount.unowned.roomIn(domain);
    // Another class may hold a margin or an old peak that this class now needs.
    const mayGain = !fits && claim.ways >= claim.need && calls.claims.size > 1;
    // Between calls, a class keeps only its recent peak, which a way limit can hold far below its need.
    const isConfined = !fits && exclusive > 0 && exclusive < mount.unowned.sharedWays(domain);
    if (hasGrown || mayGain || isConfined || isMoving)
      void calls.waitFor(monitor.alone((held) => held.refit()));
    // Masks that exceed the claim are about to shrink.
    return { claim, written: fits && before >= claim.need ? null : calls.written };
  }

  trim({ request }: ClassMembership): void {
    const calls = this.#callsOn(request.domain);
    calls.claims.get(guaranteeKey(request) ?? '')?.trim();
    void calls.waitFor(this.#deps.monitor().alone((mount) => mount.refit()));
  }

  onStart(member: ClassMembership): void {
    const sharers = this.sharersOf(member);
    const { guaranteed } = this.#callsOn(member.request.domain);
    guaranteed.add(member);
    for (const each of guaranteed)
      if (!each.hasCalls) guaranteed.delete(each);
      else if (each.home === member.home) each.refresh(sharers);
  }

  sharersOf({ request }: ClassMembership): number {
    return (
      (this.#callsOn(request.domain).claims.get(guaranteeKey(request) ?? '')?.started.processes ?? 1) - 1
    );
  }

  cacheOf(member: ClassMembership): CallCache {
    const { mount } = this.#deps.monitor();
    const need = this.#callsOn(member.request.domain).claims.get(member.home?.key ?? '')?.started.need ?? 0;
    const cache = mount && cacheOf(member, need, mount.unowned, this.#isEmulated);
    return cache ?? unenforcedCache(member.request, this.#deps.topology);
  }

  /** The cache of the root group. */
  sharedCache(domain: number): CallCache {
    const { mount } = this.#deps.monitor();
    const outside = { request: { domain }, home: null, leaving: null, hasStrays: false };
    const cache = mount && cacheOf(outside, 0, mount.unowned, this.#isEmulated);
    return cache ?? unenforcedCache({ domain }, this.#deps.topology);
  }

  roomOf(member: ClassMembership): GuaranteeRoom | null {
    const { mount } = this.#deps.monitor();
    const { domain, guarantee } = member.request;
    if (mount === null || guarantee === null) return null;
    const calls = this.#callsOn(domain);
    const claim = calls.claims.get(guaranteeKey(member.request) ?? '');
    const room = mount.unowned.roomIn(domain);
    const isReady = claim !== undefined && claim.ways >= Math.min(room, claim.waysWith(guarantee.ways));
    return { freeWays: room - calls.need, isReady };
  }

  async bounded(work: Promise<void>): Promise<void> {
    const done = new AbortController();
    await Promise.race([work, pause(this.#deps.clock, MAX_CALL_DELAY_MS, done.signal)]);
    done.abort();
  }

  demandOf(domain: number): CallDemand {
    return this.#callsOn(domain);
  }

  onMasks(): void {
    // In a new mount, all threads are in the root group.
    if (this.#deps.monitor().mount === null) for (const member of this.#members) member.hasStrays = true;
    for (const member of this.#members) member.refresh();
  }

  /** Lets claims shrink, repairs the faults found in the previous maintenance round, and verifies the cache classes. */
  async maintain(mount: ClassMount): Promise<void> {
    const nowMs = this.#deps.clock.monotonicMs();
    for (const calls of this.#domains.values()) calls.age(nowMs);
    for (const member of [...this.#members])
      await this.#settle(mount, member).catch((error: unknown) => {
        if (isAbsent(error)) throw error;
        this.#deps.logger.warn(
          { err: error, taskId: member.request.taskId },
          'a cache class could not be applied',
        );
      });
    this.lack = this.#findLack(mount);
    await mount.unowned.classes.verify();
    const includesIdle = this.#rounds++ % IDLE_VERIFY_ROUNDS === 0;
    await findStrays(
      [...this.#members].filter(({ isActive }) => isActive || includesIdle),
      this.#deps,
    );
    this.onMasks();
  }

  #findLack({ unowned, state }: ClassMount): Lack | null {
    const called = this.#calledKeys();
    // An idle function gets the CLOSID of such a class at its next call.
    const canTakeOver = unowned.classes.all.some((group) => !called.has(group.key));
    const full = state.domains.filter((domain) => allocatableMask(domain) === 0).map(({ id }) => id);
    for (const member of this.#members) {
      if (member.request.guarantee === null) continue;
      if (full.includes(member.request.domain)) return 'ways';
      if (this.#guaranteedGroup(member) === null && (member.isActive || !canTakeOver)) return 'closids';
    }
    return null;
  }

  #callsOn(domain: number): DomainCalls {
    if (!this.#domains.has(domain)) this.#domains.set(domain, new DomainCalls());
    return this.#domains.get(domain) as DomainCalls;
  }

  #guaranteedGroup({ home }: ClassMembership): Home {
    return home?.class === 'guaranteed' && home.state === 'intact' ? home : null;
  }

  #remove(member: ClassMembership): void {
    this.#members.delete(member);
    this.#callsOn(member.request.domain).active.delete(member);
  }

  async #homeOf(mount: ClassMount, { request, isActive, isClosed }: ClassMembership): Promise<Home> {
    if (isClosed) return null;
    const key = guaranteeKey(request);
    const own =
      key === null ? null : await mount.guaranteedGroup(key, isActive ? () => this.#calledKeys() : null);
    return own ?? mount.sharedGroup();
  }

  #calledKeys(): ReadonlySet<string | null> {
    const active = this.#domains.values().flatMap((calls) => calls.active);
    return new Set(active.map(({ request }) => guaranteeKey(request)));
  }

  async #settle(mount: ClassMount, member: ClassMembership): Promise<void> {
    const { domain } = member.request;
    const home = await this.#homeOf(mount, member);
    if (home === member.home && !member.hasStrays && !member.isClosed) return;
    const mustMove = member.hasStrays || groupOf(home) !== groupOf(member.home);
    member.leaving = { home: member.home };
    member.home = home;
    try {
      await mount.rebalance(domain);
      if (mustMove) member.hasStrays = !(await moveFamilies(member, this.#deps));
    } catch (error) {
      member.hasStrays = true;
      throw error;
    } finally {
      member.leaving = null;
      member.refresh();
    }
    if (member.isClosed) this.#remove(member);
    for (const group of mount.unowned.classes.all)
      if (!this.#members.values().some((each) => each.home === group))
        await mount.unowned.classes.remove(group);
    await mount.rebalance(domain);
  }
}

/** What the cache classes ask of the resctrl mount. `Mount` and `MountMonitor` of the partitions implement it. */
interface ClassMount {
  readonly unowned: UnownedWays;
  readonly state: WayState;
  readonly leases: readonly LeasedWays[];
  sharedGroup(): Promise<ClassGroup | null>;
  guaranteedGroup(
    key: string,
    calledKeys: (() => ReadonlySet<string | null>) | null,
  ): Promise<ClassGroup | null>;
  forget(pid: number): void;
  rebalance(domain: number): Promise<void>;
  refit(): Promise<void>;
}

interface MountAccess {
  /** Null while resctrl is unavailable. */
  readonly mount: ClassMount | null;
  /** Runs `work` with exclusive access to the mount, or `otherwise` if that fails. */
  alone(work: (mount: ClassMount) => Promise<void>): Promise<void>;
  alone<T>(work: (mount: ClassMount) => Promise<T>, otherwise: (reason: string) => T): Promise<T>;
}
