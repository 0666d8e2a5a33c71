/**
 * Per-caller rate limits. Requests are counted by token, by address for anonymous callers, and by member for forwarded
 * requests. Trusted local users are exempt, because they could stop the node anyway.
 */
import type { FastifyRequest } from 'fastify';
import { LRUCache } from 'lru-cache';
import type { NodeId } from '../../protocols/schema/fields.ts';
import type { TokenId } from '../../protocols/schema/token.ts';
import type { Clock } from '../lib/ports.ts';
import { networkOf } from '../net/addresses.ts';
import { ApiError } from './errors.ts';

/**
 * The rate limit window. It is long enough to absorb a burst such as a page reload, and short enough for a refused
 * client to wait for the next window.
 */
const WINDOW_MS = 5_000;
/**
 * A member gets this multiple of the rate limit, because it forwards the requests of many callers and has already
 * limited each caller.
 */
const MEMBER_FACTOR = 20;
/**
 * Direct invocations are counted separately and get this multiple of the rate limit, because they need no commit and
 * their queues are bounded.
 */
const INVOCATION_FACTOR = 100;
/**
 * A gateway process reserves calls against the rate limit in advance. It reserves at most this fraction of a window's
 * limit at a time, so that few reserved calls go unused.
 */
const MAX_RESERVED_SHARE = 0.01;
/** The maximum number of counters. The least recently used one is evicted. */
const MAX_CALLERS = 5_000;
/** These routes have separate counters, so that monitoring still works for a caller that is over its limit. */
const MONITORING_ROUTES: ReadonlySet<string> = new Set(['/healthz', '/metrics']);
/** Anonymous callers get a one-word response from this route. */
const HEALTH_ROUTE = '/healthz';

export interface RateLimitOptions {
  /** Requests per second, or null for no limit. It is read for each request, because it can change at run time. */
  readonly rateLimit: number | null;
}

interface RateLimitDependencies {
  readonly senderOf: (request: FastifyRequest) => NodeId | null;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

/** A fixed window, which starts with its caller's first request. */
interface Window {
  count: number;
  readonly endsAtMs: number;
}

export class RateLimits {
  readonly #options: RateLimitOptions;
  readonly #senderOf: RateLimitDependencies['senderOf'];
  readonly #clock: RateLimitDependencies['clock'];
  readonly #windows = new LRUCache<string, Window>({ max: MAX_CALLERS });

  constructor(options: RateLimitOptions, { senderOf, clock }: RateLimitDependencies) {
    this.#options = options;
    this.#senderOf = senderOf;
    this.#clock = clock;
  }

  /**
   * Counts a request without a token, unless the request is for /healthz. The health response is cheaper than a
   * refusal. Also, all clients behind a proxy share one address, so an anonymous flood would make the proxy's health
   * checks fail.
   * @throws ApiError RATE_LIMITED
   */
  async countTokenless(request: FastifyRequest): Promise<void> {
    if (request.routeOptions.url !== HEALTH_ROUTE) await this.countUnauthenticated(request);
  }

  /**
   * Counts an unauthenticated request by its address. Valid tokens are counted separately, so that they are not
   * refused because of other clients behind the same proxy.
   * @throws ApiError RATE_LIMITED
   */
  async countUnauthenticated(request: FastifyRequest): Promise<void> {
    const sender = this.#senderOf(request);
    const address = networkOf(request.raw.socket.remoteAddress ?? '');
    if (sender === null) await this.#check(request, `address ${address}`);
    else await this.#check(request, `member ${sender}`, MEMBER_FACTOR);
  }

  /** Counts an anonymous call of a public function URL. @throws ApiError RATE_LIMITED */
  countPublicCall(request: FastifyRequest): Promise<void> {
    return this.#check(
      request,
      `calls from ${networkOf(request.raw.socket.remoteAddress ?? '')}`,
      INVOCATION_FACTOR,
    );
  }

  /** Counts an authenticated request. @throws ApiError RATE_LIMITED */
  async countAuthenticated(request: FastifyRequest): Promise<void> {
    const sender = this.#senderOf(request);
    if (sender !== null) return this.#check(request, `member ${sender}`, MEMBER_FACTOR);
    const tokenId = request.principal?.tokenId ?? null;
    if (tokenId === null) return;
    const isDirect = request.routeOptions.config.isDirect?.(request);
    await (isDirect
      ? this.#check(request, `calls ${tokenId}`, INVOCATION_FACTOR)
      : this.#check(request, `token ${tokenId}`));
  }

  /**
   * Counts up to `wanted` direct calls against the rate limit in advance. Returns how many calls were granted, and for
   * how long the grant is valid, which is until the window ends.
   */
  reserveCalls(tokenId: TokenId, wanted: number): { readonly count: number; readonly leftMs: number } {
    const max = this.#limitOf(INVOCATION_FACTOR);
    if (max === null) return { count: wanted, leftMs: WINDOW_MS };
    const nowMs = this.#clock.monotonicMs();
    const window = this.#windowOf(`calls ${tokenId}`, nowMs);
    const count = Math.max(0, Math.min(wanted, Math.ceil(max * MAX_RESERVED_SHARE), max - window.count));
    window.count += count;
    return { count, leftMs: window.endsAtMs - nowMs };
  }

  async #check(request: FastifyRequest, caller: string, factor = 1): Promise<void> {
    const max = this.#limitOf(factor);
    if (max === null) return;
    const nowMs = this.#clock.monotonicMs();
    const window = this.#windowOf(
      MONITORING_ROUTES.has(request.routeOptions.url ?? '') ? `${caller} watch` : caller,
      nowMs,
    );
    if (++window.count <= max) return;
    const seconds = Math.max(1, Math.ceil((window.endsAtMs - nowMs) / 1000));
    const message = `rate limit exceeded: at most ${max} requests in ${WINDOW_MS / 1000} s (--rate-limit); retry in ${seconds} s`;
    throw new ApiError('RATE_LIMITED', message, { 'retry-after': String(seconds) });
  }

  /** Returns the number of requests allowed per window, or null if there is no limit. */
  #limitOf(factor: number): number | null {
    const { rateLimit } = this.#options;
    return rateLimit === null ? null : ((rateLimit * WINDOW_MS) / 1000) * factor;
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
