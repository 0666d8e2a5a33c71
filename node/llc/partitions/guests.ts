/**
 * Places best-effort leases that get no partition of their own, to spare CLOSIDs. Such a lease is called a guest. It
 * shares the partition of another lease, which is called its host. When the host ends, a guest takes over the host's
 * place, so no thread ever has to move. Pure.
 */
import { partitionClosids, partitionsLeft } from '../allocation/allocator.ts';
import type { WayState } from '../allocation/types.ts';
import { bestEffortPartitions } from '../allocation/yielding.ts';
import type { HeldLease } from './held-lease.ts';
import { sensitivityOf } from './spare-of.ts';

export const guestsOf = (host: HeldLease, leases: readonly HeldLease[]): HeldLease[] =>
  leases.filter((lease) => lease.host === host);

/**
 * Whether a best-effort lease must share another lease's partition even if cache ways are free. Sharing leaves CLOSIDs
 * available for guaranteed runs.
 */
export function mustShare(lease: HeldLease, leases: readonly HeldLease[], state: WayState): boolean {
  if (lease.yields === null || !lease.sensitive) return false;
  const peers = peersOf(lease, leases);
  if (peers.length >= bestEffortPartitions(partitionClosids(state))) return true;
  return partitionsLeft(state, lease.domain) <= 0 && peers.some(({ hold }) => hold === 'partition');
}

/**
 * Returns the lease whose partition `lease` should share. The lease with the most similar cache use is chosen, so that
 * streaming runs share a mask.
 */
export function chooseHost(lease: HeldLease, leases: readonly HeldLease[]): HeldLease | undefined {
  const distance = (host: HeldLease): number =>
    Math.abs(Math.log(sensitivityOf(host) / sensitivityOf(lease))) +
    Math.abs((host.yields?.waiting ?? 0) - (lease.yields?.waiting ?? 0));
  return peersOf(lease, leases)
    .filter(({ hold }) => hold === 'partition')
    .map((host) => ({ host, distance: distance(host), guests: guestsOf(host, leases).length }))
    .sort((a, b) => a.distance - b.distance || a.guests - b.guests)[0]?.host;
}

const peersOf = ({ domain }: HeldLease, leases: readonly HeldLease[]): HeldLease[] =>
  leases.filter(
    (each) => each.domain === domain && each.sensitive && each.isBestEffort && each.host === null,
  );
