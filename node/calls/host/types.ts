/** The types through which direct calls reach the handler processes of a node. */

import type { SiteCondition } from '../../../protocols/schema/budget.ts';
import type { LogEntry, ProcessReport } from '../../../protocols/schema/function-activity.ts';
import type { Call, CallCache, CallResult, FinishedCache } from '../../../protocols/schema/invocation.ts';
import type { Mode } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { Activity } from '../../worker/handlers/handler-process.ts';
import type { PipeUser, ProcessBorrower } from '../../worker/handlers/process-loans.ts';
import type { Fault } from '../../worker/process/faults.ts';
import type { Frozen, PipeReference, ServerAddress } from '../../worker/process/process-port.ts';
import type { SampledProcess } from './sampling/measurement.ts';

export type { LoanEnd } from '../../worker/handlers/process-loans.ts';

/** `requestId` is null for output that was written during initialization or between calls. */
export type LogChunk = Pick<LogEntry, 'requestId' | 'stream' | 'text'>;
export type LogWriter = (chunk: LogChunk) => void;

/** A web server's request that has failed. The times are wall-clock times. */
export interface FailedRequest {
  readonly requestId: string;
  readonly sentAtMs: number;
  readonly endedAtMs: number;
}

/** The CPU time of one call that had its process to itself. */
export interface MeasuredCall {
  readonly inputSize: number | null;
  readonly cpuMs: number;
  readonly cache: FinishedCache;
}

export interface SamplingTerms extends SampledProcess {
  /** Whether the predictor can use CPU times: the function has a prediction, and a call has its process to itself. */
  readonly wantsCpuTime: boolean;
}

/** How a call reaches its process: as an event through its pipes, or as an HTTP request to its web server. */
export type LoanKind = 'pipes' | 'server';
export type LoanAccess = { readonly pipes: readonly PipeReference[] } | { readonly server: ServerAddress };

export interface LoanListener extends ProcessBorrower {
  readonly kind: LoanKind;
  readonly gateway: PipeUser;
  /** Set if no call waits for the loan, which must then neither wait nor start a process. */
  readonly isSpare?: boolean;
  onFrozen(frozen: Frozen): void;
  onPause(isPaused: boolean): void;
  /** Called when the cache allocation of the borrower's calls has changed. */
  onCache(cache: FinishedCache): void;
  /** Gives the number of the daemon's calls and of all loans in the process: at the start, and now and then. */
  onUse(uses: number): void;
}

/**
 * After this long without a call, a borrower parks or returns a process. A loan holds a guaranteed function's ways and
 * priority, so that one ends at once.
 */
export const LOAN_IDLE_MS = { bestEffort: 1000, guaranteed: 50 };

/** What a gateway needs in order to use one call slot of a process. */
export type LoanTerms = LoanAccess & {
  /** Identifies the process. */
  readonly process: string;
  readonly timeLimitMs: number;
  readonly limitsInactivity?: boolean | undefined;
  readonly idleMs: number;
  readonly mayPark?: boolean;
  readonly cache: FinishedCache;
  readonly sampling?: SamplingTerms | undefined;
};

/** The activity and logs of a lent process since the borrower's previous report. */
export interface LoanUse extends Activity {
  readonly periodMs: number;
  readonly failedCalls: number;
  /** The calls that are neither failures nor successes. */
  readonly neutralCalls: number;
  /** How many of the borrower's slots on the process have no call now. */
  readonly idleSlots: number;
  readonly logs: readonly LogChunk[];
  readonly failures: readonly FailedRequest[];
  readonly sample: MeasuredCall | null;
  /** The largest input size of the period's calls, including unfinished ones. 0 if none has a size. */
  readonly inputSize: number;
}

/** One call slot that is lent to a gateway. The daemon does not use the pipes while a gateway has a slot on them. */
export interface Loan {
  readonly terms: LoanTerms;
  /** Whether the process was killed or has ended. */
  readonly isStopped: boolean;
  report(use: LoanUse): void;
  /** Until `wake`, the slot stays lent, but its process counts as unused. Only a standing loan can be parked. */
  park(unusedMs: number): void;
  wake(): void;
  readonly isParked: boolean;
  /** See `HandlerProcess.noteBusy`. */
  noteBusy(isBusy: boolean): void;
  kill(fault: Fault): void;
  /**
   * Ends the loan. Call this once. An `unusable` process is retired.
   * @param unusedMs the time since the borrower's last call
   */
  close(state: 'usable' | 'unusable', unusedMs?: number): void;
}

