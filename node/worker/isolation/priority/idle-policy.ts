/**
 * Lowers the CPU priority of processes without cgroups: their threads get SCHED_IDLE, and their autogroups nice 19
 * (sched(7)).
 *
 * Both are needed. Where autogroups apply, the kernel first divides the CPU among sessions, and each program has its
 * own session. The nice value alone does not make the kernel treat a CPU as free when a call wakes up.
 */
import { writeFileSync } from 'node:fs';
import type { LauncherClient } from '../../../launcher/launcher-client.ts';
import { actAs, type Ids } from '../../../os/act-as.ts';
import { readSmallFile } from '../../../os/procfs.ts';
import { readThreads, type Thread, type TreeRoot } from './process-tree.ts';

const SCHED_OTHER = 0;
const SCHED_IDLE = 5;
const LOWEST_NICE = 19;
const CAP_SYS_NICE = 23n;
const CHRT_TIMEOUT_MS = 5000;

/** Leaving SCHED_IDLE needs CAP_SYS_NICE in the initial user namespace, because programs have an RLIMIT_NICE of 0. */
export function canLeaveIdlePolicy(): boolean {
  const effective = /^CapEff:\s*(\w+)/m.exec(readSmallFile('/proc/self/status') ?? '')?.[1] ?? '0';
  const ids = readSmallFile('/proc/self/uid_map');
  const isInitial = ids === null || /^\s*0\s+0\s+4294967295\s*$/.test(ids);
  return isInitial && ((BigInt(`0x${effective}`) >> CAP_SYS_NICE) & 1n) === 1n;
}

export interface PolicyTools {
  readonly launcher: Pick<LauncherClient, 'setPolicy'> | null;
  /** Path of chrt(1), which is used if there is no launcher. */
  readonly chrt: string | null;
  readonly canRaise: boolean;
}

/**
 * Implements `PriorityControl.setLow`.
 * @param owner the program's user, if that is not the daemon's
 */
export async function setIdlePolicy(
  root: TreeRoot,
  owner: Ids | null,
  isLow: boolean,
  tools: PolicyTools,
): Promise<boolean> {
  const threads = await readThreads(root);
  const others =
    isLow || tools.canRaise ? threads.filter(({ policy }) => (policy === SCHED_IDLE) !== isLow) : [];
  // Without CAP_SYS_NICE, even root can change only the threads of its own effective user.
  const changed = others.length > 0 && setPolicy(others, tools.canRaise ? null : owner, isLow, tools);
  const pids = [...new Set(threads.map(({ pid }) => pid))];
  const settled = pids.map((pid) => setAutogroupNice(pid, isLow ? LOWEST_NICE : 0));
  await changed;
  return others.length === 0 && !settled.includes(false);
}

async function setPolicy(
  threads: readonly Thread[],
  user: Ids | null,
  isLow: boolean,
  { launcher, chrt }: PolicyTools,
): Promise<void> {
  const tids = threads.map(({ tid }) => tid);
  if (launcher !== null) return launcher.setPolicy(tids, isLow ? SCHED_IDLE : SCHED_OTHER, user?.uid ?? null);
  if (chrt === null) return;
  const script = `for pid; do "$0" --all-tasks ${isLow ? '--idle' : '--other'} --pid 0 "$pid"; done`;
  const pids = new Set(threads.map(({ pid }) => String(pid)));
  const options = { cwd: '/', timeoutMs: CHRT_TIMEOUT_MS };
  // Ignore a failure. The next check detects it and tries again.
  await actAs(user, ['sh', '-c', script, chrt, ...pids], options).catch(() => null);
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
