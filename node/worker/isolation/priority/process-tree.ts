/** The scheduler's view of processes and their descendants (proc_pid_stat(5), sched-stats.rst). */
import { readdirSync } from 'node:fs';
import { setImmediate as yieldToLoop } from 'node:timers/promises';
import { readSmallFile } from '../../../os/procfs.ts';
import type { CpuSample } from './types.ts';

/** USER_HZ is 100 on x86-64 and arm64. */
const TICK_MS = 10;
const THREADS_PER_TURN = 32;
/** The threads read across all tree walks. The counter is global, because one tick makes many short walks in a row. */
let threadsRead = 0;

export interface Thread {
  readonly pid: number;
  readonly tid: number;
  readonly isRunnable: boolean;
  /** The scheduling policy, as in sched_setscheduler(2). */
  readonly policy: number;
}

/**
 * The root of a process tree: the program's main process, or the launcher's init process above it. The init process
 * does not count as part of the program.
 */
export interface TreeRoot {
  readonly pid: number;
  readonly isMember: boolean;
}

function readStat(path: string): (field: number) => string | undefined {
  const text = readSmallFile(path) ?? '';
  const fields = text === '' ? [] : text.slice(text.lastIndexOf(')') + 2).split(' ');
  return (field) => fields[field - 3];
}

function listThreads(pid: number): string[] {
  try {
    return readdirSync(`/proc/${pid}/task`);
  } catch {
    return [];
  }
}

export async function readThreads(root: TreeRoot): Promise<Thread[]> {
  const pids = new Set([root.pid]);
  const threads: Thread[] = [];
  for (const pid of pids) {
    for (const tid of listThreads(pid)) {
      if (++threadsRead % THREADS_PER_TURN === 0) await yieldToLoop();
      const directory = `/proc/${pid}/task/${tid}`;
      for (const child of readSmallFile(`${directory}/children`)?.match(/\d+/g) ?? [])
        pids.add(Number(child));
      if (pid === root.pid && !root.isMember) continue;
      const stat = readStat(`${directory}/stat`);
      if (stat(3) === undefined) continue;
      threads.push({ pid, tid: Number(tid), isRunnable: stat(3) === 'R', policy: Number(stat(41)) });
    }
  }
  return threads;
}

export async function sampleTree(root: TreeRoot): Promise<CpuSample> {
  const threads = await readThreads(root);
  let cpuMs = 0;
  for (const pid of new Set(threads.map((thread) => thread.pid))) {
    const stat = readStat(`/proc/${pid}/stat`);
    const timeMs = (user: number): number =>
      (Number(stat(user) ?? 0) + Number(stat(user + 1) ?? 0)) * TICK_MS;
    // Clock ticks are too coarse for a young process, so also read the exact CPU time, which covers only the main
    // thread.
    const exactMs = Number(readSmallFile(`/proc/${pid}/schedstat`)?.split(' ')[0] ?? 0) / 1e6;
    cpuMs += Math.max(timeMs(14), exactMs) + timeMs(16);
  }
  return { cpuMs, runnable: threads.filter(({ isRunnable }) => isRunnable).length };
}
