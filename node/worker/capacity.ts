/** The node's free and allocated cache ways, as published by gossip. */
import type { CapacityNotice } from '../../protocols/schema/capacity.ts';
import type { Partitions } from '../llc/partitions/types.ts';
import type { Topology } from '../llc/types.ts';

export type WayCapacity = Pick<CapacityNotice, 'domains' | 'runs' | 'reclaimsAllWays'>;

/** Reads one consistent snapshot, so that the free and the allocated cache ways add up to the total. */
export function describeCapacity(
  topology: Pick<Topology, 'domains'>,
  partitions: Pick<Partitions, 'view'>,
  waitingRunIds: ReadonlySet<string> = new Set(),
): WayCapacity {
  const { domains } = partitions.view();
  const hardware = new Map(
    topology.domains.map(({ subNumaNodes: _, socket: __, ...domain }) => [domain.id, domain]),
  );
  return {
    reclaimsAllWays: true,
    domains: domains.map(({ leases: _, ...domain }) => ({ cpus: [], ...hardware.get(domain.id), ...domain })),
    runs: domains.flatMap(({ id, leases }) =>
      leases.map((lease) => ({
        ...lease,
        domain: id,
        ...(waitingRunIds.has(lease.runId) && { waiting: true }),
      })),
    ),
  };
}
