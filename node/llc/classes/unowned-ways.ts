/** Keeps the root group and the cache classes on the cache ways that no lease owns. */

import { allocatableMask } from '../allocation/domain.ts';
import { type Span, spanMask } from '../allocation/spans.ts';
import type { DomainState, Step } from '../allocation/types.ts';
import { type ClassGroup, ClassGroups, type ClassGroupsParts } from '../classes/class-groups.ts';
import { type Claims, divideGuaranteed, type GuaranteedWays, regionOf } from '../classes/guaranteed-ways.ts';
import { ownedMask, unownedSpan } from '../classes/plan.ts';
import { Overlaps } from '../groups/overlaps.ts';
import { fullMask, intersect, popCount, unite, without } from '../masks.ts';
import type { RootGroup } from './root-group.ts';
import { orderWrites } from './write-order.ts';

/** What the classes need to know of a run's lease. */
export interface LeasedWays {
  readonly domain: number;
  readonly mask: number | null;
  readonly isBestEffort: boolean;
}

export interface CallDemand {
  /** Whether functions are being called. They then share the ways of best-effort runs and of the pool. */
  readonly hasCalls: boolean;
  readonly claims: Claims;
}

/** The interface through which the resctrl mount queries and notifies this node's functions. */
export interface Functions {
  demandOf(domain: number): CallDemand;
  /** Called after masks have been written or read. */
  onMasks(): void;
}

/** Moves the best-effort runs of a domain to `span`, or back to their own ways if it is null. */
type ConfineRuns = (domain: number, span: Span | null) => Promise<void>;

interface DomainPlan extends GuaranteedWays {
  readonly domain: DomainState;
  readonly owned: number;
}

const NO_DEMAND: CallDemand = { hasCalls: false, claims: new Map() };

const plannedMask = ({ spans, shared }: DomainPlan, { key }: ClassGroup): number =>
  spanMask(spans.get(key) ?? shared);

export class UnownedWays {
  readonly root: RootGroup;
  readonly classes: ClassGroups;
  readonly overlaps: Overlaps;
  /**
   * Whether another fsched node has groups on this machine. If so, no allocated ways are shared with the root group,
   * because the other node would take those ways away from the root group again.
   */
  hasSiblingNode = false;
  readonly #functions: Functions;
  /** By domain, the ways that guaranteed classes have, and the most that they could have. */
  #taken: ReadonlyMap<number, number> = new Map();
  #room: ReadonlyMap<number, number> = new Map();
  /** The plans that are being written. */
  #writing: readonly DomainPlan[] = [];

  constructor(root: RootGroup, parts: ClassGroupsParts & { readonly functions: Functions }) {
    this.root = root;
    this.classes = new ClassGroups(parts);
    this.overlaps = new Overlaps(parts);
    this.#functions = parts.functions;
  }

  demandOf(domain: number): CallDemand {
    return this.hasSiblingNode ? NO_DEMAND : this.#functions.demandOf(domain);
  }

  ownedIn(domain: DomainState, steps: readonly Step[] = []): number {
    // A step can move a holder into the reserve, which never has an owner.
    return without(ownedMask(domain, this.demandOf(domain.id).hasCalls, steps), spanMask(domain.reserve));
  }

  /**
   * Returns the free cache ways of a domain that partitions have borrowed. The root group and the cache classes must
   * not use those ways.
   */
  ownedSpare<PartitionLease extends LeasedWays>(
    domain: number,
    leases: readonly PartitionLease[],
    wideOf: (lease: PartitionLease) => Span | null | undefined,
    pool?: Span | null,
  ): number {
    const { hasCalls } = this.demandOf(domain);
    const owners = leases.filter((lease) => lease.domain === domain && !(hasCalls && lease.isBestEffort));
    const spans = [...owners.map(wideOf), hasCalls ? null : pool];
    return spans.reduce((mask, span) => (span ? unite(mask, spanMask(span)) : mask), 0);
  }

  /** Says what, apart from other runs, can fill the cache ways of a lease. Returns null if nothing can. */
  whyShared({ isBestEffort, mask, domain }: LeasedWays): string | null {
    const group = this.overlaps.groupIn(domain, mask ?? 0);
    if (group !== null) return `another program's resctrl group ${group} can fill its ways`;
    if (!isBestEffort || intersect(mask ?? 0, this.filledIn(domain)) === 0) return null;
    return this.demandOf(domain).hasCalls ? 'direct calls share its ways' : 'the system shares its ways';
  }

  /** All ways of the domain that the root group or a class other than `except` can fill. */
  filledIn(domain: number, except: ClassGroup | null = null): number {
    const masks = this.classes.all.map((group) => (group === except ? 0 : (group.masks.get(domain) ?? 0)));
    return masks.reduce(unite, this.root.mask(domain));
  }

  /** The number of ways that a class has on the domain, or 0 unless it has all of them to itself. */
  exclusiveWays(domain: number, group: ClassGroup | null): number {
    const mask = group?.masks.get(domain) ?? 0;
    return intersect(mask, this.filledIn(domain, group)) === 0 ? popCount(mask) : 0;
  }

  /** Whether writes in progress are about to change a class's mask. They were planned without any newer call. */
  isMoving(domain: number, group: ClassGroup | null): boolean {
    const plan = this.#writing.find((each) => each.domain.id === domain);
    return plan !== undefined && group !== null && plannedMask(plan, group) !== group.masks.get(domain);
  }

