/** What the HTTP front ends use to invoke a function. Every method works from this node's own copy of the state. */
import type { CallOverview, InstanceList, ListedInstance } from '../../protocols/schema/call-overview.ts';
import type {
  FunctionLog,
  FunctionStats,
  LogEntry,
  LogSelection,
  NodeLog,
  NodeStats,
  StatsRange,
} from '../../protocols/schema/function-activity.ts';
import type { Call, ExecutedCall } from '../../protocols/schema/invocation.ts';
import type { Answer, ApiFailure } from '../../protocols/schema/outcome.ts';
import type { Task } from '../../protocols/schema/task.ts';
import type { Cancel } from '../lib/ports.ts';
import type { CallStats } from './call-stats.ts';

/** What NAME@VERSION or NAME@ALIAS stands for. */
export interface Selection {
  readonly qualifier: string;
  /** The main version, then the canary. */
  readonly versions: readonly Task[];
  /** Access to the function URL of an alias, whichever version is drawn. Absent: it has none. */
  readonly url?: 'token' | 'public';
}

/** A numbered version. It has no selection if it was found by NAME alone or by id. */
export type ResolvedTask = Task & { readonly selection?: Selection };

export interface Invoker {
  /**
   * Finds a deployed handler by `NAME`, `NAME@VERSION`, `NAME@ALIAS` or task id in one tenant. An alias's weight is
   * drawn anew each time. Fails with NOT_FOUND, with CONFLICT if it has no handler, and with UNAVAILABLE once this
   * node has been cut off from the cluster for too long.
   */
  resolve(reference: string, tenant: string): Promise<Answer<ResolvedTask>>;
  /**
   * Executes the call at most once. After QUEUE_FULL or UNAVAILABLE it has not started. If its node is lost, the
   * result is an error with the failure `crash`.
   * @param isAbandoned whether the client has gone; checked before a queued call is sent
   */
  invoke(task: ResolvedTask, call: Call, isAbandoned?: () => boolean): Promise<Answer<ExecutedCall>>;
}

export interface FinishedCall {
  readonly task: Task;
  readonly answer: Answer<Pick<ExecutedCall, 'type' | 'durationMs' | 'coldStartMs' | 'cache'>>;
  /** Includes queueing, the mesh hop and a cold start. For a streamed response, it ends with the headers. */
  readonly latencyMs: number;
  /** How many calls it stands for, with their mean times. @default 1 */
  readonly count?: number;
}

export type { HostedProcess, HostedProcesses } from '../worker/functions/types.ts';

export type LogWriter = (chunk: Pick<LogEntry, 'requestId' | 'stream' | 'text'>) => void;

/** Records that this node has lost since it started, by cause. */
export type DroppedLogs = Readonly<Record<'overload' | 'disk' | 'export', number>>;

/** This node's stored logs and statistics. Recording never waits. An unknown task has none. */
export interface CallHistory {
  /** The last 15 minutes, including those before a restart. The caller records new calls in it. */
  readonly recent: CallStats;
  readonly dropped: DroppedLogs;
  writerFor(task: Task): LogWriter;
  record(call: FinishedCall, nowMs: number): void;
  /** Brings `recent` up to date with the functions that still exist after a restart or a snapshot. */
  confirm(): void;
  logs(task: Task | undefined, selection: LogSelection): Promise<NodeLog>;
  stats(task: Task | undefined, range: StatsRange, only?: readonly string[]): Promise<NodeStats>;
}

export interface TimeRange {
  readonly sinceMs?: number;
  /** Exclusive. */
  readonly untilMs?: number;
}

export interface LogQuery extends TimeRange {
  /** Text that an entry contains, in either case. */
  readonly search?: string;
  /** The oldest entries that match, instead of the newest. */
  readonly isForward?: boolean;
  readonly cursor?: string | undefined;
  /** A request id, or its beginning. */
  readonly requestId?: string | undefined;
}

/**
 * A task stands for the versions of its selection, or else for all versions of its function. `within` is a tenant with
 * its sub-tenants, or null for all.
 */
export interface FunctionActivity {
  stats(task: ResolvedTask, range?: TimeRange): Promise<FunctionStats>;
  logs(task: ResolvedTask, query: LogQuery): Promise<FunctionLog>;
  overview(within: string | null): Promise<CallOverview>;
  instances(within: string | null): Promise<InstanceList>;
  /** Only on the master. Fails with NOT_FOUND, with UNAVAILABLE, or with CONFLICT if its node is too old. */
  stopInstance(id: string, within: string | null): Promise<Answer<ListedInstance>>;
}

export interface DirectInvocations extends Invoker {
  /** False until all members support instances. */
  readonly isSupported: boolean;
  readonly activity: FunctionActivity;
  readonly droppedLogs?: DroppedLogs | undefined;
  /** Counts a call that a front end refused before `invoke`. */
  recordRejection(task: Task, failure: ApiFailure): void;
  onCall(listener: (call: FinishedCall) => void): Cancel;
}
