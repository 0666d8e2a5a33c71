/** Ranks the places for a worker. New and running workers use the same order, so a moved worker never moves back. Pure. */
import type { NodeId } from '../../../cluster/consensus/types.ts';
import { roundCpus } from '../../../cluster/state/cpus.ts';
import { type DomainOffer, keyOf } from '../../scheduler/capacity/offers.ts';

export type Place = Pick<DomainOffer, 'node' | 'domain'>;

export interface Reservation {
  readonly key: string;
  /** The CPUs that the worker reserves. */
  readonly cpus: number;
}

export interface Layout {
  readonly domains: readonly (Place & Pick<DomainOffer, 'cpus'>)[];
  /** All workers but the one to place. */
  readonly others: readonly (Place & Reservation)[];
  /** The CPUs that should remain unreserved on one domain, for a build or for a large worker that waits. */
  readonly gap: number;
}

/**
 * Returns a comparison that is negative if the first place is better. It prefers to leave the gap, then to spread the
 * process type, so that the loss of a node stops few of its workers, and then nodes with fewer workers than CPUs.
 */
export function placeOrder(
  worker: Reservation,
  { domains, others, gap }: Layout,
): (a: Place, b: Place) => number {
  const free = new Map(domains.map((each) => [keyOf(each), each.cpus]));
  const nodes = new Map<NodeId, { cpus: number; own: number; all: number }>();
  for (const { node, cpus } of domains)
    nodes.set(node, { cpus: cpus + (nodes.get(node)?.cpus ?? 0), own: 0, all: 0 });
  for (const other of others) {
    const node = nodes.get(other.node);
    if (node === undefined) continue;
    node.all += 1;
    node.own += Number(other.key === worker.key);
    if (other.cpus > 0) free.set(keyOf(other), roundCpus((free.get(keyOf(other)) ?? 0) - other.cpus));
  }
  const [most = 0, second = 0] = [...free.values()].sort((a, b) => b - a);
  const costsOf = (place: Place) => {
    const { cpus = 1, own = 0, all = 0 } = nodes.get(place.node) ?? {};
    const left = free.get(keyOf(place)) === most ? Math.max(second, roundCpus(most - worker.cpus)) : most;
    return { lack: Math.max(0, gap - left), own: own / cpus, all: Math.floor(all / cpus) };
  };
  return (one, other) => {
    const a = costsOf(one);
    const b = costsOf(other);
    return a.lack - b.lack || a.own - b.own || a.all - b.all;
  };
}
