import type { AttemptReport } from '../../protocols/schema/attempt.ts';
import type { TraceParent } from '../../protocols/schema/trace.ts';
import type { Clock } from '../base/lib/ports.ts';
import { type Tracing, traced } from '../base/tracing/tracing.ts';
import type { AttemptJob } from './workload.ts';

export interface AttemptTraceDependencies {
  /** Absent if tracing is off. */
  readonly tracing?: Tracing | undefined;
  readonly clock: Clock;
}

/** Records the spans of one attempt on its node: the whole attempt, its steps, and the program's execution. */
export class AttemptTrace {
  readonly #deps: AttemptTraceDependencies;
  readonly #job: AttemptJob;
  /** The span of the whole attempt. Absent if the run is not traced or tracing is off on this node. */
  readonly #at: TraceParent | undefined;
  /** The trace context that the program receives, if there is one. */
  readonly program: TraceParent | undefined;
  readonly #fromMs: number;

  constructor(job: AttemptJob, dependencies: AttemptTraceDependencies) {
    const { tracing, clock } = dependencies;
    const { traceparent } = job;
    this.#deps = dependencies;
    this.#job = job;
    this.#at = traceparent && tracing?.within(traceparent);
    this.program = (this.#at && tracing?.within(this.#at)) ?? traceparent;
    this.#fromMs = clock.nowMs();
  }

  step<T>(name: string, work: () => Promise<T>, errorOf?: (outcome: T) => string | null): Promise<T> {
    return traced(this.#deps, { cause: this.#at, name }, work, errorOf);
  }

  /**
   * Records the span of the whole attempt.
   * @param report null if the attempt ended without a report
   */
  end(report: AttemptReport | null): void {
    const { tracing, clock } = this.#deps;
    if (tracing === undefined || this.#at === undefined || this.program === undefined) return;
    const { runId, attempt, traceparent = null } = this.#job;
    const result = report?.result ?? null;
    const error = report === null ? 'the attempt had no result' : report.error;
    if (result !== null && result.pid !== null)
      tracing.record({
        at: this.program,
        cause: this.#at,
        name: 'program',
        fromMs: result.startedAtMs,
        toMs: result.startedAtMs + result.executionTimeNs / 1e6,
        attributes: { 'process.pid': result.pid, 'process.exit.code': result.exitStatus },
        error,
      });
    tracing.record({
      at: this.#at,
      cause: traceparent,
      name: 'attempt',
      side: 'server',
      fromMs: this.#fromMs,
      toMs: clock.nowMs(),
      attributes: { 'fsched.run': runId, 'fsched.attempt': attempt },
      error,
    });
  }
}
