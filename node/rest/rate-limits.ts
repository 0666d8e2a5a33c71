/**
 * Per-caller rate limits. Requests are counted by token, by address for anonymous callers, and by member for forwarded
 * requests. Trusted local users are exempt, because they could stop the node anyway.
 */
import rateLimit from '@fastify/rate-limit';
import type { FastifyRequest } from 'fastify';
import type { NodeId } from '../../protocols/schema/fields.ts';
import { networkOf } from '../net/addresses.ts';
import { ApiError } from './errors.ts';
import type { App } from './routes/context.ts';

/** Long enough to absorb a burst such as a page reload, and short enough for a client to wait out. */
const WINDOW_MS = 5_000;
/** A member forwards the requests of many callers, and has already applied the limit to each. */
const MEMBER_FACTOR = 20;
/** Direct invocations need no commit, and their queues are bounded. They are counted apart from other requests. */
const INVOCATION_FACTOR = 100;
/** The maximum number of counters. The least recently used one is evicted. */
const MOST_CALLERS = 5_000;
/** These routes have separate counters, so that monitoring still works for a caller that is over its limit. */
const WATCHED: ReadonlySet<string> = new Set(['/healthz', '/metrics']);
/** Anonymous callers get a one-word response from this route. */
const BRIEF = '/healthz';

export interface RateLimitOptions {
  /** Requests per second, or null for no limit. It is read for each request, because it can change at run time. */
  readonly rateLimit: number | null;
}

export class RateLimits {
  readonly #options: RateLimitOptions;
  readonly #senderOf: (request: FastifyRequest) => NodeId | null;
  readonly #limits = new WeakMap<FastifyRequest, { readonly key: string; readonly max: number }>();
  #count: ReturnType<App['createRateLimit']> | null = null;

  constructor(
    options: RateLimitOptions,
    dependencies: { readonly app: App; readonly senderOf: (request: FastifyRequest) => NodeId | null },
  ) {
    this.#options = options;
    this.#senderOf = dependencies.senderOf;
    const { app } = dependencies;
    app.register(rateLimit, { global: false, cache: MOST_CALLERS });
    app.after(() => {
      this.#count = app.createRateLimit({
        keyGenerator: (request) => this.#limits.get(request)?.key ?? '',
        max: (request) => this.#limits.get(request)?.max ?? 0,
        timeWindow: WINDOW_MS,
      });
    });
  }

  /**
   * Counts a request without a token, except to /healthz. That response is cheaper than a refusal, and behind a proxy
   * all clients share one address, so an anonymous flood would fail the proxy's health checks.
   * @throws ApiError RATE_LIMITED
   */
  async countUnnamed(request: FastifyRequest): Promise<void> {
    if (request.routeOptions.url !== BRIEF) await this.countStranger(request);
  }

  /**
   * Counts an unauthenticated request by its address. Valid tokens are counted separately, so that they are not
   * refused because of other clients behind the same proxy.
   * @throws ApiError RATE_LIMITED
   */
  async countStranger(request: FastifyRequest): Promise<void> {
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
  async countKnown(request: FastifyRequest): Promise<void> {
    const sender = this.#senderOf(request);
    if (sender !== null) return this.#check(request, `member ${sender}`, MEMBER_FACTOR);
    const tokenId = request.principal?.tokenId ?? null;
    if (tokenId === null) return;
    const isDirect = request.routeOptions.config.isDirect?.(request);
    await (isDirect
      ? this.#check(request, `calls ${tokenId}`, INVOCATION_FACTOR)
      : this.#check(request, `token ${tokenId}`));
  }

  async #check(request: FastifyRequest, who: string, factor = 1): Promise<void> {
    const { rateLimit: perSecond } = this.#options;
    if (this.#count === null || perSecond === null) return;
    const watch = WATCHED.has(request.routeOptions.url ?? '') ? ' watch' : '';
    this.#limits.set(request, { key: who + watch, max: ((perSecond * WINDOW_MS) / 1000) * factor });
    const counted = await this.#count(request);
    if (counted.isAllowed || !counted.isExceeded) return;
    const seconds = Math.max(1, counted.ttlInSeconds);
    const message = `rate limit exceeded: at most ${counted.max} requests in ${WINDOW_MS / 1000} s (--rate-limit); retry in ${seconds} s`;
    throw new ApiError('RATE_LIMITED', message, { 'retry-after': String(seconds) });
  }
}
