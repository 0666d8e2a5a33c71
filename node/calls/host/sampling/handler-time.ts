/**
 * Divides a call's time in its handler by the kernel's scheduler statistics. These are totals per thread, which say
 * neither whether threads ran side by side nor for which call. Pure.
 */
import type { CallTiming } from '../../../../protocols/schema/call-timing.ts';
import { type ThreadTime, type ThreadTimes, TICK_MS } from '../../../worker/process/process-port.ts';

/** The CPU time of a running thread can be one scheduler tick old. */
export const STALE_MS = 4;
/** Threads that together compute for less than this, or half as long as the busiest, are taken to run in turn. */
const HELPER_MS = 1;

export interface Observation {
  readonly durationMs: number;
  readonly pausedMs: number;
  readonly before: ThreadTimes;
  readonly after: ThreadTimes;
  /** Whether threads or child processes may have run that `after` lacks. */
  readonly hasUnseen: boolean;
  /** The mean number of calls in the process. */
  readonly calls: number;
  /** The number of CPUs that the process may use. */
  readonly cpus: number;
}

export type HandlerTime = Omit<CallTiming, 'weight' | 'overheadMs' | 'startup'>;

const clamp = (ms: number, mostMs: number): number => Math.max(0, Math.min(ms, mostMs));

export const unknownTime = (durationMs: number): HandlerTime => ({
  computeMs: 0,
  cpuWaitMs: 0,
  ownWaitMs: 0,
  unknownMs: durationMs,
  mostCpuWaitMs: durationMs,
});

function usedBetween(before: ThreadTimes, after: ThreadTimes): Record<'all' | 'busiest', ThreadTime> {
  const all = { cpuMs: 0, queuedMs: 0 };
  let busiest = { ...all };
  for (const [id, total] of after.live) {
    const earlier = before.live.get(id);
    // A thread that an incomplete reading lacks may be old, with totals from long before the call.
    if (earlier === undefined && !before.isComplete) continue;
    const cpuMs = Math.max(0, total.cpuMs - (earlier?.cpuMs ?? 0));
    const queuedMs = Math.max(0, total.queuedMs - (earlier?.queuedMs ?? 0));
    all.cpuMs += cpuMs;
    all.queuedMs += queuedMs;
    if (cpuMs > busiest.cpuMs) busiest = { cpuMs, queuedMs };
  }
  return { all, busiest };
}

/** The phases add up to the duration, less any time for which the response is known to have waited for the node. */
export function splitHandlerTime(observation: Observation): HandlerTime {
  const { durationMs, pausedMs, before, after, hasUnseen, calls, cpus } = observation;
  const { all, busiest } = usedBetween(before, after);
  let leftMs = durationMs;
  const take = (ms: number): number => {
    const taken = clamp(ms, leftMs);
    leftMs -= taken;
    return taken;
  };
  // Threads that outnumber the CPUs wait for each other on an idle node too, so that counts as computing.
  const neededMs = Math.max(busiest.cpuMs, all.cpuMs / cpus);
  const isSerial = calls > 1 || all.cpuMs - busiest.cpuMs < Math.max(HELPER_MS, busiest.cpuMs / 2);
  let computeMs = take(neededMs / calls);
  const idleMs = leftMs;
  let cpuWaitMs = take(pausedMs) + take((busiest.cpuMs + busiest.queuedMs - neededMs) / calls);
  const otherCpuMs = take((all.cpuMs - neededMs) / calls);
  const otherWaitMs = take((all.queuedMs - busiest.queuedMs) / calls);
  if (isSerial) {
    computeMs += otherCpuMs;
    cpuWaitMs += otherWaitMs;
  }
  const unknownMs = isSerial ? 0 : otherCpuMs + otherWaitMs;
  if (hasUnseen) {
    // The kernel retains only the CPU time of ended threads, in whole ticks.
    const endedMs = take((after.endedCpuMs - before.endedCpuMs) / calls);
    const mostCpuWaitMs = idleMs - Math.max(0, endedMs - TICK_MS);
    return {
      computeMs: computeMs + endedMs,
      cpuWaitMs,
      ownWaitMs: 0,
      unknownMs: unknownMs + leftMs,
      mostCpuWaitMs,
    };
  }
  const hasSlept = calls > 1 || after.live.size > 1 || after.sleeps - Number(after.isAsleep) > before.sleeps;
  if (!hasSlept && !after.isAsleep) computeMs += take(STALE_MS);
  // A thread that waits can hold up all calls in its process.
  const mostCpuWaitMs = clamp(pausedMs + all.queuedMs, idleMs);
  return { computeMs, cpuWaitMs, ownWaitMs: hasSlept ? leftMs : 0, unknownMs, mostCpuWaitMs };
}
