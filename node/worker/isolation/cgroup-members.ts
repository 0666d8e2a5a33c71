/** Distinguishes the daemon's own processes from others that share its cgroup. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { readProcess } from '../../base/os/procfs.ts';

/**
 * Lists the pids in a cgroup. `own` has this process and its descendants. If the system's Node is too old, a wrapper
 * starts the daemon, and `own` includes that wrapper too.
 */
export function readCgroupMembers(group: string): { own: number[]; foreign: number[] } {
  const isWrapped = process.execArgv.some((word) => word.endsWith('/with-launcher.mjs'));
  const root = isWrapped ? process.ppid : process.pid;
  const members = { own: [] as number[], foreign: [] as number[] };
  for (const word of readFileSync(join(group, 'cgroup.procs'), 'latin1').match(/\d+/g) ?? []) {
    const pid = Number(word);
    // A process of another PID namespace is listed as 0. Skip any other process that has exited since it was listed.
    if (pid !== 0 && readProcess(pid) === null) continue;
    let ancestor = pid;
    while (ancestor !== root && ancestor !== 0) ancestor = readProcess(ancestor)?.parent ?? 0;
    members[ancestor === root ? 'own' : 'foreign'].push(pid);
  }
  return members;
}
