/** Finds the groups and masks that a node or another program has left in resctrl. Read-only. */

import { DEFAULT_POOL_LIMITS, DEFAULT_RESERVE_WAYS } from '../allocation/types.ts';
import type { RootMaskStore } from '../classes/root-group.ts';
import { GroupNames } from '../groups/group-names.ts';
import { listGroups, type Masks, readMasks, survey, whyNoPartitions } from '../groups/survey.ts';
import { formatMask, popCount } from '../masks.ts';
import { type ResctrlFs, readIfThere } from '../resctrl/port.ts';
import { readResctrlTopology } from '../resctrl/resctrl-topology.ts';
import { parseL3Masks, parseSchemata } from '../resctrl/schemata.ts';

export interface Leftovers {
  readonly groups: readonly string[];
  /** The masks of the root group that this node narrowed, if no other program has changed them since. */
  readonly narrowed: Masks;
}

export const isClean = ({ groups, narrowed }: Leftovers): boolean => groups.length + narrowed.size === 0;

export async function findLeftovers(
  fs: ResctrlFs,
  names: GroupNames,
  note: RootMaskStore,
): Promise<Leftovers> {
  const all = await listGroups(fs);
  const groups = all.filter((name) => names.isOurs(name));
  // If only other programs have groups, the root group may have to stay narrow for them.
  if (groups.length === 0 && all.length > 0) return { groups, narrowed: new Map() };
  const [original, ...left] = parseSchemata((await note.load()) ?? '').map(({ values }) => values);
  const narrowed = [...((await readMasks(fs, '')) ?? [])].filter(
    ([id, mask]) => mask !== original?.get(id) && left.some((masks) => masks.get(id) === mask),
  );
  return { groups, narrowed: new Map(narrowed) };
}

/** Returns why a node that started now could give no work a partition. Null if it could, or if a node has groups. */
export async function describeCrowding(fs: ResctrlFs): Promise<string | null> {
  const topology = await readResctrlTopology(fs, { domains: [] });
  if (!topology.ok) return null;
  const names = new GroupNames('');
  const seen = await survey(fs, topology.value, names);
  if (names.hasSiblingNode(seen.foreign)) return null;
  const defaults = { limits: DEFAULT_POOL_LIMITS, reserveWays: DEFAULT_RESERVE_WAYS };
  return whyNoPartitions(seen, { ...defaults, topology: topology.value, names });
}

/**
 * Returns a message if the root group lacks some cache ways although no other group exists, and null otherwise. It
 * does not matter which program narrowed the root group.
 */
export async function describeUnusedWays(fs: ResctrlFs, root: string): Promise<string | null> {
  if ((await listGroups(fs)).length > 0) return null;
  for (const { resource, values } of parseL3Masks(await fs.read('schemata'))) {
    const text = await readIfThere(fs, `info/${resource}/cbm_mask`);
    if (text === null) continue;
    const full = Number.parseInt(text, 16);
    const fewest = Math.min(...[...values.values()].map(popCount));
    if (fewest >= popCount(full)) continue;
    const line = `${resource}:${[...values.keys()].map((id) => `${id}=${formatMask(full)}`).join(';')}`;
    return `all programs are limited to ${fewest} of ${popCount(full)} ways: unless that is intended, write "${line}" to ${root}/schemata`;
  }
  return null;
}
