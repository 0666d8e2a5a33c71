/**
 * The processes of one site (a function version on one LLC domain). This module obtains and replaces them, limits
 * their load time, and logs their output between calls.
 */

import type { Dispatch, OutputStream } from '../../../protocols/schema/attempt.ts';
import { isServer } from '../../../protocols/schema/function.ts';
import { LOG_TAIL_BYTES } from '../../../protocols/schema/invocation.ts';
import type { Cancel, Clock } from '../../lib/ports.ts';
import type { CallSpan, ClassMember } from '../../llc/classes/types.ts';
import {
  EVICTED,
  type Fault,
  INSTANCE_STOPPED,
  initTimedOut,
  listenTimedOut,
  logFlood,
} from '../handlers/faults.ts';
import type { HandlerProcess, Owner, Placement } from '../handlers/handler-process.ts';
import type { ProcessPool } from '../handlers/process-pool.ts';
import { CallLog, MAX_LOG_BYTES } from './call-log.ts';
import { initFaultOf } from './direct-call.ts';
import { RestartPolicy } from './restart-policy.ts';
import type { LogChunk } from './types.ts';

/**
 * The time limit for loading the handler is the function's own limit, clamped to this range. Fetching the code may
 * take up to `longestMs`.
 */
const INIT_LIMIT = { shortestMs: 30_000, longestMs: 600_000 };
const NO_OUTPUT = new Uint8Array();

/**
 * Why a process never served a call: either a fault of the function, with the process's output, or a problem of this
 * node.
 */
export type StartFailure =
  | { readonly fault: Fault; readonly output: Uint8Array }
  | { readonly problem: string };

export interface SiteProcessesDependencies {
  readonly pool: ProcessPool;
  readonly member: ClassMember;
  readonly cpus: readonly number[];
  readonly onLog: (chunk: LogChunk) => void;
  /** Called when a process has become ready, was taken by a durable run, or has ended. */
  readonly onChange: (event: 'ready' | 'lost' | 'crashed' | StartFailure) => void;
  readonly clock: Clock;
}

interface Held {
  /** The process ids that have been moved into the function's cache class (its resctrl group). */
  readonly pids: Set<number>;
  /** True while the process is being moved into the function's cache class. */
  isMoving: boolean;
  /** The last part of the output that the process wrote before its first call. */
  initOutput: Uint8Array | null;
  background: CallLog | null;
  cancelInitLimit: Cancel | null;
  /**
   * Registers loading as a call in progress with the function's cache class. Otherwise the class would release its
   * cache ways while the process loads.
   */
  loadSpan: Promise<CallSpan> | null;
}

export class SiteProcesses implements Owner {
  readonly restarts = new RestartPolicy();
  /** The result of the latest attempt to start a process. */
  lastStart: { readonly atMs: number; readonly result: StartFailure | 'loaded' } | null = null;
  readonly #deps: SiteProcessesDependencies;
  readonly #held = new Map<HandlerProcess, Held>();

  constructor(dependencies: SiteProcessesDependencies) {
    this.#deps = dependencies;
  }

  /** All processes of the site, including those that are stopping. */
  get all(): HandlerProcess[] {
    return [...this.#held.keys()];
  }

  /**
   * Counts the ready and the loading processes. A process that failed to load counts as loading until it has ended,
   * because the backoff is decided only then.
   */
  count(): { readonly ready: number; readonly loading: number } {
    let [ready, loading] = [0, 0];
    for (const [process, { isMoving }] of this.#held)
      if (process.startupMs === null || isMoving) loading += 1;
      else if (process.takesWork) ready += 1;
    return { ready, loading };
  }

  /** Returns the least busy process. Ties go to the most recently used process, so that surplus processes expire. */
  choose(concurrency: number): HandlerProcess | null {
    let best: HandlerProcess | null = null;
    for (const [process, { isMoving }] of this.#held) {
      if (process.state !== 'serving' || isMoving || process.isLent || process.uses.call >= concurrency)
        continue;
      if (best === null || (best.uses.call - process.uses.call || process.usedAtMs - best.usedAtMs) > 0)
        best = process;
    }
    return best;
  }

  /**
   * Call this when a process gets a call. For the first call, it returns the output that the process has written so
   * far.
   */
  beginCall(process: HandlerProcess): Uint8Array {
    const held = this.#held.get(process);
    const output = held?.initOutput ?? NO_OUTPUT;
    if (held !== undefined) Object.assign(held, { initOutput: null, background: null });
    return output;
  }

  /**
   * Takes over an idle process from the pool, such as one whose durable run has finished. Returns false if no suitable
   * process exists.
   */
  adopt(order: Dispatch): boolean {
    const process = this.#deps.pool.find(
      order,
      (each) =>
        each.owner === null &&
        each.isUnused &&
        each.state === 'serving' &&
        !each.resident?.priority?.isStuckLow,
    );
    if (process === null) return false;
    const held = this.#hold(process, { ...newHeld(), initOutput: null, isMoving: true });
    process.acquire('call');
    void process.place(this.#placement(held)).then((problem) => {
      if (problem !== null) process.retire();
      held.isMoving = false;
      process.release('call');
      this.#deps.onChange('ready');
    });
    return true;
  }

