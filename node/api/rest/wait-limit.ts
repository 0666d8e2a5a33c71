/**
 * Keeps waiting requests shorter than the read timeout of a reverse proxy, whose 504 page would lose the run id. A
 * request that needs longer is redirected to itself with its idempotency key, so that the redirected request continues
 * to wait for the same run.
 */

import type { FastifyReply, FastifyRequest } from 'fastify';
import Type, { type Static } from 'typebox';
import type { Clock } from '../../base/lib/ports.ts';
import type { RestOptions } from '../../calls/http/options.ts';
import { idempotencyKey } from './request-state.ts';
import { documented } from './schemas/fields.ts';

/**
 * nginx's default `proxy_read_timeout`. With a default `proxy_pass`, nginx adds no identifying header, but can be
 * recognized by its use of HTTP/1.0.
 */
const NGINX_TIMEOUT_MS = 60_000;
/**
 * A request may wait for this share of the proxy's timeout. The rest is left for forwarding and for writing the
 * response.
 */
const USABLE_SHARE = 0.75;
const FORWARDED_LIMIT = 'fsched-wait-limit-ms';
const KEY_PARAMETER = 'idempotency_key';

/**
 * On these routes, an HTTP/1.0 request is not taken as a sign of nginx and its default timeout. Older clients of these
 * routes may not follow redirects, and those clients' proxies may have a longer timeout.
 */
const RELEASED_WAITS: ReadonlySet<string> = new Set([
  '/submit',
  '/controller/task/run',
  '/controller/task/benchmark',
]);

const deadlines = new WeakMap<FastifyRequest, number>();

/** Sets the deadline of a new request, and validates its idempotency key, which a redirect carries in the query. */
export function beginWait(
  request: FastifyRequest,
  proxyTimeout: RestOptions['proxyTimeout'],
  isForwarded: boolean,
  clock: Clock,
): void {
  const { [KEY_PARAMETER]: key, ...query } = (request.query ?? {}) as Record<string, unknown>;
  if (typeof key === 'string' && request.routeOptions.config.repeatable) {
    request.headers['idempotency-key'] ??= key;
    request.query = query;
  }
  // Validate the key before forwarding, because a key from the query may contain characters that a header cannot.
  if (request.routeOptions.config.repeatable) idempotencyKey(request);
  const mayDetect = !RELEASED_WAITS.has(request.routeOptions.url ?? '');
  const detectedMs = mayDetect && request.raw.httpVersion === '1.0' ? NGINX_TIMEOUT_MS : null;
  const timeoutMs = proxyTimeout === 'auto' ? detectedMs : proxyTimeout;
  const limitMs = isForwarded
    ? Number(request.headers[FORWARDED_LIMIT])
    : timeoutMs && timeoutMs * USABLE_SHARE;
  if (limitMs !== null && limitMs >= 0 && limitMs < 2 ** 31)
    deadlines.set(request, clock.monotonicMs() + limitMs);
}

/** `wantedMs`, or the time until the request's deadline if that is less. Null means no limit. */
export function limitWait<T extends number | null>(
  request: FastifyRequest,
  wantedMs: T,
  clock: Clock,
): T | number {
  const deadlineMs = deadlines.get(request);
  if (deadlineMs === undefined) return wantedMs;
  const leftMs = Math.max(1, Math.round(deadlineMs - clock.monotonicMs()));
  return Math.min(leftMs, wantedMs ?? leftMs);
}

/** Returns the header that tells the master how much longer a forwarded request may wait. */
export function waitLimitHeader(request: FastifyRequest, clock: Clock): Readonly<Record<string, string>> {
  const leftMs = limitWait(request, null, clock);
  return leftMs === null ? {} : { [FORWARDED_LIMIT]: String(leftMs) };
}

const MESSAGE =
  'still in progress, and the proxy would time out: follow the redirect (curl -L) to keep waiting, or raise --proxy-timeout on the node';

export const StillWaiting = documented('StillWaiting', {
  description:
    'Only behind a reverse proxy: the work continues, and following the redirect resumes the wait.',
  properties: { message: Type.String(), run_id: Type.Optional(Type.String()) },
  headers: { location: { type: 'string', description: 'The same request, with its idempotency key.' } },
  examples: [{ message: MESSAGE, run_id: 'run123' }],
});

/**
 * Redirects the client to the same request, so that the client continues to wait. Returns the body of the redirect.
 * The location is relative, because a proxy may add a path prefix.
 */
export function redirectToWait(reply: FastifyReply, runId: string | null): Static<typeof StillWaiting> {
  const { request } = reply;
  const query = new URL(request.url, 'http://localhost').searchParams;
  query.set(KEY_PARAMETER, idempotencyKey(request) ?? '');
  reply.code(307).header('location', `?${query}`);
  return { message: MESSAGE, ...(runId !== null && { run_id: runId }) };
}
