/** A program to start, the started process, and how it ended. */

import type { AttemptResult, CapturedOutput } from '../../../protocols/schema/attempt.ts';
import { fail, type Outcome } from '../../../protocols/schema/outcome.ts';
import type { Isolation, ProgramUsage } from '../../../protocols/schema/run.ts';
import type { Signal } from '../../base/lib/signal.ts';
import type { ManagedOptions } from '../isolation/priority/managed-process.ts';
import type { ProcessPriority } from '../isolation/priority/types.ts';
import type { RunCgroup } from '../isolation/run-cgroup.ts';
import type { RunAccess, UidLease } from '../isolation/types.ts';
import type { ObservedProcess } from '../observation/types.ts';
import type { Job, Workload } from '../workload.ts';
import type { Origin } from './instance-apis.ts';
import type { Instrument } from './instrument.ts';
import type { VolumeUser } from './volumes.ts';

/** A program to start. The task's file is copied into the working directory as `fileName`, or unpacked there. */
export interface LaunchSpec<Own extends Job = Job>
  extends Workload<Own>,
    Pick<ManagedOptions, 'forCalls' | 'domainCpus'> {
  /** With `attempt`, it names the directory and marks the processes. It is the run id if the process serves one run. */
  readonly name: string;
  readonly attempt: number;
  /** The path of the task's file on this node, which is copied for the run. Null if the run uses the bundle cache. */
  readonly filePath: string | null;
  /** The user that was allocated for this attempt. */
  readonly user: UidLease;
  /** The CPUs to pin the process to, in ascending order. */
  readonly cpus: readonly number[];
  /** How many bytes of each output stream are captured. */
  readonly outputLimitBytes: number;
  /** A profiler that wraps the program and reads the run directory afterwards. @default null */
  readonly instrument?: Instrument | null;
  /**
   * Moves the process into its cache partition before the program's first instruction. Children inherit the partition.
   * If this rejects, the program is not started.
   */
  readonly enter?: ((pid: number) => Promise<void>) | null;
  /** Present for a resident process. */
  readonly resident?: ResidentHooks;
  readonly volumeUser?: VolumeUser | undefined;
  /** The access of a tool that the node itself runs on volumes. */
  readonly access?: Pick<RunAccess, 'volumes' | 'fileBytes' | 'allowsSparseFiles' | 'ignoresOwnModes'>;
}

/** How a driver connects a resident process to the daemon. */
export interface ResidentHooks {
  /** Null unless the process is a web server. */
  readonly dialerPath: string | null;
  /** Opens the pipes for calls, responses, standard output and standard error. Never throws. */
  connect(paths: readonly string[]): void;
  /** Adds the node's own words to the standard error of the process. */
  log(bytes: Buffer): void;
  /** The calls that the daemon has sent to the process. */
  origins(): readonly Origin[];
  /**
   * Called when the process exists.
   * @param watchMemory enforces the memory limit from then on, also for pages in swap
   */
  attach(
    group: Pick<RunCgroup, 'members' | 'setFrozen' | 'freezeFile' | 'memory'> | null,
    watchMemory: () => void,
  ): void;
  /** Whether the process has been frozen for so long that its memory needs no regular checks. */
  readonly isIdle: () => boolean;
  readonly isFrozen: () => boolean;
  /** Raised when `isFrozen` becomes false. */
  readonly woken: Pick<Signal, 'on'>;
}

/** Whether the task's file comes from the bundle cache. */
export const usesBundle = ({ process, job }: Workload): boolean =>
  process.deployment !== undefined || job.kind === 'build';

/** Why a program was not started. Nothing is left behind, and `message` includes the remedy. */
export interface LaunchFailure {
  readonly code:
    | 'BAD_COMMAND'
    | 'NOT_FOUND'
    | 'NOT_EXECUTABLE'
    | 'NOT_STARTED'
    /** The disk was full, which is not the program's fault. */
    | 'NO_ROOM'
    | 'KILLED';
  readonly message: string;
}

