/**
 * Tracks the memory and extra CPUs that runs reserve on request, in addition to each run's cache ways and first CPU.
 */

import type { CapacityNotice } from '../../../../protocols/schema/capacity.ts';
import type { NodeId } from '../../../cluster/consensus/types.ts';
import type { WayPlacement } from '../../../cluster/state/allocated-ways.ts';
import { MILLI, reservedCpus, roundCpus } from '../../../cluster/state/cpus.ts';
import type { Demand } from '../demand.ts';
import { type DomainOffer, keyOf } from './offers.ts';
import { Tally } from './tally.ts';

type NoticeOf = (id: NodeId) => Partial<CapacityNotice> | undefined;

/** The share of a machine's memory that runs may reserve. The rest is for the OS and the daemon. */
const RESERVABLE_SHARE = 0.9;

export class ResourceReservations {
  readonly #node: NoticeOf | undefined;
  readonly #memoryBytes = new Tally<NodeId>();
  /** CPUs reserved beyond one per run, by domain, in thousandths. */
  readonly #moreCpus = new Tally<string>();

  constructor({ node }: { readonly node?: NoticeOf }) {
    this.#node = node;
  }

  /** Records a committed or pending placement. */
  reserve(demand: Demand, placement: Omit<WayPlacement, 'ways'>): void {
    const { id, needs } = demand;
    if (needs === undefined) return;
    const { memoryBytes = 0 } = needs;
    this.#memoryBytes.hold(id, placement.node, memoryBytes);
    this.#moreCpus.hold(id, keyOf(placement), Math.max(0, Math.round((reservedCpus(demand) - 1) * MILLI)));
  }

  unreserve(id: string): void {
    this.#memoryBytes.release(id);
    this.#moreCpus.release(id);
  }

  freeCpus(offer: Pick<DomainOffer, 'node' | 'domain' | 'freeCpus'>): number {
    if (this.#moreCpus.isEmpty) return offer.freeCpus;
    return Math.max(0, roundCpus(offer.freeCpus - this.#moreCpus.of(keyOf(offer)) / MILLI));
  }

  /** The node's reservable memory that is not yet reserved. */
  freeBytes(node: NodeId): number {
    return Math.max(0, this.#reservableBytes(node) - this.#memoryBytes.of(node));
  }

  /** The most memory that a single run can reserve on the node. */
  maxBytes(node: NodeId): number {
    const most = this.#node?.(node)?.mostMemoryBytes ?? null;
    return Math.min(this.#reservableBytes(node), most ?? Number.POSITIVE_INFINITY);
  }

  #reservableBytes(node: NodeId): number {
    return Math.floor((this.#node?.(node)?.memoryBytes ?? 0) * RESERVABLE_SHARE);
  }
}
