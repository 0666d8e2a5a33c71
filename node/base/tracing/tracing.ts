/**
 * The tracing interface, which `otlp-tracing.ts` implements. Without a collector, `otlp-tracing.ts` is never loaded.
 */
import type { Call, CallResult } from '../../../protocols/schema/invocation.ts';
import type { RunSpec } from '../../../protocols/schema/run.ts';
import type { TraceParent } from '../../../protocols/schema/trace.ts';
import type { Clock } from '../lib/ports.ts';

/**
 * The most spans that a process holds for the collector. It drops further ones. Tenants have no shares of this, because
 * a request's span begins before its tenant is known, and only the operator's collector reads spans.
 */
export const MAX_QUEUED_SPANS = 2048;

/** A finished span. */
export interface Span {
  /** The span's own context, as returned by `within`. */
  readonly at: TraceParent;
  /** The parent's context, or null for a root span. */
  readonly cause: TraceParent | null;
  readonly name: string;
  /** Whether the span sent a request to another process or served one. @default neither */
  readonly side?: 'client' | 'server' | undefined;
  readonly fromMs: number;
  readonly toMs: number;
  readonly attributes?: Readonly<Record<string, string | number>> | undefined;
  /** The error message, if the work failed. @default null */
  readonly error?: string | null;
}

export interface Tracing {
  /** Creates the context of a new span under `cause`, or of a new trace if `cause` is null. */
  within(cause: TraceParent | null): TraceParent;
  /** Returns the context of a run's span, which every node can derive. Returns null if the run id is malformed. */
  ofRun(spec: Pick<RunSpec, 'id' | 'traceparent'>): TraceParent | null;
  record(span: Span): void;
}

export interface Step {
  /** The parent's context. Without a parent, no span is recorded. */
  readonly cause: TraceParent | null | undefined;
  readonly name: string;
  readonly side?: Span['side'];
  readonly attributes?: Span['attributes'];
}

/**
 * Runs `work` and records it as a span. `work` receives the span's context, to pass on to its children.
 * @param errorOf returns null for a success, and undefined if the work did not happen and gets no span
 */
export async function traced<T>(
  { tracing, clock }: { readonly tracing?: Tracing | undefined; readonly clock: Clock },
  { cause, ...step }: Step,
  work: (at: TraceParent | null) => Promise<T>,
  errorOf: (outcome: T) => string | null | undefined = () => null,
): Promise<T> {
  if (tracing === undefined || cause === null || cause === undefined) return work(null);
  const at = tracing.within(cause);
  const fromMs = clock.nowMs();
  const begunMs = clock.monotonicMs();
  const record = (error: string | null): void =>
    tracing.record({ ...step, at, cause, fromMs, toMs: fromMs + clock.monotonicMs() - begunMs, error });
  try {
    const outcome = await work(at);
    const error = errorOf(outcome);
    if (error !== undefined) record(error);
    return outcome;
  } catch (error) {
    record(String(error));
    throw error;
  }
}

/** Records a direct call's execution as a span. `execute` may return null for a call that it leaves to another. */
export function tracedCall<Result extends CallResult | null>(
  dependencies: Parameters<typeof traced>[0],
  functionName: string,
  call: Call,
  execute: (call: Call) => Promise<Result>,
): Promise<Result> {
  if (call.traceparent === undefined) return execute(call);
  const attributes = { 'faas.name': functionName, 'faas.invocation_id': call.requestId };
  return traced(
    dependencies,
    { cause: call.traceparent, name: 'invoke', side: 'server', attributes },
    (at) => execute(at === null ? call : { ...call, traceparent: at }),
    (result) =>
      result?.type === 'value' ? null : result?.type === 'error' ? result.error.type : result?.message,
  );
}
