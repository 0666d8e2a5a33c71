/**
 * Sends a demand with heavy memory traffic to the node with the least memory traffic (Distributed Intensity:
 * Zhuravlev, Blagodurov and Fedorova, ASPLOS 2010).
 */

import type { Profile } from '../../../../protocols/schema/task.ts';
import type { NodeId } from '../../../cluster/consensus/types.ts';
import { Tally } from '../capacity/tally.ts';
import type { Demand } from '../demand.ts';
import type { Score } from '../types.ts';

/** Bytes per second that a server can supply to each of its CPUs at once. Lighter traffic is ignored. */
const HEAVY = 1e9;
/** Caps the bandwidth counted for one demand, whatever a node claims to have measured. */
const HEAVIEST = 1e12;

export const bandwidth: Score = {
  kind: 'sampled',
  code: 'memory-traffic',
  text: 'had more memory traffic',
  create: ({ profiles, isObserved, expected, node: statusOf }) => {
    if (profiles === undefined || statusOf === undefined) return null;
    const traffic = new Tally<NodeId>();
    const trafficOf = (demand: Demand, node: NodeId, ways: number): number => {
      const cache = statusOf(node)?.domains?.[0];
      if (cache === undefined) return 0;
      const observed = isObserved?.(demand.taskId) ? expected?.(demand, cache)?.traffic : undefined;
      const needed =
        observed?.[ways - 1] ?? neededBandwidth(profiles(demand.taskId), demand, ways * cache.wayBytes) ?? 0;
      return needed < HEAVY ? 0 : Math.round(Math.min(needed, HEAVIEST));
    };
    const cost = (demand: Demand, node: NodeId): number => {
      const perCpu = traffic.of(node) / Math.max(1, statusOf(node)?.cpus ?? 1);
      return perCpu > 0 && trafficOf(demand, node, demand.ways) > 0 ? perCpu : 0;
    };
    return {
      prepare: (demand) => (traffic.isEmpty ? null : ({ node }) => cost(demand, node)),
      reserver: {
        reserve: (demand, { node, ways }) => traffic.hold(demand.id, node, trafficOf(demand, node, ways)),
        unreserve: (id) => traffic.release(id),
      },
    };
  },
};

/**
 * The memory bandwidth, in bytes per second, that a run may need with `cacheBytes` of cache. Uses the measurement at
 * the nearest input size (by ratio) with that much cache or the next smaller amount. Less cache means more misses, so
 * the estimate errs high. Null if there is no measurement.
 */
export function neededBandwidth(
  profiles: readonly Profile[],
  { command, inputSize }: Pick<Demand, 'command' | 'inputSize'>,
  cacheBytes: number,
): number | null {
  const distance = (size: number): number => Math.abs(Math.log(Math.max(1, size) / Math.max(1, inputSize)));
  const known = profiles.flatMap((profile) => {
    if (profile.command !== command) return [];
    const points = profile.points.filter(({ ways }) => ways * profile.wayBytes <= cacheBytes);
    const needed = points.findLast((point) => point.bandwidthBytesPerSecond !== undefined);
    return needed?.bandwidthBytesPerSecond === undefined
      ? []
      : { needed: needed.bandwidthBytesPerSecond, distance: distance(profile.inputSize) };
  });
  const [nearest] = known.toSorted((a, b) => a.distance - b.distance || b.needed - a.needed);
  return nearest?.needed ?? null;
}
