/**
 * This node's state in one resctrl mount, and the rules for ordering mask writes. The operations on it are in
 * `lease-changes.ts`, `lease-threads.ts`, `rebalance.ts` and `foreign-changes.ts`. Each updates the allocator's state,
 * the leases and the kernel together, under the filesystem lock. Errors caused by an unmount propagate unchanged.
 */

import { messageOf } from '../../../protocols/schema/outcome.ts';
import { partitionClosids } from '../allocation/allocator.ts';
import { nominalSpan } from '../allocation/domain.ts';
import { type Span, sameSpan, spanMask } from '../allocation/spans.ts';
import { mayKeepSpare } from '../allocation/spare.ts';
import type { DomainState, PoolLimits, Step, WayState } from '../allocation/types.ts';
import type { ClassGroup, ClassGroupsParts } from '../classes/class-groups.ts';
import { RootGroup, type RootGroupParts, type RootMaskStore } from '../classes/root-group.ts';
import { type Functions, UnownedWays } from '../classes/unowned-ways.ts';
import { describeLack, type Lack } from '../groups/shortage.ts';
import { isAbsent, openState, removeGroup, type Survey, survey } from '../groups/survey.ts';
import { type ListFamilies, readTasks, type ThreadsOf } from '../groups/tasks.ts';
import { intersect, unite } from '../masks.ts';
import { ResctrlError } from '../resctrl/port.ts';
import type { ResctrlTopology } from '../resctrl/resctrl-topology.ts';
import { enforceableLimits, OwnGroups, type OwnGroupsParts } from './groups.ts';
import { type HeldLease, updateMasks } from './held-lease.ts';
import { unenforced } from './types.ts';

export interface MountParts extends Pick<OwnGroupsParts, 'runBandwidth'>, ClassGroupsParts, RootGroupParts {
  readonly redistribute: (mount: Mount, domain: number) => Promise<void>;
  readonly functions: Functions;
  /** Preserves the root group's mask across a crash. */
  readonly note: RootMaskStore;
  readonly threadsOf: ThreadsOf;
  readonly listFamilies: ListFamilies;
  readonly limits: PoolLimits;
  readonly reserveWays: number;
}

export class Mount {
  readonly topology: ResctrlTopology;
  readonly unowned: UnownedWays;
  readonly parts: MountParts;
  readonly ownGroups: OwnGroups;
  readonly leaseById = new Map<string, HeldLease>();
  /** The allocator's state. A change that affects a mask must go through `applyPlan`. */
  state: WayState;
  /** The latest survey. */
  seen: Survey;

  private constructor(parts: MountParts, root: RootGroup, seen: Survey) {
    const { topology, names } = parts;
    this.topology = topology;
    this.parts = parts;
    this.seen = seen;
    this.unowned = new UnownedWays(root, parts);
    this.unowned.hasSiblingNode = names.hasSiblingNode(seen.foreign);
    this.ownGroups = new OwnGroups({
      ...parts,
      pool: names.pool,
      freeGroup: (isForGuarantee) => this.#freeGroup(isForGuarantee ? this.unowned.classes.guaranteed : []),
      guaranteedClasses: () => this.unowned.classes.guaranteed.length,
    });
    this.state = openState(seen, parts, root);
    this.unowned.overlaps.update(seen, this.state.domains);
  }

  /** Removes the groups that an earlier process of this node left behind, and restores the root group's mask. */
  static async open(parts: MountParts): Promise<Mount> {
    const { fs, topology, names, logger } = parts;
    const before = await survey(fs, topology, names);
    let tasks = 0;
    for (const group of before.ours) {
      tasks += (await readTasks(fs, group)).size;
      await removeGroup(fs, group);
    }
    if (before.ours.size > 0)
      logger.info({ groups: [...before.ours], tasks }, 'stale resctrl groups removed');
    const traces = { ours: before.ours.size > 0, hasSiblingNode: names.hasSiblingNode(before.foreign) };
    const root = await RootGroup.open(parts, before.root, traces);
    const limits = await enforceableLimits(parts.limits, parts);
    const mount = new Mount({ ...parts, limits }, root, await survey(fs, topology, names));
    await mount.growRoot();
    return mount;
  }

  get leases(): readonly HeldLease[] {
    return [...this.leaseById.values()];
  }

