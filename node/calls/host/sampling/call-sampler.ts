/**
 * Chooses the calls to measure, in the daemon or in a gateway. Every call has a known chance, and a sample is weighted
 * by its inverse. Taking the next call after an interval would instead favour calls that follow a pause, which find
 * empty queues and cold caches.
 */
import { LRUCache } from 'lru-cache';
import type { Clock } from '../../../base/lib/ports.ts';
import { type ThreadTimes, TICK_MS } from '../../../worker/process/process-port.ts';

const RATE_SECONDS = 4;
/** The limits on the cost of samples per second: for one function version, and for all. */
const MAX_COST = { version: 15, all: 40 };
/** A sample costs this, plus 1 for each thread. One unit is about 0.15 ms of CPU time with cold caches. */
const BASE_COST = 4;
/**
 * Measuring delays a call. So beyond this many calls in the period, the chance falls even at a low rate, until too few
 * calls are sampled to move the 90th percentile.
 */
const IN_FULL = { calls: 20, seconds: 300, finalWeight: 12 };
/** Multiples of the golden ratio spread evenly, also over every n-th call. */
const STEP = (Math.sqrt(5) - 1) / 2;
const MAX_REMEMBERED = 4096;
/** Once a process has lost a thread, this many of its samples are assumed to have lost one too. */
const DOUBTED_SAMPLES = 64;

/** A count that decays exponentially. */
class RecentCount {
  readonly #periodMs: number;
  #count = 0;
  #atMs = Number.NEGATIVE_INFINITY;

  constructor(seconds: number) {
    this.#periodMs = 1000 * seconds;
  }

  add(amount: number, nowMs: number): number {
    this.#count = this.#count * Math.exp((this.#atMs - nowMs) / this.#periodMs) + amount;
    this.#atMs = nowMs;
    return this.#count;
  }
}

interface Version {
  readonly calls: RecentCount;
  readonly history: RecentCount;
  draw: number;
  threads: number;
}

export class CallSampler {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #versions = new LRUCache<string, Version>({ max: MAX_REMEMBERED });
  readonly #processes = new LRUCache<number, { endedCpuMs: number; doubted: number }>({
    max: MAX_REMEMBERED,
  });
  /** About the number of versions that have calls. They share the limit on cost equally. */
  readonly #active = new RecentCount(RATE_SECONDS);
  #seeds = 0;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Counts a call. Returns its weight if it is to be measured, and otherwise null. */
  draw(taskId: string): number | null {
    const nowMs = this.#clock.monotonicMs();
    let version = this.#versions.get(taskId);
    if (version === undefined) {
      version = {
        calls: new RecentCount(RATE_SECONDS),
        history: new RecentCount(IN_FULL.seconds),
        draw: STEP * this.#seeds++,
        threads: 1,
      };
      this.#versions.set(taskId, version);
    }
    const calls = version.calls.add(1, nowMs);
    const active = this.#active.add(1 / calls, nowMs);
    const rate = Math.min(MAX_COST.version, MAX_COST.all / active) / (BASE_COST + version.threads);
    const thinning = Math.min(IN_FULL.finalWeight, version.history.add(1, nowMs) / IN_FULL.calls);
    const weight = Math.max(1, thinning, calls / (rate * RATE_SECONDS));
    version.draw = (version.draw + STEP) % 1;
    return version.draw * weight < 1 ? weight : null;
  }

  /** Records how many threads a sample of the version has read. */
  noteCost(taskId: string, threads: number): void {
    const version = this.#versions.peek(taskId);
    if (version !== undefined) version.threads = threads;
  }

  /**
   * Whether threads or child processes may have started and ended between the readings. A short thread leaves no
   * trace but its CPU time, which shows only once several have added up to more than the rounding of two ticks.
   */
  hasUnseen(pid: number, before: ThreadTimes, after: ThreadTimes): boolean {
    const known = this.#processes.get(pid) ?? { endedCpuMs: before.endedCpuMs, doubted: 0 };
    const hasGrown = after.endedCpuMs > known.endedCpuMs + 2 * TICK_MS;
    const doubted = hasGrown ? DOUBTED_SAMPLES : known.doubted - 1;
    this.#processes.set(pid, { endedCpuMs: (hasGrown ? after : known).endedCpuMs, doubted });
    if (!before.isComplete || !after.isComplete || after.childFaults > before.childFaults) return true;
    // A server with a thread for each request has lost nothing if this request's thread was still read.
    return doubted > 0 && after.live.keys().every((id) => before.live.has(id));
  }
}
