/**
 * Reads the CPU time, run queue time and memory of a process tree. See proc_pid_stat(5) and the kernel's sched-stats.
 */
import { readdirSync } from 'node:fs';
import { orNull } from '../../../base/lib/or-null.ts';
import { readProcFile as read } from '../../../base/os/procfs.ts';
import { type ProcessSample, type ThreadTime, TICK_MS } from '../../process/process-port.ts';
import { usedBytesOf } from '../../quota/memory-usage.ts';

/**
 * The limit on threads read per sample, because the reads block the event loop and a handler can start any number of
 * threads.
 */
const MAX_THREADS = 96;

const numberOf = (status: string, name: string): number =>
  Number(new RegExp(`^${name}:\\s*(\\d+)`, 'm').exec(status)?.[1] ?? 0);

/** Sums the usage of a process and its descendants. Returns null if the process is gone. */
export function sampleTree(root: number): ProcessSample | null {
  const total = { cpuMs: 0, queuedMs: 0, memoryBytes: 0, isRunnable: false };
  const live = new Map<string, ThreadTime>();
  const ended = { endedCpuMs: 0, childFaults: 0 };
  let rootStatus = '';
  const pids = new Set([root]);
  let threadsLeft = MAX_THREADS;
  for (const pid of pids) {
    if (threadsLeft <= 0) break;
    const stat = read(`/proc/${pid}/stat`);
    if (stat === '' && pid === root) return null;
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    const numberAt = (field: number): number => Number(fields[field - 3] ?? 0);
    const ticksMs = (field: number): number => numberAt(field) * TICK_MS;
    const all = numberAt(20) === 1 ? [String(pid)] : orNull(() => readdirSync(`/proc/${pid}/task`));
    const threads = all?.slice(0, threadsLeft) ?? [];
    threadsLeft -= Math.max(1, threads.length);
    let liveMs = 0;
    for (const thread of threads) {
      const directory = `/proc/${pid}/task/${thread}`;
      const [runNs = 0, queuedNs = 0] = read(`${directory}/schedstat`).split(' ').map(Number);
      if (runNs > 0) live.set(thread, { cpuMs: runNs / 1e6, queuedMs: queuedNs / 1e6 });
      liveMs += runNs / 1e6;
      total.queuedMs += queuedNs / 1e6;
      for (const child of read(`${directory}/children`).match(/\d+/g) ?? []) pids.add(Number(child));
    }
    // The ticks are coarser, but they include threads and children that have ended.
    const endedMs = Math.max(0, ticksMs(14) + ticksMs(15) - liveMs) + ticksMs(16) + ticksMs(17);
    total.cpuMs += liveMs + endedMs;
    ended.endedCpuMs += endedMs;
    ended.childFaults += numberAt(11);
    total.isRunnable ||= fields[0] === 'R';
    const status = read(`/proc/${pid}/status`);
    if (pid === root) rootStatus = status;
    total.memoryBytes += usedBytesOf(status);
  }
  if (live.size === 0) return total;
  const sleeps = numberOf(rootStatus, 'voluntary_ctxt_switches');
  const isAsleep = !/^State:\s*R/m.test(rootStatus);
  return { ...total, threads: { live, isComplete: threadsLeft > 0, ...ended, sleeps, isAsleep } };
}
