/**
 * Estimates the CPU and memory usage of one function version's processes on one LLC domain, from the kernel's totals.
 */
import { longestStallMs } from '../../base/os/loop-delay.ts';
import type { ProcessSample } from '../process/process-port.ts';
import type { Activity, HandlerProcess } from './handler-process.ts';

/** Measurements decay over this much busy time, so that the estimate follows changes in a function's behaviour. */
const MEMORY_MS = 2000;
/** The kernel updates its totals only every few milliseconds, so less busy time gives no usable estimate. */
const MIN_BUSY_MS = 30;
/**
 * Any delay before the daemon reads a response is measured as waiting time of the handler. A handler therefore counts
 * as CPU-bound unless its wait per call exceeds this value plus a multiple of the daemon's mean event loop delay.
 */
const MIN_WAIT_MS = 2;
const LOOP_DELAYS = 4;
/**
 * Limits how many processes may be started for durable runs between two usage reports. The limit is the number of
 * processes that the CPUs can load in the time that this many calls take.
 */
const GROWTH_CALLS = 4;
const MIN_SHARE = 0.001;
/** A gateway takes longer to pass on a call and its response than a call with less CPU time than this computes. */
const BRIEF_CPU_MS = 0.1;
/** How many processes are read per round. The number is limited because reading blocks the event loop. */
const SAMPLED = 4;
/**
 * A measured function is read for a report only once it has used about this much CPU time, or has worked in this many
 * reports. Otherwise reading hundreds of quiet functions would cost more than their calls.
 */
const READ_AFTER = { cpuMs: 20, reports: 8 };
/** Measuring the event loop delay takes 50 wake-ups, so a process that is busy for less in a report does not prolong it. */
const QUIET_MS = 50;
/** The peak memory estimate decays by this factor per reading. */
const MEMORY_DECAY = 0.995;

export type Metered = Pick<HandlerProcess, 'activity' | 'resident' | 'launchedAtMs' | 'owner'>;

export interface Estimate {
  /** The share of its busy time in which a process runs or waits for a CPU. Null until it is measured. */
  readonly cpuShare: number | null;
  /** The mean duration of a call; a lower bound until one has finished. */
  readonly callMs: number;
  /** How long a process takes to load, without fetching its code, and the CPU share of that time. */
  readonly startMs: number;
  readonly startShare: number;
  /** The memory of the function's largest recent process. Null until it is measured. */
  readonly memoryBytes: number | null;
  /** Present if a process takes one call at a time, and mostly waits for its gateway. */
  readonly isBrief?: true;
}

interface Reading {
  activity: Activity;
  sample: ProcessSample | null;
  /** The busy time that `takeCpuMs` has already reported. */
  reportedMs: number;
  /** The event loop delay since `activity`, multiplied by the busy time that it applied to, up to `weighedMs`. */
  weightedDelay: number;
  weighedMs: number;
}

export class UseMeter {
  readonly #readings = new Map<Metered, Reading>();
  readonly #sums = { busyMs: 0, callMs: 0, calls: 0, cpuMs: 0, runnableMs: 0, weightedDelay: 0 };
  #start = { startMs: 0, startShare: 1 };
  #startCpuMs = 0;
  #memoryBytes: number | null = null;
  /** The work since the processes were last read for a report. */
  #unread = { busyMs: 0, reports: 0 };
  readonly #readLoopDelayMs: (keepsMeasuring: boolean) => number;

  constructor(readLoopDelayMs: (keepsMeasuring: boolean) => number = () => 0) {
    this.#readLoopDelayMs = readLoopDelayMs;
  }

