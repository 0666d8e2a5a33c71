/**
 * The current offers of all nodes: the capacity that each gossips, minus committed allocations, pending placements and
 * the ways of cancelled runs that are still exiting. A node's offers are recomputed only after a change.
 */
import type { CapacityNotice } from '../../../../protocols/schema/capacity.ts';
import type { Run } from '../../../../protocols/schema/run.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import type { NodeId } from '../../../cluster/consensus/types.ts';
import { silenceMs } from '../../../cluster/membership/pace.ts';
import { AllocatedWays, type Holder, holderOf } from '../../../cluster/state/allocated-ways.ts';
import type { StateStore } from '../../../cluster/state/state-store.ts';
import { Offers } from './offer-index.ts';
import { offersOf } from './offers.ts';

/** After this long, a cancelled run's cache ways count as free even if its node still reports the run. */
const ENDING_MS = 10_000;

export interface OfferCacheDependencies {
  readonly stateStore: Pick<StateStore, 'allocated' | 'blocks' | 'member' | 'members' | 'isDrained'>;
  readonly statusCache: {
    get(
      node: NodeId,
    ):
      | { readonly notice: CapacityNotice; readonly receivedAtMs: number; readonly isStalled?: boolean }
      | undefined;
    fresh(withinMs: number): readonly CapacityNotice[];
  };
  /** Allocations that are proposed but not yet applied. */
  readonly pending: Pick<AllocatedWays, 'on'>;
  /** Corrections of the CPUs of runs in progress, as by their measured use. */
  readonly corrections?: readonly Pick<AllocatedWays, 'on'>[];
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

export class OfferCache {
  readonly #deps: OfferCacheDependencies;
  /** The offers of all responsive nodes that are not stalled. They are stale for the nodes in `#changed`. */
  readonly #offers = new Offers();
  readonly #changed = new Set<NodeId>();
  /** Cancelled runs whose processes may still be exiting. Their ways are free once the node stops reporting them. */
  readonly #ending = new Map<string, { readonly placement: Holder; readonly sinceMs: number }>();
  readonly #allocatedToEnding = new AllocatedWays();

  constructor(dependencies: OfferCacheDependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    for (const { node } of this.#deps.statusCache.fresh(this.#silenceMs())) this.touch(node);
  }

  /** Marks a node's offers as stale, because its capacity or its allocations changed. */
  touch(node: NodeId): void {
    this.#changed.add(node);
  }

  current(): Offers {
    const { stateStore, statusCache, clock, pending, corrections = [] } = this.#deps;
    const silence = this.#silenceMs();
    const allocated = [
      stateStore.allocated,
      stateStore.blocks.allocated,
      pending,
      this.#allocatedToEnding,
      ...corrections,
    ];
    for (const node of this.#changed) {
      const heard = stateStore.member(node) && statusCache.get(node);
      const isFresh = heard !== undefined && clock.monotonicMs() - heard.receivedAtMs <= silence;
      const notices = isFresh && !heard.isStalled ? [heard.notice] : [];
      this.#offers.put(
        node,
        offersOf(stateStore.isDrained(node) ? notices.map(asDrained) : notices, allocated),
      );
    }
    this.#changed.clear();
    return this.#offers;
  }

  /** Marks the offers of unresponsive nodes as stale. This must be polled, because no event signals missing gossip. */
  markUnresponsive(): void {
    const { statusCache, clock } = this.#deps;
    const sinceMs = clock.monotonicMs() - this.#silenceMs();
    for (const node of this.#offers.nodes())
      if ((statusCache.get(node)?.receivedAtMs ?? 0) < sinceMs) this.touch(node);
  }

  /** A node gets new work only while its latest gossiped capacity report is at most this old. */
  #silenceMs(): number {
    return silenceMs(this.#deps.stateStore.members().length);
  }

  cancelled({ spec, assignment }: Pick<Run, 'spec' | 'assignment'>): void {
    if (assignment === null) return;
    const placement = holderOf(spec, assignment);
    this.#ending.set(spec.id, { placement, sinceMs: this.#deps.clock.monotonicMs() });
    this.#allocatedToEnding.add(placement);
    this.touch(assignment.node);
  }

  heard({ node, runs }: CapacityNotice): void {
    this.touch(node);
    const now = this.#deps.clock.monotonicMs();
    for (const [runId, { placement, sinceMs }] of this.#ending) {
      if (placement.node !== node || sinceMs >= now) continue;
      if (now - sinceMs < ENDING_MS && runs.some((run) => run.runId === runId)) continue;
      this.#ending.delete(runId);
      this.#allocatedToEnding.remove(placement);
    }
  }
}

const asDrained = ({ lowDisk: _, ...notice }: CapacityNotice): CapacityNotice => ({
  ...notice,
  takesRuns: false,
});
