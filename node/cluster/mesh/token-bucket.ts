/** A rate limiter with one token bucket per key. A bucket holds `burst` tokens and refills at `perSecond`. */

import { LRUCache } from 'lru-cache';
import type { Clock } from '../../base/lib/ports.ts';

/** Maximum number of buckets. The least recently used one is evicted first. */
const MAX_KEYS = 4096;

export interface TokenBucketOptions {
  readonly burst: number;
  readonly perSecond: number;
}

export class TokenBucket {
  readonly #options: TokenBucketOptions;
  readonly #clock: Clock;
  readonly #buckets = new LRUCache<string, { readonly count: number; readonly atMs: number }>({
    max: MAX_KEYS,
  });

  constructor(options: TokenBucketOptions, dependencies: { readonly clock: Clock }) {
    this.#options = options;
    this.#clock = dependencies.clock;
  }

  /** Takes `amount` tokens from the bucket of `key`. Returns false, and takes none, if the bucket has too few. */
  take(key: string, amount = 1): boolean {
    const { burst, perSecond } = this.#options;
    const now = this.#clock.monotonicMs();
    const known = this.#buckets.get(key);
    const refilled = known ? known.count + ((now - known.atMs) / 1000) * perSecond : burst;
    const count = Math.min(burst, refilled);
    const isAllowed = count >= amount;
    this.#buckets.set(key, { count: isAllowed ? count - amount : count, atMs: now });
    return isAllowed;
  }
}
