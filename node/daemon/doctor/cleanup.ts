/** Finds and removes the resctrl groups of a stopped node, and restores the root group. */

import { join } from 'node:path';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { succeeds } from '../../base/lib/or-null.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { loadCredential } from '../../cluster/mesh/key-file.ts';
import { DEFAULT_POOL_LIMITS } from '../../llc/allocation/types.ts';
import {
  type ChoiceOptions,
  choosePartitions,
  emulator,
  partitionFiles,
} from '../../llc/choose-partitions.ts';
import { fileMaskStore } from '../../llc/classes/root-group.ts';
import { GroupNames } from '../../llc/groups/group-names.ts';
import { rootSampleGroups, SampleGroups } from '../../llc/groups/sample-groups.ts';
import { formatMask } from '../../llc/masks.ts';
import { findLeftovers, isClean, type Leftovers } from '../../llc/partitions/leftovers.ts';
import { detectResctrl } from '../../llc/resctrl/detect.ts';
import { RealResctrl } from '../../llc/resctrl/real.ts';
import { discoverTopology } from '../../llc/topology.ts';
import type { NodeConfig } from '../config/config.ts';
import { SILENT } from './check-isolation.ts';
import { type Finding, finding } from './finding.ts';
import { nodeIn } from './listeners.ts';

export interface CleanupRefusal {
  readonly code: 'IN_USE' | 'FAILED';
  readonly message: string;
}

const NOTHING: Leftovers = { groups: [], narrowed: new Map() };

/** Removes the resctrl state that a stopped node left behind, and returns what was removed. */
export async function cleanUp(
  config: NodeConfig,
  searchPath: string,
  clock: Clock,
): Promise<Outcome<Leftovers, CleanupRefusal>> {
  const pid = await nodeIn(config.dataDir);
  if (pid !== null)
    return fail({
      code: 'IN_USE',
      message: `the node in ${config.dataDir} is running as process ${pid}: stop it first`,
    });
  const node = await stoppedNode(config, searchPath, clock);
  if (node === null) return succeed(NOTHING);
  const before = await node.leftovers();
  if (isClean(before)) return succeed(before);
  const reason = await node.sweep();
  const after = await node.leftovers();
  if (isClean(after)) return succeed(before);
  return fail({ code: 'FAILED', message: `resctrl still has ${describeLeftovers(after)}: ${reason}` });
}

/** Returns a finding only if a stopped node has left resctrl state behind. */
export async function checkLeftovers(
  config: NodeConfig,
  searchPath: string,
  clock: Clock,
): Promise<Finding[]> {
  if ((await nodeIn(config.dataDir)) !== null) return [];
  // Ignore errors here, because the data directory check reports an unreadable peer key.
  const node = await stoppedNode(config, searchPath, clock).catch(() => null);
  const left = (await node?.leftovers()) ?? NOTHING;
  if (isClean(left)) return [];
  const command = `fsched cleanup --data-dir ${config.dataDir}${config.llc === 'emulated' ? ' --llc emulated' : ''}`;
  const message = `the stopped node left ${describeLeftovers(left)}, so other programs have less cache: run "${command}" or start the node`;
  return [finding('leftovers', 'missing', message)];
}

export function describeLeftovers({ groups, narrowed }: Leftovers): string {
  const masks = [...narrowed].map(([domain, mask]) => `${domain}=${formatMask(mask)}`).join(';');
  return [
    ...(groups.length > 0 ? [`the group${groups.length > 1 ? 's' : ''} ${groups.join(', ')}`] : []),
    ...(narrowed.size > 0 ? [`a narrowed root mask (L3:${masks})`] : []),
  ].join(' and ');
}

/**
 * Gives access to a stopped node's resctrl state. Returns null if the node never started or this user cannot use
 * resctrl.
 */
async function stoppedNode(
  { dataDir, llc, llcGeometry, poolBandwidth }: NodeConfig,
  searchPath: string,
  clock: Clock,
) {
  const bearer = (await loadCredential(join(dataDir, 'peer-key')))?.bearer;
  if (bearer?.type !== 'peer') return null;
  // The real resctrl is examined whatever `--llc` says now, because the node may have run with another setting.
  const found = llc === 'emulated' ? null : await detectResctrl();
  if (found !== null && found.kind !== 'usable') return null;
  const pool = { ...DEFAULT_POOL_LIMITS, bandwidthPercent: poolBandwidth };
  const options: ChoiceOptions = {
    ...partitionFiles(dataDir),
    mode: found === null ? 'emulated' : 'resctrl',
    pool,
    runBandwidth: false,
    searchPath,
  };
  const topology = await discoverTopology({ geometry: found === null ? llcGeometry : null });
  const dependencies = { topology, nodeId: bearer.id, clock, logger: SILENT, onChange: () => {} };
  const names = new GroupNames(bearer.id);
  const open = () =>
    found === null ? emulator(options, dependencies)(topology) : new RealResctrl({ root: found.root });
  return {
    async leftovers(): Promise<Leftovers> {
      await using fs = open();
      const left = await findLeftovers(fs, names, fileMaskStore(options.noteFile));
      return { ...left, groups: [...left.groups, ...(await rootSampleGroups(fs, names))] };
    },
    /** Cleans up as a starting node would. Returns the likely reason for failure, to be shown if any state remains. */
    async sweep(): Promise<string> {
      await using fs = open();
      // A group that the kernel does not remove is reported as a leftover.
      await succeeds(new SampleGroups({ fs, names }).sweep());
      const chosen = await choosePartitions(options, dependencies);
      if (!chosen.ok) return chosen.error;
      await using partitions = chosen.value.partitions;
      await partitions.start();
      return partitions.view().reason ?? 'the kernel refused the change';
    },
  };
}
