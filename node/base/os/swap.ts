/** The swap that the processes of a cgroup (v2) can use: the minimum over the machine and all enclosing cgroups. */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { readProcFile as read } from './procfs.ts';
import { hasPlainSwap } from './swap-devices.ts';

export interface Swap {
  readonly totalBytes: number;
  readonly freeBytes: number;
  /** Whether pages can reach a disk unencrypted. The kernel chooses the device, so one such device is enough. */
  readonly isPlain: boolean;
}

const ADD_SWAP =
  'add it with "apt install zram-tools" and PERCENT=50 in /etc/default/zramswap, or on an encrypted disk with "fallocate -l 8G /swapfile && chmod 600 /swapfile && mkswap /swapfile && swapon /swapfile"';

/** A failure says why memory cannot be paged out on request, and what would allow it. */
export function readSwap(cgroup: string, proc = '/proc', sys = '/sys'): Outcome<Swap, string> {
  const meminfo = read(join(proc, 'meminfo'));
  const bytesOf = (name: string): number =>
    1024 * Number(new RegExp(`^${name}:\\s*(\\d+)`, 'm').exec(meminfo)?.[1] ?? 0);
  let totalBytes = bytesOf('SwapTotal');
  let freeBytes = bytesOf('SwapFree');
  if (totalBytes === 0) return fail(`the machine has no swap: ${ADD_SWAP}`);
  if (read(join(proc, 'sys/vm/swappiness')).trim() === '0')
    return fail('vm.swappiness is 0: raise it with "sysctl vm.swappiness=10"');
  if (!existsSync(join(cgroup, 'memory.reclaim')))
    return fail('the kernel has no memory.reclaim: upgrade it to Linux 5.19 or newer');
  for (let group = cgroup; existsSync(join(group, 'memory.swap.max')); group = dirname(group)) {
    const limit = Number.parseInt(read(join(group, 'memory.swap.max')), 10);
    if (limit === 0) return fail(`${group} may not use swap: raise its memory.swap.max, or MemorySwapMax`);
    if (Number.isNaN(limit)) continue;
    totalBytes = Math.min(totalBytes, limit);
    freeBytes = Math.min(freeBytes, Math.max(0, limit - Number(read(join(group, 'memory.swap.current')))));
  }
  return succeed({ totalBytes, freeBytes, isPlain: hasPlainSwap(proc, sys) });
}
