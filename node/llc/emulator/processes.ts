/** The emulator's view of the machine's processes: threads, their ancestry and their cache counters. */
import { readdirSync, statfsSync } from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { LRUCache } from 'lru-cache';
import { orNull } from '../../base/lib/or-null.ts';
import { listProcesses, readProcess, readRssBytes, readSmallFile } from '../../base/os/procfs.ts';

export interface ThreadInfo {
  readonly tid: number;
  /** The process that the thread belongs to. */
  readonly pid: number;
  /** The thread's known ancestors, nearest first, including ancestors that have exited. */
  readonly lineage: readonly number[];
}

export interface ProcessTable {
  /** Living threads in the order in which the kernel lists them: by process, oldest first. */
  threads(): Promise<readonly ThreadInfo[]>;
  /** Returns the id of the thread that is writing. An id of 0 in a write to `tasks` refers to this thread. */
  writer(): number;
}

export const COUNTERS = ['llc_occupancy', 'mbm_total_bytes', 'mbm_local_bytes'] as const;
export type CounterName = (typeof COUNTERS)[number];

/** Identifies a group's counter. `group` is its path in the filesystem, and '' is the root group. */
export interface CounterQuery {
  readonly group: string;
  readonly rmid: number;
  readonly domain: number;
  readonly counter: CounterName;
  /** The total size in bytes of the ways that the group may fill in this domain. */
  readonly bytes: number;
  /** The group's processes, excluding the processes of its monitor groups. */
  readonly pids: ReadonlySet<number>;
}

/** Returns a counter's value in bytes, or null if the hardware has no value (`Unavailable`). */
export type CounterSource = (query: CounterQuery) => number | null | Promise<number | null>;

/** Procfs is read synchronously, because on contended CPUs each trip through the thread pool takes milliseconds. */
const READS_PER_TURN = 256;
const PROC_SUPER_MAGIC = 0x9fa0;
const MAX_CACHED = 1024;

/** Reads this machine's real processes from procfs, for running whole nodes on the emulator. */
export class ProcProcesses implements ProcessTable {
  /**
   * Each process's first observed parent, which is the process that forked it. Any later parent only adopted the
   * orphaned process.
   */
  #parents = new Map<number, number | null>();
  #last: { version: string | null; threads: readonly ThreadInfo[] } = { version: null, threads: [] };

  writer(): number {
    return process.pid;
  }

  /**
   * Lists all threads, skipping processes that exit during the scan. Procfs does not name a thread's creator, so the
   * thread's process is used as its creator.
   */
  async threads(): Promise<readonly ThreadInfo[]> {
    const version = readThreadsVersion();
    if (version !== null && version === this.#last.version) return this.#last.threads;
    const pids = readdirSync('/proc')
      .filter((name) => /^\d+$/.test(name))
      .map(Number);
    pids.sort((left, right) => left - right);
    const parents = new Map<number, number | null>();
    const threads: ThreadInfo[] = [];
    for (const [index, pid] of pids.entries()) {
      if (index % READS_PER_TURN === READS_PER_TURN - 1) await nextTurn();
      threads.push(...this.#readProcess(pid, parents));
    }
    this.#parents = parents;
    this.#last = { version, threads };
    return threads;
  }

  #readProcess(pid: number, parents: Map<number, number | null>): ThreadInfo[] {
    const tids = listThreads(pid);
    if (tids.length === 0) return [];
    const known = this.#parents.get(pid);
    const parent = known !== undefined ? known : readProcess(pid)?.parent || null;
    parents.set(pid, parent);
    const lineage = parent === null ? [] : [parent];
    const ascending = tids.toSorted((left, right) => left - right);
    return ascending.map((tid) => ({ tid, pid, lineage: tid === pid ? lineage : [pid, ...lineage] }));
  }
}

/**
 * Returns the number of threads and the newest thread id (proc_loadavg(5)). The result changes whenever a thread
 * starts or ends. Returns null if a container has replaced /proc/loadavg.
 */
function readThreadsVersion(): string | null {
  if (orNull(() => statfsSync('/proc/loadavg').type) !== PROC_SUPER_MAGIC) return null;
  return /\/([1-9]\d* [1-9]\d*)$/m.exec(readSmallFile('/proc/loadavg') ?? '')?.[1] ?? null;
}

const listThreads = (pid: number): number[] =>
  (orNull(() => readdirSync(`/proc/${pid}/task`)) ?? []).map(Number);

/** Returns the thread ids of a process, or an empty list if the process is gone. */
export async function threadsOf(pid: number): Promise<readonly number[]> {
  return listThreads(pid);
}

/**
 * Returns a function that lists a process's family: the process itself, then its descendants by parent, process group
 * or session. Zombies are omitted, because they no longer run and are never moved.
 */
export async function listFamilies(): Promise<(pid: number) => readonly number[]> {
  const processes = (await listProcesses())?.entries ?? [];
  const zombies = new Set(processes.filter(({ alive }) => !alive).map(({ pid }) => pid));
  return (root) => {
    const family = new Set([root]);
    for (let before = 0; before !== family.size;) {
      before = family.size;
      for (const { pid, parent, group, session } of processes)
        if (family.has(parent) || family.has(group) || family.has(session)) family.add(pid);
    }
    return [...family].filter((pid) => pid === root || !zombies.has(pid));
  };
}

/**
 * Emulates cache occupancy as the resident memory of a group's processes, capped at the size of the group's ways. This
 * is not a cache measurement. The value only gives nodes on the emulator a counter that changes like the real counter.
 */
export function residentMemory(): CounterSource {
  /** The last occupancy of each group, because cache lines remain after their process exits. */
  const kept = new LRUCache<string, number>({ max: MAX_CACHED });
  return ({ counter, group, rmid, domain, bytes, pids }) => {
    // The root group contains the whole machine, and bandwidth cannot be derived from memory size.
    if (counter !== 'llc_occupancy' || group === '') return null;
    const key = `${group} ${rmid} ${domain}`;
    const sizes = [...pids].map(readRssBytes);
    const filled = Math.min(
      bytes,
      sizes.reduce((sum, size) => sum + size, 0),
    );
    if (filled > 0 || !kept.has(key)) kept.set(key, filled);
    return kept.get(key) ?? 0;
  };
}
