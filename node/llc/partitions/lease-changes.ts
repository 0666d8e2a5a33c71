/** Gives leases their groups and ways in a resctrl mount, and takes them back. */
import { allocate, promote, release, shareAll, transfer } from '../allocation/allocator.ts';
import type { Refusal, Step, WayState } from '../allocation/types.ts';
import { removeGroup } from '../groups/survey.ts';
import { emptyInto, evict } from '../groups/tasks.ts';
import type { Shortage } from './groups.ts';
import { chooseHost, guestsOf } from './guests.ts';
import type { HeldLease } from './held-lease.ts';
import type { Mount } from './mount.ts';
import { distributeSpare, shareLeftovers, unconfine } from './rebalance.ts';
import { ENFORCED, unenforced } from './types.ts';

export type AllocationOutcome =
  | { readonly kind: 'lent' }
  | { readonly kind: 'refused'; readonly refusal: Refusal }
  | { readonly kind: 'short'; readonly of: Shortage }
  | { readonly kind: 'failed'; readonly reason: string };

/**
 * Allocates cache ways to a lease. If `wait` is set, the lease must wait in the shared pool even if a CLOSID seems
 * free, and `wait` is the reason.
 */
export async function allocateLease(
  mount: Mount,
  lease: HeldLease,
  wait: string | null,
): Promise<AllocationOutcome> {
  const { id, domain, ways, sensitive, yields } = lease;
  const asked = { id, domain, ways, sensitive, wait: wait !== null };
  const answer = allocate(mount.state, yields === null ? asked : { ...asked, wanted: yields.wanted });
  if (!answer.ok) return { kind: 'refused', refusal: answer.error };
  const { span, state, steps } = answer.value;
  if (span === null && lease.exclusive) {
    const message = wait ?? `all CLOSIDs of LLC domain ${domain} are in use`;
    return { kind: 'refused', refusal: { code: 'NO_CLOSID', message } };
  }
  const { pool } = mount.parts.names;
  const made = await (span === null ? mount.ownGroups.make(pool) : mount.ownGroups.claim(lease, mount.state));
  if (made !== 'made' && made !== 'there') return { kind: 'short', of: made };
  const failure = await create(mount, lease, state, steps);
  if (failure !== null) {
    if (span === null && made === 'made') await removeGroup(mount.parts.fs, pool);
    await mount.growRoot();
    return { kind: 'failed', reason: failure };
  }
  mount.leaseById.set(id, lease);
  lease.ways = Math.max(ways, mount.topology.minWays);
  if (span !== null) {
    const group = mount.ownGroups.table.groupOf(id) ?? id;
    lease.join('partition', group, group, ENFORCED);
    await mount.ownGroups.limitRun(lease);
  } else {
    const needs = wait ?? 'all classes of service (CLOSIDs) are in use';
    const reason = sensitive ? needs : 'it does not benefit from dedicated cache';
    lease.join('pool', pool, await mount.ownGroups.makeMonitor(id), { enforcement: 'shared', reason });
  }
  mount.updateMasks();
  await unconfine(mount, domain);
  await mount.growRoot();
  await shareLeftovers(mount, domain);
  return { kind: 'lent' };
}

/** Carries out a plan that creates a partition, and releases the partition's resctrl group if the plan fails. */
async function create(
  mount: Mount,
  { id }: HeldLease,
  next: WayState,
  steps: readonly Step[],
): Promise<string | null> {
  const { table } = mount.ownGroups;
  const failure = await mount.applyPlan(next, steps).catch((error: unknown) => {
    table.delete(id);
    throw error;
  });
  if (failure === null) return null;
  table.delete(id);
  if (!mount.groups.has(id)) await removeGroup(mount.parts.fs, id);
  return failure;
}

