/** Reads the resource usage of a live process and of the children that it has waited for (proc_pid_stat(5)). */
import type { ProgramUsage } from '../../../../protocols/schema/run.ts';
import { readProcFile as read } from '../../../base/os/procfs.ts';

/** USER_HZ is 100 on x86-64 and arm64. */
const TICK_NS = 10e6;

export function readCpuUsage(pid: number): Omit<ProgramUsage, 'peakMemoryBytes'> | null {
  const text = read(`/proc/${pid}/stat`);
  if (text === '') return null;
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  const total = (own: number, children: number): number =>
    Number(fields[own - 3]) + Number(fields[children - 3]);
  return { userNs: total(14, 16) * TICK_NS, systemNs: total(15, 17) * TICK_NS, minorFaults: total(10, 11) };
}

export function readUsage(pid: number): ProgramUsage | null {
  const usage = readCpuUsage(pid);
  const peak = /^VmHWM:\s*(\d+)/m.exec(read(`/proc/${pid}/status`))?.[1];
  return usage && { ...usage, peakMemoryBytes: Number(peak ?? 0) * 1024 };
}
