/**
 * The processes of one site (a function version on one node). This module obtains and replaces them, limits
 * their load time, and logs their output between calls.
 */

import type { OutputStream } from '../../../protocols/schema/attempt.ts';
import { isServer } from '../../../protocols/schema/function.ts';
import { LOG_TAIL_BYTES } from '../../../protocols/schema/invocation.ts';
import { afterUnpaused } from '../../base/lib/paused-time.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import type { HandlerProcess, Owner, ProcessPlacement } from '../../worker/handlers/handler-process.ts';
import type { ProcessPool } from '../../worker/handlers/process-pool.ts';
import {
  describeWorkerEnd,
  EVICTED,
  type Fault,
  INSTANCE_STOPPED,
  initTimedOut,
  listenTimedOut,
  logFlood,
} from '../../worker/process/faults.ts';
import { processTypeOf } from '../../worker/workload.ts';
import { CallLog, MAX_LOG_BYTES } from './call-log.ts';
import { initFaultOf } from './direct-call.ts';
import { RestartPolicy } from './restart-policy.ts';
import { ServerLog } from './server-log.ts';
import type { SiteDomain, SiteDomains, Stay } from './site-domains.ts';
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
  { readonly fault: Fault; readonly output: Uint8Array } | { readonly problem: string };

export interface SiteProcessesDependencies {
  readonly pool: ProcessPool;
  readonly domains: SiteDomains;
  /** Called when later calls would be served better by a process on this domain. */
  readonly onSpread: (domain: SiteDomain) => void;
  readonly onLog: (chunk: LogChunk) => void;
  readonly countQueued: () => number;
  /** Called when a process has become ready, was taken by a durable run, or has ended. */
  readonly onChange: (event: 'ready' | 'lost' | 'crashed' | StartFailure) => void;
  readonly clock: Clock;
}

interface Held {
  readonly domain: SiteDomain;
  /** The process ids that have been moved into the function's cache class (its resctrl group). */
  readonly pids: Set<number>;
  /** True while the process is being moved into the function's cache class. */
  isMoving: boolean;
  /** The last part of the output that the process wrote before its first call. */
  initOutput: Uint8Array | null;
  background: CallLog | null;
  limitedSinceMs: number;
  serverLog: ServerLog | null;
  cancelInitLimit: Cancel | null;
  /** Loading counts as a call, because it uses the CPU and the cache like one. */
  loading: Stay | null;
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

  get parkedSlots(): number {
    return this.#held.keys().reduce((sum, { parkedSlots }) => sum + parkedSlots, 0);
  }

