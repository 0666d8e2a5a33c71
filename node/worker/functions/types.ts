/** The port through which direct invocations reach the handler processes of a node. */
import type { Dispatch } from '../../../protocols/schema/attempt.ts';
import type { LogEntry } from '../../../protocols/schema/function-activity.ts';
import type { FunctionUse } from '../../../protocols/schema/instance.ts';
import type { Call, CallCache, CallResult } from '../../../protocols/schema/invocation.ts';
import type { PreloadStatus } from '../../../protocols/schema/preload.ts';
import type { Mode } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { ClassRequest } from '../../llc/classes/types.ts';
import type { Fault } from '../handlers/faults.ts';
import type { Activity, Borrower } from '../handlers/handler-process.ts';
import type { PipeReference } from '../handlers/process-port.ts';

export type { Borrower, LoanEnd } from '../handlers/handler-process.ts';

/** `requestId` is null for what was written during initialization or between calls. */
export type LogChunk = Pick<LogEntry, 'requestId' | 'stream' | 'text'>;

/** What a gateway needs in order to call a process itself. */
export interface LoanTerms {
  readonly pipes: readonly PipeReference[];
  /** Simultaneous calls. */
  readonly slots: number;
  readonly timeLimitMs: number;
  readonly cache: CallCache;
}

/** What a lent process has done since the previous report. */
export interface LoanUse extends Activity {
  readonly logs: readonly LogChunk[];
}

/** A process whose pipes the daemon leaves alone until `close`. */
export interface Loan {
  readonly terms: LoanTerms;
  report(use: LoanUse): void;
  kill(fault: Fault): void;
  /** Call it once, when the borrower has closed the pipes. An unusable process is stopped. */
  close(state: 'usable' | 'unusable'): void;
}

/** What the master allows one function version on one LLC domain. */
export interface Budget {
  /** Processes that may exist. */
  readonly processes: number;
  /** How many of them may have calls at a time. */
  readonly busy: number;
  /** How many of them are loaded in advance, and stay loaded without calls. */
  readonly loaded: number;
  /** Simultaneous calls per process. */
  readonly concurrency: number;
  readonly guarantee: ClassRequest['guarantee'];
}

export const NO_BUDGET: Budget = { processes: 0, busy: 0, loaded: 0, concurrency: 1, guarantee: null };

/** What a site still has beyond its budget. */
export interface Excess {
  readonly processes: number;
  readonly busy: number;
  /** Whether the ways of an earlier guarantee have yet to be returned. */
  readonly hasOldWays: boolean;
}

export interface ProcessView {
  readonly id: string;
  /** `active`: it is loading or has a call. `draining`: it stops after its calls. */
  readonly state: 'active' | 'idle' | 'draining';
  readonly cache: CallCache;
  readonly calls: number;
  readonly createdAtMs: number;
}

/** One handler process of this node. Users see it as an instance. */
export interface HostedProcess extends ProcessView {
  readonly taskId: string;
  /** Known even after the function is deleted. */
  readonly task: Pick<Task, 'name' | 'tenant'>;
  readonly domain: number;
  readonly mode: Mode;
}

export interface HostedProcesses {
  /** Includes the processes of deleted functions that still have calls. */
  processes(): readonly HostedProcess[];
  /** Kills the process, and fails its calls. False if this node has no such process. */
  stopProcess(id: string): boolean;
}

/** One function version on one LLC domain: its queue, its processes and its cache class. */
export interface Site {
  /** Queued and in progress. */
  readonly calls: number;
  /** The simultaneous calls that it can usefully take. */
  readonly capacity: number;
  readonly excess: Excess;
  /** Calls wait until it has an order. A process that does not match a new order finishes its calls and stops. */
  setOrder(order: Dispatch): void;
  /** Never fails a call in progress. */
  setBudget(budget: Budget): void;
  /** Never rejects, and always settles: the queue, initialization and the call each have a time limit. */
  call(call: Call): Promise<CallResult>;
  /** Null if no process can be spared soon. */
  lend(borrower: Borrower): Promise<Loan | null>;
  recallLoans(): void;
  /** The processes that have had a call in the last few seconds. */
  readonly processesInUse: number;
  /** Works towards `count` loaded processes, within its budget. Repeat it until it reports a result. */
  preload(count: number, sinceMs: number): PreloadStatus;
  processes(): readonly ProcessView[];
  /** Kills the process, and fails its calls. False if it is not one of this site. */
  stopProcess(id: string): boolean;
  /** Stops all processes and returns the ways. Calls in progress fail. */
  close(): Promise<void>;
}

export interface SiteListener {
  onLog(chunk: LogChunk): void;
  /** No process can start, for a reason of this node. */
  onUnfit(reason: string): void;
  /** Its `excess` may have fallen. */
  onShrunk(): void;
  /** The input size of an event; null if it is unknown. */
  sizeOf(event: Uint8Array): number | null;
}

export interface Sites {
  open(listener: SiteListener): Site;
  /** What the functions that worked since the previous call have used, in direct calls and durable runs. */
  takeUses(): FunctionUse[];
}
