/**
 * Sums the activity of a borrowed process between two reports, so that the daemon's work does not grow with the call
 * rate. Pure.
 */
import type { ExecutedCall, FinishedCache } from '../../../../protocols/schema/invocation.ts';
import type { FailedRequest, LogChunk, MeasuredCall } from '../../host/types.ts';
import type { CallGroup, LoanReport } from './messages.ts';

/** Calls whose latencies differ by less than about 4 % form one group. */
const STEPS_PER_DOUBLING = 16;
/**
 * A report of at least `calls` calls is held until it covers `periodMs`. In a shorter report, nearly every call would
 * be a group of its own.
 */
export const LONG_REPORT = { calls: 16, periodMs: 200 };

interface Sums {
  readonly isError: boolean;
  count: number;
  latencyMs: number;
  durationMs: number;
}

export class LoanTally {
  sample: MeasuredCall | null = null;
  /** The sum of the durations of all calls, over all reports. */
  totalCallMs = 0;
  readonly #sampled: CallGroup[] = [];
  readonly #groups = new Map<FinishedCache, Map<number, Sums>>();
  #failures: FailedRequest[] = [];
  #logs: LogChunk[] = [];
  #logChars = 0;
  #use = { calls: 0, busyMs: 0, callMs: 0 };
  #accountedAtMs: number;
  #takenAtMs: number;

  constructor(nowMs: number) {
    this.#accountedAtMs = nowMs;
    this.#takenAtMs = nowMs;
  }

  /** Whether the next report should wait. A failure never waits, because the daemon links it to recent output. */
  shouldHold(nowMs: number): boolean {
    const isBusy = this.#use.calls >= LONG_REPORT.calls && this.#failures.length === 0;
    return isBusy && nowMs - this.#takenAtMs < LONG_REPORT.periodMs;
  }

  /** Adds the time since this method last ran. `calls` is the number of calls in progress during that time. */
  account(calls: number, nowMs: number): void {
    const elapsedMs = nowMs - this.#accountedAtMs;
    this.#use.busyMs += Math.min(1, calls) * elapsedMs;
    this.totalCallMs += calls * elapsedMs;
    this.#use.callMs += calls * elapsedMs;
    this.#accountedAtMs = nowMs;
  }

  addCall(
    {
      type,
      durationMs,
      cache,
      timing,
    }: Pick<ExecutedCall, 'type' | 'timing' | 'durationMs'> & { readonly cache: FinishedCache },
    latencyMs: number,
  ): void {
    const isError = type === 'error';
    this.#use.calls += 1;
    if (timing) return void this.#sampled.push({ isError, cache, count: 1, latencyMs, durationMs, timing });
    const key = 2 * Math.round(STEPS_PER_DOUBLING * Math.log2(latencyMs + 1e-3)) + Number(isError);
    const groups = this.#groups.get(cache) ?? new Map<number, Sums>();
    if (groups.size === 0) this.#groups.set(cache, groups);
    const sums = groups.get(key) ?? { isError, count: 0, latencyMs: 0, durationMs: 0 };
    if (sums.count++ === 0) groups.set(key, sums);
    sums.latencyMs += latencyMs;
    sums.durationMs += durationMs;
  }

  /** Adds a log chunk, and returns the number of characters logged since the last report. */
  addLog(chunk: LogChunk): number {
    this.#logs.push(chunk);
    this.#logChars += chunk.text.length;
    return this.#logChars;
  }

  addFailure(failure: FailedRequest): void {
    this.#failures.push(failure);
  }

  take(): LoanReport {
    const groups = [...this.#groups].flatMap(([cache, sums]) =>
      Array.from(sums.values(), ({ isError, count, latencyMs, durationMs }) => ({
        isError,
        cache,
        count,
        latencyMs: latencyMs / count,
        durationMs: durationMs / count,
      })),
    );
    const use = { ...this.#use, logs: this.#logs, failures: this.#failures, sample: this.sample };
    this.sample = null;
    this.#takenAtMs = this.#accountedAtMs;
    this.#failures = [];
    this.#groups.clear();
    this.#logs = [];
    this.#logChars = 0;
    this.#use = { calls: 0, busyMs: 0, callMs: 0 };
    return { groups: [...groups, ...this.#sampled.splice(0)], use };
  }
}
