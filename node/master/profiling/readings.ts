/** Turns a benchmark's runs into readings of time and memory traffic, or into the reason for a failure. Pure. */

import { LINE_BYTES } from '../../../predictor/cachegrind.ts';
import { ILLEGAL_INSTRUCTION } from '../../../predictor/onepass/counts.ts';
import { type ApiFailure, fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { Measurement, Run, RunResult } from '../../../protocols/schema/run.ts';
import { median } from '../../../protocols/schema/statistics.ts';
import type { Measure, ProfilePoint } from '../../../protocols/schema/task.ts';
import { pagesOf } from '../../cluster/state/run-times.ts';
import { TRAITS } from '../../llc/profiler-traits.ts';

/** The exit status after SIGILL, also of a shell whose command received the signal. */
const SIGILL_STATUS = 128 + 4;

/** Why there is no measurement. `instrument` means that the program works, but this profiler cannot measure it. */
export type Failure = { readonly kind: 'request' | 'instrument'; readonly log?: string } & ApiFailure;

export interface Reading
  extends Pick<Measurement, 'seconds' | 'processes' | 'reuse' | 'calls' | 'interference'> {
  /** The memory traffic in bytes per second; null if unknown. */
  readonly bandwidth: number | null;
  /** The times for every number of cache ways; null if the run measured only one number of ways. */
  readonly curve: readonly ProfilePoint[] | null;
  /** The memory pages that the program used; null if unknown, or if it ran under a profiler. */
  readonly pages: number | null;
}

export function evaluateRun(
  { spec, state, result, error }: Run,
  measure: Measure | null,
  baselineSeconds: number,
): Outcome<Reading, Failure> {
  const reading = result && readingOf(result, measure, baselineSeconds);
  if (state === 'succeeded' && reading !== null) {
    if (measure?.profiler !== 'resctrl' || result?.enforcement === 'enforced') return succeed(reading);
    const message = `resctrl did not enforce the partition of run ${spec.id} (${result?.enforcementReason})`;
    return fail({ kind: 'instrument', code: 'UNPROCESSABLE', message });
  }
  const ways = `with ${measure?.ways ?? spec.ways} ways`;
  const description = `its run ${spec.id} ${ways} ${state.replace('_', ' ')}${error ? ` (${error})` : ''}; see /runs/${spec.id}`;
  if (state === 'lost' || state === 'cancelled') {
    const message = `the benchmark stopped: ${description}`;
    return fail({ kind: 'request', code: 'UNAVAILABLE', message, retryAfterSeconds: 2 });
  }
  if (measure === null || !TRAITS[measure.profiler].simulates) {
    return fail({ kind: 'request', code: 'UNPROCESSABLE', message: `the benchmark stopped: ${description}` });
  }
  if (result?.exitStatus === SIGILL_STATUS)
    return fail({
      kind: 'instrument',
      code: 'UNPROCESSABLE',
      message: `${ILLEGAL_INSTRUCTION}; see /runs/${spec.id}`,
    });
  // The baseline run succeeded, so valgrind cannot run this program, or is too slow for it.
  const message = `the program works by itself, but not under ${measure.profiler}: ${description}`;
  return fail({ kind: 'instrument', code: 'UNPROCESSABLE', message });
}

/**
 * Extracts the reading from a run's result.
 * @param baselineSeconds the duration of the run without a profiler
 */
function readingOf(result: RunResult, measure: Measure | null, baselineSeconds: number): Reading | null {
  const { executionTimeNs, measurement } = result;
  if (measure === null)
    return {
      seconds: executionTimeNs / 1e9,
      processes: null,
      bandwidth: null,
      curve: null,
      pages: pagesOf(result) ?? null,
    };
  if (measurement === null) return null;
  const { curve = null, ...rest } = measurement;
  // A handler's baseline run is mostly start-up, during which no cache misses were counted, so use the shorter
  // duration.
  const duration = rest.calls === undefined ? baselineSeconds : Math.min(baselineSeconds, rest.seconds);
  return {
    ...rest,
    bandwidth: bandwidthOf(result, measure, duration),
    pages: null,
    curve:
      curve?.map(({ ways, seconds, llMisses }) =>
        pointOf(ways, [{ seconds, bandwidth: trafficOf(llMisses, duration) }]),
      ) ?? null,
  };
}

export function pointOf(
  ways: number,
  readings: readonly Pick<Reading, 'seconds' | 'bandwidth'>[],
): ProfilePoint {
  const seconds = readings.map((reading) => reading.seconds);
  const known = readings.flatMap(({ bandwidth }) => bandwidth ?? []);
  return { ways, seconds, ...(known.length > 0 && { bandwidthBytesPerSecond: median(known) }) };
}

/**
 * Returns the memory bandwidth. Simulated misses are divided by the duration of the run without a profiler, because
 * simulated time is that of a slower machine.
 */
function bandwidthOf(
  { cacheUse, measurement }: RunResult,
  { profiler }: Measure,
  baselineSeconds: number,
): number | null {
  if (profiler === 'resctrl') return cacheUse?.bandwidthBytesPerSecond?.mean ?? null;
  const misses = measurement?.counts?.llMisses;
  return misses === undefined ? null : trafficOf(misses, baselineSeconds);
}

/** The memory traffic in bytes per second; null if the baseline duration is 0. */
const trafficOf = (misses: number, baselineSeconds: number): number | null =>
  baselineSeconds === 0 ? null : (misses * LINE_BYTES) / baselineSeconds;
