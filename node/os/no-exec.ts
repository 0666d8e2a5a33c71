/** Detects whether a path is on a file system that is mounted noexec. */
import { readFile } from 'node:fs/promises';

export const isOnNoExecMount = async (path: string): Promise<boolean> =>
  isNoExec(path, await readFile('/proc/self/mountinfo', 'utf8').catch(() => ''));

/** @param mounts as in /proc/self/mountinfo (proc_pid_mountinfo(5)) */
export function isNoExec(path: string, mounts: string): boolean {
  let deepest = { point: '', options: '' };
  for (const line of mounts.split('\n')) {
    const [, , , , escaped = '', options = ''] = line.split(' ');
    const point = escaped.replace(/\\([0-7]{3})/g, (_, code: string) =>
      String.fromCharCode(Number.parseInt(code, 8)),
    );
    const holds = point === '/' || path === point || path.startsWith(`${point}/`);
    // If several mounts have the same mount point, the last mount hides the earlier ones.
    if (point !== '' && holds && point.length >= deepest.point.length) deepest = { point, options };
  }
  return deepest.options.split(',').includes('noexec');
}