export const KILLED: LaunchFailure = { code: 'KILLED', message: 'it was killed before it started' };

/** Builds a launch failure that is this node's fault, so the master tries another node. */
export const notStarted = (message: string): Outcome<never, LaunchFailure> =>
  fail({ code: 'NOT_STARTED', message });

/** Builds a launch failure that is the run's own fault and would recur on every node. */
export const invalidRun = (message: string): Outcome<never, LaunchFailure> =>
  fail({ code: 'BAD_COMMAND', message });

/** What was collected from the workspace after the program exited. */
export interface Collected extends Pick<AttemptResult, 'value' | 'exception' | 'files'> {
  /** Why a result or output could not be collected. This fails a run that would otherwise succeed. */
  readonly problem?: string;
}

export interface ProcessEnd {
  /** The exit status, from 0 to 255. It is 128 + the signal number if a signal ended the process. */
  readonly exitStatus: number;
  readonly signal: string | null;
  readonly executionTimeNs: number;
  /** Null if resource usage was not measured. */
  readonly usage: ProgramUsage | null;
  readonly stdout: CapturedOutput;
  readonly stderr: CapturedOutput;
  /** Whether the process was still running when the kill was requested. */
  readonly killed: boolean;
  /** Whether the process was sent SIGTERM while it still ran. @default false */
  readonly terminated?: boolean;
  readonly collected?: Collected;
  /** The memory limit in bytes if the process was killed for exceeding it, and otherwise null. */
  readonly outOfMemoryAtBytes: number | null;
  /** Why the process was killed for its disk use, or null if it was not. */
  readonly overDisk: string | null;
  /** Present if the node had another reason of its own to kill the process. */
  readonly stopReason?: string;
  /** Whether the exec of the program's file, or of the interpreter in its `#!` line, failed. @default false */
  readonly isUnexecuted?: boolean;
  /** Whether the exec failed because the run directory is mounted noexec. @default false */
  readonly isNoExec?: boolean;
  /**
   * Whether the run's processes and directory are known to be gone. If not, they are cleaned up when the run's user is
   * released.
   */
  readonly isGone: boolean;
  /** Present if the directory is still being removed. Await it before releasing the run's user. Never rejects. */
  readonly removal?: Promise<unknown>;
}

/** Totals of a process and its descendants since its start. */
export interface CpuSample {
  readonly cpuMs: number;
  /** Time spent waiting for a CPU. 0 on a kernel without scheduler statistics. */
  readonly queuedMs: number;
  /** Whether a main thread runs or waits for a CPU now. */
  readonly isRunnable: boolean;
}

export interface LaunchedProcess {
  readonly pid: number;
  /** The CPUs that the process is pinned to. Empty if pinning was not possible. */
  readonly cpus: readonly number[];
  /** Whether the process came from the warm pool. @default false */
  readonly isWarm?: boolean;
  /** When the workspace was ready. */
  readonly preparedAtMs: number;
  readonly startedAtMs: number;
  readonly isolation: Isolation;
  /** Controls the CPU priority of the process. Absent if the executor does not manage priorities. */
  readonly priority?: ProcessPriority;
  /** Absent if the executor's work is not observed. */
  readonly observed?: ObservedProcess | undefined;
  /** Reads the totals of its processes, or returns null once it has ended. Absent if it shares them with other runs. */
  sample?(): CpuSample | null;
  /** Returns the output captured so far, from byte `offset` on. */
  output(stream: 'stdout' | 'stderr', offset: number): Uint8Array;
  /** Sends SIGTERM. Returns false if the program has already exited. */
  terminate?(): boolean;
  /** Resolves when the program's processes are gone, before its outputs are collected. @default `ended` */
  readonly exited?: Promise<unknown>;
  /**
   * Resolves after the program's processes and directory are cleaned up (but see `removal`), with null if the outcome
   * is unknown. Never rejects.
   */
  readonly ended: Promise<ProcessEnd | null>;
}
