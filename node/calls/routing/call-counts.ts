/** Sums of call counts, over intervals, functions or nodes. Pure. */
import type { CacheCount, CallCounts, GuaranteeCounts } from '../../../protocols/schema/function-activity.ts';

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

const sum = <K extends string>(parts: readonly Readonly<Record<K, number>>[], field: K): number =>
  parts.reduce((total, part) => total + part[field], 0);

export const sumCounts = (parts: readonly CallCounts[]): CallCounts => ({
  calls: sum(parts, 'calls'),
  errors: sum(parts, 'errors'),
  rejected: sum(parts, 'rejected'),
});

export const sumGuarantees = (parts: readonly GuaranteeCounts[]): GuaranteeCounts => ({
  enforced: sum(parts, 'enforced'),
  emulated: sum(parts, 'emulated'),
  missed: sum(parts, 'missed'),
  ...(parts.some(({ timeShared }) => timeShared) && {
    timeShared: parts.reduce((total, { timeShared = 0 }) => total + timeShared, 0),
  }),
});

type Timed = CallCounts & { readonly atMs: number };

/** Sums the counts that belong to the same interval, and returns the oldest interval first. */
export const sumByInterval = (parts: readonly Timed[]): readonly Timed[] =>
  [...Map.groupBy(parts, ({ atMs }) => atMs)]
    .sort(([a], [b]) => a - b)
    .map(([atMs, same]) => ({ atMs, ...sumCounts(same) }));
