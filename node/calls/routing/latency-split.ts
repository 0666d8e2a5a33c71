/** Splits the latency of sampled calls into phases, and judges each call by its slowdown target. Pure. */
import {
  type CallTiming,
  MISS_CAUSES,
  PHASES,
  TIMING_SUMS,
  type TimingSums,
  type VERDICTS,
} from '../../../protocols/schema/call-timing.ts';
import type { FunctionStats } from '../../../protocols/schema/function-activity.ts';

/**
 * A call usually spends at most this long outside its handler and its queues on each idle node that it passes. Any more
 * may be a slow wake-up or a busy node, so it is neither excused nor counted as a miss.
 */
const IDLE_NODE_MS = 4;
/** Scheduling delays of this length occur on an idle node too. */
const NOISE_MS = 1;

type Phases = Record<(typeof PHASES)[number], number>;
type Cause = (typeof MISS_CAUSES)[number];

const recordOf = <K extends string>(keys: readonly K[], read: (key: K) => number): Record<K, number> =>
  Object.fromEntries(keys.map((key) => [key, read(key)])) as Record<K, number>;

const largest = (amounts: Readonly<Record<Cause, number>>): Cause =>
  MISS_CAUSES.reduce((best, cause) => (amounts[cause] > amounts[best] ? cause : best));

export const sumTimings = (parts: readonly (Partial<TimingSums> | undefined)[]): TimingSums =>
  recordOf(TIMING_SUMS, (key) => parts.reduce((sum, part) => sum + (part?.[key] ?? 0), 0));

export const NO_TIMINGS = sumTimings([]);

function phasesOf(timing: CallTiming, latencyMs: number): Phases {
  const { cpuWaitMs, computeMs, ownWaitMs, unknownMs, overheadMs, startup } = timing;
  const outsideMs = Math.max(0, latencyMs - overheadMs - cpuWaitMs - computeMs - ownWaitMs - unknownMs);
  // Every call that arrived before its process was ready has waited for the start, not only the first.
  const coldStartMs = startup ? Math.min(startup.tookMs, Math.max(0, outsideMs - startup.endedAgoMs)) : 0;
  const platformMs = Math.max(0, outsideMs - Math.max(coldStartMs, timing.queuedMs ?? 0));
  const queueMs = outsideMs - coldStartMs - platformMs;
  return { platformMs, queueMs, coldStartMs, cpuWaitMs, computeMs, ownWaitMs, unknownMs };
}

function verdictOf(phases: Phases, timing: CallTiming, maxSlowdown: number): (typeof VERDICTS)[number] {
  const { mostCpuWaitMs, roundTripMs } = timing;
  const { platformMs, queueMs, coldStartMs, cpuWaitMs } = phases;
  const usualMs = roundTripMs === undefined ? IDLE_NODE_MS : 2 * IDLE_NODE_MS + roundTripMs;
  const latencyMs = PHASES.reduce((sum, phase) => sum + phases[phase], 0);
  const spareMs = Math.max(NOISE_MS, latencyMs - latencyMs / maxSlowdown) - queueMs - coldStartMs;
  if (cpuWaitMs > spareMs) return largest({ queue: queueMs, cold_start: coldStartMs, cpu_wait: cpuWaitMs });
  return mostCpuWaitMs + Math.max(0, platformMs - usualMs) > spareMs ? 'unknown' : 'kept';
}

/** Returns the sums with one more sampled call. */
export function addTiming(
  sums: TimingSums,
  timing: CallTiming,
  latencyMs: number,
  maxSlowdown: number | undefined,
): TimingSums {
  const { weight } = timing;
  const phases = phasesOf(timing, latencyMs);
  const next = { ...sums, samples: sums.samples + 1, calls: sums.calls + weight };
  for (const phase of PHASES) next[phase] += weight * phases[phase];
  if (maxSlowdown === undefined) return next;
  next.judged += 1;
  next[verdictOf(phases, timing, maxSlowdown)] += weight;
  return next;
}

/** Estimates how many calls had a slowdown target, and how many missed it. */
export function verdictsOf(sums: TimingSums): { readonly judged: number; readonly missed: number } {
  const missed = MISS_CAUSES.reduce((sum, cause) => sum + sums[cause], 0);
  return { judged: sums.kept + sums.unknown + missed, missed };
}

export function summarizeTimings(sums: TimingSums): Pick<FunctionStats, 'latencySplit' | 'target'> {
  if (sums.calls === 0) return {};
  const latencySplit = {
    samples: sums.samples,
    calls: Math.round(sums.calls),
    ...recordOf(PHASES, (phase) => Number((sums[phase] / sums.calls).toFixed(3))),
  };
  const { judged: all, missed } = verdictsOf(sums);
  if (all === 0) return { latencySplit };
  const target = {
    samples: sums.judged,
    kept: sums.kept / all,
    missed: missed / all,
    unknown: sums.unknown / all,
    mainCause: missed === 0 ? null : largest(sums),
  };
  return { latencySplit, target };
}
