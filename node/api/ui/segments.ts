/** Groups the ways of a last-level cache into segments of adjacent ways with one owner. Pure. */
import type { Domain } from '../../../client/index.ts';
import { hasWay, type WayOwner, wayOwners } from './shared/way-owners.ts';

export interface Segment {
  readonly owner: WayOwner;
  /** The index of the segment's first way. */
  readonly from: number;
  readonly ways: number;
  /** The occupancy of the segment, from 0 to 1. Null if it is not measured. */
  readonly filled: number | null;
}

type Drawn = Pick<Domain, 'ways' | 'way_bytes' | 'masks' | 'runs'>;

const isSame = (one: WayOwner, other: WayOwner): boolean =>
  one.kind === 'run' && other.kind === 'run' ? one.runId === other.runId : one.kind === other.kind;

/** Returns the segments of one cache in order, starting at cache way 0. */
export function segmentsOf(domain: Drawn): readonly Segment[] {
  const segments: { owner: WayOwner; from: number; ways: number }[] = [];
  for (const [way, owner] of wayOwners(domain).entries()) {
    const last = segments.at(-1);
    if (last !== undefined && isSame(last.owner, owner)) last.ways += 1;
    else segments.push({ owner, from: way, ways: 1 });
  }
  return segments.map((segment) => ({ ...segment, filled: filledOf(segment, domain) }));
}

/**
 * Counts the allocated and the allocatable cache ways. The node's reserved ways and those of other programs are not
 * allocatable.
 */
export function wayAllocation(domains: readonly Pick<Domain, 'ways' | 'masks' | 'runs'>[]): {
  readonly allocated: number;
  readonly inAll: number;
} {
  const kinds = domains.flatMap(wayOwners).map(({ kind }) => kind);
  const allocated = kinds.filter((kind) => kind === 'run' || kind === 'pool').length;
  return { allocated, inAll: allocated + kinds.filter((kind) => kind === 'free').length };
}

function filledOf(
  { owner, ways }: Pick<Segment, 'owner' | 'ways'>,
  { way_bytes, runs }: Drawn,
): number | null {
  const those =
    owner.kind === 'run'
      ? runs.filter(({ run_id }) => run_id === owner.runId)
      : runs.filter(({ hold }) => hold === 'pool' && owner.kind === 'pool');
  const counted = those.flatMap(({ occupancy_bytes: bytes }) => (bytes === null ? [] : [bytes]));
  if (counted.length === 0) return null;
  // Cache lines stay in place when a mask changes, so the occupancy can exceed the allocated ways.
  return Math.min(1, counted.reduce((sum, bytes) => sum + bytes, 0) / (ways * way_bytes));
}

/** The range of cache ways that I/O devices also fill, or null if there are none. */
export function ioWays({
  ways,
  masks,
}: Pick<Drawn, 'ways' | 'masks'>): Pick<Segment, 'from' | 'ways'> | null {
  const those = Array.from({ length: ways }, (_, way) => way).filter((way) => hasWay(masks.io, way));
  const [from] = those;
  return from === undefined ? null : { from, ways: those.length };
}
