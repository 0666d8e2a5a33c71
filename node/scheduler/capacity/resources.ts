/** Memory and CPUs that are kept for runs which ask for them, beside their ways and the CPU that each has anyway. */

import type { NodeId } from '../../consensus/types.ts';
import { MILLI, reservedCpus, roundCpus } from '../../state/cpus.ts';
import type { Placement } from '../../state/lent-ways.ts';
import type { Demand } from '../demand.ts';
import type { ClusterView } from '../types.ts';
import { type DomainOffer, keyOf } from './offers.ts';
import { Tally } from './tally.ts';

/** Of a machine's memory; the rest is its system's and the node's own. */
const LENDABLE = 0.9;

export class ResourceReservations {
  readonly #node: ClusterView['node'];
  readonly #memoryBytes = new Tally<NodeId>();
  /** Beyond one for each run, by domain, in thousandths. */
  readonly #moreCpus = new Tally<string>();

  constructor({ node }: Pick<ClusterView, 'node'>) {
    this.#node = node;
  }

  /** From now on a run has its place, or is about to. */
  reserve(demand: Demand, placement: Omit<Placement, 'ways'>): void {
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

  /** Of the memory that can be kept for runs. */
  freeBytes(node: NodeId): number {
    return Math.max(0, this.#lendableBytes(node) - this.#memoryBytes.of(node));
  }

  /** For one run. */
  mostBytes(node: NodeId): number {
    const most = this.#node?.(node)?.mostMemoryBytes ?? null;
    return Math.min(this.#lendableBytes(node), most ?? Number.POSITIVE_INFINITY);
  }

  #lendableBytes(node: NodeId): number {
    return Math.floor((this.#node?.(node)?.memoryBytes ?? 0) * LENDABLE);
  }
}
