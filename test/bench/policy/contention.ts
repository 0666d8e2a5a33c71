/**
 * The simulation's ground truth, which fsched's policies never see. Programs that share a cache occupy it in
 * proportion to their miss rates. All cache lines then have the same mean lifetime, and a program's occupancy is that
 * lifetime times its miss rate at that occupancy.
 */
import type { Program } from './programs.ts';

/** Lifetimes from 2^10 to 2^50, in bytes per (miss per cycle). */
const LIFETIMES = Array.from({ length: 321 }, (_, step) => 2 ** (10 + step / 8));
const tables = new WeakMap<Program, readonly number[]>();

/** Returns the bytes that a program occupies at each of the `LIFETIMES`. */
function tableOf(program: Program): readonly number[] {
  const known = tables.get(program);
  if (known !== undefined) return known;
  let low = 1e-9;
  const table = LIFETIMES.map((lifetime) => {
    for (let high = lifetime; high > low * 1.0001;) {
      const middle = Math.sqrt(low * high);
      if (middle < program.missRate(middle) * lifetime) low = middle;
      else high = middle;
    }
    return low;
  });
  tables.set(program, table);
  return table;
}

/** The slowdown of each program while all share `bytes`, relative to running alone in `fullBytes`. */
export function slowdownsIn(programs: readonly Program[], bytes: number, fullBytes: number): number[] {
  const all = programs.map(tableOf);
  const total = (step: number): number => all.reduce((sum, table) => sum + (table[step] ?? 0), 0);
  let low = 0;
  let high = LIFETIMES.length - 1;
  while (high - low > 1) {
    const middle = (low + high) >> 1;
    if (total(middle) < bytes) low = middle;
    else high = middle;
  }
  const part = (bytes - total(low)) / (total(high) - total(low));
  return programs.map(({ time }, at) => {
    const occupied = (1 - part) * (all[at]?.[low] ?? 0) + part * (all[at]?.[high] ?? 0);
    return time(occupied) / time(fullBytes);
  });
}

export interface Occupant {
  readonly program: Program;
  /** The bit mask of the cache ways that the program can fill. */
  readonly mask: number;
}

const ROUNDS = 60;
const TOLERANCE = 0.002;

/**
 * Returns the bytes that each program occupies, for masks that may partly overlap. A program inserts lines evenly into
 * its ways. Each way has its own line lifetime, which is adjusted until the way is exactly full.
 */
export function occupancyAcross(occupants: readonly Occupant[], ways: number, wayBytes: number): number[] {
  const classes = [...Map.groupBy(occupants, ({ mask }) => mask)].map(([mask, members]) => ({
    ways: Array.from({ length: ways }, (_, way) => way).filter((way) => (mask >> way) & 1),
    tables: members.map(({ program }) => tableOf(program)),
    mask,
  }));
  const lifetimes = Array<number>(ways).fill(2 ** 30);
  const lifetimeOf = (own: readonly number[]): number =>
    own.reduce((sum, way) => sum + (lifetimes[way] ?? 0), 0) / own.length;
  for (let round = 0, error = 1; round < ROUNDS && error > TOLERANCE; round++) {
    const filled = Array<number>(ways).fill(0);
    for (const each of classes) {
      const lifetime = lifetimeOf(each.ways);
      const bytes = each.tables.reduce((sum, table) => sum + occupiedAt(table, lifetime), 0);
      for (const way of each.ways)
        filled[way] = (filled[way] ?? 0) + (bytes * (lifetimes[way] ?? 0)) / lifetime / each.ways.length;
    }
    error = 0;
    for (const [way, bytes] of filled.entries()) {
      if (bytes === 0) continue;
      lifetimes[way] = ((lifetimes[way] ?? 0) * wayBytes) / bytes;
      error = Math.max(error, Math.abs(bytes / wayBytes - 1));
    }
  }
  const byMask = new Map(classes.map((each) => [each.mask, lifetimeOf(each.ways)]));
  return occupants.map(({ program, mask }) => occupiedAt(tableOf(program), byMask.get(mask) ?? 0));
}

function occupiedAt(table: readonly number[], lifetime: number): number {
  const step = Math.min(table.length - 1, Math.max(0, 8 * (Math.log2(lifetime) - 10)));
  const low = table[Math.floor(step)] ?? 0;
  return low + ((table[Math.ceil(step)] ?? 0) - low) * (step % 1);
}
