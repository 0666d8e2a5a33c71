/** Detects whether a path is on a file system that is mounted noexec. */
import { readFile } from 'node:fs/promises';
import { parseMounts } from './mountinfo.ts';

export const isOnNoExecMount = async (path: string): Promise<boolean> =>
  isNoExec(path, await readFile('/proc/self/mountinfo', 'utf8').catch(() => ''));

/** @param mounts as in /proc/self/mountinfo (proc_pid_mountinfo(5)) */
export function isNoExec(path: string, mounts: string): boolean {
  const holders = parseMounts(mounts).filter(
    ({ point }) => point === '/' || path === point || path.startsWith(`${point}/`),
  );
  // The sort is stable: of several mounts with the same mount point, the last hides the earlier ones.
  const deepest = holders.sort((a, b) => a.point.length - b.point.length).at(-1);
  return deepest?.options.includes('noexec') ?? false;
}
