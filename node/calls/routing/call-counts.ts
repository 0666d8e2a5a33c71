/** Sums of call counts, over intervals, functions or nodes. Pure. */
import type { CacheCount, CallCounts, GuaranteeCounts } from '../../../protocols/schema/function-activity.ts';
import { sumOf } from '../../../protocols/schema/statistics.ts';

/**
 * Counts calls by the cache allocation that they ran with. Way masks are ignored, because they differ between nodes.
 */
export class CacheCounts {
  readonly #counts = new Map<string, Omit<CacheCount, 'calls'> & { calls: number }>();

  add({ class: cacheClass, ways, enforcement }: Omit<CacheCount, 'calls'>, calls: number): void {
    const key = `${cacheClass} ${ways} ${enforcement}`;
    const known = this.#counts.get(key);
    if (known === undefined) this.#counts.set(key, { class: cacheClass, ways, enforcement, calls });
    else known.calls += calls;
  }

  /** Returns the counts, with the most frequent cache allocation first. */
  list(): readonly CacheCount[] {
    return [...this.#counts.values()].map((each) => ({ ...each })).sort((a, b) => b.calls - a.calls);
  }
}

export function sumCaches(parts: readonly CacheCount[]): readonly CacheCount[] {
  const counts = new CacheCounts();
  for (const part of parts) counts.add(part, part.calls);
  return counts.list();
}

export const sumCounts = (parts: readonly CallCounts[]): CallCounts => ({
  calls: sumOf(parts, ({ calls }) => calls),
  errors: sumOf(parts, ({ errors }) => errors),
  rejected: sumOf(parts, ({ rejected }) => rejected),
});

export const sumGuarantees = (parts: readonly GuaranteeCounts[]): GuaranteeCounts => ({
  enforced: sumOf(parts, ({ enforced }) => enforced),
  emulated: sumOf(parts, ({ emulated }) => emulated),
  missed: sumOf(parts, ({ missed }) => missed),
  ...(parts.some(({ timeShared }) => timeShared) && {
    timeShared: sumOf(parts, ({ timeShared = 0 }) => timeShared),
  }),
});

type Timed = CallCounts & { readonly atMs: number };

/** Sums the counts that belong to the same interval, and returns the oldest interval first. */
export const sumByInterval = (parts: readonly Timed[]): readonly Timed[] =>
  [...Map.groupBy(parts, ({ atMs }) => atMs)]
    .sort(([a], [b]) => a - b)
    .map(([atMs, same]) => ({ atMs, ...sumCounts(same) }));
