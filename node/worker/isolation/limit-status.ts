/** Describes which limits this node enforces, for the log, the health report and `fsched doctor`. Pure. */
import type { LimitStatus } from '../../../protocols/schema/limits.ts';
import type { Outcome } from '../../../protocols/schema/outcome.ts';
import type { Swap } from '../../base/os/swap.ts';

const NO_CPU_LIMIT = '--cpus and --cpu-limit do not limit CPU time';

export function statusWithCgroups(hasCpuController: boolean): LimitStatus {
  const status = { memory: 'cgroup', cpus: 'cgroup', processes: 'cgroup' } as const;
  if (hasCpuController) return status;
  const warning = `${NO_CPU_LIMIT}: the node's cgroup has no cpu controller; set Delegate=yes on its service, and on user@.service if it is a user service`;
  return { ...status, cpus: 'none', warning };
}

export function statusWithoutCgroups(
  reason: string,
  { runsAsRoot }: { readonly runsAsRoot: boolean },
): LimitStatus {
  const gaps = [NO_CPU_LIMIT, 'memory is sampled, so a run can briefly exceed its limit'];
  if (runsAsRoot) gaps.push('--process-limit does not apply to root');
  return {
    memory: 'sampled',
    cpus: 'none',
    processes: runsAsRoot ? 'none' : 'prlimit',
    warning: `runs are not limited by cgroups (${gaps.join('; ')}): ${reason}`,
  };
}

export const NO_CGROUPS_TO_PAGE = 'paging needs cgroups';

export const pagingStatus = (
  swap: Outcome<Swap, string>,
): Pick<LimitStatus, 'swap_bytes' | 'plain_swap' | 'no_paging'> =>
  swap.ok ? { swap_bytes: swap.value.totalBytes, plain_swap: swap.value.isPlain } : { no_paging: swap.error };