  /** The names of the partitions' groups. A group may outlive the lease that it is named after. */
  get groups(): ReadonlySet<string> {
    return this.ownGroups.table.groups;
  }

  has(lease: HeldLease): boolean {
    return this.leaseById.has(lease.id);
  }

  /**
   * Returns the group of the shared class, and creates the group if a CLOSID is spare. Returns null if the class
   * must use the root group.
   */
  async sharedGroup(): Promise<ClassGroup | null> {
    const { classes, hasSiblingNode } = this.unowned;
    if (!this.unowned.isRootRestricted(this.state.domains)) return null;
    if (classes.get('shared') === null && this.#hasSpareClosid && !hasSiblingNode) {
      await classes.create('shared');
      if (classes.get('shared') !== null) await this.fit();
    }
    return classes.get('shared');
  }

  /**
   * Returns the group of a guaranteed class, and creates it if a CLOSID is spare. Returns null if there is none.
   * @param calledKeys if given, the shared class or a guaranteed class with none of these keys gives up its CLOSID
   */
  async guaranteedGroup(
    key: string,
    calledKeys: (() => ReadonlySet<string | null>) | null,
  ): Promise<ClassGroup | null> {
    const { classes, hasSiblingNode } = this.unowned;
    if (classes.get(key) !== null || hasSiblingNode) return classes.get(key);
    if (!this.#hasSpareClosid) {
      const called = calledKeys?.();
      const idle = classes.guaranteed.filter((group) => !called?.has(group.key));
      if (called === undefined || !(await this.#freeGroup(idle))) return null;
    }
    await classes.create('guaranteed', key);
    await this.fit();
    return classes.get(key);
  }

  /** Returns why calls lack something, with the remedy. Null unless other programs' groups are the cause. */
  describeLack(lack: Lack): string | null {
    const { foreign, closids, ours } = this.seen;
    if (foreign.length === 0 || this.unowned.hasSiblingNode) return null;
    // With a free CLOSID, the kernel lacks monitoring ids.
    if (lack === 'closids' && this.#hasSpareClosid && ours.size < closids) return null;
    return describeLack(lack, foreign);
  }

  get #hasSpareClosid(): boolean {
    return partitionClosids(this.state) - this.groups.size - this.unowned.classes.all.length > 0;
  }

  async #freeGroup(guaranteed: readonly ClassGroup[]): Promise<boolean> {
    const isFreed = await this.unowned.classes.releaseOne(guaranteed);
    this.parts.functions.onMasks();
    return isFreed;
  }

  /** Applies changed claims of guaranteed calls. This is the path of a call, so it leaves spare ways as they are. */
  refit(): Promise<void> {
    return this.fit();
  }

  /** Divides a domain's unowned ways among the root group, the cache classes and adjacent partitions. */
  async rebalance(domain: number): Promise<void> {
    // If this node has no leases, let the other fsched node on this machine manage the root group.
    if (this.unowned.hasSiblingNode && this.leaseById.size === 0) return;
    await this.parts.redistribute(this, domain);
  }

  /** Removes all of this node's groups and restores the root group's mask. */
  async close(): Promise<void> {
    const { fs, topology, names } = this.parts;
    const seen = await survey(fs, topology, names);
    this.unowned.root.seen(seen.root);
    for (const group of this.unowned.classes.all) await this.unowned.classes.remove(group);
    for (const group of seen.ours) await removeGroup(fs, group);
    this.leaseById.clear();
    this.state = openState(seen, this.parts, this.unowned.root);
    await this.growRoot();
  }

  /**
   * Writes the lease's mask as `wide`, or as its own partition if `wide` is null.
   * @throws the kernel's error, in which case the lease's mask is unchanged
   */
  async setWide(lease: HeldLease, wide: Span | null): Promise<void> {
    const { domains } = this.state;
    const domain = domains.find(({ id }) => id === lease.domain);
    const own = domain && nominalSpan(domain, lease.id);
    if (own === undefined || sameSpan(lease.wide, wide)) return;
    const step = { domain: lease.domain, holder: lease.id, from: lease.wide ?? own, to: wide ?? own };
    const carried = await this.ownGroups.applyPlan(this.state, domains, [step]);
    if (!carried.ok) throw carried.cause;
    lease.wide = wide;
  }

  /** Removes a process from all leases, because its run has ended and the process is joining a cache class. */
  forget(pid: number): void {
    for (const { pids } of this.leases) pids.delete(pid);
  }

  /**
   * Writes a plan's masks. Returns null on success, or the error message. After a failure the state is unchanged,
   * unless `anyway` is set, in which case `next` is adopted regardless.
   */
  async applyPlan(next: WayState, steps: readonly Step[], anyway = false): Promise<string | null> {
    const before = this.state;
    try {
      await this.#reclaimSpare(next, steps);
      await this.fit((domain) => this.unowned.ownedIn(domain, steps), next);
    } catch (error) {
      if (isAbsent(error)) throw error;
      if (anyway) this.state = next;
      return messageOf(error);
    }
    const carried = await this.ownGroups.applyPlan(before, next.domains, steps);
    if (!carried.ok && isAbsent(carried.cause)) throw carried.cause;
    if (carried.ok || anyway) this.state = next;
    this.updateMasks();
    if (carried.ok) return null;
    const { cause, broken } = carried;
    this.parts.logger.warn({ err: cause, broken }, 'cache masks could not be rewritten');
    for (const lease of this.leases) {
      if (broken.includes(lease.hold === 'partition' ? (lease.host ?? lease).id : null))
        lease.setStatus(unenforced(`its mask could not be restored: ${messageOf(cause)}`));
    }
    return messageOf(cause);
  }

  /** Takes borrowed free cache ways back from partitions, before those ways are allocated or any partition moves. */
  async #reclaimSpare({ domains }: WayState, steps: readonly Step[]): Promise<void> {
    for (const [id, wide] of this.ownGroups.widePools) {
      const isTaken = domains.every(
        (each) => each.id !== id || intersect(each.foreignMask, spanMask(wide)) !== 0,
      );
      if (isTaken || steps.some(({ domain }) => domain === id)) {
        const online = this.state.domains.filter((each) => domains.some((next) => next.id === each.id));
        await this.ownGroups.widenPool({ ...this.state, domains: online }, id, null);
      }
    }
    for (const lease of this.leases) {
      const { id, wide } = lease;
      if (wide === null) continue;
      const domain = domains.find((each) => each.id === lease.domain);
      if (domain === undefined || !mayKeepSpare(id, wide, domain, steps)) await this.setWide(lease, null);
    }
  }

