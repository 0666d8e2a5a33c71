/**
 * Per-caller rate limits. Requests are counted by token or function, by address for anonymous callers, and by member and tenant for
 * forwarded requests. Trusted local users are exempt, because they could stop the node anyway.
 */
import { LRUCache } from 'lru-cache';
import { topTenantOf } from '../../../protocols/schema/tenant.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { networkOf } from '../../base/net/addresses.ts';
import type { Client } from './client.ts';
import { ApiError } from './errors.ts';
import type { Principal } from './principal.ts';

/**
 * The rate limit window. It is long enough to absorb a burst such as a page reload, and short enough for a refused
 * client to wait for the next window.
 */
export const WINDOW_MS = 5_000;
/**
 * A member gets this multiple of the rate limit, because it forwards the requests of many callers and has already
 * limited each caller.
 */
const MEMBER_FACTOR = 20;
/**
 * Direct invocations are counted separately and get this multiple of the rate limit, because they need no commit and
 * their queues are bounded.
 */
export const INVOCATION_FACTOR = 100;
/**
 * A gateway process reserves calls against the rate limit in advance. It reserves at most this fraction of a window's
 * limit at a time, so that few reserved calls go unused.
 */
const MAX_RESERVED_SHARE = 0.01;
/** The maximum number of counters. The least recently used one is evicted. */
const MAX_CALLERS = 5_000;

export interface RateLimitOptions {
  /** Requests per second, or null for no limit. It is read for each request, because it can change at run time. */
  readonly rateLimit: number | null;
}

/** What a request is counted against: a caller, who may use `factor` times the rate limit. */
export interface RateCounter {
  readonly key: string;
  readonly factor: number;
}

/** Requests that were counted in advance. They may be spent for `leftMs`, which is until the window ends. */
export interface Credits {
  readonly count: number;
  readonly leftMs: number;
  /** The number of requests that a window allows. */
  readonly max: number;
}

/** Valid tokens are counted separately, so that they are not refused because of other clients behind the same proxy. */
export const anonymousCounter = ({ address, member }: Client): RateCounter =>
  member === null
    ? { key: `address ${networkOf(address)}`, factor: 1 }
    : { key: `member ${member}`, factor: MEMBER_FACTOR };

/** For calls of a function URL that need no fsched credentials. */
export const publicCallCounter = ({ address }: Client): RateCounter => ({
  key: `calls from ${networkOf(address)}`,
  factor: INVOCATION_FACTOR,
});

/** Returns null for a trusted local user. */
export function callerCounter(
  client: Client,
  { tokenId, tenant, callers }: Principal,
  kind: 'call' | 'other',
): RateCounter | null {
  if (client.member !== null)
    return tenant === null
      ? anonymousCounter(client)
      : { key: `tenant ${topTenantOf(tenant)} via ${client.member}`, factor: MEMBER_FACTOR };
  const id = tokenId ?? callers?.at(-1);
  if (id === undefined) return null;
  return kind === 'call'
    ? { key: `calls ${id}`, factor: INVOCATION_FACTOR }
    : { key: `token ${id}`, factor: 1 };
}

export function rateLimited({ max, leftMs }: Pick<Credits, 'max' | 'leftMs'>): ApiError {
  const seconds = Math.max(1, Math.ceil(leftMs / 1000));
  // Statistics group refusals by their cause, so it omits the time.
  const cause = `rate limit exceeded: at most ${max} requests in ${WINDOW_MS / 1000} s (--rate-limit)`;
  const error = new ApiError('RATE_LIMITED', `${cause}; retry in ${seconds} s`, {
    'retry-after': String(seconds),
  });
  return Object.assign(error, { cause });
}

/** A fixed window, which starts with its caller's first request. */
interface Window {
  count: number;
  readonly endsAtMs: number;
}

export class RateLimits {
  readonly #options: RateLimitOptions;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #windows = new LRUCache<string, Window>({ max: MAX_CALLERS });

  constructor(options: RateLimitOptions, { clock }: { readonly clock: Pick<Clock, 'monotonicMs'> }) {
    this.#options = options;
    this.#clock = clock;
  }

  /** Counts one request. @throws ApiError RATE_LIMITED */
  count(counter: RateCounter): void {
    const credits = this.reserve(counter, 1);
    if (credits.count === 0) throw rateLimited(credits);
  }

  /** Counts up to `wanted` requests in advance. */
  reserve({ key, factor }: RateCounter, wanted: number): Credits {
    const { rateLimit } = this.#options;
    if (rateLimit === null) return { count: wanted, leftMs: WINDOW_MS, max: Number.POSITIVE_INFINITY };
    const max = ((rateLimit * WINDOW_MS) / 1000) * factor;
    const nowMs = this.#clock.monotonicMs();
    const window = this.#windowOf(key, nowMs);
    const left = Math.floor(max - window.count);
    const count = Math.max(0, Math.min(wanted, Math.ceil(max * MAX_RESERVED_SHARE), left));
    window.count += count;
    return { count, leftMs: window.endsAtMs - nowMs, max };
  }

  #windowOf(caller: string, nowMs: number): Window {
    let window = this.#windows.get(caller);
    if (window === undefined || nowMs >= window.endsAtMs) {
      window = { count: 0, endsAtMs: nowMs + WINDOW_MS };
      this.#windows.set(caller, window);
    }
    return window;
  }
}
