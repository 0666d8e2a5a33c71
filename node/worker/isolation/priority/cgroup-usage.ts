/**
 * Measures a program that has a cgroup, with a number of reads that does not grow with its sleeping threads.
 *
 * The cgroup has the total CPU time (cgroup-v2.rst), but only threads show waits for a CPU. So a sample reads the
 * threads that were busy, and reads the others once the total shows that they have run.
 */
import { readProcFile, readSmallFile } from '../../../base/os/procfs.ts';
import { isThreadRunnable, pacedReads, readThreadTimes, type ThreadTimes } from './process-tree.ts';
import { WEIGHT_PER_LEVEL } from './share-levels.ts';
import type { CpuSample, KernelPriority, Waits } from './types.ts';

/** All threads are read when those that were not busy have used this much CPU time per thread of the program. */
const UNEXPLAINED_MS_PER_THREAD = 5;
/** A thread is busy if it has this part of the CPU time and waits of its program, or wants this part of a CPU. */
const BUSY_SHARE = 0.2;

interface Seen extends ThreadTimes {
  readonly atMs: number;
}

interface SampleRequest {
  readonly atMs: number;
  /** The result of `readCpuMs`. */
  readonly cpuMs: number;
  readonly waits: Waits;
  readonly priority: KernelPriority;
}

export class CgroupUsage {
  readonly #directory: string;
  readonly #seen = new Map<number, Seen>();
  #busy: readonly number[] = [];
  #unexplainedMs = 0;
  #listedAtMs: number;
  #last: { readonly atMs: number; readonly cpuMs: number };

  constructor(directory: string, atMs: number) {
    this.#directory = directory;
    this.#listedAtMs = atMs;
    this.#last = { atMs, cpuMs: 0 };
  }

  /** Includes processes that have ended. Null if the cgroup is gone. */
  readCpuMs(): number | null {
    const micros = /^usage_usec (\d+)/.exec(readSmallFile(`${this.#directory}/cpu.stat`) ?? '')?.[1];
    return micros === undefined ? null : Number(micros) / 1000;
  }

  listThreads(): number[] {
    return readProcFile(`${this.#directory}/cgroup.threads`).match(/\d+/g)?.map(Number) ?? [];
  }

  async sample({ atMs, cpuMs, waits, priority }: SampleRequest): Promise<CpuSample> {
    const last = this.#last;
    this.#last = { atMs, cpuMs };
    this.#unexplainedMs += cpuMs - last.cpuMs;
    const hasWork = waits === 'all';
    if (waits === 'none' || (cpuMs === last.cpuMs && !hasWork)) return { cpuMs, queuedMs: 0, runnable: 0 };
    const read = (tid: number) => ({ tid, ...this.#timesSince(last.atMs, tid) });
    let threads = await pacedReads(this.#busy, read);
    // At a low weight, little CPU time can mean long waits. With the idle policy, a thread may get none at all.
    const mayStarve = hasWork && priority.policy === 'idle';
    const weightedMs = this.#unexplainedMs * WEIGHT_PER_LEVEL ** Math.max(0, priority.nice);
    if (mayStarve || weightedMs >= UNEXPLAINED_MS_PER_THREAD * this.#seen.size) {
      const all = new Set(this.listThreads());
      threads = threads.concat(await pacedReads(all.difference(new Set(this.#busy)), read));
      for (const tid of this.#seen.keys()) if (!all.has(tid)) this.#seen.delete(tid);
      this.#unexplainedMs = 0;
      this.#listedAtMs = atMs;
    }
    const totalMs = threads.reduce((sum, { ranMs, queuedMs }) => sum + ranMs + queuedMs, 0);
    const busyMs = BUSY_SHARE * Math.min(totalMs, atMs - last.atMs);
    if (totalMs > 0)
      this.#busy = threads.filter(({ ranMs, queuedMs }) => ranMs + queuedMs >= busyMs).map(({ tid }) => tid);
    const states = hasWork
      ? await pacedReads(mayStarve ? this.#seen.keys() : this.#busy, isThreadRunnable)
      : [];
    return {
      cpuMs,
      queuedMs: threads.reduce((sum, { queuedMs }) => sum + queuedMs, 0),
      runnable: states.filter(Boolean).length,
    };
  }

  /** If the thread was last read before `sinceMs`, its times are assumed to have grown evenly. */
  #timesSince(sinceMs: number, tid: number): ThreadTimes {
    const { atMs } = this.#last;
    const before = this.#seen.get(tid) ?? { atMs: this.#listedAtMs, ranMs: 0, queuedMs: 0 };
    const { ranMs, queuedMs } = readThreadTimes(tid);
    this.#seen.set(tid, { atMs, ranMs, queuedMs });
    this.#unexplainedMs = Math.max(0, this.#unexplainedMs - Math.max(0, ranMs - before.ranMs));
    const part = before.atMs < sinceMs ? (atMs - sinceMs) / (atMs - before.atMs) : 1;
    return {
      ranMs: part * Math.max(0, ranMs - before.ranMs),
      queuedMs: part * Math.max(0, queuedMs - before.queuedMs),
    };
  }
}
