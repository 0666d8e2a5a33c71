/** Positions a domain's partitions and pool, and finds an executable sequence of mask writes. */
import { unite, without } from '../masks.ts';
import { allocatableMask, freeMask } from './domain.ts';
import { arrangements, type Problem } from './layout.ts';
import { choosePool, poolDemand, poolFloor } from './pool.ts';
import { type Span, sameSpan, spanMask } from './spans.ts';
import { type Holder, orderMoves } from './transition.ts';
import type { DomainState, Partition, PoolLimits, PoolMember, Step } from './types.ts';

export interface SpanPlacement {
  readonly domain: DomainState;
  readonly steps: readonly Step[];
  readonly span: Span | null;
}

/** A change to a domain: an optional new partition, and the partitions that must leave their current ways. */
export interface Change {
  readonly newcomer: Pick<PoolMember, 'id' | 'ways' | 'wanted'> | null;
  readonly mustMove?: ReadonlySet<string>;
  /** Whether the pool must leave its current ways. */
  readonly movePool?: boolean;
}

/**
 * Makes room for the new partition, and for a pool if the domain has members, with as little movement as possible.
 * `after` is the domain with its new members, but with its partitions and pool still in their current positions.
 */
export function place(after: DomainState, limits: PoolLimits, change: Change): SpanPlacement | null {
  const allocatable = allocatableMask(after);
  // Use the cache ways that I/O devices also fill only as a last resort.
  const withoutIo = without(allocatable, after.ioMask);
  for (const usable of withoutIo === allocatable ? [allocatable] : [withoutIo, allocatable]) {
    for (const pool of poolOptions(after, limits, change)) {
      const problem: Problem = {
        partitions: after.partitions,
        mustMove: change.mustMove ?? new Set(),
        newcomer: change.newcomer?.ways ?? 0,
        usable,
        pool,
        poolUsable: allocatable,
      };
      for (const found of arrangements(problem)) {
        const placement = buildPlan(after, limits, change, found.partitions, found.newcomer);
        if (placement !== null) return placement;
      }
    }
  }
  return null;
}

/** Resizes the pool for its members without moving any partition. Returns null if that is impossible. */
export function settle(after: DomainState, limits: PoolLimits): SpanPlacement | null {
  return buildPlan(after, limits, { newcomer: null }, after.partitions, null);
}

/**
 * Returns the options for the shared pool in order of preference: stay in place, move at full size, or shrink to the
 * minimum size.
 */
function poolOptions(after: DomainState, limits: PoolLimits, change: Change): (Span | number)[] {
  const demand = poolDemand(after, limits);
  if (demand === 0) return [0];
  const { pool } = after;
  const stays = pool !== null && pool.count <= demand && change.movePool !== true;
  const sizes = [...new Set([demand, poolFloor(after, limits)])];
  return stays ? [pool, ...sizes] : sizes;
}

function buildPlan(
  after: DomainState,
  limits: PoolLimits,
  change: Change,
  partitions: readonly Partition[],
  span: Span | null,
): SpanPlacement | null {
  const { newcomer } = change;
  const all =
    newcomer === null || span === null
      ? partitions
      : [...partitions, partitionOf(newcomer, span)].sort((a, b) => a.span.start - b.span.start);
  const pool = poolAmong(after, limits, all);
  if (pool === null && poolDemand(after, limits) > 0) return null;
  const moves = orderMoves(
    positions(after.partitions, after.pool),
    positions(partitions, pool),
    room(after),
    after.minBits,
  );
  if (moves === null) return null;
  const steps: Step[] = moves.map((move) => ({ domain: after.id, ...move }));
  if (pool !== null && after.pool === null)
    steps.push({ domain: after.id, holder: null, from: null, to: pool });
  if (newcomer !== null && span !== null) {
    steps.push({ domain: after.id, holder: newcomer.id, from: null, to: span });
  }
  if (pool === null && after.pool !== null) {
    const last = moves.findLast(({ holder }) => holder === null)?.to ?? after.pool;
    steps.push({ domain: after.id, holder: null, from: last, to: null });
  }
  return { domain: { ...after, partitions: all, pool }, steps, span };
}

const partitionOf = ({ id, wanted }: Pick<PoolMember, 'id' | 'wanted'>, span: Span): Partition => ({
  id,
  span,
  ...(wanted !== undefined && { wanted }),
});

function poolAmong(after: DomainState, limits: PoolLimits, partitions: readonly Partition[]): Span | null {
  const demand = poolDemand(after, limits);
  if (demand === 0) return null;
  const free = freeMask({ ...after, partitions, pool: null });
  const pool = choosePool(free, poolFloor(after, limits), demand, after.pool, after.ioMask);
  return sameSpan(pool, after.pool) ? after.pool : pool;
}

export function positions(partitions: readonly Partition[], pool: Span | null): Map<Holder, Span> {
  const all = new Map<Holder, Span>(partitions.map(({ id, span }) => [id, span]));
  if (pool !== null) all.set(null, pool);
  return all;
}

/**
 * Returns the ways that a move may use temporarily: the allocatable ways, plus any cache ways that this node's
 * partitions still occupy.
 */
function room(domain: DomainState): number {
  return domain.partitions.reduce((mask, { span }) => unite(mask, spanMask(span)), allocatableMask(domain));
}
