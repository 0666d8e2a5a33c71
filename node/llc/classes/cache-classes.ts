/**
 * Manages the cache classes of a node with resctrl. `#settle` moves one function from its current class to the class
 * that it should have. Joining, updates, retries and repairs all use `#settle`. A function's guaranteed cache ways are
 * an exclusive lease, like the lease of a run. The allocator therefore moves, verifies, reports and recovers those
 * ways too.
 */
import type { CallCache } from '../../../protocols/schema/invocation.ts';
import { pause } from '../../lib/pause.ts';
import type { Clock, Logger } from '../../lib/ports.ts';
import { spanMask } from '../allocation/spans.ts';
import type { Step } from '../allocation/types.ts';
import type { Accounts } from '../partitions/accounts.ts';
import { HeldLease } from '../partitions/held-lease.ts';
import type { Mount } from '../partitions/mount.ts';
import type { MountMonitor } from '../partitions/mount-monitor.ts';
import { isAbsent } from '../partitions/survey.ts';
import type { PartitionRequest } from '../partitions/types.ts';
import type { CallDemand, Functions } from '../partitions/unowned-ways.ts';
import type { Topology } from '../types.ts';
import { cacheOf, enforcedCache } from './call-cache.ts';
import { Guarantees } from './guarantees.ts';
import { Member, type MemberHost } from './member.ts';
import { findStrays, groupOf, moveFamilies, moveInto, type PlacementParts } from './placement.ts';
import { classOf } from './plan.ts';
import type { ClassMember, ClassRequest } from './types.ts';
import { unenforcedCache } from './unenforced.ts';

export interface CacheClassesDependencies extends PlacementParts {
  readonly monitor: () => MountMonitor;
  readonly accounts: Accounts;
  readonly topology: Topology;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly newLease: (request: PartitionRequest) => HeldLease;
  readonly onChange?: () => void;
}

/** Another program may hold the resctrl lock. After waiting this long, a call starts with its current cache ways. */
const MAX_CALL_DELAY_MS = 2000;
/** The threads of idle functions are verified only once in this many maintenance rounds. */
const IDLE_VERIFY_ROUNDS = 10;

export class CacheClasses implements Functions, MemberHost {
  readonly #isEmulated: boolean;
  readonly #deps: CacheClassesDependencies;
  readonly #guarantees: Guarantees;
  readonly #members = new Set<Member>();
  /**
   * By domain, the pending mask writes for the first call after an idle period. Calls of other functions also wait for
   * these writes.
   */
  readonly #waking = new Map<number, Promise<void>>();
  #rounds = 0;

  constructor({ emulated }: { readonly emulated: boolean }, dependencies: CacheClassesDependencies) {
    this.#isEmulated = emulated;
    this.#deps = dependencies;
    this.#guarantees = new Guarantees(dependencies);
  }