  /** Removes an empty pool, and returns unowned ways to the root group. */
  async tidy(): Promise<void> {
    if (this.state.domains.every(({ members }) => members.length === 0)) await this.ownGroups.removePool();
    await this.growRoot();
    this.updateMasks();
  }

  updateMasks(): void {
    updateMasks(this.leaseById, this.state, this.ownGroups);
    this.parts.functions.onMasks();
  }

  /**
   * Moves the root group and the cache classes to cache ways that no lease owns. `incomingWays` gives, for each domain
   * of `next`, the ways that are about to be owned. Those ways are avoided too.
   */
  async fit(
    incomingWays: (domain: DomainState) => number = () => 0,
    next: WayState = this.state,
  ): Promise<void> {
    const ownedOf = (domain: DomainState): number => {
      const now = this.state.domains.find(({ id }) => id === domain.id) ?? domain;
      const spare = this.unowned.ownedSpare(
        domain.id,
        this.leases,
        ({ wide }) => wide,
        this.ownGroups.widePools.get(domain.id),
      );
      return [this.unowned.ownedIn(now), spare, incomingWays(domain)].reduce(unite);
    };
    const online = this.state.domains.filter(({ id }) => next.domains.some((each) => each.id === id));
    await this.unowned.fit(next.domains, ownedOf, (id, span) =>
      this.ownGroups.confine({ ...this.state, domains: online }, id, span),
    );
    updateMasks(this.leaseById, this.state, this.ownGroups);
    for (const lease of this.leases) {
      const reason = this.unowned.whyShared(lease);
      if (reason !== null) lease.share(reason);
    }
  }

  async growRoot(): Promise<void> {
    try {
      await this.fit();
    } catch (error) {
      if (!(error instanceof ResctrlError) || isAbsent(error)) throw error;
      this.parts.logger.warn({ err: error }, 'the root group keeps its narrow mask');
    }
  }
}
