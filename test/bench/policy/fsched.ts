/** fsched's scheduler, as one of the policies that the simulation of arriving runs compares. */
import assert from 'node:assert/strict';
import { popCount } from '../../../node/llc/masks.ts';
import type { PartitionLease } from '../../../node/llc/partitions/types.ts';
import { startCluster, type Variant } from './cluster.ts';
import type { Job } from './scenarios.ts';
import type { Partition, PolicyFactory } from './simulate.ts';

export const fsched =
  (variant: Variant): PolicyFactory =>
  async (server, clock, jobs) => {
    const { submit, finish, leases, unallocated, stateStore } = await startCluster(
      variant,
      server,
      clock,
      jobs,
    );
    const refuses = ({ id }: Job): boolean => {
      const run = stateStore.run(id);
      const choice = run?.assignment?.choice ?? run?.spec.choice;
      return choice != null && choice.expectedSlowdown > choice.maxSlowdown;
    };
    return { submit, finish, refuses, partitions: () => byMask(leases, unallocated) };
  };

/** The contention model needs the masks of a domain to be equal or disjoint. */
function byMask(leases: ReadonlyMap<Job, PartitionLease>, unallocated: number): Partition[] {
  return [...Map.groupBy(leases, ([, lease]) => lease.domain)].flatMap(([domain, own]) => {
    let used = 0;
    return [...Map.groupBy(own, ([, lease]) => lease.mask ?? unallocated)].map(([mask, members]) => {
      assert.equal(used & mask, 0, 'two masks overlap in part');
      used |= mask;
      return { domain, ways: popCount(mask), jobs: members.map(([job]) => job) };
    });
  });
}
