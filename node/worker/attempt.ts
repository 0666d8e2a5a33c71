/** One attempt of a run, from the reservation of its cache ways to its report. */

import type { AttemptReport, CapturedOutput, OutputStream } from '../../protocols/schema/attempt.ts';
import { DEFAULT_GRACE_MS } from '../../protocols/schema/function.ts';
import { fail, type Outcome, succeed } from '../../protocols/schema/outcome.ts';
import type { CacheUse } from '../../protocols/schema/run.ts';
import type { Measure } from '../../protocols/schema/task.ts';
import { afterUnpaused } from '../base/lib/paused-time.ts';
import type { Cancel, Random } from '../base/lib/ports.ts';
import type { LlcDomain, Topology } from '../llc/types.ts';
import type { Allocation } from './allocation.ts';
import { type AttemptEnding, attemptReport, type StopCause, withReading } from './attempt-report.ts';
import { AttemptTrace, type AttemptTraceDependencies } from './attempt-trace.ts';
import type { CoRunnerTracker } from './co-runners.ts';
import { BorrowedRun, mayBorrow } from './handlers/borrowed-run.ts';
import type { ProcessPool } from './handlers/process-pool.ts';
import type { Turn } from './lanes.ts';
import type { Executor } from './process/executor.ts';
import type { Instrument } from './process/instrument.ts';
import type { LaunchedProcess, LaunchSpec, ProcessEnd } from './process/launch.ts';
import { KILLED } from './process/launch.ts';
import { Trials } from './profilers/trials/trials.ts';
import type { CpuDemandSample } from './wait-meter.ts';
import type { AttemptJob, Workload } from './workload.ts';

/** Why a node rejects a dispatch. The master requeues the run, except after `STALE`. */
export interface DispatchRefusal {
  readonly code:
    | 'STALE'
    | 'UNKNOWN_DOMAIN'
    | 'NO_TASK_FILE'
    | 'STOPPING'
    | 'FULL'
    | 'DISK_FULL'
    | 'LANE_BUSY';
  readonly message: string;
}

export interface AttemptDependencies extends AttemptTraceDependencies {
  readonly executor: Executor;
  readonly pool: ProcessPool;
  readonly random: Random;
  /** Finds a profiler. A failure says why it is unavailable on this node. */
  readonly instrument: (measure: Measure) => Outcome<Instrument, string>;
  readonly allocation: Allocation;
  readonly topology: Pick<Topology, 'cpuModel'>;
  readonly coRunners: CoRunnerTracker;
  readonly onStarted: (atMs: number) => void;
}

/**
 * The node waits this long before it tells the master that a program has started, and skips that message if the
 * program ends first. Each message costs a Raft commit, and the final report includes the start time anyway.
 */
export const START_NOTICE_DELAY_MS = 50;

export class Attempt {
  readonly workload: Workload<AttemptJob>;
  readonly job: AttemptJob;
  readonly domain: LlcDomain;
  /** The response to the dispatch. `AttemptService` sets it. */
  accepted: Promise<Outcome<void, DispatchRefusal>> | null = null;
  /** The attempt's cache ways and user, which `AttemptService` acquires and releases. */
  readonly allocation: Allocation;
  /**
   * The attempt's place in its lane (a queue of short runs that share one reservation), or null without a lane.
   * `AttemptService` sets and ends the turn.
   */
  turn: Turn | null = null;
  readonly trace: AttemptTrace;
  phase: 'running' | 'reporting' = 'running';
  readonly #deps: AttemptDependencies;
  readonly #kill = new AbortController();
  readonly #abandon = new AbortController();
  readonly #gone = Promise.withResolvers<void>();
  #cause: StopCause | null = null;
  #process: LaunchedProcess | null = null;
  #borrowed: BorrowedRun | null = null;
  #trials: Trials | null = null;
  #end: ProcessEnd | null = null;
  #neighbours = 0;
  #cancelGrace: Cancel | null = null;

