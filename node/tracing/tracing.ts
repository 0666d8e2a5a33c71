/**
 * Where time goes, for who collects traces. A port: `otlp-tracing.ts` speaks to a collector, and where there is none
 * nothing is told, and no part of it loaded.
 */
import type { RunSpec } from '../../protocols/schema/run.ts';
import type { TraceParent } from '../../protocols/schema/trace.ts';
import type { Clock } from '../lib/ports.ts';

/** Something that took its time, and is over. */
export interface Span {
  /** Its own place, as `within` gave it. */
  readonly at: TraceParent;
  /** Null: it begins its trace. */
  readonly cause: TraceParent | null;
  readonly name: string;
  /** Whether it asked another process, or was asked by one. @default neither */
  readonly side?: 'client' | 'server' | undefined;
  readonly fromMs: number;
  readonly toMs: number;
  readonly attributes?: Readonly<Record<string, string | number>> | undefined;
  /** What went wrong. @default null: nothing */
  readonly error?: string | null;
}

export interface Tracing {
  /** A place for something in the trace of its cause, or, null, in one that begins with it. */
  within(cause: TraceParent | null): TraceParent;
  /** That of a run, which all nodes know without being told; null: its id leads to none. */
  ofRun(spec: Pick<RunSpec, 'id' | 'traceparent'>): TraceParent | null;
  tell(span: Span): void;
}

export interface Step {
  /** Null: nobody asked for it to be told. */
  readonly cause: TraceParent | null | undefined;
  readonly name: string;
  readonly side?: Span['side'];
  readonly attributes?: Span['attributes'];
}

/** Does a piece of work and tells how long that took. `work` is given its place, for what it causes in turn. */
export async function traced<T>(
  { tracing, clock }: { readonly tracing?: Tracing | undefined; readonly clock: Clock },
  { cause, ...step }: Step,
  work: (at: TraceParent | null) => Promise<T>,
  errorOf: (outcome: T) => string | null = () => null,
): Promise<T> {
  if (tracing === undefined || cause === null || cause === undefined) return work(null);
  const at = tracing.within(cause);
  const fromMs = clock.nowMs();
  const begunMs = clock.monotonicMs();
  const tell = (error: string | null): void =>
    tracing.tell({ ...step, at, cause, fromMs, toMs: fromMs + clock.monotonicMs() - begunMs, error });
  try {
    const outcome = await work(at);
    tell(errorOf(outcome));
    return outcome;
  } catch (error) {
    tell(String(error));
    throw error;
  }
}
