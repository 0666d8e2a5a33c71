/**
 * Models how functions that share ways slow each other down, from their behaviour when they run alone. Pure.
 *
 * Between two uses of a line, the other functions insert their lines. The total number of lines used in an interval is
 * the sum of the functions' footprints, and each footprint grows at the miss rate of a cache of that size (Xiang et
 * al., ASPLOS 2013; the same sum gives the shared eviction time of AET, Hu et al., USENIX ATC 2016). The model
 * therefore grows all footprints from zero. With k ways, an access hits if fewer than k lines have entered its set
 * since the line's last use, and that number is random (see `expectedMisses`). A function that stalls on memory
 * inserts lines more slowly, so speeds and misses are solved together by iteration. Memory bandwidth is not modelled.
 */
import { poissonTail } from '../../../../predictor/onepass/counts.ts';
import { PARTS, type Workload } from './workload.ts';

/** A class of service: functions that share ways. `members` are indexes into the mix. */
export interface Class {
  readonly members: readonly number[];
  readonly ways: number;
  /** The number of cache ways that each member may use, if the members' way masks overlap only partly. @default all */
  readonly most?: readonly number[];
  /** The index of the cache that this class belongs to. @default 0 */
  readonly cache?: number;
}

/**
 * A division of caches into classes of service. Each function is in exactly one class, and a cache's classes together
 * use at most that cache's ways.
 */
export type Division = readonly Class[];

/** The iteration stops when the slowdowns change by less than `AGREED`, or after `MAX_ROUNDS` if they oscillate. */
const AGREED = 1e-3;
const MAX_ROUNDS = 16;

/** The slowdown of each function in a mix, relative to having a whole cache to itself. Each is at least 1. */
export function slowdownsOf(mix: readonly Workload[], division: Division): number[] {
  const slowdowns = mix.map(() => Number.NaN);
  for (const each of division) {
    const found = slowdownsWithin(
      each.members.map((member) => mix[member] as Workload),
      each,
    );
    for (const [i, member] of each.members.entries()) slowdowns[member] = Math.max(1, found[i] ?? 1);
  }
  return slowdowns;
}

export function slowdownsWithin(
  members: readonly Workload[],
  { ways, most = members.map(() => ways) }: Pick<Class, 'ways' | 'most'>,
): number[] {
  if (members.length === 1) return members.map(({ alone }) => alone[ways - 1] ?? 1);
  let slowdowns = members.map(() => 1);
  for (let round = 0; round < MAX_ROUNDS; round += 1) {
    const kept = keptWithin(members, slowdowns, ways, most);
    const next = members.map(
      ({ busy, waiting }, i) => ((slowdowns[i] ?? 1) + busy + (waiting[0] ?? 0) - (kept[i] ?? 0)) / 2,
    );
    const change = Math.max(...next.map((value, i) => Math.abs(value / (slowdowns[i] ?? 1) - 1)));
    slowdowns = next;
    if (change < AGREED) break;
  }
  return slowdowns;
}

/** The stall time that each function saves through hits. This is the benchmark's hot loop, so it uses typed arrays. */
function keptWithin(
  members: readonly Workload[],
  slowdowns: readonly number[],
  ways: number,
  most: readonly number[],
): Float64Array {
  const count = members.length;
  const kept = new Float64Array(count);
  const footprints = new Float64Array(count);
  const waits = Float64Array.from(members, ({ waiting }) => waiting[0] ?? 0);
  const odds = most.map(oddsOfLoss);
  const end = oddsOfLoss(ways).length - 1;
  for (let filled = 0, before = -1; filled < end && filled > before;) {
    let all = 0;
    for (let i = 0; i < count; i += 1) all += (waits[i] as number) / (slowdowns[i] as number);
    if (all === 0) break;
    before = filled;
    filled = 0;
    for (let i = 0; i < count; i += 1) {
      const own = (footprints[i] as number) + (waits[i] as number) / (slowdowns[i] as number) / all;
      footprints[i] = own;
      // A function that is limited to some of its class's cache ways cannot fill the remaining ways.
      filled += Math.min(own, (most[i] as number) * PARTS);
    }
    for (let i = 0; i < count; i += 1) {
      const own = footprints[i] as number;
      const limit = most[i] as number;
      const others = filled - Math.min(own, limit * PARTS);
      const wait = at((members[i] as Workload).waiting, own);
      const lost = at(odds[i] as Float64Array, own + (others * limit) / ways - HALF);
      kept[i] = (kept[i] as number) + ((waits[i] as number) - wait) * (1 - lost);
      waits[i] = wait;
    }
  }
  return kept;
}

/** Half of a capacity step. A step's accesses are spread evenly over the step, so they are evaluated at its middle. */
const HALF = 0.5;

const losses: Float64Array[] = [];

/**
 * Returns the probabilities that a cache with `ways` ways has evicted a line, indexed by the amount of other data that
 * has entered the cache since: 0, 1/8, 2/8 … ways.
 */
function oddsOfLoss(ways: number): Float64Array {
  const known = losses[ways];
  if (known !== undefined) return known;
  // Once other lines worth this many ways have entered the cache, only about one line in a thousand survives.
  const far = Math.ceil(ways + 4 * Math.sqrt(ways) + 4);
  const found = Float64Array.from({ length: far * PARTS + 1 }, (_, part) => poissonTail(ways, part / PARTS));
  losses[ways] = found;
  return found;
}

/** Returns the value at a fractional index by linear interpolation. The index is clamped to the array. */
function at(values: Float64Array, parts: number): number {
  const last = values.length - 1;
  if (parts >= last) return values[last] as number;
  if (parts <= 0) return values[0] as number;
  const below = Math.floor(parts);
  const from = values[below] as number;
  return from + ((values[below + 1] as number) - from) * (parts - below);
}
