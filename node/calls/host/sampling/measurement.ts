/** Reads a process before and after one sampled call. */
import type { CallTiming } from '../../../../protocols/schema/call-timing.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import type { ProcessSample } from '../../../worker/process/process-port.ts';
import type { CallSampler } from './call-sampler.ts';
import { type HandlerTime, STALE_MS, splitHandlerTime, unknownTime } from './handler-time.ts';

/** A mean of fewer calls than this is one call and the time around it. */
const OVERLAP = 1.05;

/** What does not change about a process. */
export interface SampledProcess {
  readonly taskId: string;
  readonly pid: number;
  readonly cpus: number;
  readonly concurrency: number;
}

export interface ProcessReading {
  readonly sample: ProcessSample | null;
  /** The sum of the durations of the process's calls so far. */
  readonly callMs: number;
  /** How many calls the process may have now that `callMs` does not count. */
  readonly otherCalls: number;
  readonly pausedMs: number;
}

interface MeasurementDependencies {
  readonly read: () => ProcessReading;
  readonly sampler: Pick<CallSampler, 'noteCost' | 'hasUnseen'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

type TimedReading = ProcessReading & { readonly fromMs: number; readonly untilMs: number };

export class Measurement {
  readonly #options: SampledProcess & { readonly weight: number };
  readonly #deps: MeasurementDependencies;
  readonly #before: TimedReading;
  #head: TimedReading | undefined;
  #end: TimedReading | undefined;

  /** Takes the first reading. Send the call next. */
  constructor(options: SampledProcess & { readonly weight: number }, dependencies: MeasurementDependencies) {
    this.#options = options;
    this.#deps = dependencies;
    this.#before = this.#read();
  }

  /** Call this when a streamed response begins, which is where its latency ends. */
  noteHead(): void {
    this.#head ??= this.#read();
  }

  /** Takes the last reading. Returns the CPU time of the process during the whole call, or 0 if it is unknown. */
  stop(): number {
    this.#end = this.#read();
    return this.#before.sample && this.#end.sample ? this.#end.sample.cpuMs - this.#before.sample.cpuMs : 0;
  }

  timing(durationMs: number): CallTiming {
    const before = this.#before;
    const end = this.#end ?? this.#read();
    const last = this.#head ?? end;
    const spanMs = Math.min(durationMs, last.fromMs - before.untilMs);
    return {
      weight: this.#options.weight,
      overheadMs: before.untilMs - before.fromMs + (last.untilMs - last.fromMs),
      ...this.#split(spanMs, last.pausedMs - before.pausedMs, last, end),
    };
  }

  #split(durationMs: number, pausedMs: number, last: TimedReading, end: TimedReading): HandlerTime {
    const { taskId, pid, cpus, concurrency } = this.#options;
    const { sampler } = this.#deps;
    const first = this.#before;
    const before = first.sample?.threads;
    let after = last.sample?.threads;
    if (!before || !after || durationMs <= 0) return unknownTime(durationMs);
    // The threads of a short response were still running at its head, so their totals at its end are more exact.
    if (end.sample?.threads && end.fromMs - last.untilMs < STALE_MS)
      after = { ...after, live: new Map([...after.live, ...end.sample.threads.live]) };
    // A streamed response takes three readings instead of two.
    sampler.noteCost(taskId, after.live.size * (last === end ? 1 : 1.5));
    const mean = (last.callMs - first.callMs) / durationMs + (first.otherCalls + last.otherCalls) / 2;
    const calls = mean < OVERLAP ? 1 : Math.min(concurrency, mean);
    const hasUnseen = sampler.hasUnseen(pid, before, after);
    return splitHandlerTime({ durationMs, pausedMs, before, after, hasUnseen, calls, cpus });
  }

  #read(): TimedReading {
    const { read, clock } = this.#deps;
    const fromMs = clock.monotonicMs();
    return { ...read(), fromMs, untilMs: clock.monotonicMs() };
  }
}
