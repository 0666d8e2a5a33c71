/** Trace context for REST requests (https://www.w3.org/TR/trace-context/). */
import type { FastifyReply, FastifyRequest } from 'fastify';
import { readTraceParent, type TraceParent, traceIdOf } from '../../../protocols/schema/trace.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { Span, Tracing } from '../../base/tracing/tracing.ts';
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

interface SpanDependencies {
  readonly tracing?: Tracing | undefined;
  readonly clock: Clock;
}

interface RequestSpan {
  readonly at: TraceParent;
  /** @param status null if the client disconnected before it got one */
  end(status: number | null, attributes?: Span['attributes']): void;
}

/** Returns null on a node without tracing. */
export function beginRequestSpan(
  { tracing, clock }: SpanDependencies,
  method: string,
  route: string,
  cause: TraceParent | null,
): RequestSpan | null {
  if (tracing === undefined) return null;
  const at = tracing.within(cause);
  const fromMs = clock.nowMs();
  const begunMs = clock.monotonicMs();
  const end: RequestSpan['end'] = (status, attributes) =>
    tracing.record({
      at,
      cause,
      fromMs,
      toMs: fromMs + clock.monotonicMs() - begunMs,
      name: `${method} ${route}`,
      side: 'server',
      attributes: {
        ...attributes,
        'http.request.method': method,
        'http.route': route,
        ...(status !== null && { 'http.response.status_code': status }),
      },
      error: status === null ? 'the client disconnected' : status >= 500 ? `status ${status}` : null,
    });
  return { at, end };
}

/**
 * Replaces the `traceparent` header, so that later work, also on the master, becomes a child of the request's span. A
 * read of the API gets a span only if the caller traces it, because polling would flood the traces.
 */
export function traceRequest(
  request: FastifyRequest,
  { raw }: FastifyReply,
  context: SpanDependencies,
): void {
  const cause = readTraceParent(request.headers.traceparent);
  if (cause === null && isRead(request.method)) return;
  const span = beginRequestSpan(context, request.method, request.routeOptions.url ?? 'unknown', cause);
  if (span === null) return;
  request.headers.traceparent = span.at;
  raw.once('close', () => span.end(raw.writableFinished ? raw.statusCode : null));
}
