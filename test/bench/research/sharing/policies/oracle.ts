/** The best division of the cache that a local search finds with the true curves. Pure. */
import type { Cache } from '../policy.ts';
import { type Class, type Division, slowdownsWithin } from '../shared-cache.ts';
import type { Workload } from '../workload.ts';

export const ORACLE = 'oracle';

/** The rounding tolerance. A smaller improvement does not count. */
const TIE = 1e-6;

/**
 * Hill-climbs from the best division that any policy found. A move shifts one cache way or one function to another
 * class of service of the same cache, gives a function its own class, or swaps two functions between caches. An
 * exhaustive search is too slow: eight functions have 4,140 groupings, each with many divisions of the ways.
 */
export function improve(mix: readonly Workload[], found: readonly Division[], { classes }: Cache): Division {
  const known = new Map<string, number>();
  const worthOf = ({ members, ways, most }: Class): number => {
    const key = `${ways} ${members.toSorted((a, b) => a - b)} ${most ?? ''}`;
    const worth =
      known.get(key) ??
      slowdownsWithin(
        members.map((member) => mix[member] as Workload),
        { ways, ...(most && { most }) },
      ).reduce((sum, slowdown) => sum + 1 / slowdown, 0);
    known.set(key, worth);
    return worth;
  };
  const sum = (division: Division): number => division.reduce((total, each) => total + worthOf(each), 0);
  let best = found.reduce((left, right) => (sum(right) > sum(left) + TIE ? right : left));
  for (let changed = true; changed;) {
    changed = false;
    for (const { before, after } of changes(best, classes)) {
      if (sum(after) <= sum(before) + TIE) continue;
      best = [...best.filter((each) => !before.includes(each)), ...after];
      changed = true;
      break;
    }
  }
  return best;
}

interface Change {
  readonly before: Division;
  readonly after: Division;
}

function* changes(division: Division, classes: number): Generator<Change> {
  const all = division.map(({ members, ways, cache = 0 }) => ({ members, ways, cache }));
  for (const [i, from] of all.entries()) {
    const used = all.filter(({ cache }) => cache === from.cache).length;
    for (const [j, to] of all.entries()) {
      const before = [division[i] as Class, division[j] as Class];
      if (i === j) continue;
      if (from.cache !== to.cache) {
        if (i < j) yield* swaps(from, to, before);
        continue;
      }
      if (from.ways > 1) {
        yield {
          before,
          after: [
            { ...from, ways: from.ways - 1 },
            { ...to, ways: to.ways + 1 },
          ],
        };
      }
      for (const member of from.members) yield { before, after: moved(from, to, member) };
    }
    if (from.ways < 2 || from.members.length < 2 || used >= classes) continue;
    for (const member of from.members) {
      const left = { ...from, members: from.members.filter((each) => each !== member) };
      for (let ways = 1; ways < from.ways; ways += 1) {
        const after = [
          { ...left, ways: from.ways - ways },
          { ...from, members: [member], ways },
        ];
        yield { before: [division[i] as Class], after };
      }
    }
  }
}

/**
 * Moves a function to another class of service. If the function was alone in its old class, the new class also gets
 * the old class's cache ways.
 */
function moved(from: Class, to: Class, member: number): Division {
  const left = from.members.filter((each) => each !== member);
  const joined = { ...to, members: [...to.members, member] };
  if (left.length === 0) return [{ ...joined, ways: to.ways + from.ways }];
  return [{ ...from, members: left }, joined];
}

function* swaps(one: Class, other: Class, before: Division): Generator<Change> {
  for (const left of one.members) {
    for (const right of other.members) {
      const after = [
        { ...one, members: [...one.members.filter((each) => each !== left), right] },
        { ...other, members: [...other.members.filter((each) => each !== right), left] },
      ];
      yield { before, after };
    }
  }
}
