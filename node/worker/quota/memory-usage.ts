/**
 * Reads the memory that processes use: anonymous, shared and swapped pages. Untouched mappings do not count, nor do
 * file pages, which the kernel can reclaim. See proc_pid_status(5) and proc_pid_smaps(5).
 */
import { readdirSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { setImmediate as yieldToLoop } from 'node:timers/promises';
import { orNull } from '../../base/lib/or-null.ts';
import { readProcFile as read } from '../../base/os/procfs.ts';

export interface ProcessMemory {
  readonly pid: number;
  readonly parent: number;
  /**
   * A live thread of the process, from which its memory is read. The main thread shows no memory once it has exited.
   */
  readonly thread: string;
  /** The memory of the process. Pages that it shares with other processes are counted in full. */
  readonly bytes: number;
}

const THREADS_PER_TURN = 64;

const field = (text: string, name: string): number =>
  Number(new RegExp(`^${name}:\\s*(\\d+)`, 'm').exec(text)?.[1] ?? 0);
const bytesOf = (text: string, ...names: string[]): number =>
  1024 * names.reduce((sum, name) => sum + field(text, name), 0);

/** @param status the text of /proc/PID/status */
export const usedBytesOf = (status: string): number =>
  status.includes('\nRssAnon:') ? bytesOf(status, 'RssAnon', 'RssShmem', 'VmSwap') : bytesOf(status, 'VmRSS');

/** Returns 0 if the process is gone. */
export const readMemoryBytes = (pid: number): number => usedBytesOf(read(`/proc/${pid}/status`));

/** Reads the memory of these processes and their descendants. The cost does not depend on how much memory they use. */
export async function readTreeMemory(roots: readonly number[]): Promise<ProcessMemory[]> {
  const pids = new Set(roots);
  const found = new Map<number, ProcessMemory>();
  let threads = 0;
  for (const pid of pids) {
    for (const thread of orNull(() => readdirSync(`/proc/${pid}/task`)) ?? []) {
      if (++threads % THREADS_PER_TURN === 0) await yieldToLoop();
      const directory = `/proc/${pid}/task/${thread}`;
      for (const child of read(`${directory}/children`).match(/\d+/g) ?? []) pids.add(Number(child));
      if (found.has(pid)) continue;
      const status = read(`${directory}/status`);
      const bytes = usedBytesOf(status);
      if (bytes > 0) found.set(pid, { pid, parent: field(status, 'PPid'), thread, bytes });
    }
  }
  return [...found.values()];
}

/**
 * Returns bytes by pid, dividing shared pages among the processes that share them. The kernel walks page tables, so
 * this reads asynchronously.
 */
export async function readProportionalMemory(
  processes: readonly ProcessMemory[],
): Promise<Map<number, number>> {
  const shares = new Map<number, number>();
  const rollups = new Map<number, string>();
  for (const { pid, parent, thread, bytes } of processes) {
    try {
      const rollup = await readFile(`/proc/${thread}/smaps_rollup`, 'latin1');
      rollups.set(pid, rollup);
      // Between vfork and exec, a child reports its parent's address space.
      if (rollup === rollups.get(parent)) continue;
      const resident = rollup.includes('\nPss_Anon:') ? ['Pss_Anon', 'Pss_Shmem'] : ['Pss'];
      shares.set(pid, Math.min(bytes, bytesOf(rollup, ...resident, 'SwapPss')));
    } catch {
      // If a live process cannot be inspected, count all its memory, including shared pages.
      if (read(`/proc/${thread}/status`).includes('\nVmRSS:')) shares.set(pid, bytes);
    }
  }
  return shares;
}
