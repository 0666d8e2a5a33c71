/** Reports whether the resource limits of runs are enforced, and whether idle instances can be paged out. */
import { constants, existsSync } from 'node:fs';
import { access, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { LimitStatus } from '../../../protocols/schema/limits.ts';
import { fail } from '../../../protocols/schema/outcome.ts';
import { formatBytes } from '../../base/lib/format.ts';
import { succeeds } from '../../base/lib/or-null.ts';
import { findOwnCgroup } from '../../base/os/own-cgroup.ts';
import { readSwap } from '../../base/os/swap.ts';
import { readCgroupMembers } from '../../worker/isolation/cgroup-members.ts';
import { NO_CGROUP_V2 } from '../../worker/isolation/cgroup-tree.ts';
import {
  NO_CGROUPS_TO_PAGE,
  pagingStatus,
  statusWithCgroups,
  statusWithoutCgroups,
} from '../../worker/isolation/limit-status.ts';
import { sharesMechanism } from '../../worker/isolation/priority/node-priority.ts';
import type { NodeConfig } from '../config/config.ts';
import { type Finding, finding } from './finding.ts';
import { nodeIn } from './listeners.ts';

/**
 * Checks how limits are enforced. `reported` is the running node's own status, which is needed because the node's
 * cgroup differs from this command's.
 */
export async function checkLimits(
  { dataDir }: NodeConfig,
  reported: LimitStatus | undefined,
): Promise<Finding[]> {
  if (reported !== undefined) return [describe('the running node', reported), ...describePaging(reported)];
  const pid = await nodeIn(dataDir);
  if (pid === null) {
    const group = findOwnCgroup();
    const status = await predictLimits(group);
    const shares = sharesMechanism(status.cpus === 'cgroup');
    const swap = group !== null && status.memory === 'cgroup' ? readSwap(group) : fail(NO_CGROUPS_TO_PAGE);
    return [
      describe('a node started from this shell', { ...status, shares }),
      ...describePaging(pagingStatus(swap)),
    ];
  }
  const message = `the running node (process ${pid}) does not report its limits: restart it if fsched was upgraded`;
  return [finding('cgroups', 'missing', message)];
}

export function describePaging({
  swap_bytes: bytes,
  plain_swap: isPlain,
  no_paging: reason,
}: Partial<LimitStatus>): Finding[] {
  if (bytes !== undefined)
    return [
      finding(
        'swap',
        'ok',
        `idle instances are paged out to ${formatBytes(bytes)} of swap${isPlain ? '; those with secrets are stopped instead, because not all of it is zram or encrypted' : ''}`,
      ),
    ];
  const gain = 'idle instances beyond half of the memory are stopped; in swap, they would stay ready';
  return reason === undefined ? [] : [finding('swap', 'missing', `${gain}, but ${reason}`)];
}

const SHARES: Record<NonNullable<LimitStatus['shares']>, string> = {
  cgroup: 'cgroup weights',
  nice: 'nice values',
  pause: 'pauses, because raising a priority needs cgroups or CAP_SYS_NICE',
};

const PRIORITIES: Record<NonNullable<LimitStatus['priority']>, string> = {
  cgroup: 'yield the CPU to calls through cgroups',
  'sched-idle': 'yield the CPU to calls through SCHED_IDLE',
  'sched-idle-permanent': 'yield the CPU to calls through SCHED_IDLE, permanently without CAP_SYS_NICE',
  none: 'do not yield the CPU to calls: upgrade the node',
};

function describe(subject: string, status: LimitStatus): Finding {
  const { warning, priority, shares, cache_time_sharing: sharesCache } = status;
  const clauses = [
    warning === undefined
      ? `${subject} limits the memory, CPU time and processes of each run`
      : `on ${subject}, ${warning}`,
    shares && `tenants' CPU shares and slowdown targets are kept with ${SHARES[shares]}`,
    priority && `best-effort runs ${PRIORITIES[priority]}`,
    sharesCache !== undefined && `cache time sharing is ${sharesCache ? 'on' : 'off'}`,
  ];
  return finding('cgroups', warning === undefined ? 'ok' : 'missing', clauses.filter(Boolean).join('; '));
}

/** Predicts the status of a node that starts in this cgroup, without changing the cgroup. */
export async function predictLimits(group: string | null): Promise<LimitStatus> {
  const without = (reason: string) => statusWithoutCgroups(reason, { runsAsRoot: false });
  if (group === null) return without(NO_CGROUP_V2);
  const unusable = (problem: string) =>
    without(
      `${group} ${problem}; start the node as a service with Delegate=yes, on a system with only cgroup v2`,
    );
  const controllers = (await readFile(join(group, 'cgroup.controllers'), 'utf8').catch(() => '')).split(
    /\s+/,
  );
  const missing = ['memory', 'pids'].filter((name) => !controllers.includes(name));
  if (missing.length > 0) return unusable(`has no ${missing.join(' and no ')} controller`);
  if (!(await succeeds(access(join(group, 'cgroup.subtree_control'), constants.W_OK))))
    return unusable('is not delegated to this user');
  // Only the root cgroup has no `cgroup.type` file, and the root cgroup may contain any processes.
  if (existsSync(join(group, 'cgroup.type')) && readCgroupMembers(group).foreign.length > 0)
    return unusable('contains other processes');
  return statusWithCgroups(controllers.includes('cpu'));
}
