/** Sums the activity of a borrowed process between two reports, and decides when the next one is due. Pure. */
import type { Cancel } from '../../../base/lib/ports.ts';
import type { FailedRequest, LoanUse, LogChunk, MeasuredCall } from '../../host/types.ts';

/** A report of at least `calls` calls is held until it covers `periodMs`, because the process is clearly busy. */
export const LONG_REPORT = { calls: 16, periodMs: 200 };

export class LoanTally {
  sample: MeasuredCall | null = null;
  /** The sum of the durations of all calls, over all reports. */
  totalCallMs = 0;

  /** The input sizes of the calls in progress. */
  readonly #sizes: number[] = [];
  #failures: FailedRequest[] = [];
  #logs: LogChunk[] = [];
  #logChars = 0;
  #use = { calls: 0, failedCalls: 0, neutralCalls: 0, busyMs: 0, callMs: 0, inputSize: 0 };
  #accountedAtMs: number;
  #takenAtMs: number;

  constructor(nowMs: number) {
    this.#accountedAtMs = nowMs;
    this.#takenAtMs = nowMs;
  }

  get isEmpty(): boolean {
    return this.#use.calls + this.#use.callMs + this.#logs.length + this.#failures.length === 0;
  }

  /** A failure never waits, because the daemon links it to recent output. */
  isDue(nowMs: number, periodMs: number): boolean {
    const { calls } = this.#use;
    if (this.#failures.length > 0) return true;

    return (
      nowMs - this.#takenAtMs >= Math.max(periodMs, calls >= LONG_REPORT.calls ? LONG_REPORT.periodMs : 0)
    );
  }

  /** Adds the time since this method last ran. `calls` is the number of calls in progress during that time. */
  account(calls: number, nowMs: number): void {
    const elapsedMs = nowMs - this.#accountedAtMs;
    this.#use.busyMs += Math.min(1, calls) * elapsedMs;
    this.totalCallMs += calls * elapsedMs;
    this.#use.callMs += calls * elapsedMs;
    this.#accountedAtMs = nowMs;
  }

  /** Counts a call's input size in every report, until the returned function is called. */
  addSize(inputSize: number): Cancel {
    this.#use.inputSize = Math.max(this.#use.inputSize, inputSize);
    this.#sizes.push(inputSize);
    return () => void this.#sizes.splice(this.#sizes.indexOf(inputSize), 1);
  }

  addCall({ type, isNeutral }: { readonly type: 'value' | 'error'; readonly isNeutral?: true }): void {
    this.#use.calls += 1;
    if (type === 'error') this.#use.failedCalls += 1;
    if (isNeutral) this.#use.neutralCalls += 1;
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

  take(): Omit<LoanUse, 'idleSlots'> {
    const periodMs = this.#accountedAtMs - this.#takenAtMs;
    const use = { ...this.#use, periodMs, logs: this.#logs, failures: this.#failures, sample: this.sample };
    this.sample = null;
    this.#takenAtMs = this.#accountedAtMs;
    this.#failures = [];
    this.#logs = [];
    this.#logChars = 0;
    this.#use = {
      calls: 0,
      failedCalls: 0,
      neutralCalls: 0,
      busyMs: 0,
      callMs: 0,
      inputSize: Math.max(0, ...this.#sizes),
    };
    return use;
  }
}
