/** Trace context for REST requests (https://www.w3.org/TR/trace-context/). */
import type { FastifyReply, FastifyRequest } from 'fastify';
import { readTraceParent, type TraceParent, traceIdOf } from '../../protocols/schema/trace.ts';
import type { Clock } from '../lib/ports.ts';
import type { Tracing } from '../tracing/tracing.ts';
import { isRead } from './http-headers.ts';

/**
 * Returns the request's trace context, for the work that the request causes. Empty if the request has no valid
 * context.
 */
export function traceOf({ headers }: Pick<FastifyRequest, 'headers'>): {
  readonly traceparent?: TraceParent;
} {
  const traceparent = readTraceParent(headers.traceparent);
  return traceparent === null ? {} : { traceparent };
}

/** The trace id for log lines, or undefined if the request is not traced. */
export function traceIdOfRequest(request: Pick<FastifyRequest, 'headers'>): string | undefined {
  const { traceparent } = traceOf(request);
  return traceparent && traceIdOf(traceparent);
}

/**
 * Records a span for each write request. A read gets a span only if the caller traces it, because polling would flood
 * the traces. Replaces the `traceparent` header, so that later work, also on the master, becomes a child of this span.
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
    tracing.record({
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
