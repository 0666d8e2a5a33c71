/** Turns the minutes of a trace into seeded calls, and computes each function's slowdown. Pure. */
import type { Prng } from '../../model/simulation/prng.ts';
import { byTime } from './arrivals.ts';
import type { Arrival } from './calls.ts';
import type { TracedFunction } from './trace-file.ts';

export const MINUTE_MS = 60_000;
/** The trace rounds short durations to 0, which has no slowdown. */
const MIN_DURATION_MS = 1;
/** A call is shortened so that it ends at most this long after the last minute. */
const OVERRUN_MS = 10_000;

export interface TraceWindow {
  /** The first minute, counted from 0. */
  readonly first: number;
  readonly minutes: number;
  /** With `together`, a timer fires at the start of its period. All other calls arrive at random in their minute. */
  readonly timers: 'together' | 'random';
}

/** Interpolates between the percentiles. */
export function durationAt({ percentiles }: TracedFunction, share: number): number {
  const high = percentiles.find((each) => each.share > share);
  const low = percentiles.findLast((each) => each.share <= share);
  if (low === undefined || high === undefined) return (low ?? high)?.ms ?? 0;
  return low.ms + ((high.ms - low.ms) * (share - low.share)) / (high.share - low.share);
}

/** Returns the calls in order of time. Function N of the trace is named `trace-N`. */
export function traceArrivals(
  random: Prng,
  functions: readonly TracedFunction[],
  { first, minutes, timers }: TraceWindow,
): Arrival[] {
  const arrivals = functions.flatMap((traced, index) =>
    traced.callsByMinute.slice(first, first + minutes).flatMap((calls, minute) =>
      Array.from({ length: calls }, (_, call) => {
        const moment = random.next();
        const share = random.next();
        const atMs = MINUTE_MS * (minute + (traced.isTimer && timers === 'together' ? call / calls : moment));
        const ms = Math.min(durationAt(traced, share), minutes * MINUTE_MS + OVERRUN_MS - atMs);
        return {
          atMs,
          name: `trace-${index}`,
          event: { wait_ms: Math.max(MIN_DURATION_MS, Math.round(ms)) },
        };
      }),
    ),
  );
  return byTime(arrivals);
}

/** Returns, for each function, the geometric mean of response time over duration. */
export const slowdownsOf = (
  calls: readonly { readonly name: string; readonly latencyMs: number; readonly durationMs: number }[],
): number[] =>
  [...Map.groupBy(calls, ({ name }) => name).values()].map((own) =>
    Math.exp(own.reduce((sum, each) => sum + Math.log(each.latencyMs / each.durationMs), 0) / own.length),
  );
