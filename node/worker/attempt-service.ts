/** Executes the attempts that masters dispatch to this node, in the cache ways that they reserve. */

import type {
  AttemptReport,
  Dispatch,
  Fence,
  HeldAttempt,
  OutputStream,
  StartedNotice,
} from '../../protocols/schema/attempt.ts';
import type { BlobRef } from '../../protocols/schema/files.ts';
import { fail, type Outcome, succeed } from '../../protocols/schema/outcome.ts';
import type { Measure } from '../../protocols/schema/task.ts';
import type { Clock, Logger, Random } from '../base/lib/ports.ts';
import type { Tracing } from '../base/tracing/tracing.ts';
import type { Partitions } from '../llc/partitions/types.ts';
import type { Topology } from '../llc/types.ts';
import { Allocation } from './allocation.ts';
import { Attempt, type DispatchRefusal } from './attempt.ts';
import { ensureValid } from './attempt-report.ts';
import { describeCapacity, type WayCapacity } from './capacity.ts';
import { CoRunnerTracker } from './co-runners.ts';
import { Fences, isNewer } from './fences.ts';
import { ProcessPool } from './handlers/process-pool.ts';
import { Lanes } from './lanes.ts';
import { type Delivery, Outbox, unlessAborted } from './outbox.ts';
import type { Executor } from './process/executor.ts';
import type { Instrument } from './process/instrument.ts';
import { usesBundle } from './process/launch.ts';
import { WaitMeter } from './wait-meter.ts';
import { attemptWorkload, type ProcessSettings } from './workload.ts';

export interface AttemptServiceOptions {
  /** How many bytes of each output stream of a run are captured. @default 1048576 */
  readonly outputLimitBytes?: number;
}

export interface AttemptServiceDependencies {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly topology: Topology;
  readonly executor: Executor;
  /** Allocates cache ways. The node starts and stops it. */
  readonly partitions: Partitions;
  /** Finds the profiler for a profiling run. A failure says why it is unavailable on this node. */
  readonly instrument: (measure: Measure) => Outcome<Instrument, string>;
  /** Why the disk is too full to start runs, or null if it has enough space. */
  readonly shortage: () => string | null;
  /**
   * Returns the path of the task's file, fetching it if needed. Resolves with null if no member supplied the file, and
   * settles soon after `signal` aborts.
   */
  readonly taskFile: (process: ProcessSettings, signal: AbortSignal) => Promise<string | null>;
  /** Fetches an event that is too large for a dispatch. Resolves with null if no member supplied it. */
  readonly readEvent?: (blob: BlobRef) => Promise<string | null>;
  /** Called when the free cache ways or the runs have changed. */
  readonly onChange: () => void;
  /** Absent if tracing is off. */
  readonly tracing?: Tracing;
  readonly deliverStarted: (notice: StartedNotice) => void;
  readonly deliverReport: (report: AttemptReport) => Promise<Delivery>;
}

/** What durable runs share with other work on the node. */
interface SharedResources extends Pick<AttemptServiceDependencies, 'clock' | 'topology' | 'partitions'> {
  readonly pool: ProcessPool;
  readonly coRunners: CoRunnerTracker;
}

interface Attachment {
  start(): void;
  stop(): Promise<void>;
}

/** The number of runs whose newest dispatch is remembered. */
const MAX_FENCES = 65536;
const DEFAULT_OUTPUT_LIMIT_BYTES = 1024 * 1024;
const STOPPING = 'this node is stopping';
const LANE_BUSY = { code: 'LANE_BUSY', message: 'an earlier run was still using its CPU' } as const;

export class AttemptService implements AsyncDisposable {
  readonly #outputLimitBytes: number;
  readonly #deps: AttemptServiceDependencies;
  readonly #outbox: Outbox;
  readonly #fences = new Fences(MAX_FENCES);
  readonly #lanes: Lanes;
  readonly #coRunners: CoRunnerTracker;
  readonly #pool: ProcessPool;
  readonly #waits: WaitMeter;
  readonly #attachments: Attachment[] = [];
  readonly #attempts = new Set<Attempt>();
  /** The attempts that were killed because this node is leaving. */
  #handedBack: readonly HeldAttempt[] = [];
  /** While `leaving`, the node finishes its attempts and accepts no new ones. */
  #state: 'new' | 'running' | 'leaving' | 'stopping' = 'new';
  #stopped: Promise<void> | null = null;

