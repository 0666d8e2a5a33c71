/** Reads the threads of a process tree and their resctrl groups from procfs, in the thread pool. */
import { readdir, readFile } from 'node:fs/promises';

/** Each thread costs several system calls, so a larger tree is not read. */
const MAX_THREADS = 128;

export interface ThreadGroups {
  /** Empty for the root group. */
  readonly control: string;
  /** Empty outside any monitor group. */
  readonly monitor: string;
}

/** Returns the groups by thread id. The result is empty if the tree is gone or too large. */
export type ReadTree = (pid: number) => Promise<ReadonlyMap<number, ThreadGroups>>;

const read = (path: string): Promise<string> => readFile(path, 'utf8').catch(() => '');

export async function readTree(root: number, procRoot = '/proc'): ReturnType<ReadTree> {
  const threads = new Map<number, ThreadGroups>();
  const pids = new Set([root]);
  let left = MAX_THREADS;
  for (const pid of pids) {
    const tids = await readdir(`${procRoot}/${pid}/task`).catch(() => []);
    left -= Math.max(1, tids.length);
    if (left < 0) return new Map();
    for (const tid of tids) {
      const directory = `${procRoot}/${pid}/task/${tid}`;
      const [, control, monitor = ''] =
        /^res:\/?(.*)\nmon:(.*)/.exec(await read(`${directory}/cpu_resctrl_groups`)) ?? [];
      if (control !== undefined) threads.set(Number(tid), { control, monitor });
      for (const child of (await read(`${directory}/children`)).match(/\d+/g) ?? []) pids.add(Number(child));
    }
  }
  return threads;
}