  /**
   * Counts the ready and the loading processes. A process that failed to load counts as loading until it has ended,
   * because the backoff is decided only then.
   */
  count(): { readonly ready: number; readonly loading: number } {
    let ready = 0;
    let loading = 0;
    for (const [process, { isMoving }] of this.#held)
      if (process.startupMs === null || isMoving) loading += 1;
      else if (process.takesWork) ready += 1;
    return { ready, loading };
  }

  /**
   * Returns the least busy process of the best domain that has one with a free slot. Ties go to the most recently used
   * process, so that surplus processes expire.
   */
  choose(concurrency: number, isUsable?: (process: HandlerProcess) => boolean): HandlerProcess | null {
    const { domains, onSpread } = this.#deps;
    const warm = new Map<number, HandlerProcess>();
    for (const [process, { isMoving, domain }] of this.#held) {
      if (
        process.state !== 'serving' ||
        isMoving ||
        process.uses.call >= concurrency ||
        isUsable?.(process) === false
      )
        continue;
      const best = warm.get(domain.id);
      if (best === undefined || (best.uses.call - process.uses.call || process.usedAtMs - best.usedAtMs) > 0)
        warm.set(domain.id, process);
    }
    if (warm.size === 0 || domains.all.length === 1) return warm.values().next().value ?? null;
    const { domain, spreadTo } = domains.choose(warm);
    if (spreadTo !== null) onSpread(spreadTo);
    return warm.get(domain.id) ?? null;
  }

  /**
   * Call this before a call reserves a process. For the first call, it returns the output that the process has written
   * so far.
   */
  beginCall(process: HandlerProcess): Uint8Array {
    const held = this.#held.get(process);
    if (held === undefined) return NO_OUTPUT;
    const output = held.initOutput ?? NO_OUTPUT;
    held.initOutput = null;
    held.background?.resetLimits();
    // A handler's only call gets all further output. In any other case, an unfinished line continues in this log.
    if (held.serverLog === null && process.uses.call === 0) {
      held.background?.endLines();
      process.session.endLines();
    }
    return output;
  }

  /** Returns the log of a web server's process, or null for any other process. */
  serverLogOf(process: HandlerProcess): ServerLog | null {
    return this.#held.get(process)?.serverLog ?? null;
  }

  /**
   * Takes over an idle process from the pool, such as one whose durable run has finished. Returns false if no suitable
   * process exists.
   */
  adopt(domain: SiteDomain): boolean {
    const process = this.#deps.pool.find(
      domain.workload,
      (each) =>
        each.owner === null &&
        // A second process would have to stop one that has the volume.
        (each.volumeUser
          ? each.runs === 0 && each.workload.job.kind === 'instance'
          : each.uses.call + each.runs === 0 && each.state === 'serving') &&
        !each.resident?.priority?.isStuckLow,
    );
    if (process === null) return false;
    const held = this.#hold(process, { ...newHeld(domain), initOutput: null, isMoving: true });
    process.acquire('call');
    void process.place(this.#placement(held)).then((problem) => {
      if (problem !== null) process.retire();
      held.isMoving = false;
      process.release('call');
      this.#deps.onChange('ready');
    });
    return true;
  }

  start(domain: SiteDomain): void {
    const { workload } = domain;
    const held = newHeld(domain);
    held.loading = this.#deps.domains.enter(domain, held, true);
    const process = this.#deps.pool.start(workload, this.#placement(held));
    this.#hold(process, held);
    this.#limitInit(process, INIT_LIMIT.longestMs);
    const limitMs = Math.min(
      INIT_LIMIT.longestMs,
      Math.max(INIT_LIMIT.shortestMs, workload.policy.timeLimitMs),
    );
    void process.started.then(({ ok }) => this.#limitInit(process, ok ? limitMs : null));
  }

  /** Retires processes beyond `count`, the least busy and least recently used first. */
  shrinkTo(count: number): void {
    const open = this.all
      .filter(({ takesWork }) => takesWork)
      .sort((a, b) => b.uses.call - a.uses.call || a.parkedSlots - b.parkedSlots || b.usedAtMs - a.usedAtMs);
    for (const process of open.slice(count)) this.#stop(process);
  }

  /** Stops processes that have been unused since before `sinceMs`, but retains at least `count` processes. */
  expire(sinceMs: number, count: number): void {
    const serving = this.all
      .filter(({ state }) => state === 'serving')
      .sort((a, b) => b.usedAtMs - a.usedAtMs);
    for (const process of serving.slice(count))
      if (process.isUnused && !process.isBusy && process.usedAtMs < sinceMs) this.#stop(process);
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
    const isLogged =
      process.startupMs === null ||
      process.takesWork ||
      process.isStopping ||
      process.isBusy ||
      process.uses.call + process.runs > 0;
    if (held === undefined || !isLogged) return;
    if (held.initOutput !== null)
      held.initOutput = Buffer.concat([held.initOutput, bytes.subarray(-LOG_TAIL_BYTES)]).subarray(
        -LOG_TAIL_BYTES,
      );
    const { onLog, clock } = this.#deps;
    held.background ??= new CallLog(null, { onLog: held.serverLog?.write ?? onLog, clock });
    // An always-on process has no calls, so its per-call log limit is reset every second.
    if (process.workload.policy.alwaysOn && clock.monotonicMs() - held.limitedSinceMs >= 1000) {
      held.limitedSinceMs = clock.monotonicMs();
      held.background.resetLimits();
    }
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
    if (process.workload.job.kind === 'worker') {
      this.#onWorkerEnd(process);
      return;
    }
    if (process.fault === EVICTED || process.fault === INSTANCE_STOPPED) {
      onChange('lost');
      return;
    }
    const fault = initFaultOf(process);
    this.restarts.recordEnd(process.session.served > 0, fault, clock.monotonicMs());
    const problem = process.launchFailure?.message;
    if (process.workload.policy.alwaysOn && (fault !== null || process.fault === null))
      this.restarts.countExit(
        clock.monotonicMs() - (process.launchedAtMs ?? clock.monotonicMs()),
        fault === null && process.end?.exitStatus === 0,
        fault?.error.message ?? describeWorkerEnd(null, process.end),
      );
    const failure = fault !== null ? { fault, output } : problem !== undefined ? { problem } : null;
    if (failure !== null) this.lastStart = { atMs: clock.monotonicMs(), result: failure };
    onChange(failure ?? 'crashed');
  }

  #onWorkerEnd({ fault, end, launchFailure, launchedAtMs, workload }: HandlerProcess): void {
    const { onLog, onChange, clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    const isPlanned = fault === EVICTED || fault === INSTANCE_STOPPED;
    const cause = launchFailure?.message ?? describeWorkerEnd(isPlanned ? null : fault, end);
    const ranMs = nowMs - (launchedAtMs ?? nowMs);
    if (!isPlanned) this.restarts.recordWorkerEnd(ranMs, end?.exitStatus === 0, cause, nowMs);
    const next = isPlanned ? '' : `; it starts again in ${Math.round(this.restarts.delayMs(nowMs) / 1000)} s`;
    onLog({
      requestId: null,
      stream: isPlanned ? 'stderr' : 'error',
      text: `[${processTypeOf(workload)} ended: ${cause}${next}]\n`,
    });
    onChange(launchFailure?.code === 'NOT_STARTED' ? { problem: launchFailure.message } : 'lost');
  }

  #stop(process: HandlerProcess): void {
    if (process.isUnused) process.stop(EVICTED);
    else process.retire();
  }

  #hold(process: HandlerProcess, held: Held): Held {
    process.assign(this);
    if (isServer(process.workload.process) && process.workload.job.kind !== 'worker')
      held.serverLog = new ServerLog(this.#deps.onLog, this.#deps.clock);
    this.#held.set(process, held);
    return held;
  }

  #drop(process: HandlerProcess): void {
    this.#endLoading(process);
    const held = this.#held.get(process);
    held?.background?.endLines();
    for (const pid of held?.pids ?? []) held?.domain.member.leave(pid);
    this.#held.delete(process);
  }

  #placement({ pids, domain: { cpuList: cpus, member } }: Held): ProcessPlacement {
    const { enter } = member;
    const enterClass = (pid: number): Promise<void> => {
      pids.add(pid);
      return enter?.(pid) ?? Promise.resolve();
    };
    return { cpus, enter: enter && enterClass, forCalls: true, countQueued: this.#deps.countQueued };
  }

  #endLoading(process: HandlerProcess): void {
    const held = this.#held.get(process);
    this.#limitInit(process, null);
    if (!held?.loading) return;
    void Promise.resolve(held.loading.span).then((span) => span.end());
    held.loading.leave();
    held.loading = null;
  }

  /** Sets the time limit for loading a process. A `limitMs` of null removes the limit. */
  #limitInit(process: HandlerProcess, limitMs: number | null): void {
    const held = this.#held.get(process);
    if (held === undefined) return;
    const { workload } = process;
    const timedOut = (ms: number): Fault =>
      isServer(workload.process) ? listenTimedOut(ms, workload.process.healthPath) : initTimedOut(ms);
    held.cancelInitLimit?.();
    held.cancelInitLimit =
      limitMs === null || process.startupMs !== null
        ? null
        : afterUnpaused(this.#deps.clock, process.resident?.priority, limitMs, () =>
            process.kill(timedOut(limitMs)),
          );
  }
}

const newHeld = (domain: SiteDomain): Held => ({
  domain,
  pids: new Set(),
  isMoving: false,
  initOutput: NO_OUTPUT,
  background: null,
  limitedSinceMs: 0,
  serverLog: null,
  cancelInitLimit: null,
  loading: null,
});
