/** What `Executor.launchResident` provides. Everything else in this directory is deterministic, given a clock. */

import type { Readable } from 'node:stream';
import type { OutputStream } from '../../../protocols/schema/attempt.ts';
import type { RequestHead, ResponseHead } from '../../../protocols/schema/call-stream.ts';
import type { Outcome } from '../../../protocols/schema/outcome.ts';
import type { ProgramUsage } from '../../../protocols/schema/run.ts';
import type { Pace } from '../../base/lib/turns.ts';
import type { Origin } from './instance-apis.ts';
import type { Collected, CpuSample, LaunchedProcess } from './launch.ts';

/**
 * Receives the responses and output of a process. The bytes are valid only during the callback. Callbacks may come
 * before the launch resolves, but never after `ended`.
 */
export interface ProcessListener {
  onResponse(bytes: Buffer): void;
  onOutput(stream: OutputStream, bytes: Buffer): void;
  origins?(): readonly Origin[];
}

/** The unit of the kernel's CPU times of whole processes. USER_HZ is 100 on x86-64 and arm64. */
export const TICK_MS = 10;

export type ThreadTime = Pick<ProcessSample, 'cpuMs' | 'queuedMs'>;

export interface ThreadTimes {
  /** The totals of the threads that exist now, by thread id. */
  readonly live: ReadonlyMap<string, ThreadTime>;
  /** False if there were too many threads to read them all. */
  readonly isComplete: boolean;
  /** The CPU time of the threads and child processes that have ended. It is up to two ticks too low. */
  readonly endedCpuMs: number;
  /** The page faults of ended child processes. Unlike their CPU time, this grows with even the shortest. */
  readonly childFaults: number;
  /** How often the first thread has gone to sleep, and whether it sleeps now. */
  readonly sleeps: number;
  readonly isAsleep: boolean;
}

export interface ProcessSample extends CpuSample {
  /** Memory that the kernel cannot drop, whether resident or in swap. */
  readonly memoryBytes: number;
  /** Absent on a kernel without scheduler statistics. */
  readonly threads?: ThreadTimes;
}

/** The path of the Unix socket of a web server's dialer. */
export type ServerAddress = string;

/**
 * What became of a request whose connection has ended without any response.
 * - `refused`: the server no longer listens, and has not read the request.
 * - `gone`: the same, but the server may never have taken any request.
 * - `unread`: the server closed the connection before the request arrived.
 * - `reset`: it reset the connection, as happens both if it closes with unread bytes and if it aborts a request.
 */
export type RequestFate = 'refused' | 'gone' | 'unread' | 'reset' | 'unknown';

export interface ConnectionFailure {
  readonly cause: string;
  readonly fate: RequestFate;
}

export interface ResponseListener {
  /** Absent if the response is read as it arrives. */
  readonly pace?: Pace | undefined;
  /** Also called for interim heads. After the status 101, the data is that of the upgraded connection. */
  onHead(head: ResponseHead): void;
  onData(chunk: Buffer): void;
  /** @param isByClose whether only the end of the connection marked the end of the response */
  onEnd(isByClose: boolean): void;
  /** Called when the connection has failed or closed, also after `onEnd`. No other event follows. */
  onError(cause: string, fate: RequestFate): void;
}

export interface ServerConnection {
  /** Whether the connection has carried an earlier request. */
  readonly isReused: boolean;
  /** Whether the request is complete, with its body. */
  readonly isRequestSent: boolean;
  /**
   * Sends the head of a request.
   * @param body the whole body, if it is at hand
   * @throws if the head is not valid HTTP
   */
  send(
    head: RequestHead,
    traceparent: string | undefined,
    listener: ResponseListener,
    body: Uint8Array | null,
  ): void;
  /** Sends the request's body, or the client's data after an upgrade. */
  pipe(input: Readable): void;
  /** Tells the server that nothing more will come, by closing one direction. The response is still read. */
  breakOffRequest(): void;
  pause(): void;
  resume(): void;
  /** Ends the events. The connection is reused after a whole request and a whole response, and otherwise closed. */
  release(): void;
}

/**
 * Connects to a function's web server. The server's process must be ready and marked as in use, because an unused
 * process may be frozen.
 */
export interface ServerPort {
  /** Returns an idle connection. */
  take(): ServerConnection | null;
  open(hasSideEffects: boolean): Promise<Outcome<ServerConnection, ConnectionFailure>>;
  /** Closes the idle connections beyond `count`. A single-threaded server serves no other while one is open. */
  keepIdle(count: number): void;
  /** Call this after the last request. */
  close(): void;
}

/** One of the daemon's descriptors. The inode shows that the descriptor number has not been reused. */
export interface PipeReference {
  readonly fd: number;
  readonly inode: string;
}

/** What another process needs in order to thaw a frozen one. */
export type Frozen = { readonly freezeFile: string } | { readonly pids: readonly number[] };

/** Moves the memory of a frozen process to swap. A thaw brings it back. */
export interface Paging {
  readonly state: 'resident' | 'leaving' | 'paged';
  /** As of its last freeze or page-out. */
  readonly swappedBytes: number;
  readonly wakes: number;
  /** How long it waited for its pages in its last two wakes, oldest first. */
  readonly recentWakesMs: readonly number[];
  /** Resolves with false if most of the memory has stayed, although the process was not thawed. Never rejects. */
  pageOut(): Promise<boolean>;
  /** Lets no further page go to swap until the next `pageOut`. */
  forbid(): void;
}

export interface ResidentProcess
  extends Pick<
    LaunchedProcess,
    'pid' | 'cpus' | 'isolation' | 'priority' | 'observed' | 'preparedAtMs' | 'terminate' | 'exited' | 'ended'
  > {
  /** Null unless the process is a web server. */
  readonly server: ServerAddress | null;
  send(frame: Buffer): void;
  /** Passes all output that the process has written so far to the listener. */
  drainOutput(): void;
  /** Once the process has ended, returns a lower bound on how many of the last bytes sent to it were never read. */
  unreadBytes(): number;
  /** Returns the ids of the process and its descendants. */
  members(): Promise<readonly number[]>;
  /**
   * Stops using the pipes, so that another process can open them. Returns null if the pipes are closed or have
   * unwritten data.
   */
  lendPipes(): readonly PipeReference[] | null;
  takePipesBack(): void;
  /** `thaw` must follow even if another process has thawed it. */
  freeze(onFrozen?: (frozen: Frozen) => void): void;
  thaw(): void;
  /** Absent if the process has no cgroup. */
  readonly paging?: Paging | undefined;
  /** Returns the memory of the process, as measured when it was last frozen or later. It excludes swap. */
  memoryBytes(): number;
  /** The usage since the process started, or null if it is not measured. */
  usage(): ProgramUsage | null;
  /** Reads the totals of the process, or returns null once it has ended. */
  sample(): ProcessSample | null;
  /** Adds a durable run to the node's counts of cold and warm starts. */
  countRun(isWarm: boolean): void;
  /** Prepares the return value of a durable run for its report. Never rejects. */
  storeValue(value: Uint8Array): Promise<Collected>;
}

export type { NodeMemory } from '../../base/os/node-memory.ts';