  /** The number of ways of the shared class on the domain. */
  sharedWays(domain: number): number {
    return popCount(this.classes.get('shared')?.masks.get(domain) ?? this.root.mask(domain));
  }

  /** The most ways that guaranteed classes can have on the domain together. */
  roomIn(domain: number): number {
    return this.#room.get(domain) ?? 0;
  }

  /**
   * Whether the operator has excluded allocatable ways from the root group. The root group then cannot serve as the
   * shared cache class.
   */
  isRootRestricted(domains: readonly DomainState[]): boolean {
    return domains.some((domain) => without(allocatableMask(domain), this.root.original(domain.id)) !== 0);
  }

  /**
   * Whether direct calls can use only the reserve (the cache ways that are never allocated), although other ways have
   * no owner.
   */
  isConfined(domain: DomainState): boolean {
    if (!this.demandOf(domain.id).hasCalls) return false;
    const owned = this.ownedIn(domain);
    const unowned = spanMask(unownedSpan(domain, fullMask(domain.ways), owned));
    return without(unowned, spanMask(domain.reserve)) === 0 && without(allocatableMask(domain), owned) !== 0;
  }

  /**
   * Fits the root group and the classes to the unowned ways, and writes only the masks that change. Other work leaves
   * a way before a guaranteed class gets it, and returns only after the class has left it.
   * @param ownedOf must include ways that are about to be given to a partition
   */
  async fit(
    domains: readonly DomainState[],
    ownedOf: (domain: DomainState) => number,
    confineRuns: ConfineRuns,
  ): Promise<void> {
    const plans = domains.map((domain): DomainPlan => {
      const { claims } = this.demandOf(domain.id);
      const owned = ownedOf(domain);
      const hosted = new Map([...claims].filter(([key]) => this.classes.get(key) !== null));
      return { domain, owned, ...divideGuaranteed(domain, owned, hosted) };
    });
    this.#room = new Map(
      domains.map((domain) => [domain.id, regionOf(domain, ownedMask(domain, true)).count] as const),
    );
    const before = this.#taken;
    this.#writing = plans;
    try {
      if (plans.some(({ domain, taken }) => without(taken, before.get(domain.id) ?? 0) !== 0)) {
        this.#taken = new Map(
          plans.map(({ domain: { id }, taken }) => [id, unite(taken, before.get(id) ?? 0)]),
        );
        await this.#fitOthers(plans, confineRuns);
        this.#functions.onMasks();
      }
      await this.#fitGuaranteed(plans);
      this.#taken = new Map(plans.map(({ domain, taken }) => [domain.id, taken]));
      await this.#fitOthers(plans, confineRuns);
    } catch (error) {
      // The next attempt must clear these ways again before a class gets them.
      this.#taken = before;
      throw error;
    } finally {
      this.#writing = [];
      this.#functions.onMasks();
    }
  }

  /** Fits best-effort runs, the shared class and the root group to the ways that nothing owns or has taken. */
  async #fitOthers(plans: readonly DomainPlan[], confineRuns: ConfineRuns): Promise<void> {
    const closed = new Map<DomainState, number>();
    const masks = new Map<number, number>();
    for (const plan of plans) {
      const { domain, owned } = plan;
      const taken = this.#taken.get(domain.id) ?? 0;
      const shared = this.#openSpan(plan);
      closed.set(domain, unite(owned, taken));
      masks.set(domain.id, spanMask(shared));
      await confineRuns(domain.id, taken === 0 ? null : shared);
    }
    const group = this.classes.get('shared');
    if (group !== null) await this.classes.write(group, masks);
    await this.root.fit(closed);
  }

  async #fitGuaranteed(plans: readonly DomainPlan[]): Promise<void> {
    for (const plan of plans) {
      const { id } = plan.domain;
      const { claims } = this.demandOf(id);
      const keys = [...claims.keys()];
      // Only a claim that has just been renewed changes places with others, and its calls have not started yet.
      const moves = this.classes.guaranteed
        .filter(({ masks }) => masks.has(id))
        .sort((a, b) => keys.indexOf(a.key) - keys.indexOf(b.key))
        .map((group) => ({
          group,
          from: group.masks.get(id) ?? 0,
          to: plannedMask(plan, group),
          hasCalls: (claims.get(group.key)?.need ?? 0) > 0,
        }));
      for (const [group, mask] of orderWrites(moves, spanMask(this.#openSpan(plan)))) {
        if (group.state === 'intact') await this.classes.write(group, new Map(group.masks).set(id, mask));
        this.#functions.onMasks();
      }
    }
    // A new group has no threads yet, so one write serves all domains.
    for (const group of this.classes.guaranteed.filter(({ masks }) => masks.size === 0))
      await this.classes.write(
        group,
        new Map(plans.map((plan) => [plan.domain.id, plannedMask(plan, group)])),
      );
  }

  /** The ways that nothing owns, and that no guaranteed class has taken or has yet to leave. */
  #openSpan({ domain, owned }: DomainPlan): Span {
    return unownedSpan(domain, fullMask(domain.ways), unite(owned, this.#taken.get(domain.id) ?? 0));
  }
}
