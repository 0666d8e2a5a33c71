/** Keeps the root group and the best-effort cache classes on the cache ways that no lease owns. */
import { allocatableMask } from '../allocation/domain.ts';
import { type Span, spanMask } from '../allocation/spans.ts';
import type { DomainState, Step } from '../allocation/types.ts';
import { ClassGroups, type ClassGroupsParts } from '../classes/class-groups.ts';
import { type Curve, divideClasses, ownedMask, type Sharing, unownedSpan } from '../classes/plan.ts';
import { fullMask, intersect, unite, without } from '../masks.ts';
import type { HeldLease } from './held-lease.ts';
import type { RootGroup } from './root-group.ts';

export interface CallDemand extends Sharing {
  /** The curves of the best-effort functions that are being called. */
  readonly curves: readonly Curve[];
}

/** The interface through which the resctrl mount queries and notifies this node's functions. */
export interface Functions {
  demandOf(domain: number): CallDemand;
  /** Called after masks have been written or read. `steps` are the mask writes that were made, if any. */
  onMasks(steps?: readonly Step[]): void;
}

const NO_DEMAND: CallDemand = { hasCalls: false, idlePartitions: new Set(), curves: [] };

export class UnownedWays {
  readonly root: RootGroup;
  readonly classes: ClassGroups;
  /**
   * Whether another fsched node has groups on this machine. If so, no allocated ways are shared with the root group,
   * because the other node would take those ways away from the root group again.
   */
  hasSiblingNode = false;
  readonly #functions: Functions;

  constructor(root: RootGroup, parts: ClassGroupsParts & { readonly functions: Functions }) {
    this.root = root;
    this.classes = new ClassGroups(parts);
    this.#functions = parts.functions;
  }

  demandOf(domain: number): CallDemand {
    return this.hasSiblingNode ? NO_DEMAND : this.#functions.demandOf(domain);
  }

  ownedIn(domain: DomainState, steps: readonly Step[] = []): number {
    return ownedMask(domain, this.demandOf(domain.id), steps);
  }

  /**
   * Returns the free cache ways of a domain that partitions have borrowed. The root group and the cache classes must
   * not use those ways.
   */
  ownedSpare(
    domain: number,
    leases: readonly HeldLease[],
    wideOf: (lease: HeldLease) => Span | null | undefined,
    pool?: Span | null,
  ): number {
    const { hasCalls } = this.demandOf(domain);
    const owners = leases.filter((lease) => lease.domain === domain && !(hasCalls && lease.isBestEffort));
    const spans = [...owners.map(wideOf), hasCalls ? null : pool];
    return spans.reduce((mask, span) => (span ? unite(mask, spanMask(span)) : mask), 0);
  }

  /**
   * If direct calls can fill the cache ways of this best-effort lease, returns a message that says so. Otherwise
   * returns null.
   */
  whyShared({ isBestEffort, mask, domain }: HeldLease): string | null {
    const isShared = isBestEffort && intersect(mask ?? 0, this.filledIn(domain)) !== 0;
    return isShared ? 'direct calls share its ways' : null;
  }

  /** All ways of the domain that the root group or a class can fill. */
  filledIn(domain: number): number {
    const masks = this.classes.all.map((group) => group.masks.get(domain) ?? 0);
    return masks.reduce(unite, this.root.mask(domain));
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
   * Fits the root group and the classes to the unowned ways, and writes only the masks that change. `ownedOf` must
   * include ways that are about to be given to a partition.
   */
  async fit(domains: readonly DomainState[], ownedOf: (domain: DomainState) => number): Promise<void> {
    const owned = new Map(domains.map((domain) => [domain, ownedOf(domain)]));
    try {
      await this.#fitClasses(owned);
      await this.root.fit(owned);
    } finally {
      this.#functions.onMasks();
    }
  }

  async #fitClasses(owned: ReadonlyMap<DomainState, number>): Promise<void> {
    if (this.classes.all.length === 0) return;
    const divided = [...owned].map(([domain, mask]) => {
      const unowned = unownedSpan(domain, fullMask(domain.ways), mask);
      return { id: domain.id, spans: divideClasses(unowned, domain, this.demandOf(domain.id).curves) };
    });
    for (const group of this.classes.all) {
      const masks = divided.map(({ id, spans }) => [id, spanMask(spans[group.class])] as const);
      await this.classes.write(group, new Map(masks));
    }
  }
}
