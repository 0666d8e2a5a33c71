/** Follows what other programs and CPU hotplug change in a resctrl mount. */
import { release } from '../allocation/allocator.ts';
import { rebase } from '../allocation/rebase.ts';
import { openState, removeGroup, type Survey, survey } from '../groups/survey.ts';
import { leaveGroup } from './lease-changes.ts';
import type { Mount } from './mount.ts';

/** Adapts to other programs' changes: ways and CLOSIDs that they took, and groups of ours that they removed. */
export async function refresh(mount: Mount): Promise<void> {
  const { fs, topology, names } = mount.parts;
  const seen = await survey(fs, topology, names);
  mount.seen = seen;
  mount.unowned.root.seen(seen.root);
  mount.unowned.hasSiblingNode = names.hasSiblingNode(seen.foreign);
  mount.unowned.overlaps.update(seen, mount.state.domains);
  const { classes, hasSiblingNode } = mount.unowned;
  // Remove the groups of the cache classes if another fsched node uses this machine. That node could not narrow
  // those groups before it allocates cache ways.
  if (hasSiblingNode) for (const group of classes.all) await classes.remove(group);
  mount.parts.functions.onMasks();
  mount.ownGroups.hasPool = seen.ours.has(names.pool);
  const known = new Set([names.pool, ...mount.groups, ...classes.all.map(({ name }) => name)]);
  // Remove groups that an earlier, failed removal left behind.
  for (const group of seen.ours) if (!known.has(group)) await removeGroup(fs, group);
  if (mount.leaseById.size === 0) {
    await mount.ownGroups.removePool();
    if (!hasSiblingNode) mount.unowned.root.adopt();
    mount.state = openState(seen, mount.parts, mount.unowned.root);
    // Widen the root group, because other programs may have released cache ways that the root group originally had.
    if (!hasSiblingNode) await mount.growRoot();
    return;
  }
  await dropVanished(mount, seen.ours);
  await followForeignWays(mount, seen);
  await mount.fit();
}

async function dropVanished(mount: Mount, ours: ReadonlySet<string>): Promise<void> {
  for (const lease of mount.leases) {
    const { group, hold } = lease;
    if (group === null || ours.has(group)) continue;
    mount.leaseById.delete(lease.id);
    mount.ownGroups.table.delete(lease.id);
    lease.lose(`another program removed ${group}`);
    mount.parts.logger.warn({ group, runId: lease.runId }, 'a group was removed by another program');
    const plan = release(mount.state, lease.id);
    // If the pool's group is gone, this loop drops each of its members in turn.
    const steps = hold === 'partition' ? plan.steps.filter(({ holder }) => holder !== lease.id) : [];
    await mount.applyPlan(plan.state, steps, true);
  }
}

async function followForeignWays(mount: Mount, seen: Survey): Promise<void> {
  const plan = rebase(mount.state, openState(seen, mount.parts, mount.unowned.root));
  await mount.applyPlan(plan.state, plan.steps, true);
  for (const lease of mount.leases.filter((each) => plan.lost.includes((each.host ?? each).id))) {
    mount.leaseById.delete(lease.id);
    mount.ownGroups.table.delete(lease.id);
    if (lease.hold === 'pool' || mount.groups.has(lease.group ?? '')) await leaveGroup(mount, lease);
    const isThere = plan.state.domains.some((domain) => domain.id === lease.domain);
    const taken = 'another program took its ways, and there are no others';
    lease.lose(isThere ? taken : `all CPUs of LLC domain ${lease.domain} are offline`);
  }
  if (plan.lost.length > 0) await mount.tidy();
}
