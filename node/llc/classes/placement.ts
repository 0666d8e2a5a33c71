/**
 * Moves a function's processes into its cache class, and checks that the processes stay in the class. Runs under the
 * resctrl lock.
 */
import { unlessVanished } from '../groups/survey.ts';
import { type ListFamilies, moveProcess, strayThreads, type ThreadsOf } from '../groups/tasks.ts';
import type { ResctrlFs } from '../resctrl/port.ts';
import type { ClassMembership, Home } from './member.ts';

export interface PlacementParts {
  readonly fs: ResctrlFs;
  readonly threadsOf: ThreadsOf;
  readonly listFamilies: ListFamilies;
}

/**
 * After this many passes, stop moving processes that fork faster than they are moved, and count them as outside their
 * group.
 */
const MAX_PASSES = 4;

/** Returns the name of the resctrl group of `home`. The root group has the empty name. */
export function groupOf(home: Home): string {
  return home?.state === 'intact' ? home.name : '';
}

/** Moves the processes into the group of `home`. Returns false if a thread is still outside the group. */
export async function moveInto(home: Home, pids: readonly number[], parts: PlacementParts): Promise<boolean> {
  const group = groupOf(home);
  let strays = 0;
  const exists = await unlessVanished(parts.fs, group, async () => {
    for (const pid of pids) strays += (await moveProcess(parts.fs, [group], pid, parts.threadsOf)).length;
  });
  return exists && strays === 0;
}

/**
 * Moves a function's processes and their descendants directly to the function's resctrl group. Returns false if a
 * thread is still outside the group.
 */
export async function moveFamilies(
  member: Pick<ClassMembership, 'home' | 'pids'>,
  parts: PlacementParts,
): Promise<boolean> {
  if (member.pids.size === 0) return true;
  const { fs, threadsOf, listFamilies } = parts;
  for (let pass = 0; pass < MAX_PASSES; pass++) {
    const pids = [...new Set([...member.pids].flatMap(await listFamilies()))];
    // A later pass finds the children that were forked before their parent was moved.
    if ((await strayThreads(fs, groupOf(member.home), pids, threadsOf)).length === 0) return true;
    if (!(await moveInto(member.home, pids, parts))) return false;
  }
  return false;
}

/** Marks the functions that have threads outside their resctrl group, and forgets processes that have ended. */
export async function findStrays(members: readonly ClassMembership[], parts: PlacementParts): Promise<void> {
  const { fs, threadsOf, listFamilies } = parts;
  for (const { pids } of members)
    for (const pid of [...pids]) if ((await threadsOf(pid)).length === 0) pids.delete(pid);
  const occupied = members.filter(({ pids }) => pids.size > 0);
  if (occupied.length === 0) return;
  const familyOf = await listFamilies();
  const pidsOf = ({ pids, entering, isInTransit }: ClassMembership): number[] => {
    const moved = [...pids.difference(entering)];
    return isInTransit ? moved : moved.flatMap(familyOf);
  };
  for (const [group, together] of Map.groupBy(occupied, ({ home }) => groupOf(home))) {
    await unlessVanished(fs, group, async () => {
      // Reading `tasks` walks all threads of the machine, so the usual case reads the file once per group.
      if ((await strayThreads(fs, group, together.flatMap(pidsOf), threadsOf)).length === 0) return;
      for (const member of together)
        if ((await strayThreads(fs, group, pidsOf(member), threadsOf)).length > 0) member.hasStrays = true;
    });
  }
  for (const member of members) member.isInTransit = false;
}