  start(order: Dispatch): void {
    const held = { ...newHeld(), loadSpan: Promise.resolve(this.#deps.member.beginCall()) };
    const process = this.#deps.pool.start(order, this.#placement(held));
    this.#hold(process, held);
    this.#limitInit(process, INIT_LIMIT.longestMs);
    const limitMs = Math.min(INIT_LIMIT.longestMs, Math.max(INIT_LIMIT.shortestMs, order.timeLimitMs));
    void process.started.then(({ ok }) => this.#limitInit(process, ok ? limitMs : null));
  }

  /** Retires processes beyond `count`, the least busy and least recently used first. */
  shrinkTo(count: number): void {
    const open = this.all
      .filter(({ takesWork }) => takesWork)
      .sort((a, b) => b.uses.call - a.uses.call || b.usedAtMs - a.usedAtMs);
    for (const process of open.slice(count)) this.#stop(process);
  }

  /** Stops processes that have been unused since before `sinceMs`, but retains at least `count` processes. */
  expire(sinceMs: number, count: number): void {
    const serving = this.all
      .filter(({ state }) => state === 'serving')
      .sort((a, b) => b.usedAtMs - a.usedAtMs);
    for (const process of serving.slice(count))
      if (process.isUnused && process.usedAtMs < sinceMs) this.#stop(process);
  }

  onReady(process: HandlerProcess): void {
    this.#endLoading(process);
    this.restarts.recordLoad();
    this.lastStart = { atMs: this.#deps.clock.monotonicMs(), result: 'loaded' };
    // Defer the event, because the session accepts calls only after `onReady` has returned.
    queueMicrotask(() => this.#deps.onChange('ready'));
  }

  onOutput(process: HandlerProcess, stream: OutputStream, bytes: Buffer): void {
    const held = this.#held.get(process);
    if (held === undefined || (process.startupMs !== null && !process.takesWork)) return;
    if (held.initOutput !== null)
      held.initOutput = Buffer.concat([held.initOutput, bytes.subarray(-LOG_TAIL_BYTES)]).subarray(
        -LOG_TAIL_BYTES,
      );
    held.background ??= new CallLog(null, this.#deps.onLog);
    if (held.background.write(stream, bytes)) return;
    if (process.startupMs === null) process.kill(logFlood(MAX_LOG_BYTES));
    else process.retire();
  }

  onTaken(process: HandlerProcess): void {
    this.#drop(process);
    queueMicrotask(() => this.#deps.onChange('lost'));
  }

  onEnd(process: HandlerProcess): void {
    const { onChange, clock } = this.#deps;
    const output = this.#held.get(process)?.initOutput ?? NO_OUTPUT;
    this.#drop(process);
    if (process.fault === EVICTED || process.fault === INSTANCE_STOPPED) {
      onChange('lost');
      return;
    }
    const fault = initFaultOf(process);
    this.restarts.recordEnd(process.session.served > 0, fault, clock.monotonicMs());
    const problem = process.launchFailure?.message;
    const failure = fault !== null ? { fault, output } : problem !== undefined ? { problem } : null;
    if (failure !== null) this.lastStart = { atMs: clock.monotonicMs(), result: failure };
    onChange(failure ?? 'crashed');
  }

  #stop(process: HandlerProcess): void {
    if (process.isUnused) process.kill(EVICTED);
    else process.retire();
  }

  #hold(process: HandlerProcess, held: Held): Held {
    process.assign(this);
    this.#held.set(process, held);
    return held;
  }

  #drop(process: HandlerProcess): void {
    this.#endLoading(process);
    for (const pid of this.#held.get(process)?.pids ?? []) this.#deps.member.leave(pid);
    this.#held.delete(process);
  }

  #placement({ pids }: Held): Placement {
    const { cpus, member } = this.#deps;
    const { enter } = member;
    const enterClass = (pid: number): Promise<void> => {
      pids.add(pid);
      return enter?.(pid) ?? Promise.resolve();
    };
    return { cpus, enter: enter && enterClass, forCalls: true };
  }

  #endLoading(process: HandlerProcess): void {
    const held = this.#held.get(process);
    this.#limitInit(process, null);
    void held?.loadSpan?.then((span) => span.end());
    if (held !== undefined) held.loadSpan = null;
  }

  /** Sets the time limit for loading a process. A `limitMs` of null removes the limit. */
  #limitInit(process: HandlerProcess, limitMs: number | null): void {
    const held = this.#held.get(process);
    if (held === undefined) return;
    const timedOut = isServer(process.order) ? listenTimedOut : initTimedOut;
    held.cancelInitLimit?.();
    held.cancelInitLimit =
      limitMs === null || process.startupMs !== null
        ? null
        : this.#deps.clock.after(limitMs, () => process.kill(timedOut(limitMs)));
  }
}

const newHeld = (): Held => ({
  pids: new Set(),
  isMoving: false,
  initOutput: NO_OUTPUT,
  background: null,
  cancelInitLimit: null,
  loadSpan: null,
});
