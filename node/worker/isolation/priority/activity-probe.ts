/**
 * Tells whether a program computes, in few reads, because calls are polled every few milliseconds.
 *
 * The thread that was last found runnable usually still is. Otherwise the others are read, unless the program's cgroup
 * shows that none has run since all slept. A program with too many threads for that computes while its CPU time grows.
 */
import type { Clock } from '../../../base/lib/ports.ts';
import type { CgroupUsage } from './cgroup-usage.ts';
import { isThreadRunnable, readProcessTimes, type Thread } from './process-tree.ts';

/** The limit on threads that are read on the path of a call. */
export const MAX_THREADS = 96;
/** A total can lag by two clock ticks: one of user time, and one of system time. */
export const LAG_MS = 20;
/** The timers of an idle runtime use less CPU time than this. */
const PROGRESS_MS = 1;

interface ProbeDependencies {
  readonly cgroup: Pick<CgroupUsage, 'readCpuMs' | 'listThreads'> | null;
  readonly walk: () => Iterable<Thread>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

export class ActivityProbe {
  readonly #deps: ProbeDependencies;
  #likeliest: number;
  /** The cgroup's CPU time when its threads were last listed, and whether they were too many. Otherwise all slept. */
  #listed = { cpuMs: 0, atMs: Number.NEGATIVE_INFINITY, areMany: false };
  #progress = { cpuMs: 0, atMs: Number.NEGATIVE_INFINITY };
  /** Without a cgroup, the processes of a program that has too many threads. */
  #pidsOfMany: readonly number[] | null = null;

  constructor(pid: number, dependencies: ProbeDependencies) {
    this.#likeliest = pid;
    this.#deps = dependencies;
  }

  /** Without a cgroup, call this with all threads of the program whenever they have been read. */
  note(threads: readonly Thread[]): void {
    this.#likeliest = threads.find(({ isRunnable }) => isRunnable)?.tid ?? this.#likeliest;
    this.#pidsOfMany = threads.length > MAX_THREADS ? [...new Set(threads.map(({ pid }) => pid))] : null;
  }

  /** @param wokenAtMs when the program last got work or was resumed, which its CPU time may not show yet */
  isRunnable(wokenAtMs: number): boolean {
    if (isThreadRunnable(this.#likeliest)) return true;
    const { cgroup, clock } = this.#deps;
    const cpuMs = cgroup?.readCpuMs() ?? null;
    if (cgroup === null || cpuMs === null) return this.#isTreeRunnable(wokenAtMs);
    const listed = this.#listed;
    if (wokenAtMs >= listed.atMs || (cpuMs !== listed.cpuMs && !listed.areMany)) {
      const tids = cgroup.listThreads();
      const areMany = tids.length > MAX_THREADS;
      const runnable = areMany ? undefined : tids.find(isThreadRunnable);
      this.#likeliest = runnable ?? this.#likeliest;
      if (runnable !== undefined) return true;
      this.#listed = { cpuMs, atMs: clock.monotonicMs(), areMany };
    }
    return this.#listed.areMany && this.#isGrowing(cpuMs, wokenAtMs);
  }

  #isTreeRunnable(wokenAtMs: number): boolean {
    const pids = this.#pidsOfMany;
    if (pids !== null) {
      if (pids.length > MAX_THREADS) return true;
      const cpuMs = pids
        .map(readProcessTimes)
        .reduce((sum, { ownMs, reapedMs }) => sum + ownMs + reapedMs, 0);
      return this.#isGrowing(cpuMs, wokenAtMs);
    }
    const threads: Thread[] = [];
    for (const thread of this.#deps.walk()) {
      threads.push(thread);
      if (!thread.isRunnable && threads.length <= MAX_THREADS) continue;
      this.note(threads);
      return true;
    }
    return false;
  }

  #isGrowing(cpuMs: number, wokenAtMs: number): boolean {
    const atMs = this.#deps.clock.monotonicMs();
    // A total falls when a process leaves it.
    if (Math.abs(cpuMs - this.#progress.cpuMs) >= PROGRESS_MS) this.#progress = { cpuMs, atMs };
    return atMs - Math.max(wokenAtMs, this.#progress.atMs) <= LAG_MS;
  }
}
