/**
 * Kills all processes of an attempt, repeating until none is left, in case its init process could not: those with its
 * run id and attempt in their environment, those inside its directory, and all their descendants. To escape, a process
 * would have to clear its environment, leave the directory, and lose its parent.
 *
 * A run with a dedicated user cannot escape at all: every process of that user belongs to the attempt, and one kill(2)
 * reaches them all.
 */
import { basename } from 'node:path';
import { setImmediate as breathe } from 'node:timers/promises';
import { pause } from '../../base/lib/pause.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import type { Ids } from '../../base/os/act-as.ts';
import {
  listProcesses,
  type ProcessEntry,
  readEnvironment,
  readOwner,
  readProcess,
  readWorkingDirectory,
} from '../../base/os/procfs.ts';
import { userKiller } from './user-killer.ts';

/** What identifies the processes of an attempt. */
export interface AttemptMarks {
  readonly runId: string;
  readonly attempt: number;
  /** Absolute path without symbolic links. */
  readonly directory: string;
  /** The attempt's dedicated user, or null if the user is shared. */
  readonly user: Ids | null;
}

export interface ReaperDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
}

const ROUND_MS = 2;
/**
 * Limits on the bytes of /proc read and the processes examined per turn of the event loop. A program can have hundreds
 * of processes, each with megabytes of environment.
 */
const BYTES_AT_A_TIME = 1024 * 1024;
const PROCESSES_AT_A_TIME = 64;
/** How long to keep trying for processes that cannot be killed (stuck in the kernel, or owned by another user). */
const KILL_TIMEOUT_MS = 5000;

/** Resolves with true once all processes of the attempt are dead, or with false if one could not be killed. */
export async function killAttempt(marks: AttemptMarks, dependencies: ReaperDependencies): Promise<boolean> {
  const { clock, logger } = dependencies;
  const names = { runId: marks.runId, attempt: marks.attempt };
  const deadline = clock.monotonicMs() + KILL_TIMEOUT_MS;
  const known = new Map<number, ProcessEntry>();
  const killAll = marks.user === null ? null : userKiller(marks.user);
  for (let clean = false; ;) {
    const list = await listProcesses();
    if (list === null) {
      logger.warn(names, 'the processes of a run could not be listed');
      return false;
    }
    const { entries } = list;
    const { members, hasGone } = await findMembers(entries, { marks, known });
    const living = members.filter((entry) => entry.alive);
    // A process that keeps forking and exiting can slip through a scan, so one empty scan suffices only if no process
    // came or went. A zombie of the run's dedicated user is a sign of such a process.
    const moved = list.torn || hasGone || known.size > 0 || (marks.user !== null && members.length > 0);
    if (living.length === 0 && (clean || !moved)) return true;
    clean = living.length === 0;
    if (clock.monotonicMs() > deadline) {
      const pids = living.map((entry) => entry.pid);
      logger.warn({ ...names, pids }, 'processes of a run cannot be killed');
      return living.length === 0;
    }
    for (const entry of living) known.set(entry.pid, entry);
    for (const entry of living) killProcess(entry);
    // If the user-wide kill failed, a process that keeps forking may evade the next scan too.
    if (killAll !== null && !(await killAll())) clean = false;
    await pause(clock, ROUND_MS);
  }
}

/**
 * Returns the attempts that may still have processes. This takes two scans for all of them, where `killAttempt` takes
 * one or two for each.
 */
export async function withProcesses(attempts: readonly AttemptMarks[]): Promise<readonly AttemptMarks[]> {
  if (attempts.length === 0) return attempts;
  /** The run ids in environments, and the components of working directories. */
  const names = new Set<string>();
  for (let scan = 0; scan < 2; scan++) {
    const list = await listProcesses();
    if (list === null) return attempts;
    for (const { pid } of list.entries) {
      await breathe();
      const environment = readEnvironment(pid)?.toString('latin1') ?? '';
      for (const [, runId = ''] of environment.matchAll(/FSCHED_RUN_ID=([\w.-]*)\0/g)) names.add(runId);
      for (const name of readWorkingDirectory(pid)?.split('/') ?? []) names.add(name);
    }
  }
  return attempts.filter(({ runId, directory }) => names.has(runId) || names.has(basename(directory)));
}

