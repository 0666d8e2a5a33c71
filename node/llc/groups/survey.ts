/** Reads the current state of resctrl: the root group's masks, our groups and other programs' groups. */
import { openWays } from '../allocation/allocator.ts';
import { openDomain } from '../allocation/domain.ts';
import type { PoolLimits, WayState } from '../allocation/types.ts';
import { parseCpuList } from '../cpu-list.ts';
import { fullMask, intersect, unite, without } from '../masks.ts';
import { inGroup, nullIf, ResctrlError, type ResctrlFs, readIfThere } from '../resctrl/port.ts';
import type { ResctrlTopology } from '../resctrl/resctrl-topology.ts';
import { formatSchemata, parseL3Masks } from '../resctrl/schemata.ts';
import { type GroupNames, isClassGroup } from './group-names.ts';
import { describeLack, findLack } from './shortage.ts';

/** Masks by online domain id. With CDP, each is the union of the data and code masks. */
export type Masks = ReadonlyMap<number, number>;

export interface Survey {
  readonly root: Masks;
  readonly ours: ReadonlySet<string>;
  /** The names of other programs' groups. */
  readonly foreign: readonly string[];
  /** The CLOSIDs that this node may use: all except those of the root group and of other programs. */
  readonly closids: number;
  /** Ways that other programs hold. */
  readonly foreignMasks: Masks;
  /** By the name of another program's group: the ways that it can fill, although this node may allocate them. */
  readonly overlapping: ReadonlyMap<string, Masks>;
}

/** Entries of the root directory that are not groups. */
const CONTROL_FILES: ReadonlySet<string> = new Set(
  'cpus cpus_list info mode mon_data mon_groups schemata size tasks'.split(' '),
);

export async function listGroups(fs: ResctrlFs): Promise<string[]> {
  return (await fs.list('')).filter((name) => !CONTROL_FILES.has(name));
}

/** Reads a group's masks by domain. Returns null if the group does not exist. */
export async function readMasks(fs: ResctrlFs, group: string): Promise<Map<number, number> | null> {
  const text = await readIfThere(fs, inGroup(group, 'schemata'));
  if (text === null) return null;
  const masks = new Map<number, number>();
  for (const { values } of parseL3Masks(text))
    for (const [domain, mask] of values) masks.set(domain, unite(masks.get(domain) ?? 0, mask));
  return masks;
}

/**
 * Formats masks with one line per cache resource. With CDP, data and code get the same ways. No bandwidth line is
 * written, so bandwidth limits stay unchanged.
 */
export function schemataOf(caches: ResctrlTopology['caches'], masks: Masks): string {
  return formatSchemata(caches.map((resource) => ({ resource, values: masks })));
}

export async function survey(fs: ResctrlFs, topology: ResctrlTopology, names: GroupNames): Promise<Survey> {
  const root = await readMasks(fs, '');
  if (root === null) throw new ResctrlError('ENOENT', 'read schemata', null);
  const entries = await listGroups(fs);
  const others = entries.filter((name) => !names.isOurs(name));
  const groups: { name: string; masks: Masks; exclusive: boolean }[] = [];
  let closids = topology.closids - 1;
  for (const name of others) {
    const masks = await readMasks(fs, name);
    if (masks === null) continue;
    const mode = (await readIfThere(fs, inGroup(name, 'mode')))?.trim() ?? 'shareable';
    groups.push({ name, masks, exclusive: mode !== 'shareable' });
    // A group returns its CLOSID once its region is locked (resctrl.rst, "Cache Pseudo-Locking").
    if (mode !== 'pseudo-locked') closids--;
  }
  const held = new Map<number, number>();
  const hold = (masks: Iterable<readonly [number, number]>) => {
    for (const [domain, mask] of masks) held.set(domain, unite(held.get(domain) ?? 0, mask));
  };
  for (const { masks, exclusive } of groups) if (exclusive) hold(masks);
  // The kernel gives every new group all cache ways outside exclusive groups. A group with that default mask has not
  // deliberately claimed any ways.
  const unchosen = new Map(
    [...root.keys()].map((id) => [id, without(fullMask(topology.ways), held.get(id) ?? 0)]),
  );
  for (const { name, masks, exclusive } of groups) {
    if (!exclusive && !isClassGroup(name))
      hold([...masks].filter(([id, mask]) => !isOpen(mask, unchosen.get(id), root.get(id))));
  }
  const ours = new Set(entries.filter((name) => names.isOurs(name)));
  const overlapping = new Map<string, Masks>();
  for (const { name, masks } of groups) {
    const beyond = [...masks].filter(([id, mask]) => without(mask, held.get(id) ?? 0) !== 0);
    // Skip a group that cannot overlap, because the kernel scans all threads for each read of `tasks`.
    if (beyond.length === 0) continue;
    const isUsedOn = await usageOf(fs, name, topology);
    const used = beyond.filter(([id]) => isUsedOn(id));
    if (used.length > 0) overlapping.set(name, new Map(used));
  }
  const foreign = groups.map(({ name }) => name);
  return { root, ours, foreign, closids: Math.max(0, closids), foreignMasks: held, overlapping };
}

