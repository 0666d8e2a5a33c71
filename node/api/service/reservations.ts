/** The CPUs and memory that runs and instances have reserved on a node, according to the replicated state. */
import type { DomainCapacity } from '../../../protocols/schema/capacity.ts';
import type { Assignment, RunSpec } from '../../../protocols/schema/run.ts';
import type { MemberView } from '../../../protocols/schema/views.ts';
import { isAlone } from '../../cluster/state/allocated-ways.ts';
import { reservedCpus, roundCpus } from '../../cluster/state/cpus.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { isBackground } from '../../master/scheduler/demand.ts';

interface Holder {
  readonly spec: RunSpec;
  readonly assignment: Assignment;
}

/**
 * Lists the holders of reservations by node. The short runs in one lane (a queue on a node) share a reservation, so
 * only one run per lane is listed.
 */
export function holdersByNode(stateStore: StateStore): ReadonlyMap<string, readonly Holder[]> {
  const lanes = new Map<string, Holder>();
  for (const { spec, assignment, state } of stateStore.activeRuns())
    if (assignment !== null && state !== 'queued')
      lanes.set(assignment.lane ?? spec.id, { spec, assignment });
  const instances = stateStore.blocks.all().filter(({ isAllocated }) => isAllocated);
  return Map.groupBy([...lanes.values(), ...instances], ({ assignment }) => assignment.node);
}

export function sumReservations(
  holders: readonly Holder[],
  domains: readonly DomainCapacity[],
): NonNullable<MemberView['reserved']> {
  let cpus = 0;
  let memoryBytes = 0;
  for (const { spec, assignment } of holders) {
    const exclusive = isAlone(spec) ? domains.find(({ id }) => id === assignment.domain) : undefined;
    // Other work may use the CPUs of builds and simulations.
    cpus += exclusive?.cpus.length ?? (isBackground(spec) ? 0 : reservedCpus(spec));
    memoryBytes += spec.needs?.memoryBytes ?? 0;
  }
  return { cpus: roundCpus(cpus), memoryBytes };
}
