/** What a worker lends and to whom, as it is gossiped. */
import type { CapacityNotice } from '../../protocols/schema/capacity.ts';
import type { Partitions } from '../llc/partitions/types.ts';
import type { Topology } from '../llc/types.ts';

export type WorkerCapacity = Pick<CapacityNotice, 'domains' | 'runs'>;

/** All of one moment: what is free and who has the rest add up to what can be lent at all. */
export function describeCapacity(
  topology: Pick<Topology, 'domains'>,
  partitions: Pick<Partitions, 'view'>,
): WorkerCapacity {
  const { domains } = partitions.view();
  const hardware = new Map(topology.domains.map(({ subNumaNodes: _, ...domain }) => [domain.id, domain]));
  return {
    domains: domains.map(({ leases: _, ...domain }) => ({ cpus: [], ...hardware.get(domain.id), ...domain })),
    runs: domains.flatMap(({ id, leases }) => leases.map((lease) => ({ ...lease, domain: id }))),
  };
}
