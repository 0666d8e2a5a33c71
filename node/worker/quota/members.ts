/** Lists the processes of a running program. */
import { existsSync } from 'node:fs';
import { setImmediate as breathe } from 'node:timers/promises';
import { listProcesses, readOwner } from '../../base/os/procfs.ts';
import { readTreeMemory } from './memory-usage.ts';
import { rootOf } from './tree-root.ts';

interface Program {
  readonly name: string;
  readonly pid: number;
  /** Null if the program shares its user with others. */
  readonly uid: number | null;
}

/** How many /proc files are read synchronously before yielding to the event loop. */
const AT_A_TIME = 64;
const LISTS_CHILDREN = existsSync('/proc/thread-self/children');

/**
 * Returns the launcher's init process of a program. It adopts orphans, so a walk from there finds all of the program's
 * processes. Null means that only the process table shows them.
 */
export function subreaperOf(pid: number): number | null {
  const root = LISTS_CHILDREN ? rootOf(pid) : { pid, isMember: true };
  return root.isMember ? null : root.pid;
}

/** Returns the pids by name. With the launcher, the cost does not depend on the machine's other processes. */
export async function findMembers(
  programs: readonly Program[],
): Promise<ReadonlyMap<string, readonly number[]>> {
  const walked = new Map<string, number[]>();
  for (const { name, pid } of programs) {
    if (walked.size > 0) await breathe();
    const init = subreaperOf(pid);
    if (init === null) continue;
    const tree = await readTreeMemory([init]);
    walked.set(
      name,
      tree.map((each) => each.pid).filter((each) => each !== init),
    );
  }
  const others = programs.filter(({ name }) => !walked.has(name));
  return others.length === 0 ? walked : new Map([...walked, ...(await scanMembers(others))]);
}

export const membersOf = async (pid: number, uid: number | null): Promise<readonly number[]> =>
  (await findMembers([{ name: '', pid, uid }])).get('') ?? [];

/**
 * Searches the machine's process table for each run's main process with its descendants, group and session, and for
 * all processes of its user.
 */
export async function scanMembers(runs: readonly Program[]): Promise<ReadonlyMap<string, readonly number[]>> {
  const processes = (await listProcesses())?.entries ?? [];
  const nameOf = new Map(runs.map(({ pid, name }) => [pid, name]));
  const userOf = new Map(runs.flatMap(({ uid, name }) => (uid === null ? [] : [[uid, name] as const])));
  for (const [index, { pid }] of userOf.size === 0 ? [] : processes.entries()) {
    if (index % AT_A_TIME === AT_A_TIME - 1) await breathe();
    const name = userOf.get(readOwner(pid) ?? -1);
    if (name !== undefined) nameOf.set(pid, name);
  }
  for (let before = -1; before !== nameOf.size;) {
    before = nameOf.size;
    for (const { pid, parent, group, session } of processes) {
      const name = nameOf.get(pid) ?? nameOf.get(parent) ?? nameOf.get(group) ?? nameOf.get(session);
      if (name !== undefined) nameOf.set(pid, name);
    }
  }
  const members = new Map<string, number[]>(runs.map(({ name }) => [name, []]));
  for (const [pid, name] of nameOf) members.get(name)?.push(pid);
  return members;
}
