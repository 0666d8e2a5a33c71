/**
 * CPU priority of direct calls over best-effort runs.
 *
 * low        the process runs only on CPU time that nothing else wants
 * floor      the CPU time that a tenant's best-effort runs get even if calls want all of it
 * held back  a process with calls that is low or paused, so that runs reach their floor
 */
import type { Dispatch } from '../../../../protocols/schema/attempt.ts';
import type { Cancel } from '../../../lib/ports.ts';

/**
 * A `reserved` run has guaranteed cache ways or CPUs of its own, or is a benchmark or a build. Its priority never
 * changes.
 */
export type Work = 'call' | 'best-effort' | 'reserved';

/** The CPU priority of one process and its descendants, which is derived from the work in that process. */
export interface ProcessPriority {
  /**
   * Registers work until the returned function is called. The process has low priority only while all its work is
   * best-effort.
   * @param tenant the tenant with its current weights; by default the one last given
   */
  begin(work: Work, tenant?: Dispatch['tenant']): Cancel;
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
  /** The number of threads that are running or waiting for a CPU now. */
  readonly runnable: number;
}

/** Reads and sets the kernel's scheduling state of one process and its descendants. No method rejects. */
export interface PriorityControl {
  sample(): Promise<CpuSample>;
  /**
   * Lowers or restores the priority. Resolves to true if nothing had to change. Otherwise a child process may have
   * been missed, so the caller should repeat the call.
   */
  setLow(isLow: boolean): Promise<boolean>;
  /** Pauses or resumes the process. Only a resident process has this method. */
  readonly setPaused?: ((isPaused: boolean) => void) | undefined;
}