  join(request: ClassRequest): ClassMember {
    const member = new Member(request, unenforcedCache(request, this.#deps.topology), this);
    this.#members.add(member);
    member.show(this.#cacheOf(member));
    const applied = this.apply(member);
    if (request.guarantee !== null || classOf(request.curve) !== 'shared') member.delayCalls(applied);
    return member;
  }

  apply(member: Member): Promise<void> {
    return this.#deps.monitor().alone(
      (mount) => this.#settle(mount, member),
      () => {
        // If resctrl is mounted, the next maintenance round tries again.
        if (this.#deps.monitor().mount !== null) return;
        this.#guarantees.count(member, this.#deps.monitor().reason);
        if (member.isClosed) this.#members.delete(member);
      },
    );
  }

  async enter(member: Member, pid: number): Promise<void> {
    if (member.isClosed) return;
    member.pids.add(pid);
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
    if (!isInside) member.hasStrays = true;
    member.show(this.#cacheOf(member));
  }

  /** Removes a process from its cache class, because a run is moving the process into the run's own partition. */
  forget(pid: number): void {
    for (const member of this.#members) member.leave(pid);
  }

  wake(member: Member): Promise<void> | null {
    const { monitor, accounts } = this.#deps;
    const { mount } = monitor();
    const { domain } = member.request;
    const hadCalls = this.demandOf(domain).hasCalls;
    member.isActive = true;
    member.show(this.#cacheOf(member));
    if (mount === null) return null;
    const hasLeases = [...accounts.known(mount)].some((lease) => lease.domain === domain);
    if (member.lease === null && (hadCalls || !hasLeases)) return this.#waking.get(domain) ?? null;
    const written = monitor()
      .alone((held) => held.rebalance(domain))
      .then(() => {
        if (this.#waking.get(domain) === written) this.#waking.delete(domain);
      });
    this.#waking.set(domain, written);
    return written;
  }

  async bounded(work: Promise<void>): Promise<void> {
    const done = new AbortController();
    await Promise.race([work, pause(this.#deps.clock, MAX_CALL_DELAY_MS, done.signal)]);
    done.abort();
  }

  demandOf(domain: number): CallDemand {
    const here = [...this.#members].filter(({ request }) => request.domain === domain);
    const called = here.filter(({ isActive, home }) => isActive && !(home instanceof HeldLease));
    // A function's guaranteed cache ways are shared while the function is idle, and also while its processes move in
    // or out. Otherwise a moving process could be confined to the few ways that are never allocated (the reserve).
    const idlePartitions = here.flatMap(({ lease, isActive, home, leaving }) =>
      lease !== null && (!isActive || home !== lease || leaving !== null) ? [lease.id] : [],
    );
    const curves = called.flatMap(({ request }) => request.curve ?? []);
    return { hasCalls: called.length > 0, idlePartitions: new Set(idlePartitions), curves };
  }

  onMasks(steps: readonly Step[] = []): void {
    for (const member of this.#members) {
      // A partition may be temporarily narrower while it is moved.
      for (const { holder, to } of steps) {
        if (to !== null && holder === member.lease?.id)
          member.lower(enforcedCache('guaranteed', spanMask(to), this.#isEmulated));
      }
      // In a new mount, all threads are in the root group.
      if (this.#deps.monitor().mount === null) member.hasStrays = true;
      member.show(this.#cacheOf(member));
    }
  }

  /**
   * Retries the allocation of guaranteed cache ways that are still missing, repairs the faults found in the previous
   * maintenance round, and verifies the cache classes.
   */
  async maintain(mount: Mount): Promise<void> {
    const nowMs = this.#deps.clock.monotonicMs();
    for (const member of [...this.#members]) {
      member.age(nowMs);
      await this.#settle(mount, member).catch((error: unknown) => {
        if (isAbsent(error)) throw error;
        this.#deps.logger.warn(
          { err: error, taskId: member.request.taskId },
          'a cache class could not be applied',
        );
      });
    }
    await mount.unowned.classes.verify();
    const includesIdle = this.#rounds++ % IDLE_VERIFY_ROUNDS === 0;
    await findStrays(
      [...this.#members].filter(({ isActive }) => isActive || includesIdle),
      this.#deps,
    );
    this.onMasks();
  }

  async #settle(mount: Mount, member: Member): Promise<void> {
    const { domain, curve } = member.request;
    const lease = await this.#guarantees.hold(mount, member);
    const home = lease ?? (member.isClosed ? null : await mount.classGroup(classOf(curve)));
    if (home === member.home && member.lease === lease && !member.hasStrays && !member.isClosed) return;
    // Always move the threads out of a previous lease's resctrl group, because that group may outlive the lease and
    // serve another domain.
    const mustMove =
      member.hasStrays || member.home instanceof HeldLease || groupOf(home) !== groupOf(member.home);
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
      member.show(this.#cacheOf(member));
    }
    if (lease === null) await this.#guarantees.release(mount, member);
    if (member.isClosed && member.lease === null) this.#members.delete(member);
    for (const group of mount.unowned.classes.all) {
      if (![...this.#members].some((each) => each.home === group)) await mount.unowned.classes.remove(group);
    }
    await mount.rebalance(domain);
  }

  #cacheOf(member: Member): CallCache {
    const { mount } = this.#deps.monitor();
    const cache = mount && cacheOf(member, mount.unowned, this.#isEmulated);
    return cache ?? unenforcedCache(member.request, this.#deps.topology);
  }
}
