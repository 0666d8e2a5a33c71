/** The types for invoking functions directly, and for querying their logs and statistics. */
import type { Call, ExecutedCall, FailedCall } from '../../../protocols/schema/invocation.ts';
import type { Answer, ApiFailure } from '../../../protocols/schema/outcome.ts';
import type { RequestEntry, RequestSelection } from '../../../protocols/schema/request-log.ts';
import type { Task } from '../../../protocols/schema/task.ts';

/** The versions that NAME@VERSION or NAME@ALIAS resolves to. */
export interface Selection {
  readonly qualifier: string;
  /** The main version, then the canary. */
  readonly versions: readonly Task[];
  /** The share of the calls that go to the second version. */
  readonly canary?: { readonly weight: number };
  /** Who may use the alias's function URL, regardless of the version picked. Absent if the alias has no URL. */
  readonly url?: 'token' | 'public';
}

/** A version of a function. `selection` is absent if the version was found by NAME alone or by task id. */
export type ResolvedTask = Task & { readonly selection?: Selection };

/**
 * The kinds of work that a node goes on with, each for its own time, without contact with a master.
 * - `calls`: all calls.
 * - `tokens`: calls with fsched credentials, which may have been revoked. Trusted local users count among them.
 * - `exclusive`: event sources, and functions with a concurrency limit or a quota. Other nodes may have taken them over.
 */
export type LeaseKind = 'calls' | 'tokens' | 'exclusive';

export interface Leases {
  /** For how long the work may go on if this node hears from no master. It may be 0 or infinite. */
  remainingMs(kind: LeaseKind): number;
  /** Returns why the work is refused, or null. */
  refusal(kind: LeaseKind): ApiFailure | null;
  /** Like `refusal`, but a node that has just started first waits briefly for the master. */
  confirm(kind: LeaseKind): Promise<Answer<void>>;
}

export interface Invoker {
  /**
   * Finds a deployed handler by `NAME`, `NAME@VERSION`, `NAME@ALIAS` or task id in one tenant. An alias gives its main
   * version; `drawVersion` picks the one for a call. Fails with NOT_FOUND if nothing matches, with CONFLICT if the task
   * has no handler, and with UNAVAILABLE once this node's lease for `calls` has ended.
   */
  resolve(reference: string, tenant: string): Promise<Answer<ResolvedTask>>;
  /**
   * Executes the call at most once. A call that fails with QUEUE_FULL or UNAVAILABLE has not started. If the executing
   * node is lost, the result is an error with the failure `crash`.
   * @param isAbandoned whether the client has disconnected; checked before a queued call is sent
   */
  invoke(task: ResolvedTask, call: Call, isAbandoned?: () => boolean): Promise<Answer<ExecutedCall>>;
}

export interface FinishedCall {
  readonly task: Task;
  readonly answer: Answer<Omit<CallGroup, 'latencyMs' | 'count'>>;
  /**
   * The call's latency, including queueing, the network hop to another node and a cold start. For a streamed response,
   * the latency is measured until the headers arrive.
   */
  readonly latencyMs: number;
  /**
   * The number of calls that this record represents. If there are several calls, the times are averages.
   * @default 1
   */
  readonly count?: number;
}

/** Calls of a gateway with the same outcome and cache, and nearly the same latency. The times are averages. */
export interface CallGroup
  extends Pick<ExecutedCall, 'type' | 'durationMs' | 'cache' | 'coldStartMs' | 'timing'> {
  /** That of the first call, if they failed. */
  readonly error?: Pick<FailedCall['error'], 'type' | 'message'>;
  readonly latencyMs: number;
  readonly count: number;
}

/** The number of log records that this node has dropped since startup, by cause. */
export type DroppedLogs = Readonly<Record<'overload' | 'disk' | 'export', number>>;

export interface TimeRange {
  readonly sinceMs?: number;
  /** The end of the time range, exclusive. */
  readonly untilMs?: number;
}

export interface LogQuery extends TimeRange {
  /** Selects entries that contain this text, ignoring case. */
  readonly search?: string;
  /** Whether to return the oldest matching entries instead of the newest. */
  readonly isForward?: boolean;
  readonly cursor?: string | undefined;
  /** A request id, or a prefix of the id. */
  readonly requestId?: string | undefined;
}

export type RequestQuery = LogQuery & Pick<RequestSelection, 'status' | 'minDurationMs'>;

export type LoggedRequest = Omit<RequestEntry, 'sequence' | 'version'>;

export interface RequestKind {
  /** The first digit of the status, or 5 for any failed request. */
  readonly statusClass: number;
  /** The exclusive upper bound of the duration. */
  readonly belowMs: number;
}

export type OmittedRequests = RequestKind & { readonly count: number };

/** The requests to one function version that a gateway has logged or left out since its previous report. */
export interface RequestBatch extends Pick<Refusal, 'tenant' | 'reference'> {
  readonly requests: readonly LoggedRequest[];
  readonly omitted: readonly OmittedRequests[];
}

/** A request to a function's URL or route that was not admitted, or that failed. */
export interface Refusal {
  readonly tenant: string;
  /** The function, in any form that `Invoker.resolve` takes. */
  readonly reference: string;
  /** For the function's owner. It can say more than the response did. */
  readonly cause: string;
  /**
   * How the call ended, if there was one. After a `value`, the status was 4xx or 5xx, or the response was invalid. A
   * call is `abandoned` if it goes on although its client has given up.
   */
  readonly outcome?: ExecutedCall['type'] | 'abandoned';
  /** Whether the call's result says nothing about the function's health. */
  readonly isVoid?: boolean;
  /** Whether a stranger may have caused the failure with an odd request. */
  readonly isDoubtful?: boolean;
}