  constructor(workload: Workload<AttemptJob>, domain: LlcDomain, dependencies: AttemptDependencies) {
    this.workload = workload;
    this.job = workload.job;
    this.domain = domain;
    this.allocation = dependencies.allocation;
    this.trace = new AttemptTrace(workload.job, dependencies);
    this.#deps = dependencies;
  }

  /** Resolves when the attempt has released everything that it held on this node. */
  get gone(): Promise<void> {
    return this.#gone.promise;
  }

  /** Aborts when the result is no longer needed. */
  get abandoned(): AbortSignal {
    return this.#abandon.signal;
  }

  /**
   * Stops the attempt. If this is called more than once, the first cause is reported. A running program with a grace
   * period gets SIGTERM first.
   */
  stop(cause: StopCause): void {
    if (this.#cause !== null) return;
    this.#cause = cause;
    this.turn?.withdraw();
    const { process, job } = this.workload;
    const isFunction = process.deployment !== undefined && job.kind !== 'build';
    const graceMs = process.graceMs ?? (isFunction ? DEFAULT_GRACE_MS : 0);
    if (graceMs > 0 && this.#process?.terminate?.() === true)
      this.#cancelGrace = this.#deps.clock.after(graceMs, () => this.#kill.abort());
    else this.#kill.abort();
  }

  /** Kills the attempt and discards its result. */
  abandon(): void {
    this.turn?.withdraw();
    this.#abandon.abort();
    this.#kill.abort();
  }

  /** Releases the attempt's cache ways and user, once its directory has been removed. Never rejects. */
  async release(): Promise<void> {
    if (this.#end?.removal !== undefined) await this.#end.removal;
    await this.allocation.release(this.#end?.isGone === true);
  }

  /**
   * Reserves a resident process, or else a Unix user for a new process. Acquire the cache ways first. Returns null on
   * success, or else the reason for the refusal.
   */
  async reserveProcess(): Promise<DispatchRefusal | null> {
    const { executor, pool, clock } = this.#deps;
    const maxCalls = this.job.kind === 'benchmark' ? this.job.measure.trials : undefined;
    if (executor.launchResident === undefined || (maxCalls === undefined && !mayBorrow(this.workload)))
      return this.allocation.acquireUser();
    if (this.#joinsInstance) return null;
    const { enter } = this.allocation;
    if (maxCalls !== undefined)
      this.#trials = Trials.plan({ maxCalls, domain: this.domain, enter }, this.#deps);
    const placement = {
      cpus: this.#trials?.cpus.own ?? this.domain.cpus,
      domainCpus: this.domain.cpus,
      enter,
    };
    this.#borrowed = new BorrowedRun(this.workload, placement, pool, clock);
    return this.#borrowed.acquireUser();
  }

  markGone(): void {
    this.#borrowed?.release();
    this.#gone.resolve();
  }

  /**
   * Runs the program, and resolves when all its processes are dead. Null means that the disk was full or the outcome
   * is unknown. Nothing is reported then: the master finds the attempt missing and requeues the run.
   */
  async run(
    filePath: string | null,
    parameters: string | null,
    outputLimitBytes: number,
  ): Promise<AttemptReport | null> {
    const { clock, instrument: find, onStarted } = this.#deps;
    const { workload, job } = this;
    const { cpus } = this.domain;
    const instrument = job.kind === 'benchmark' ? find(job.measure) : succeed(null);
    if (!instrument.ok) {
      const failure = { code: 'NOT_STARTED', message: instrument.error } as const;
      return this.#report({ launched: null, failure });
    }
    const { program: traceparent } = this.trace;
    const launch = {
      ...workload,
      job: { ...job, parameters, ...(traceparent !== undefined && { traceparent }) },
      name: job.runId,
      attempt: job.attempt,
      filePath,
      cpus,
      outputLimitBytes,
      enter: this.allocation.enter,
    };
    const launched = await this.#launch({ ...launch, instrument: instrument.value });
    if (!launched.ok) this.#borrowed?.release();
    if (!launched.ok && launched.error.code === 'NO_ROOM') return null;
    if (!launched.ok) return this.#report({ launched: null, failure: launched.error });
    this.#process = launched.value;
    const { startedAtMs } = launched.value;
    const cancelStartNotice = clock.after(START_NOTICE_DELAY_MS, () => onStarted(startedAtMs));
    const timeOut = (): void => this.stop('timed_out');
    const cancelLimit = afterUnpaused(clock, launched.value.priority, workload.policy.timeLimitMs, timeOut);
    const { finishWithinMs } = job;
    const cancelDeadline =
      finishWithinMs === undefined ? null : afterUnpaused(clock, undefined, finishWithinMs, timeOut);
    const leave = this.#deps.coRunners.enter(this.domain.id);
    try {
      await (launched.value.exited ?? launched.value.ended);
    } finally {
      this.#neighbours = leave();
    }
    // Collecting the outputs does not count against the time limit.
    cancelLimit();
    cancelDeadline?.();
    this.#cancelGrace?.();
    this.#end = await launched.value.ended;
    cancelStartNotice();
    if (this.#end === null) return null;
    const report = this.#report(
      { launched: launched.value, end: this.#end },
      await this.allocation.cacheUse(),
    );
    if (instrument.value === null) return report;
    return withReading(report, (this.#trials ?? instrument.value).reading(this.#end.executionTimeNs));
  }

  /** An attempt whose process has not started may be waiting for its volume, which can take as long as another run. */
  sampleCpuDemand(): CpuDemandSample | null {
    if (this.#process === null)
      return this.workload.process.volumes === undefined ? null : { wantedMs: 0, isRunnable: false };
    const sample = this.#process.sample?.() ?? null;
    if (sample === null) return null;
    const pausedMs = this.#process.priority?.pausedMs ?? 0;
    return { wantedMs: sample.cpuMs + sample.queuedMs + pausedMs, isRunnable: sample.isRunnable };
  }

  get #joinsInstance(): boolean {
    return this.workload.process.volumes !== undefined && mayBorrow(this.workload);
  }

  async #join(launch: Omit<LaunchSpec<AttemptJob>, 'user'>): ReturnType<Executor['launch']> {
    const { pool, clock } = this.#deps;
    const slot = await pool.joinedRuns.join(this.workload, launch.cpus, this.#kill.signal);
    if (slot === null) return fail(KILLED);
    this.#borrowed = new BorrowedRun(this.workload, { cpus: launch.cpus, enter: null }, slot, clock);
    return this.#borrowed.launch(launch, this.#kill.signal);
  }

  #launch(launch: Omit<LaunchSpec<AttemptJob>, 'user'>): ReturnType<Executor['launch']> {
    if (this.#joinsInstance) return this.#join(launch);
    if (this.#borrowed !== null)
      return this.#borrowed.launch(launch, this.#kill.signal, this.#trials?.repeat);
    const { user } = this.allocation;
    if (user === null) throw new Error('the attempt has no user');
    return this.#deps.executor.launch({ ...launch, user }, this.#kill.signal);
  }

  #report(ending: AttemptEnding, cacheUse: CacheUse | null = null): AttemptReport {
    const lease = this.#joinsInstance ? null : this.allocation.lease;
    const reason = this.#joinsInstance ? 'it ran in the instance that has its volume' : 'it held no ways';
    const standing = lease?.recorded ?? { enforcement: 'unenforced', reason };
    const { ways, wayBytes } = this.domain;
    return attemptReport(this.workload, ending, {
      standing,
      bandwidthPercent: lease?.bandwidthPercent ?? null,
      usualWays: lease?.usualWays ?? null,
      neighbours: this.#neighbours,
      cause: this.#cause,
      cacheUse,
      atMs: this.#deps.clock.nowMs(),
      llc: { ways, wayBytes, cpuModel: this.#deps.topology.cpuModel },
    });
  }

  output(stream: OutputStream, offset: number): { readonly bytes: Uint8Array; readonly ended: boolean } {
    const kept: CapturedOutput | null = this.#end?.[stream] ?? null;
    if (kept !== null) return { bytes: kept.bytes.slice(Math.max(offset, 0)), ended: true };
    const bytes = this.#process?.output(stream, offset) ?? new Uint8Array();
    return { bytes, ended: this.phase === 'reporting' };
  }
}
