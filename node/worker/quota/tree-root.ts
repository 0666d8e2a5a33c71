/** Finds the process whose descendants include all of a program's processes. */
import { readProcess } from '../../base/os/procfs.ts';

/**
 * The root of a process tree: the program's main process, or the launcher's init process above it. The init process
 * and the helpers in its session do not count as part of the program.
 */
export interface TreeRoot {
  readonly pid: number;
  readonly isMember: boolean;
}

const parentOf = (child: number): number => readProcess(child)?.parent ?? 0;

/** The launcher's init process adopts orphans. If it was killed, the new parent also has children from other runs. */
export function rootOf(pid: number): TreeRoot {
  const init = parentOf(pid);
  const isAlive = init !== 0 && parentOf(parentOf(init)) === process.pid;
  return isAlive ? { pid: init, isMember: false } : { pid, isMember: true };
}