/** Adds a best-effort lease to the partition of another lease. Returns false if no lease can host it. */
export async function addGuest(mount: Mount, lease: HeldLease): Promise<boolean> {
  const host = chooseHost(lease, mount.leases);
  if (!host?.group) return false;
  const plan = shareAll(mount.state, lease.domain);
  if ((await mount.applyPlan(plan.state, plan.steps)) !== null) return false;
  await mount.ownGroups.unlimitRun(host);
  // The group's counters no longer belong to one run.
  host.monitor = null;
  lease.overcommit(host);
  lease.join(host.hold, host.group, null, {
    enforcement: 'shared',
    reason: 'it shares ways with other best-effort runs',
  });
  mount.leaseById.set(lease.id, lease);
  await distributeSpare(mount, lease.domain);
  return true;
}

/** Releases a lease. Safe to retry after an error. */
export async function releaseLease(mount: Mount, lease: HeldLease): Promise<void> {
  if (!mount.has(lease)) return;
  await leaveGroup(mount, lease);
  const [heir, ...others] = guestsOf(lease, mount.leases);
  if (heir !== undefined) {
    mount.state = transfer(mount.state, lease.id, heir.id);
    mount.ownGroups.table.rename(lease.id, heir.id);
    heir.succeed(lease);
    for (const guest of others) guest.host = heir;
  } else if (lease.host === null) {
    await mount.ownGroups.vacate(lease.id, lease.domain, mount.state.domains);
    lease.wide = null;
    const plan = release(mount.state, lease.id);
    const steps = plan.steps.filter(({ holder }) => holder !== lease.id);
    await mount.applyPlan(plan.state, steps, true);
  }
  mount.leaseById.delete(lease.id);
  lease.leave();
  await unconfine(mount, lease.domain);
  await mount.tidy();
  await shareLeftovers(mount, lease.domain);
}

/**
 * Moves a lease's processes out of its group. A handler process outlives its lease, and must not stay in a group
 * that other leases still use.
 */
export async function leaveGroup(mount: Mount, lease: HeldLease): Promise<void> {
  const { hold, group, monitor } = lease;
  if (hold === 'pool' && monitor !== null) await removeGroup(mount.parts.fs, monitor);
  const others = mount.leases.filter((each) => each !== lease && each.group === group);
  if (hold !== 'partition' || group === null || others.length === 0) return;
  const own = [...lease.pids].filter((pid) => !others.some(({ pids }) => pids.has(pid)));
  await evict(group, own, mount.parts);
  await mount.ownGroups.unlimitRun(lease);
}

/**
 * Gives partitions to the runs that wait in the shared pool, as long as CLOSIDs and monitoring ids are available.
 */
export async function promoteAll(mount: Mount): Promise<void> {
  const { fs } = mount.parts;
  const passed = new Set(mount.leases.filter((lease) => !lease.canMoveUp).map(({ id }) => id));
  for (let up = promote(mount.state, passed); up !== null; up = promote(mount.state, passed)) {
    const { id } = up;
    const lease = mount.leaseById.get(id);
    passed.add(id);
    if (lease === undefined) continue;
    if ((await mount.ownGroups.claim(lease, mount.state)) !== 'made') {
      mount.ownGroups.table.delete(id);
      break;
    }
    const group = mount.ownGroups.table.groupOf(id) ?? id;
    // Write the new partition's mask first. The pool releases its cache ways only after its last member has moved
    // out.
    const own = up.steps.findIndex(({ holder }) => holder === id) + 1;
    if ((await create(mount, lease, up.state, up.steps.slice(0, own))) !== null) continue;
    const monitor = lease.monitor;
    const all = monitor === null || (await emptyInto(fs, monitor, group));
    await mount.applyPlan(up.state, up.steps.slice(own), true);
    if (monitor !== null) await removeGroup(fs, monitor);
    lease.counters.restart();
    const reason = 'not all of its threads could be moved into its partition';
    lease.join('partition', group, group, all ? ENFORCED : unenforced(reason));
    await mount.ownGroups.limitRun(lease);
    await mount.tidy();
  }
}
