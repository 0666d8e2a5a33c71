/** Requests as parts of traces (https://www.w3.org/TR/trace-context/). */
import type { FastifyReply, FastifyRequest } from 'fastify';
import { readTraceParent, type TraceParent, traceIdOf } from '../../protocols/schema/trace.ts';
import type { Clock } from '../lib/ports.ts';
import type { Tracing } from '../tracing/tracing.ts';
import { isRead } from './http-headers.ts';

/** What a request belongs to, for what it causes. Absent: to nothing. */
export function traceOf({ headers }: Pick<FastifyRequest, 'headers'>): {
  readonly traceparent?: TraceParent;
} {
  const traceparent = readTraceParent(headers.traceparent);
  return traceparent === null ? {} : { traceparent };
}

/** For the log; undefined: it belongs to none. */
export function traceIdOfRequest(request: Pick<FastifyRequest, 'headers'>): string | undefined {
  const { traceparent } = traceOf(request);
  return traceparent && traceIdOf(traceparent);
}

/**
 * Tells of requests that change something, and of others whose callers trace them: pages that are read again and again
 * would hide them. From here on the request belongs to its own place, also at the master that it is passed on to.
 */
export function traceRequest(
  request: FastifyRequest,
  reply: FastifyReply,
  { tracing, clock }: { readonly tracing?: Tracing | undefined; readonly clock: Clock },
): void {
  const { traceparent: cause = null } = traceOf(request);
  if (tracing === undefined || (cause === null && isRead(request.method))) return;
  const at = tracing.within(cause);
  request.headers.traceparent = at;
  const fromMs = clock.nowMs();
  const begunMs = clock.monotonicMs();
  reply.raw.once('close', () => {
    const { statusCode, writableFinished } = reply.raw;
    const route = request.routeOptions.url ?? 'unknown';
    tracing.tell({
      ...{ at, cause, fromMs, toMs: fromMs + clock.monotonicMs() - begunMs },
      name: `${request.method} ${route}`,
      side: 'server',
      attributes: {
        'http.request.method': request.method,
        'http.route': route,
        ...(writableFinished && { 'http.response.status_code': statusCode }),
      },
      error: !writableFinished
        ? 'the client disconnected'
        : statusCode >= 500
          ? `status ${statusCode}`
          : null,
    });
  });
}