  get estimate(): Estimate {
    const { busyMs, runnableMs, calls, weightedDelay } = this.#sums;
    const callMs = this.#sums.callMs / Math.max(1, calls);
    const share = Math.max(MIN_SHARE, runnableMs / busyMs);
    const waits = callMs * (1 - share) >= MIN_WAIT_MS + (LOOP_DELAYS * weightedDelay) / busyMs;
    const cpuShare = busyMs < MIN_BUSY_MS ? null : waits ? share : Math.max(1, share);
    const isBrief =
      cpuShare !== null && this.#sums.cpuMs < BRIEF_CPU_MS * calls && callMs * calls < 1.5 * busyMs;
    return { cpuShare, callMs, ...this.#start, memoryBytes: this.#memoryBytes, ...(isBrief && { isBrief }) };
  }

  /**
   * The estimate with the CPU share that a call would have on a free CPU. Contention raises the plain share, so a node
   * would give a function that waits for I/O the fewest processes just when its calls take longest.
   */
  get uncontended(): Estimate {
    const { estimate } = this;
    if (estimate.cpuShare === null || estimate.cpuShare >= 1) return estimate;
    const { busyMs, runnableMs, cpuMs } = this.#sums;
    return { ...estimate, cpuShare: Math.max(MIN_SHARE, cpuMs / (cpuMs + busyMs - runnableMs)) };
  }

  /**
   * Returns the minimum CPU that a durable run must reserve. The minimum limits how many runs the master places before
   * the next report, so that only worthwhile processes are started. Otherwise a backlog of runs that each wait for 5
   * ms would get a process for every run.
   */
  minRunCpus(cpus: number, concurrency: number): number {
    const callMs = (this.#sums.callMs - this.#stallsMs) / Math.max(1, this.#sums.calls);
    const growth = (cpus * GROWTH_CALLS * callMs) / Math.max(1, this.#startCpuMs);
    return cpus / (concurrency * (this.#readings.size + Math.max(cpus, growth)));
  }

  /** The memory of a process at its last reading, or 0 if it has had none. */
  memoryOf(process: Metered): number {
    return this.#readings.get(process)?.sample?.memoryBytes ?? 0;
  }

  /** Call this when the process has loaded its handler. */
  add(process: Metered, nowMs: number): void {
    const sample = this.#read(process);
    const { activity } = process;
    this.#readings.set(process, { activity, sample, reportedMs: 0, weightedDelay: 0, weighedMs: 0 });
    this.expectWork();
    const startMs = nowMs - (process.launchedAtMs ?? nowMs);
    const runnableMs = sample === null ? startMs : sample.cpuMs + sample.queuedMs;
    this.#startCpuMs = sample?.cpuMs ?? startMs;
    this.#start = { startMs, startShare: startMs > 0 ? Math.min(1, runnableMs / startMs) : 1 };
  }

  /** Call this when work begins after a pause. The event loop delay is measured only for a while after each read. */
  expectWork(): void {
    this.#readLoopDelayMs(true);
  }

  remove(process: Metered): void {
    this.#readings.delete(process);
  }

  /** Reads a few of the processes that have worked since their last reading, in turn. */
  sample(): void {
    const due = this.#readings
      .entries()
      .filter(([process, { activity }]) => process.activity.busyMs > activity.busyMs)
      .take(SAMPLED)
      .toArray();
    for (const [process, reading] of due) {
      this.#readings.delete(process);
      this.#readings.set(process, reading);
      this.#update(process, reading);
    }
  }

  /** The CPU time of direct calls since the previous call of this method. Returns null if no process has worked. */
  takeCpuMs(): number | null {
    let allMs = 0;
    let directMs = 0;
    for (const [process, reading] of this.#readings) {
      const { busyMs } = process.activity;
      allMs += busyMs - reading.reportedMs;
      if (process.owner !== null) directMs += busyMs - reading.reportedMs;
      reading.reportedMs = busyMs;
      this.#weighDelay(reading, busyMs);
    }
    if (allMs === 0) return null;
    const { busyMs, cpuMs } = this.#sums;
    const unread = this.#unread;
    unread.busyMs += allMs;
    const hasComputed = unread.busyMs * cpuMs >= READ_AFTER.cpuMs * busyMs;
    const isUncertain = busyMs < MIN_BUSY_MS + this.#stallsMs;
    if (++unread.reports >= READ_AFTER.reports || isUncertain || hasComputed) {
      this.#unread = { busyMs: 0, reports: 0 };
      this.sample();
    }
    return this.#sums.busyMs > 0 ? (directMs * this.#sums.cpuMs) / this.#sums.busyMs : 0;
  }

  /**
   * The measured time that one stall of the daemon could explain, if it hit every process of a reading. The mean delay
   * does not cover that while only a few calls are measured.
   */
  get #stallsMs(): number {
    const { busyMs, weightedDelay } = this.#sums;
    return Math.min(SAMPLED, this.#readings.size) * longestStallMs(weightedDelay / Math.max(1, busyMs));
  }

  #update(process: Metered, reading: Reading): void {
    const { activity } = process;
    const before = reading.sample;
    const sample = this.#read(process);
    if (sample === null) return;
    const cpuMs = Math.max(0, sample.cpuMs - (before?.cpuMs ?? 0));
    const runnableMs = cpuMs + Math.max(0, sample.queuedMs - (before?.queuedMs ?? 0));
    // Skip a process that is still waiting for a CPU, because the kernel counts run queue time only once the thread
    // runs.
    if (runnableMs === 0 && sample.isRunnable) return;
    const busyMs = activity.busyMs - reading.activity.busyMs;
    const callMs = activity.callMs - reading.activity.callMs;
    const calls = activity.calls - reading.activity.calls;
    const kept = Math.exp(-busyMs / MEMORY_MS);
    this.#weighDelay(reading, activity.busyMs);
    const added = { busyMs, callMs, calls, cpuMs, runnableMs, weightedDelay: reading.weightedDelay };
    for (const key of Object.keys(added) as (keyof typeof added)[])
      this.#sums[key] = this.#sums[key] * kept + added[key];
    Object.assign(reading, { activity, sample, weightedDelay: 0 });
  }

  /** Runs for every report, because a process may be read seconds after its work, when the delay is long past. */
  #weighDelay(reading: Reading, busyMs: number): void {
    if (busyMs === reading.weighedMs) return;
    const addedMs = busyMs - reading.weighedMs;
    reading.weightedDelay += addedMs * this.#readLoopDelayMs(addedMs >= QUIET_MS);
    reading.weighedMs = busyMs;
  }

  #read({ resident }: Metered): ProcessSample | null {
    const sample = resident?.sample() ?? null;
    if (sample !== null)
      this.#memoryBytes = Math.max(sample.memoryBytes, Math.round((this.#memoryBytes ?? 0) * MEMORY_DECAY));
    // Count a pause as waiting for a CPU. If it counted as waiting for I/O, the scaler would start more processes.
    return sample && { ...sample, queuedMs: sample.queuedMs + (resident?.priority?.pausedMs ?? 0) };
  }
}