/** Kills a process after checking its start time, because the pid may have been reused. */
function killProcess(entry: ProcessEntry): void {
  if (readProcess(entry.pid)?.startTicks !== entry.startTicks) return;
  try {
    process.kill(entry.pid, 'SIGKILL');
  } catch {
    // The process is already gone, or we may not kill it. The next round will show which.
  }
}

/** Resolves with true once all processes of the user are dead, or with false if one could not be killed. */
export async function killUser(user: Ids, { clock, logger }: ReaperDependencies): Promise<boolean> {
  const deadline = clock.monotonicMs() + KILL_TIMEOUT_MS;
  const killAll = userKiller(user);
  for (;;) {
    const reached = await killAll();
    const list = await listProcesses();
    const living = list?.entries.filter(({ alive, pid }) => alive && readOwner(pid) === user.uid);
    if (reached && living?.length === 0) return true;
    if (clock.monotonicMs() > deadline) {
      logger.warn(
        { uid: user.uid, pids: living?.map(({ pid }) => pid) },
        'processes of a run cannot be killed',
      );
      return false;
    }
    for (const entry of living ?? []) killProcess(entry);
    await pause(clock, ROUND_MS);
  }
}

interface Search {
  readonly marks: AttemptMarks;
  readonly known: ReadonlyMap<number, ProcessEntry>;
}

/**
 * Finds the attempt's processes. `hasGone` in the result means that a process exited before its owner was read, and
 * may have left a child that the scan missed.
 */
async function findMembers(
  processes: readonly ProcessEntry[],
  { marks, known }: Search,
): Promise<{ readonly members: ProcessEntry[]; readonly hasGone: boolean }> {
  const members = new Set<number>();
  let hasGone = false;
  let left = BYTES_AT_A_TIME;
  const onRead = (bytes: number): void => {
    left -= bytes;
  };
  for (const entry of processes) {
    onRead(BYTES_AT_A_TIME / PROCESSES_AT_A_TIME);
    if (left <= 0) {
      await breathe();
      left = BYTES_AT_A_TIME;
    }
    const isKnown = known.get(entry.pid)?.startTicks === entry.startTicks;
    const isMember = isKnown || isMarked(entry, marks, onRead);
    if (isMember) members.add(entry.pid);
    else if (marks.user !== null && readOwner(entry.pid) === null) hasGone = true;
  }
  // A child may precede its parent in the list, so repeat until nothing changes.
  for (let before = -1; before !== members.size;) {
    before = members.size;
    for (const entry of processes) if (members.has(entry.parent)) members.add(entry.pid);
  }
  return { members: processes.filter((entry) => members.has(entry.pid)), hasGone };
}

/** Whether a process belongs to the attempt. The callback receives the number of bytes read from /proc. */
function isMarked(entry: ProcessEntry, marks: AttemptMarks, onRead: (bytes: number) => void): boolean {
  // With a dedicated user only the uid counts, because another run could imitate this run's environment.
  if (marks.user !== null) return readOwner(entry.pid) === marks.user.uid;
  const directory = readWorkingDirectory(entry.pid);
  if (directory === marks.directory || directory?.startsWith(`${marks.directory}/`)) return true;
  const environment = readEnvironment(entry.pid);
  onRead(environment?.length ?? 0);
  if (environment === null || !environment.includes(`FSCHED_RUN_ID=${marks.runId}\0`)) return false;
  if (!environment.includes(`FSCHED_ATTEMPT=${marks.attempt}\0`)) return false;
  // Another daemon on this machine may run the same run id and attempt number for the master of another term. Compare
  // HOME to tell that daemon's processes from ours.
  const name = marks.directory.slice(marks.directory.lastIndexOf('/'));
  const home = /(?:^|\0)HOME=([^\0]*?)(?:\/work|\/tmp)?\0/.exec(environment.toString('latin1'))?.[1];
  return (
    home === undefined || !home.endsWith(name) || home === Buffer.from(marks.directory).toString('latin1')
  );
}
