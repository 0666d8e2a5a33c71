import { LRUCache } from 'lru-cache';
import type { Clock } from './ports.ts';

const MAX_ENTRIES = 1024;

/** `memo(key, { context: compute })` returns the cached value, or computes and stores it. */
export type TtlCache<T extends object> = LRUCache<string, T, () => T>;

export const ttlCache = <T extends object>(ttlMs: number, clock: Pick<Clock, 'monotonicMs'>): TtlCache<T> =>
  new LRUCache({
    max: MAX_ENTRIES,
    // Subtract 1 ms, because lru-cache still serves an entry whose age equals `ttl`.
    ttl: ttlMs - 1,
    perf: { now: () => clock.monotonicMs() },
    // With any other TTL resolution, lru-cache starts real timers, which a simulated clock does not control.
    ttlResolution: 0,
    memoMethod: (_key, _stale, { context }) => context(),
  });
