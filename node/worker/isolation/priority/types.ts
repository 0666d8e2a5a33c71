/**
 * CPU scheduling among the processes of a node. Start reading at `cpu-domain.ts`.
 *
 * account  the processes of one tenant, in one CPU class, on one LLC domain
 * level    an account's priority, on the scale of nice(1); it rises while the account exceeds its share
 * urgent   calls with a slowdown target whose account is well within its share
 */

import type { PausedTime } from '../../../base/lib/paused-time.ts';
import type { Cancel } from '../../../base/lib/ports.ts';
import type { WorkloadPolicy } from '../../workload.ts';

/** `reserved` is any other work than calls and best-effort runs, such as a guaranteed run, a build or a cold start. */
export type Work = 'call' | 'best-effort' | 'reserved';

export type CpuClass = 'target' | 'normal' | 'best-effort';

export type PriorityPolicy = Pick<
  WorkloadPolicy,
  'tenant' | 'maxSlowdown' | 'sensitivity' | 'pressure' | 'bandwidthBytesPerSecond'
>;

/** The CPU priority of one process and its descendants, which is derived from the work in that process. */
export interface ProcessPriority extends Pick<PausedTime, 'pausedMs' | 'watchPauses' | 'recordWaking'> {
  /** Sets the weights, target and predictions of the work that begins from now on. */
  follow(policy: PriorityPolicy): void;
  /** Registers work until the returned function is called. A process is paused only while it has work. */
  begin(work: Work): Cancel;
  /** The CPU time of the process and its descendants since it started. */
  readCpuMs(): Promise<number>;
  /** Whether the process has a runnable thread, or is paused. */
  isComputing(): boolean;
  /** The returned function tells whether heavy neighbours have been paused whenever the process computed since. */
  watchTimeSharing(): () => boolean;
  /** Whether neighbours were recently paused for this process, so that the daemon must see each call begin. */
  readonly pausesNeighbours: boolean;
  /** Whether the priority was lowered and cannot be raised again. The process must then get only best-effort runs. */
  readonly isStuckLow: boolean;
  /**
   * Whether the priority may be lowered. False if the process serves calls and its priority could not be raised again.
   * A best-effort run in such a process would compete with calls.
   */
  readonly mayLower: boolean;
}

export interface CpuSample {
  /** The CPU time since the process started. */
  readonly cpuMs: number;
  /** The time that its threads have waited for a CPU since the previous sample. A wait counts only once it has ended. */
  readonly queuedMs: number;
  /** The number of threads that are running or waiting for a CPU now. */
  readonly runnable: number;
}

/** The waits for a CPU that a sample must include: none, those that have ended, or also those in progress. */
export type Waits = 'none' | 'ended' | 'all';

export interface KernelPriority {
  readonly nice: number;
  /** An `urgent` thread preempts others when it wakes up. An `idle` one runs only if nothing else wants the CPU. */
  readonly policy: 'urgent' | 'normal' | 'idle';
}

export const NORMAL: KernelPriority = { nice: 0, policy: 'normal' };
export const IDLE: KernelPriority = { nice: 19, policy: 'idle' };

export const isSamePriority = (one: KernelPriority, other: KernelPriority): boolean =>
  one.nice === other.nice && one.policy === other.policy;

/** Reads and sets the kernel's scheduling state of one process and its descendants. No method rejects or throws. */
export interface PriorityControl {
  sample(waits: Waits): Promise<CpuSample>;
  /** Reads only the CPU time, and does not affect the next sample. */
  readCpuMs(): Promise<number>;
  /** @param wokenAtMs when the process last got work or was resumed */
  isRunnable(wokenAtMs: number): boolean;
  /** Resolves to true if nothing had to change. Otherwise a child may have been missed, so repeat the call. */
  setPriority(priority: KernelPriority): Promise<boolean>;
  setPaused(isPaused: boolean): void;
  /** See `Affinity.set`. */
  setCpus(cpus: readonly number[] | null): void;
}
