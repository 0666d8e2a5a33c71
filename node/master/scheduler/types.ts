/** The plugin interfaces, after kube-scheduler's Filter, Score and Reserve, and what plugins may read. */
import type { CacheBehaviour } from '../../../predictor/sharing/sharing-cost.ts';
import type { CacheGeometry } from '../../../predictor/types.ts';
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import type { Profile } from '../../../protocols/schema/task.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { WayPlacement } from '../../cluster/state/allocated-ways.ts';
import type { Offers } from './capacity/offer-index.ts';
import type { DomainOffer } from './capacity/offers.ts';
import type { ResourceReservations } from './capacity/resources.ts';
import type { Demand, MeasuredNeed } from './demand.ts';

/** The resource use of handlers, as measured by nodes. */
export interface Measurements {
  /** Returns the demand's measured need, or null if the demand reserves what its spec implies. */
  needOf(demand: Demand): MeasuredNeed | null;
  /** Returns the number and total memory of a node's runs that reserve only their measured CPU and memory use. */
  heldOn(node: NodeId): { readonly runs: number; readonly memoryBytes: number };
  readonly hasCallLoad: boolean;
  /** The CPUs that direct calls used recently. */
  callCpus(domain: Pick<WayPlacement, 'node' | 'domain'>): number;
}

/** A run in progress of some schedule. */
export interface Copy extends Pick<WayPlacement, 'node' | 'domain'> {
  /** The CPUs that it uses, but that its domain offers as free. */
  readonly uncountedCpus: number;
  /** Whether it has taken longer than the schedule's runs usually do, or none has succeeded yet. */
  readonly mayHang: boolean;
}

/** The commands and scheduled runs in progress, some of which hold no CPU against other work. */
export interface Waivers {
  /** True only if no run's CPU is waived. */
  readonly isEmpty: boolean;
  /** The number of a node's commands and scheduled runs whose CPU is waived. */
  countOn(node: NodeId): number;
  /** The runs in progress of the demand's schedule. Empty for other work. */
  copiesOf(demand: Demand): readonly Copy[];
}

type NodesFor = (demand: Demand) => ReadonlySet<NodeId>;

/**
 * What plugins may read about the cluster. A replay or a simulation omits the optional members that it cannot supply.
 */
export interface ClusterView {
  readonly offers: () => Offers;
  readonly clock: Pick<Clock, 'nowMs'>;
  /** The latest status that a node gossiped. */
  readonly node?: (id: NodeId) => Partial<CapacityNotice> | undefined;
  readonly nameOf?: (id: NodeId) => string;
  readonly profiles?: (taskId: string) => readonly Profile[];
  /** Whether a node has the task's volumes, and how many runs can use them together; null if it has none. */
  readonly volumesOf?: (taskId: string) => { areOn(node: NodeId): boolean; readonly slots: number } | null;
  /** Whether live work of the task has been observed. */
  readonly isObserved?: (taskId: string) => boolean;
  /** The predicted curve of a demand on a cache, with its memory traffic by ways if observed; null if unknown. */
  readonly expected?: (
    demand: Demand,
    cache: CacheGeometry,
  ) => (CacheBehaviour & { readonly traffic?: readonly number[] }) | null;
  /** The limit on cache ways of a demand's tenant, and how much of it is unused; null if the tenant has no limit. */
  readonly tenantWays?: (demand: Demand) => { readonly limit: number; readonly free: number } | null;
  /** How many more dispatches a node may be sent before it acknowledges earlier ones. */
  readonly credit?: (id: NodeId) => number;
  readonly measurements?: Measurements;
  readonly waivers?: Waivers;
  /** How many more runs the concurrency limits of a demand's function and tenant allow. */
  readonly slotsLeft?: (demand: Demand) => number;
  /** How many more runs the quotas of a demand's tenant and of each of its parents allow. */
  readonly tenantSlots?: (demand: Demand) => readonly { readonly tenant: string; readonly room: number }[];
  readonly health?: {
    readonly platforms: { unfitFor: NodesFor };
    readonly runtimes: { lacking: NodesFor; failing: NodesFor };
    readonly ejections: { ejected(taskId: string): ReadonlySet<NodeId> | null };
    readonly runs: { suspects(demand: Demand): readonly NodeId[] };
    readonly slow: { readonly isEmpty: boolean; has(node: NodeId): boolean };
    readonly contention: { limitsFor(demand: Demand): ((node: NodeId) => number) | null };
  };
  readonly trustedOnly?: { refusing: NodesFor };
  readonly poison?: { excludedNodes: NodesFor };
}

export interface PluginContext extends ClusterView {
  readonly resources: ResourceReservations;
}

export type Accepts = (domain: DomainOffer) => boolean;
/** A score's cost for placing the demand on a domain. Lower is better, and 0 is ideal. */
export type Cost = (domain: DomainOffer) => number;
/** The domains that are being emptied for starving (long-waiting) demands, by `reservationKey`. */
export type Reserved = ReadonlySet<string>;

export interface Reserver {
  /** Records a demand's placement, replacing any earlier reservation with the same id. */
  reserve(demand: Demand, placement: WayPlacement): void;
  /** Removes a reservation. An unknown id is ignored. */
  unreserve(id: string): void;
}

export interface PluginInstance<Test> {
  /**
   * Returns the plugin's test or cost function for one placement decision. Returns null if the plugin treats all
   * domains alike for this demand.
   */
  readonly prepare: (demand: Demand, kept: Reserved) => Test | null;
  readonly reserver?: Reserver;
}

interface Plugin<Test> {
  /** The reason code for a node that this plugin ruled out. It is stored in the log, so never change it. */
  readonly code: string;
  /** The reason as text, which follows a list of node names such as "node-a, node-b". */
  readonly text: string | ((demand: Demand) => string);
  /** Creates the plugin's instance. Returns null if the context lacks data that the plugin needs. */
  readonly create: (context: PluginContext) => PluginInstance<Test> | null;
}

export interface Filter extends Plugin<Accepts> {
  /**
   * - `static`: waiting will not help.
   * - `soft`: like `static`, but ignored if no domain would be left.
   * - `capacity`: passes once other work has finished.
   * - `ways`: the capacity that the offer index checks itself, and that overcommit may exceed.
   * - `gate`: the domain is closed to new work for the moment.
   */
  readonly kind: 'static' | 'soft' | 'capacity' | 'ways' | 'gate';
  /**
   * Returns the parts of a demand that the filter reads, apart from its ways, as a JSON value. Returns null or
   * undefined for an unconstrained demand. When a demand fits nowhere, the queue skips other demands with equal keys.
   * A soft filter without a key disables that skipping.
   */
  readonly key?: (demand: Demand) => unknown;
  /**
   * Marks a filter that applies to only a few demands, which only `prepare` can identify. The queue therefore treats
   * this filter's key like a soft filter's key.
   */
  readonly isSelective?: true;
  /**
   * Text added to a waiting demand's explanation if this filter rejects the domain where the demand would fit soonest,
   * or if it is a static filter and rejects every domain.
   */
  readonly waitText?: string;
}

export interface Score extends Plugin<Cost> {
  /**
   * - `exact`: has few distinct costs, so the index is searched again until no domain is better.
   * - `sampled`: depends on load, and is compared on a few of the emptiest domains. These follow all exact scores.
   */
  readonly kind: 'exact' | 'sampled';
}
