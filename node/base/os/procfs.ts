/** Reads process information from procfs (proc_pid_stat(5), proc_pid_environ(5), proc_pid_status(5)). */
import { closeSync, openSync, readdirSync, readFileSync, readlinkSync, readSync, statSync } from 'node:fs';
import { setImmediate as breathe } from 'node:timers/promises';
import { orNull } from '../lib/or-null.ts';
import { shareCalls } from '../lib/shared-calls.ts';
import { isOutOfDescriptors } from './open-files.ts';

export interface ProcessEntry {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  readonly session: number;
  /** The start time in clock ticks since boot. With the pid, it identifies a process even if the pid is reused. */
  readonly startTicks: number;
  /** Whether the process is still running. False for a zombie. */
  readonly alive: boolean;
}

export interface ProcessList {
  readonly entries: readonly ProcessEntry[];
  /**
   * Whether a process exited during the scan. If so, the list may also lack a child that the process had just forked.
   */
  readonly torn: boolean;
}

/**
 * The scan yields to the event loop after this many reads. It reads synchronously, which is far cheaper than using the
 * thread pool.
 */
const AT_A_TIME = 64;

/**
 * Lists every other process. Null if `/proc` cannot be listed, because descriptors have run out or this is not Linux.
 * Concurrent callers share a scan. Hundreds of processes may be frozen or killed at once, and a separate scan for each
 * process would take quadratic time.
 */
export const listProcesses = shareCalls(readProcesses);

async function readProcesses(): Promise<ProcessList | null> {
  const pids = listPids();
  if (pids === null) return null;
  const entries: ProcessEntry[] = [];
  let torn = false;
  for (const [index, pid] of pids.entries()) {
    if (index % AT_A_TIME === AT_A_TIME - 1) await breathe();
    const entry = readProcess(pid);
    // A process that exists but cannot be read must not pass for one that has exited.
    if (entry === null && isOutOfDescriptors(readFailure)) return null;
    if (entry === null) torn = true;
    else if (pid !== process.pid) entries.push(entry);
  }
  return { entries, torn };
}

/**
 * Counts the threads of all processes of `uid`, as the kernel does for RLIMIT_NPROC. Returns 0 if `/proc` is
 * unavailable.
 */
export async function countTasks(uid: number): Promise<number> {
  let count = 0;
  for (const [index, pid] of (listPids() ?? []).entries()) {
    if (index % AT_A_TIME === AT_A_TIME - 1) await breathe();
    try {
      if (statSync(`/proc/${pid}`).uid !== uid) continue;
      count += Number(/^Threads:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))?.[1] ?? 1);
    } catch {
      // The process has exited.
    }
  }
  return count;
}

function listPids(): number[] | null {
  const names = orNull(() => readdirSync('/proc'));
  return names?.filter((name) => /^\d/.test(name)).map(Number) ?? null;
}

/** Reads a process's entry from /proc/PID/stat. Returns null if the process does not exist. */
export function readProcess(pid: number): ProcessEntry | null {
  const text = readSmallFile(`/proc/${pid}/stat`);
  return text === null ? null : parseStat(pid, text);
}

/** All reads are synchronous and share this buffer, which halves the time of a scan of hundreds of processes. */
const STAT = Buffer.alloc(4096);

/** Returns the first 4 KiB of a file, or null if it cannot be read. */
export function readSmallFile(path: string): string | null {
  const length = readInto(STAT, path);
  return length === null ? null : STAT.toString('latin1', 0, length);
}

/** Returns a whole file of procfs, or an empty string if it cannot be read. Most files need only one read. */
export function readProcFile(path: string): string {
  const start = readSmallFile(path) ?? '';
  return start.length < STAT.length / 2 ? start : (orNull(() => readFileSync(path, 'latin1')) ?? '');
}

/** Why the last `readInto` failed, or null. */
let readFailure: unknown = null;

/** Reads the start of a file into `buffer`. Returns the number of bytes read, or null if the file cannot be read. */
function readInto(buffer: Buffer, path: string): number | null {
  let fd: number | null = null;
  readFailure = null;
  try {
    fd = openSync(path, 'r');
    return readSync(fd, buffer, 0, buffer.length, 0);
  } catch (error) {
    readFailure = error;
    return null;
  } finally {
    if (fd !== null) closeSync(fd);
  }
}

/** Parses the fields after the command name, which is in parentheses and may itself contain parentheses. */
function parseStat(pid: number, text: string): ProcessEntry | null {
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  if (fields.length < 20) return null;
  const number = (field: number) => Number(fields[field - 3]);
  const state = fields[0];
  return {
    pid,
    parent: number(4),
    group: number(5),
    session: number(6),
    startTicks: number(22),
    // A process whose main thread has exited looks like a zombie while its other threads still run.
    alive: (state !== 'Z' && state !== 'X') || number(20) > 1,
  };
}

/** The effective uid, or null if the process is gone. */
export function readOwner(pid: number): number | null {
  return orNull(() => statSync(`/proc/${pid}`).uid);
}

/**
 * A program can give itself megabytes of environment variables. The variables that the node provides always fit in
 * this buffer, whatever their order, because a run's parameters take at most 100 KiB.
 */
const ENVIRONMENT = Buffer.alloc(256 * 1024);

/**
 * Returns the first bytes of the process's initial environment, or null if it cannot be read. The result is valid
 * until the next call. Truncation is acceptable: a process that pushes the run's variables beyond the buffer could
 * also simply remove them.
 */
export function readEnvironment(pid: number): Buffer | null {
  const length = readInto(ENVIRONMENT, `/proc/${pid}/environ`);
  return length === null ? null : ENVIRONMENT.subarray(0, length);
}

/**
 * Returns the bytes that the process and its reaped children wrote to disk, minus data deleted before it was flushed
 * (proc_pid_io(5)). Returns 0 if the counters cannot be read.
 */
export function readWrittenBytes(pid: number): number {
  const length = readInto(STAT, `/proc/${pid}/io`);
  const text = length === null ? '' : STAT.toString('latin1', 0, length);
  const field = (name: string) => Number(new RegExp(`^${name}: (\\d+)$`, 'm').exec(text)?.[1] ?? 0);
  return Math.max(0, field('write_bytes') - field('cancelled_write_bytes'));
}

export function readWorkingDirectory(pid: number): string | null {
  return orNull(() => readlinkSync(`/proc/${pid}/cwd`));
}

/** An id that changes with each boot. */
export function readBootId(): string {
  return orNull(() => readFileSync('/proc/sys/kernel/random/boot_id', 'latin1'))?.trim() ?? '';
}

/** The resident memory of a process, or 0 if it is gone. */
export function readRssBytes(pid: number): number {
  const status = orNull(() => readFileSync(`/proc/${pid}/status`, 'latin1')) ?? '';
  return Number(/^VmRSS:\s*(\d+) kB/m.exec(status)?.[1] ?? 0) * 1024;
}