/** A loan for one call that has waited in the daemon's queues. The daemon counts and measures that call itself. */
export interface Grant {
  readonly traceparent: string | undefined;
  /** The output of the process before its first call, and how long it took to start if this call has waited for that. */
  readonly initOutput: Uint8Array;
  readonly coldStartMs: number | null;
  /** Whether the daemon must hear when a streamed response begins. */
  readonly isSampled: boolean;
  /** Whether only the daemon's result has the call's cache allocation. */
  readonly needsAnswer: boolean;
}

/** The result of a call that a gateway has executed, without its return value and its log tail. */
export interface HeldResult {
  readonly result: CallResult;
  /** The time until its response began, less the gateway's own delay. */
  readonly handlerMs: number;
}

/**
 * The gateway that has a call's payload and its client. The daemon queues and routes the call, and tells the gateway
 * where to execute it. No method rejects.
 */
export interface CallHolder {
  readonly gateway: PipeUser;
  readonly kind: LoanKind;
  readonly eventBytes: number;
  readonly inputSize: number | null;
  /** Whether a streamed response has begun. */
  readonly hasBegun: boolean;
  /** Whether the client has disconnected. */
  readonly isAbandoned: boolean;
  /** Resolves once the gateway has sent the response, which is after the call's result. */
  readonly latencyMs: Promise<number>;
  /** The part of that latency in which the call has waited in the gateway. It is known at the same time. */
  readonly waitedMs: number;
  /** Returns the listener of the loan that `run` will get. */
  borrow(): LoanListener;
  /** Executes the call on a process of this node. */
  run(loan: Loan, grant: Grant, onHead: () => void): Promise<HeldResult>;
  /** Sends the call over a call link. Resolves with NODE_UNREACHABLE if none works. */
  sendTo(to: NonNullable<Call['relay']>): Promise<CallResult>;
  /** Passes the call with its payload to another gateway, or with null to the daemon. */
  passTo(user: PipeUser | null, relay?: Call['relay']): Promise<CallResult>;
}

/** A call in the daemon. Without a `holder`, the daemon has the payload. */
export type RoutedCall = Call & { readonly holder?: CallHolder | undefined };

/** The resources that the master allows one function version to use at one site. */
export interface Budget {
  /** How many processes may exist. */
  readonly processes: number;
  /** How many processes may have calls at the same time. */
  readonly busy: number;
  /** How many processes are loaded in advance, and stay loaded without calls. */
  readonly loaded: number;
  /** Simultaneous calls per process. */
  readonly concurrency: number;
  /** The most exclusive cache ways that guaranteed calls may have at once. Finite under a tenant's limit on ways. */
  readonly mostWays: number;
  /** Whether something may wait for what the site holds beyond this budget: a drain, a limit or reserved CPUs. */
  readonly isScarce?: boolean;
}

export const NO_BUDGET: Budget = { processes: 0, busy: 0, loaded: 0, concurrency: 1, mostWays: 0 };

/** The resources that a site still holds beyond its budget. */
export interface Excess {
  readonly processes: number;
  readonly busy: number;
}

export interface ProcessView extends Pick<ProcessReport, 'paged' | 'wakes' | 'wakeMs'> {
  readonly id: string;
  readonly domain: number;
  /** `active`: the process is loading or has a call. `draining`: it stops after its calls. */
  readonly state: 'active' | 'idle' | 'draining';
  readonly cache: CallCache;
  /** Direct calls and durable runs, in progress and finished. */
  readonly calls: number;
  readonly finishedCalls: number;
  /** Present for a worker. */
  readonly processType?: string;
  readonly createdAtMs: number;
  /** Reads the kernel's totals, which blocks. Returns null unless the process is running. */
  readonly sample: () => { readonly cpuMs: number; readonly memoryBytes: number } | null;
}

/** One handler process of this node. Users see it as an instance. */
export interface HostedProcess extends ProcessView {
  readonly taskId: string;
  /** The function's name and tenant, which remain available after the function is deleted. */
  readonly task: Pick<Task, 'name' | 'tenant'>;
  readonly mode: Mode;
}

export interface SiteListener {
  onLog(chunk: LogChunk): void;
  /** Called when a problem of this node keeps processes from starting. */
  onUnfit(reason: string): void;
  /** Reports how the function fares here. Resolves with whether the master has ejected this node. */
  onCondition(condition: SiteCondition): Promise<boolean>;
  /** Called when the site's `excess` may have decreased. */
  onShrunk(): void;
  /** The input size of an event; null if it is unknown. */
  sizeOf(event: Uint8Array): number | null;
  /** Passes a call that the daemon has to the gateway that has the pipes of its process. */
  passTo(gateway: PipeUser, call: Call): Promise<CallResult>;
}