/**
 * Returns whether anything can run in a group on a domain. Its threads may run anywhere, and its CPUs apply its masks
 * to the root group's threads (kernel documentation, resctrl.rst, "Resource allocation rules").
 */
async function usageOf(
  fs: ResctrlFs,
  group: string,
  { domains }: ResctrlTopology,
): Promise<(domain: number) => boolean> {
  if (await readIfThere(fs, inGroup(group, 'tasks'))) return () => true;
  const cpus = parseCpuList((await readIfThere(fs, inGroup(group, 'cpus_list'))) ?? '');
  const owners = cpus.map((cpu) => domains.find((domain) => domain.cpus.includes(cpu))?.id);
  // A CPU that this node does not know may belong to any domain.
  return (domain) => owners.some((id) => id === undefined || id === domain);
}

/** Whether a group claims no ways for itself, because its mask covers the root group's mask or the default mask. */
function isOpen(mask: number, unchosen: number | undefined, root: number | undefined): boolean {
  const covers = (other: number | undefined) => other !== undefined && intersect(mask, other) === other;
  return covers(unchosen) || covers(root);
}

/** Removes a group. Does nothing if the group is already gone. */
export async function removeGroup(fs: ResctrlFs, group: string): Promise<void> {
  await nullIf(['ENOENT', 'ENODEV'], fs.rmdir(group));
}

/** Whether the error means that a group, or the whole mount, is missing. */
export function isAbsent(error: unknown): boolean {
  return error instanceof ResctrlError && ['ENOENT', 'ENODEV', 'ENOTDIR', 'EIO'].includes(error.code);
}

/** Runs `work` on a group. Returns false if the group is gone, because another program can remove it at any time. */
export async function unlessVanished(
  fs: ResctrlFs,
  group: string,
  work: () => Promise<void>,
): Promise<boolean> {
  const exists = async () => (await readMasks(fs, group)) !== null;
  try {
    await work();
  } catch (error) {
    if (!isAbsent(error) || (await exists())) throw error;
  }
  return exists();
}

/** The allocator's state with nothing allocated. */
export function openState(
  { root: masks, foreignMasks, closids }: Survey,
  parts: { readonly topology: ResctrlTopology; readonly reserveWays: number; readonly limits: PoolLimits },
  root: { original(domain: number): number },
): WayState {
  const { topology, reserveWays, limits } = parts;
  const { ways, minWays: minBits, shareableBits: ioMask } = topology;
  const domains = [...masks.keys()].map((id) => {
    const foreignMask = foreignMasks.get(id) ?? 0;
    const rootMask = root.original(id);
    return openDomain({ id, ways, minBits, ioMask, foreignMask, rootMask, reserveWays });
  });
  return openWays(closids, domains, limits);
}

/** Returns why this node could give no work a partition, with the remedy. Null if it can. */
export function whyNoPartitions(
  seen: Survey,
  parts: Parameters<typeof openState>[1] & { readonly names: GroupNames },
): string | null {
  const state = openState(seen, parts, { original: () => fullMask(parts.topology.ways) });
  const lack = findLack(state, parts.names.hasSiblingNode(seen.foreign));
  return lack && describeLack(lack, seen.foreign);
}
