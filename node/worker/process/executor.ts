/** The node's interface for running programs. `process-executor.ts` implements it, and unit tests use a fake. */

import type { Outcome } from '../../../protocols/schema/outcome.ts';
import type { Swap } from '../../base/os/swap.ts';
import type { UidLease } from '../isolation/types.ts';
import type { AttemptJob } from '../workload.ts';
import type { LaunchedProcess, LaunchFailure, LaunchSpec } from './launch.ts';
import type { NodeMemory, ProcessListener, ResidentProcess } from './process-port.ts';

export interface UserFailure {
  readonly code: 'NO_USERS' | 'FAILED';
  readonly message: string;
}

export const NO_USERS: UserFailure = {
  code: 'NO_USERS',
  message: 'all users of --run-uids are in use on this node',
};

export interface Executor {
  /** Detects what the machine supports, and cleans up after the previous daemon process. */
  start(): Promise<void>;
  /** Stops the executor. Call this only when no process is left. */
  stop(): Promise<void>;
  /** Allocates the user that an attempt runs as. */
  allocateUser(runId: string, attempt: number): Promise<Outcome<UidLease, UserFailure>>;
  /**
   * Starts a program. Aborting `kill` kills the program and its descendants. If the program has not started yet, the
   * launch fails with `KILLED`.
   */
  launch(launch: LaunchSpec<AttemptJob>, kill: AbortSignal): Promise<Outcome<LaunchedProcess, LaunchFailure>>;
  /**
   * Like `launch`, but for a long-lived handler process. If an executor lacks this method, every run gets its own
   * process and instances cannot start.
   */
  launchResident?(
    launch: LaunchSpec,
    listener: ProcessListener,
    kill: AbortSignal,
  ): Promise<Outcome<ResidentProcess, LaunchFailure>>;
  /**
   * Reads the node's memory. If an executor lacks this method, resident processes are never evicted for memory
   * pressure.
   */
  readMemory?(): NodeMemory;
  /** Reads the swap to which resident processes can be paged out. Null if they cannot. */
  readSwap?(): Swap | null;
  /** Gives a helper of the daemon only the CPU time that no program wants, or throws. */
  moveToBackground?(pid: number): void;
  /** How many more resident processes the node's descriptors and process ids allow, beside `resident` of them. */
  readFreeSlots?(resident: number): number;
  /** How many users this node should release, because another node of the machine has too few. */
  countOwedUsers?(): number;
  /** Returns the daemon's recent event loop delay: how late it handles events such as a handler's response. */
  readLoopDelayMs?(keepsMeasuring: boolean): number;
}
