/**
 * The simulation's ground truth, which no policy of fsched uses: programs that share cache occupy it in proportion to
 * their miss rates. All lines then have one mean lifetime, and occupancy = miss rate at that occupancy x lifetime.
 */
import type { Program } from './programs.ts';

/** Lifetimes from 2^10 to 2^50, in bytes per (miss per cycle). */
const LIFETIMES = Array.from({ length: 321 }, (_, step) => 2 ** (10 + step / 8));
const tables = new WeakMap<Program, readonly number[]>();

/** The bytes that a program occupies at each lifetime. */
function tableOf(program: Program): readonly number[] {
  const known = tables.get(program);
  if (known !== undefined) return known;
  let low = 1e-9;
  const table = LIFETIMES.map((lifetime) => {
    for (let high = lifetime; high > low * 1.0001; ) {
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
  let [low, high] = [0, LIFETIMES.length - 1];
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
