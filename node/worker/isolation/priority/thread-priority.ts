/** Sets the scheduling attributes of threads and autogroups (sched(7), sched_setattr(2)). */
import { writeFileSync } from 'node:fs';
import type { Ids } from '../../../base/os/act-as.ts';
import { readSmallFile } from '../../../base/os/procfs.ts';
import type { ThreadAttributes } from '../../launcher/frames.ts';
import type { LauncherClient } from '../../launcher/launcher-client.ts';
import type { Thread } from './process-tree.ts';
import type { KernelPriority } from './types.ts';

const SCHED_OTHER = 0;
export const SCHED_IDLE = 5;
/**
 * Whatever its weight, a thread that wakes up waits until the running one has used its time slice. From Linux 6.12 on,
 * a shorter slice lets it go first. Older kernels ignore the value.
 */
const URGENT_SLICE_NS = 100_000;
const CAP_SYS_NICE = 23n;

/** Raising a priority needs CAP_SYS_NICE in the initial user namespace, because programs have an RLIMIT_NICE of 0. */
export function canRaisePriority(): boolean {
  const effective = /^CapEff:\s*(\w+)/m.exec(readSmallFile('/proc/self/status') ?? '')?.[1] ?? '0';
  const ids = readSmallFile('/proc/self/uid_map');
  const isInitial = ids === null || /^\s*0\s+0\s+4294967295\s*$/.test(ids);
  return isInitial && ((BigInt(`0x${effective}`) >> CAP_SYS_NICE) & 1n) === 1n;
}

export interface ThreadTools {
  readonly launcher: Pick<LauncherClient, 'setAttributes' | 'setAffinity'>;
  /** The result of `canRaisePriority`. */
  readonly isPrivileged: boolean;
  /** The nice value with which the daemon was started, and which programs inherit. */
  readonly startNice: number;
}

export const attributesOf = ({ nice, policy }: KernelPriority): ThreadAttributes => ({
  policy: policy === 'idle' ? SCHED_IDLE : SCHED_OTHER,
  nice,
  sliceNs: policy === 'urgent' ? URGENT_SLICE_NS : 0,
  isInherited: true,
});

/**
 * Failures are not reported. The next check detects them and tries again.
 * @param owner the user of the threads, if that is not the daemon's
 */
export function setThreads(
  threads: readonly Thread[],
  attributes: ThreadAttributes,
  owner: Ids | null,
  { launcher, isPrivileged }: ThreadTools,
): void {
  // Without CAP_SYS_NICE, even root can change only the threads of its own effective user.
  const user = isPrivileged ? null : owner;
  const tids = threads.map(({ tid }) => tid);
  if (tids.length > 0) launcher.setAttributes(tids, attributes, user?.uid ?? null);
}

/** Returns null if the kernel has no autogroups, or the process is gone. */
export function readAutogroupNice(pid: number): number | null {
  const nice = / nice (-?\d+)/.exec(readSmallFile(`/proc/${pid}/autogroup`) ?? '')?.[1];
  return nice === undefined ? null : Number(nice);
}

/** Sets the nice value of a process's autogroup. Returns false if the value should be checked again later. */
export function setAutogroupNice(pid: number, nice: number): boolean {
  if ((readAutogroupNice(pid) ?? nice) === nice) return true;
  try {
    writeFileSync(`/proc/${pid}/autogroup`, String(nice));
    return false;
  } catch (error) {
    // Without CAP_SYS_ADMIN, the kernel allows only ten such changes per second across the machine.
    return (error as NodeJS.ErrnoException).code !== 'EAGAIN';
  }
}
