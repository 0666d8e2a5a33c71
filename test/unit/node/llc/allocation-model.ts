/** A naive reference model of the way allocator, which counts ways and searches all positions. */
import assert from 'node:assert/strict';
import { freeMask, unreservedWays } from '../../../../node/llc/allocation/domain.ts';
import { poolFloor } from '../../../../node/llc/allocation/pool.ts';
import type { Span } from '../../../../node/llc/allocation/spans.ts';
import type { DomainState, PoolLimits, Step, WayState } from '../../../../node/llc/allocation/types.ts';

const wayList = ({ start, count }: Span) => Array.from({ length: count }, (_, index) => start + index);
const wayBits = (mask: number) =>
  Array.from({ length: 32 }, (_, way) => way).filter((way) => (mask >>> way) & 1);

/** Asserts the allocator's invariants. `wanted` has the number of cache ways that each run requested, by run id. */
export function checkState(
  state: WayState,
  wanted: ReadonlyMap<string, { ways: number; domain: number }>,
): void {
  const seen = new Set<string>();
  let groups = 0;
  for (const domain of state.domains) {
    const holder = new Map<number, string>();
    const take = (ways: readonly number[], name: string) => {
      for (const way of ways) {
        assert.ok(way >= 0 && way < domain.ways, `${name} has way ${way} of ${domain.ways}`);
        assert.ok(
          !holder.has(way),
          `way ${way} of domain ${domain.id} is lent to ${holder.get(way)} and ${name}`,
        );
        holder.set(way, name);
      }
    };
    take(wayList(domain.reserve), 'the reserve');
    for (const way of wayBits(domain.foreignMask)) holder.set(way, 'others');
    for (const { id, span } of domain.partitions) {
      take(wayList(span), id);
      assert.equal(span.count, Math.max(wanted.get(id)?.ways ?? -1, domain.minBits), `size of ${id}`);
    }
    if (domain.pool !== null) take(wayList(domain.pool), 'the pool');
    const owners = domain.members.filter(
      (member) => !domain.hasPoolYielded || (member.waiting && member.wanted === undefined),
    );
    assert.equal(domain.pool !== null, owners.length > 0, 'a pool exists when it is needed');
    assert.ok(
      domain.pool === null || domain.pool.count >= poolFloor(domain, state.limits),
      'pool at its floor',
    );
    const free = Array.from({ length: domain.ways }, (_, way) => way).filter((way) => !holder.has(way));
    assert.deepEqual(wayBits(freeMask(domain)), free, 'free is what nobody holds');
    for (const id of [...domain.partitions, ...domain.yielded, ...domain.members].map((each) => each.id)) {
      assert.ok(!seen.has(id), `${id} is held twice`);
      seen.add(id);
      assert.equal(wanted.get(id)?.domain, domain.id, `domain of ${id}`);
    }
    groups = Math.max(groups, domain.partitions.length + domain.yielded.length);
  }
  assert.deepEqual([...seen].sort(), [...wanted.keys()].sort(), 'nothing is lost');
  if (state.domains.some(({ members }) => members.length > 0)) groups++;
  assert.ok(groups <= Math.max(0, state.closids), `${groups} groups with ${state.closids} CLOSIDs`);
}

/** Replays the steps, and asserts that they lead from `before` to `after` without masks ever overlapping. */
export function checkSteps(before: WayState, after: WayState, steps: readonly Step[]): void {
  for (const domain of before.domains) {
    const now = positions(domain);
    const next = after.domains.find(({ id }) => id === domain.id) ?? domain;
    const yielded = new Set<string | null>([...domain.yielded, ...next.yielded].map(({ id }) => id));
    for (const { holder, from, to } of steps.filter((step) => step.domain === domain.id)) {
      assert.deepEqual(now.get(holder) ?? null, from, `${holder} starts where it stands`);
      if (to === null) now.delete(holder);
      else now.set(holder, to);
      if (to !== null) assert.ok(to.count >= domain.minBits, `${holder} keeps the minimum`);
      const leaving = next.pool === null;
      const held = new Map<number, string | null>();
      for (const [name, span] of now) {
        if (name === null && leaving) continue;
        if (span === domain.reserve && yielded.has(name)) continue;
        for (const way of wayList(span)) {
          assert.ok(!held.has(way), `way ${way} is held by ${held.get(way)} and ${name} for an instant`);
          held.set(way, name);
        }
      }
    }
    assert.deepEqual(sorted(now), sorted(positions(next)), 'the steps lead to the new state');
  }
}

/** The total ways of all partitions whose position a plan changes. */
export function movedWays(before: DomainState, after: DomainState): number {
  return before.partitions
    .filter(({ id, span }) => after.partitions.find((each) => each.id === id)?.span.start !== span.start)
    .reduce((sum, { span }) => sum + span.count, 0);
}

/**
 * Returns the fewest ways that must move to free `ways` contiguous ways, or null if that is impossible. Searches all
 * sequences of safe moves, so use this only for small domains. The pool may go anywhere at its minimum size.
 */
export function bruteForce(domain: DomainState, limits: PoolLimits, ways: number): number | null {
  if (ways > unreservedWays(domain, limits)) return null;
  const fixed = new Set([...wayList(domain.reserve), ...wayBits(domain.foreignMask)]);
  const items = domain.partitions.map(({ span }) => span);
  const floor = domain.pool === null ? 0 : poolFloor(domain, limits);
  const start = items.map((span) => span.start);
  // The pool can shrink to any minimum-size span within its current span.
  const pools = domain.pool === null ? [-1] : runsIn(wayList(domain.pool), floor);
  const queue = pools.map((pool) => [...start, pool]);
  const seen = new Set(queue.map(String));
  let best: number | null = null;
  // The queue grows during iteration.
  for (const at of queue) {
    const spans = at.map((place, index) => ({ start: place, count: items[index]?.count ?? floor }));
    const free = (except: number) => {
      const held = new Set(fixed);
      for (const [index, span] of spans.entries())
        if (index !== except) for (const way of wayList(span)) held.add(way);
      return Array.from({ length: domain.ways }, (_, way) => way).filter((way) => !held.has(way));
    };
    if (runsIn(free(-1), ways).length > 0) {
      const cost = items.reduce((sum, span, index) => sum + (at[index] === span.start ? 0 : span.count), 0);
      best = Math.min(best ?? cost, cost);
    }
    for (const [index, span] of spans.entries()) {
      if (span.count === 0) continue;
      for (const place of runsIn(free(index), span.count)) {
        const next = at.with(index, place);
        if (seen.has(String(next))) continue;
        seen.add(String(next));
        queue.push(next);
      }
    }
  }
  return best;
}

function runsIn(ways: readonly number[], count: number): number[] {
  const held = new Set(ways);
  return ways.filter((way) => wayList({ start: way, count }).every((each) => held.has(each)));
}

function positions(domain: DomainState): Map<string | null, Span> {
  const all = new Map<string | null, Span>(domain.partitions.map(({ id, span }) => [id, span]));
  for (const { id } of domain.yielded) all.set(id, domain.reserve);
  if (domain.pool !== null) all.set(null, domain.pool);
  return all;
}

function sorted(map: ReadonlyMap<string | null, Span>): [string, Span][] {
  return [...map]
    .map(([id, span]): [string, Span] => [String(id), span])
    .sort(([a], [b]) => (a < b ? -1 : 1));
}
