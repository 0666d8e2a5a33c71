/**
 * KPart (El-Sayed et al., HPCA 2018): repeatedly merges the two clusters of functions whose misses grow least when
 * they share cache ways, and divides the ways among the clusters. Pure.
 */
import { type Policy, type Tenant, throughputOf } from '../policy.ts';
import type { Division } from '../shared-cache.ts';
import { waitingAlone } from '../workload.ts';
import { lookAhead } from './look-ahead.ts';

export interface Cluster {
  readonly members: readonly number[];
  /** The total misses per second of the cluster's members, for each way count from 0 to all. */
  readonly misses: readonly number[];
}

/** Picks the number of clusters with the highest estimated throughput. */
export const KPART: Policy = {
  name: 'KPart',
  divide: (tenants, { ways, classes }) => {
    let best: { readonly division: Division; readonly throughput: number } | null = null;
    for (const clusters of clusterings(tenants)) {
      if (clusters.length > Math.min(ways, classes)) continue;
      const division = divideAmong(clusters, ways);
      const throughput = throughputOf(tenants, division);
      if (best === null || throughput > best.throughput) best = { division, throughput };
    }
    return best?.division ?? [];
  },
};

export function divideAmong(clusters: readonly Cluster[], ways: number): Division {
  const shares = lookAhead(
    clusters.map(({ misses }) => misses.slice(1)),
    ways,
  );
  return clusters.map(({ members }, i) => ({ members, ways: shares[i] ?? 1 }));
}

/** Yields each clustering, from one cluster per function to a single cluster. */
export function* clusterings(tenants: readonly Pick<Tenant, 'workload'>[]): Generator<readonly Cluster[]> {
  let clusters: Cluster[] = tenants.map(({ workload }, member) => ({
    members: [member],
    misses: waitingAlone(workload),
  }));
  const distances = new Map<Cluster, Map<Cluster, number>>();
  while (true) {
    yield clusters;
    if (clusters.length < 2) return;
    let nearest: { readonly pair: readonly [Cluster, Cluster]; readonly distance: number } | null = null;
    for (const [i, one] of clusters.entries()) {
      const known = distances.get(one) ?? new Map<Cluster, number>();
      distances.set(one, known);
      for (const other of clusters.slice(i + 1)) {
        const distance = known.get(other) ?? distanceOf(one.misses, other.misses);
        known.set(other, distance);
        if (nearest === null || distance < nearest.distance) nearest = { pair: [one, other], distance };
      }
    }
    const { pair } = nearest as NonNullable<typeof nearest>;
    const [one, other] = pair;
    const merged = {
      members: [...one.members, ...other.members],
      misses: shared(one.misses, other.misses),
    };
    clusters = [...clusters.filter((each) => each !== one && each !== other), merged];
  }
}

/**
 * Returns the area between two combined miss curves of the two clusters: the curve with shared cache ways, and the
 * curve with separate partitions.
 */
function distanceOf(one: readonly number[], other: readonly number[]): number {
  const together = shared(one, other);
  const apart = together.map((_, ways) =>
    Math.min(...Array.from({ length: ways + 1 }, (_, own) => (one[own] ?? 0) + (other[ways - own] ?? 0))),
  );
  return together.reduce((sum, misses, ways) => sum + Math.abs(misses - (apart[ways] ?? 0)), 0);
}

/**
 * Returns the combined miss curve of two clusters that share ways. Each cluster fills the ways in proportion to its
 * misses (Whirlpool, ASPLOS 2016).
 */
function shared(one: readonly number[], other: readonly number[]): number[] {
  let first = 0;
  let second = 0;
  return one.map((_, ways) => {
    if (ways > 0) {
      const own = at(one, first);
      const others = at(other, second);
      const part = own + others === 0 ? 0.5 : own / (own + others);
      first += part;
      second += 1 - part;
    }
    return at(one, first) + at(other, second);
  });
}

function at(curve: readonly number[], ways: number): number {
  const below = Math.floor(ways);
  const from = curve[below] ?? curve.at(-1) ?? 0;
  return from + ((curve[below + 1] ?? from) - from) * (ways - below);
}