  constructor(options: AttemptServiceOptions, dependencies: AttemptServiceDependencies) {
    this.#outputLimitBytes = options.outputLimitBytes ?? DEFAULT_OUTPUT_LIMIT_BYTES;
    this.#deps = dependencies;
    this.#lanes = new Lanes(dependencies.clock);
    this.#coRunners = new CoRunnerTracker(dependencies.clock);
    const { clock, random, logger, deliverReport } = dependencies;
    this.#outbox = new Outbox({ clock, random, logger, deliver: deliverReport });
    this.#pool = new ProcessPool(dependencies);
    this.#waits = new WaitMeter(dependencies);
  }

  get hasBeenFull(): boolean {
    return this.#pool.hasBeenFull;
  }

  get healthWarning(): string | null {
    return this.#pool.healthWarning;
  }

  /** Adds a user of the node's resources, which then starts and stops with it. Call this before `start`. */
  attach<T extends Attachment>(create: (resources: SharedResources) => T): T {
    const attachment = create({ ...this.#deps, pool: this.#pool, coRunners: this.#coRunners });
    this.#attachments.push(attachment);
    return attachment;
  }

  /** Cleans up after the previous daemon process, and only then accepts dispatches. */
  async start(): Promise<void> {
    await this.#deps.executor.start();
    await this.#deps.partitions.start();
    if (this.#state !== 'new') return;
    this.#state = 'running';
    for (const each of this.#attachments) each.start();
  }

  /** Stops the resident processes of a deleted function once their calls have ended. */
  forgetTask(taskId: string): void {
    this.#pool.forgetTask(taskId);
  }

  /** Kills all attempts and reports none. New dispatches are still accepted, because a removed node may rejoin. */
  abandonAll(): void {
    for (const attempt of this.#attempts) attempt.abandon();
  }

  /** Rejects all further dispatches. */
  leave(): void {
    if (this.#state === 'running') this.#state = 'leaving';
  }

  /** Resolves when the node has no attempts. */
  async idle(): Promise<void> {
    while (this.#attempts.size > 0) await Promise.all([...this.#attempts].map((attempt) => attempt.gone));
  }

  /**
   * Kills all attempts, and resolves with their ids once they are gone. `held` keeps listing these attempts. Otherwise
   * the master could find them missing before they are handed back, and count them as failed.
   */
  async giveBack(): Promise<readonly Fence[]> {
    this.#handedBack = this.held().map((held) => ({ ...held, phase: 'reporting' }));
    this.abandonAll();
    await this.idle();
    return this.#handedBack.map(({ runId, attempt, term }) => ({ runId, attempt, term }));
  }

  /** Kills all attempts and reports none. The master notices that this node is gone and requeues their runs. */
  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  /**
   * Handles a dispatch from the master. Success means that the attempt is accepted and a report will follow. Repeating
   * a dispatch has no effect, and a newer dispatch of the same run kills the older. The cache ways are released when
   * the program ends, not when the report is delivered.
   */
  dispatch(dispatch: Dispatch): Promise<Outcome<void, DispatchRefusal>> {
    const { runId, attempt: number, term } = dispatch;
    if (this.#state === 'new' || this.#state === 'stopping') return refuse('STOPPING', STOPPING);
    const domain = this.#deps.topology.domains.find((candidate) => candidate.id === dispatch.domain);
    if (domain === undefined)
      return refuse('UNKNOWN_DOMAIN', `this node has no LLC domain ${dispatch.domain}`);
    const ofRun = [...this.#attempts].filter((attempt) => attempt.job.runId === runId);
    const duplicate = ofRun.find((attempt) => isSame(attempt.job, dispatch) && !attempt.abandoned.aborted);
    if (duplicate?.accepted) return duplicate.accepted;
    const verdict = this.#fences.judge(runId, dispatch);
    if (verdict === 'stale') return refuse('STALE', 'a newer attempt of this run was seen');
    if (verdict === 'same') return Promise.resolve(succeed(undefined));
    for (const older of ofRun) older.abandon();
    if (this.#state === 'leaving') return refuse('STOPPING', STOPPING);
    const shortage = this.#deps.shortage();
    if (shortage !== null) return refuse('DISK_FULL', shortage);
    const workload = attemptWorkload(dispatch);
    const attempt = new Attempt(workload, domain, {
      ...this.#deps,
      allocation: new Allocation(workload, { ...this.#deps, executor: this.#pool }),
      coRunners: this.#coRunners,
      pool: this.#pool,
      onStarted: (atMs) => this.#deps.deliverStarted({ runId, attempt: number, term, atMs }),
    });
    if (dispatch.lane !== undefined) attempt.turn = this.#lanes.enter(dispatch.lane);
    this.#attempts.add(attempt);
    attempt.accepted = this.#accept(attempt, ofRun);
    return attempt.accepted;
  }

  /**
   * Cancels the given attempt or an older attempt of the run, but never a newer attempt, which another master may have
   * dispatched. Returns false if no such attempt is running here. A stopped attempt is reported as cancelled.
   * @param term null if unknown, in which case the attempt number must match exactly
   */
  cancel(runId: string, attempt: number, term: number | null = null): boolean {
    const isTarget = ({ job }: Attempt): boolean =>
      term === null ? job.attempt === attempt : !isNewer(job, { term, attempt });
    const found = this.#ofRun(runId).filter((held) => held.phase === 'running' && isTarget(held));
    for (const held of found) held.stop('cancelled');
    return found.length > 0;
  }

  held(): HeldAttempt[] {
    const active = [...this.#attempts]
      .filter((attempt) => !attempt.abandoned.aborted)
      .map(({ job: { runId, attempt, term }, workload: { domain, policy }, phase }) => {
        return { runId, attempt, term, domain, ways: policy.ways, phase };
      });
    return [...this.#handedBack, ...active];
  }

  /** Returns the output captured so far from byte `offset` on, or null if the node does not have the attempt. */
  output(
    runId: string,
    attempt: number,
    stream: OutputStream,
    offset: number,
  ): { readonly bytes: Uint8Array; readonly ended: boolean } | null {
    return this.#find(runId, attempt)?.output(stream, offset) ?? null;
  }

  capacity(): WayCapacity {
    const waiting = this.#attempts.values().filter((attempt) => this.#waits.isWaiting(attempt));
    const waitingIds = new Set(waiting.map(({ job }) => job.runId));
    return describeCapacity(this.#deps.topology, this.#deps.partitions, waitingIds);
  }

  /** Acquires what the attempt needs and starts it. The result is the response to the dispatch. */
  async #accept(attempt: Attempt, older: readonly Attempt[]): Promise<Outcome<void, DispatchRefusal>> {
    const { workload, job } = attempt;
    // Wait for older attempts to end. Attempts of two terms may have the same number, and therefore the same run
    // directory.
    await Promise.all(older.map((other) => other.gone));
    if (attempt.turn !== null && !(await attempt.turn.granted)) return this.#decline(attempt, LANE_BUSY);
    const noWays = attempt.abandoned.aborted
      ? null
      : await attempt.trace.step('partition', () => attempt.allocation.acquireWays(), messageOf);
    if (noWays !== null) return this.#decline(attempt, noWays);
    // These steps wait for the disk, so run them concurrently.
    const [noUser, file, event] = attempt.abandoned.aborted
      ? [null, null, null]
      : await Promise.all([
          attempt.reserveProcess(),
          // A bundle may take minutes to fetch, so the workspace fetches it only after the dispatch is acknowledged.
          usesBundle(workload)
            ? null
            : attempt.trace.step(
                'file',
                () => this.#fetch(attempt),
                (path) => (path === null ? 'no member has it' : null),
              ),
          this.#eventOf(attempt),
        ]);
    if (noUser !== null) return this.#decline(attempt, noUser);
    if (attempt.abandoned.aborted) {
      const code = this.#state === 'running' ? 'STALE' : 'STOPPING';
      return this.#decline(attempt, { code, message: 'the attempt was abandoned before it started' });
    }
    if (file === null && !usesBundle(workload)) {
      const message = `the file of task ${workload.taskId} is not available from any reachable member`;
      return this.#decline(attempt, { code: 'NO_TASK_FILE', message });
    }
    if (event === null && job.eventBlob !== undefined) {
      const message = 'its event is not available from any reachable member';
      return this.#decline(attempt, { code: 'NO_TASK_FILE', message });
    }
    this.#fences.accept(job.runId, job);
    void this.#run(attempt, file, event);
    return succeed(undefined);
  }

  async #decline(attempt: Attempt, refusal: DispatchRefusal): Promise<Outcome<never, DispatchRefusal>> {
    attempt.trace.end(null);
    await this.#drop(attempt);
    return fail(refusal);
  }

  async #fetch(attempt: Attempt): Promise<string | null> {
    try {
      return await this.#deps.taskFile(attempt.workload.process, attempt.abandoned);
    } catch (error) {
      this.#deps.logger.warn({ err: error, runId: attempt.job.runId }, 'task file could not be fetched');
      return null;
    }
  }

  async #eventOf({ job, abandoned }: Attempt): Promise<string | null> {
    const { eventBlob, parameters, runId } = job;
    if (eventBlob === undefined) return parameters;
    try {
      return (await unlessAborted(abandoned, Promise.resolve(this.#deps.readEvent?.(eventBlob)))) ?? null;
    } catch (error) {
      this.#deps.logger.warn({ err: error, runId }, 'event could not be fetched');
      return null;
    }
  }

  async #run(attempt: Attempt, file: string | null, event: string | null): Promise<void> {
    let reported: AttemptReport | null = null;
    this.#waits.watch(attempt);
    try {
      const ended = await attempt
        .run(file, event, this.#outputLimitBytes)
        .finally(() => this.#waits.forget(attempt));
      if (ended === null)
        return this.#deps.logger.warn(
          { runId: attempt.job.runId },
          'a run had no disk space, or its exit was missed',
        );
      const report = ensureValid(ended);
      reported = report;
      attempt.phase = 'reporting';
      await attempt.allocation.releaseWays();
      attempt.turn?.end();
      const { runId, attempt: number, state } = report;
      const deliver = () => this.#outbox.send(report, attempt.abandoned);
      const delivery = await attempt.trace.step('result', deliver);
      this.#deps.logger.debug({ runId, attempt: number, state, delivery }, 'attempt finished');
    } catch (error) {
      this.#deps.logger.error({ err: error, runId: attempt.job.runId }, 'attempt failed unexpectedly');
    } finally {
      attempt.trace.end(reported);
      await this.#drop(attempt);
    }
  }

  async #drop(attempt: Attempt): Promise<void> {
    await attempt.release();
    this.#attempts.delete(attempt);
    attempt.markGone();
    attempt.turn?.end();
  }

  /** If attempts of two terms have the same number, this returns the attempt that was not abandoned. */
  #find(runId: string, attempt: number): Attempt | undefined {
    return this.#ofRun(runId).find((held) => held.job.attempt === attempt);
  }

  /** The attempts of a run that were not abandoned. */
  #ofRun(runId: string): Attempt[] {
    return [...this.#attempts].filter((held) => held.job.runId === runId && !held.abandoned.aborted);
  }

  async #stop(): Promise<void> {
    this.#state = 'stopping';
    this.#outbox.stop();
    this.abandonAll();
    await Promise.all([...this.#attempts].map((attempt) => attempt.gone));
    for (const each of this.#attachments) await each.stop();
    await this.#pool.stop();
    await this.#deps.partitions.stop();
    await this.#deps.executor.stop();
  }
}

const messageOf = (refusal: DispatchRefusal | null): string | null => refusal?.message ?? null;

function isSame(a: Fence, b: Fence): boolean {
  return a.runId === b.runId && a.term === b.term && a.attempt === b.attempt;
}

function refuse(code: DispatchRefusal['code'], message: string): Promise<Outcome<never, DispatchRefusal>> {
  return Promise.resolve(fail({ code, message }));
}
