/** Moves threads between groups. A write to `tasks` moves one thread, and its later children inherit the group. */
import { inGroup, nullIf, type ResctrlFs } from '../resctrl/port.ts';

/** Returns the ids of a process's living threads, or an empty list if the process is gone. */
export type ThreadsOf = (pid: number) => Promise<readonly number[]>;

/** Scans all processes once, and returns a lookup from a pid to that process and its descendants. */
export type ListFamilies = () => Promise<(pid: number) => readonly number[]>;

/** The maximum number of passes over a process, which may create threads faster than they are moved. */
const MAX_ROUNDS = 16;

export async function readTasks(fs: ResctrlFs, group: string): Promise<Set<number>> {
  const text = await fs.read(inGroup(group, 'tasks'));
  return new Set(text.split('\n').filter(Boolean).map(Number));
}

/** Moves a thread into a group. Does nothing if the thread has exited. */
async function moveThread(fs: ResctrlFs, group: string, tid: number): Promise<void> {
  await nullIf(['ESRCH'], fs.write(inGroup(group, 'tasks'), `${tid}\n`));
}

/**
 * Returns the threads of these processes that are outside the group. Threads that start or exit during the check are
 * ignored, because a new thread is in its creator's group and an exited thread is in no group.
 */
export async function strayThreads(
  fs: ResctrlFs,
  group: string,
  pids: readonly number[],
  threadsOf: ThreadsOf,
): Promise<number[]> {
  const living = async () => (await Promise.all(pids.map(threadsOf))).flat();
  const before = await living();
  if (before.length === 0) return [];
  const inside = await readTasks(fs, group);
  const missing = before.filter((tid) => !inside.has(tid));
  if (missing.length === 0) return [];
  const after = new Set(await living());
  return missing.filter((tid) => after.has(tid));
}

/** Moves all threads of a process into each of `groups` in turn. Returns the threads still outside the last one. */
export async function moveProcess(
  fs: ResctrlFs,
  groups: readonly string[],
  pid: number,
  threadsOf: ThreadsOf,
): Promise<number[]> {
  let strays: number[] = [pid];
  for (let round = 0; round < MAX_ROUNDS && strays.length > 0; round++) {
    for (const tid of strays) for (const group of groups) await moveThread(fs, group, tid);
    strays = await strayThreads(fs, groups.at(-1) ?? '', [pid], threadsOf);
  }
  return strays;
}

/** Moves the surviving threads of these processes and their descendants from `group` back to the root group. */
export async function evict(
  group: string,
  pids: readonly number[],
  { fs, threadsOf, listFamilies }: { fs: ResctrlFs; threadsOf: ThreadsOf; listFamilies: ListFamilies },
): Promise<void> {
  const threads = async (of: readonly number[]) => (await Promise.all(of.map(threadsOf))).flat();
  if ((await threads(pids)).length === 0) return;
  for (let round = 0; round < MAX_ROUNDS; round++) {
    const inside = await readTasks(fs, group);
    const left = (await threads(pids.flatMap(await listFamilies()))).filter((tid) => inside.has(tid));
    if (left.length === 0) return;
    for (const tid of left) await moveThread(fs, '', tid);
  }
}

/** Moves all threads from one group to another. Returns false if some remain. */
export async function emptyInto(fs: ResctrlFs, from: string, to: string): Promise<boolean> {
  for (let round = 0; round < MAX_ROUNDS; round++) {
    const inside = await readTasks(fs, from);
    if (inside.size === 0) return true;
    for (const tid of inside) await moveThread(fs, to, tid);
  }
  return false;
}
