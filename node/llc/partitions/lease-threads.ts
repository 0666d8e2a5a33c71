/** Moves the processes of leases into their groups, and checks the leases against the kernel's state. */

import { type Masks, readMasks, unlessVanished } from '../groups/survey.ts';
import { moveProcess, strayThreads, type ThreadsOf } from '../groups/tasks.ts';
import { formatMask } from '../masks.ts';
import type { ResctrlFs } from '../resctrl/port.ts';
import { refresh } from './foreign-changes.ts';
import type { HeldLease } from './held-lease.ts';
import type { Mount } from './mount.ts';
import { type EnforcementStatus, unenforced } from './types.ts';

const SHARED_PROCESS = 'it shares its process with another run';

export async function enterLease(mount: Mount, lease: HeldLease, pid: number): Promise<void> {
  const { fs, threadsOf } = mount.parts;
  const { group, monitor } = lease;
  // Record the process under the lock, so that no other operation sees the process before it has been moved, or
  // moves the lease to a new partition without the process.
  lease.entered(pid);
  lease.isEntering = true;
  if (group === null) return;
  for (const other of mount.leases)
    if (other.group !== group && other.pids.delete(pid)) other.sharesProcess = true;
  await unlessVanished(fs, group, async () => {
    const path = monitor === null || monitor === group ? [group] : [group, monitor];
    const strays = await moveProcess(fs, path, pid, threadsOf);
    if (strays.length > 0) lease.setStatus(outside(strays));
  });
  await verify(mount, lease, [pid]);
}

/** Verifies all leases against the kernel's state, including the descendants of their processes. */
export async function verifyAll(mount: Mount): Promise<void> {
  // Scan once for all leases, because the cost is proportional to the machine's number of processes.
  const familyOf = mount.leases.some(({ pids }) => pids.size > 0)
    ? await mount.parts.listFamilies()
    : () => [];
  for (const lease of mount.leases) {
    const { pids, isEntering, sharesProcess } = lease;
    lease.isEntering = false;
    if (sharesProcess) lease.share(SHARED_PROCESS);
    // The processes of a pre-started handler enter the lease one by one, so any process that has not entered yet is
    // checked in the next maintenance round.
    await verify(mount, lease, isEntering || sharesProcess ? [...pids] : [...pids].flatMap(familyOf));
  }
  mount.parts.functions.onMasks();
}

/** Verifies one lease against the kernel's state. A mismatch marks the lease as unenforced. */
async function verify(mount: Mount, lease: HeldLease, pids: readonly number[]): Promise<void> {
  const { group } = lease;
  if (group === null) return;
  const work = () =>
    compare(lease, group, pids, mount.ownGroups.expectedMasks(lease, mount.state), mount.parts);
  if (await unlessVanished(mount.parts.fs, group, work)) return;
  await refresh(mount);
  await mount.tidy();
}

/**
 * Verifies a lease's masks, and that the threads of `pids` are in the lease's group. A mismatch marks the lease as
 * unenforced.
 */
async function compare(
  lease: HeldLease,
  group: string,
  pids: readonly number[],
  expected: Masks,
  { fs, threadsOf }: { readonly fs: ResctrlFs; readonly threadsOf: ThreadsOf },
): Promise<void> {
  const masks = await readMasks(fs, group);
  if (masks === null) return;
  for (const [domain, wanted] of expected) {
    const actual = masks.get(domain);
    // A domain that is missing from the masks has just gone offline. The next maintenance round handles that case.
    if (actual === wanted || actual === undefined) continue;
    const found = `domain ${domain} has mask ${formatMask(actual)}, not ${formatMask(wanted)}`;
    lease.setStatus(unenforced(`another program changed ${group}: ${found}`));
  }
  // Check only the control group. Runs that share a process each have a monitor group, but a thread can be in only one
  // monitor group.
  const strays = await strayThreads(fs, group, pids, threadsOf);
  if (strays.length > 0) lease.setStatus(outside(strays));
}

function outside(tids: readonly number[]): EnforcementStatus {
  return unenforced(`threads ${tids.join(', ')} of the run are outside of its group`);
}
