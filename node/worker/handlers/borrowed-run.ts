/**
 * Executes a durable run as one call on a resident process. To the attempt, the call looks like a dedicated process.
 *
 * A call can only be stopped by killing the process. Other runs in that process then end without a result. So do all
 * runs in a shared process that crashes. The master requeues those runs, and their later attempts get a process to
 * themselves.
 */

import type { OutputStream } from '../../../protocols/schema/attempt.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { ProgramUsage } from '../../../protocols/schema/run.ts';
import { pause } from '../../base/lib/pause.ts';
import { afterUnpaused } from '../../base/lib/paused-time.ts';
import { type Cancel, type Clock, systemMs } from '../../base/lib/ports.ts';
import type { HandlerResponse } from '../../code/runtimes/protocol.ts';
import { workOf } from '../isolation/priority/managed-process.ts';
import { BoundedOutput } from '../process/bounded-output.ts';
import {
  KILLED,
  type LaunchedProcess,
  type LaunchFailure,
  type LaunchSpec,
  notStarted,
  type ProcessEnd,
} from '../process/launch.ts';
import type { ResidentProcess } from '../process/process-port.ts';
import type { AttemptJob, Workload } from '../workload.ts';
import { callOf, EXITED_EARLY, STOPPED } from '../workspace/handler.ts';
import { variablesOf } from '../workspace/variables.ts';
import type { HandlerProcess, ProcessPlacement, Use } from './handler-process.ts';
import type { Slot } from './joined-runs.ts';
import type { ProcessPool } from './process-pool.ts';

type RunLaunch = Omit<LaunchSpec<AttemptJob>, 'user'>;
type Ending = HandlerResponse | 'queued' | 'unread' | 'read';
type Verdict = Omit<ProcessEnd, 'stdout' | 'stderr' | 'executionTimeNs' | 'usage'>;

const RETURNED = {
  exitStatus: 0,
  signal: null,
  killed: false,
  outOfMemoryAtBytes: null,
  overDisk: null,
  isGone: true,
};
const NO_USAGE: ProgramUsage = { userNs: 0, systemNs: 0, minorFaults: 0, peakMemoryBytes: 0 };
/** The attempt reports nothing for this code, so the run is queued again. */
const INTERRUPTED: LaunchFailure = { code: 'NO_ROOM', message: 'another run stopped the shared process' };

/**
 * Takes over the process after the run's call has succeeded.
 * @param callAgain resolves with the call's duration in milliseconds, or with null if it failed or timed out
 */
export type Repetition = (
  process: ResidentProcess,
  callAgain: () => Promise<number | null>,
  kill: AbortSignal,
) => Promise<void>;

const RETURN = { pollMs: 2, withinMs: 2000 };

/** Whether a run may execute in a resident process. Files and arguments belong to one run, so they rule that out. */
export function mayBorrow({ process, policy, job }: Workload<AttemptJob>): boolean {
  const { deployment, inputs, outputs, args = [] } = process;
  if (deployment?.handler == null || job.kind !== 'run' || !job.reuseProcess) return false;
  return inputs.length + outputs.length + args.length === 0 && policy.scaling.idleTimeoutMs > 0;
}

function choose(
  workload: Workload<AttemptJob>,
  placement: ProcessPlacement,
  pool: ProcessPool,
): Omit<Slot, 'leave'> & { readonly use: Use } {
  const { policy, job } = workload;
  // A process can be in only one cache partition, so a cache-sensitive run with enforced cache ways needs its own
  // process. So do a retried run and a benchmark.
  const isExclusive =
    job.attempt > 1 || job.kind === 'benchmark' || (policy.sensitive && placement.enter !== null);
  const limit = isExclusive ? 1 : workload.process.concurrency;
  const found = pool.find(workload, ({ cpus, uses, parkedSlots, owner, startupMs, resident }) => {
    if (cpus !== placement.cpus || (owner !== null && startupMs === null)) return false;
    // If the CPU priority of a process cannot be raised after it was lowered, best-effort runs must not share
    // processes with other work.
    const priority = resident?.priority;
    if (policy.lowPriority ? priority?.mayLower === false : priority?.isStuckLow) return false;
    return uses.run < limit && uses.call + uses['exclusive-run'] === parkedSlots;
  });
  // A new process is started as an instance, because it outlives this run. A benchmark's process does not.
  const own: Workload = job.kind === 'benchmark' ? workload : { ...workload, job: { kind: 'instance' } };
  return {
    process: found ?? pool.start(own, placement),
    isNew: found === null,
    use: isExclusive ? 'exclusive-run' : 'run',
  };
}

export class BorrowedRun {
  readonly #slot: Slot | null;
  readonly #mayMeetCalls: boolean;
  readonly #process: HandlerProcess;
  readonly #placement: ProcessPlacement;
  readonly #clock: Clock;
  readonly #isNew: boolean;
  readonly #isWarm: boolean;
  readonly #overlapsBefore: number;
  readonly #ending = Promise.withResolvers<Ending>();
  readonly #stops = { killed: false, terminated: false };
  #use: Use | null;
  #endWork: Cancel | undefined;
  #hasEnded = false;

  /**
   * Reserves a process, and starts one if none is free. The caller must call `release`.
   * @param from the pool, or a slot that the run has already
   */
  constructor(
    workload: Workload<AttemptJob>,
    placement: ProcessPlacement,
    from: ProcessPool | Slot,
    clock: Clock,
  ) {
    this.#slot = 'leave' in from ? from : null;
    const { process, isNew, use } =
      'leave' in from ? { ...from, use: 'call' as const } : choose(workload, placement, from);
    this.#process = process;
    this.#placement = placement;
    this.#clock = clock;
    this.#isNew = isNew;
    this.#isWarm = process.startupMs !== null;
    this.#overlapsBefore = process.overlaps;
    // A retry in a slot is not alone either, but a crash must count against it at some point.
    this.#mayMeetCalls = use === 'call' && workload.process.concurrency > 1 && workload.job.attempt === 1;
    this.#use = use;
    if (this.#slot === null) process.acquire(use);
  }

  /** Resolves with null once the process has a uid, or with the reason why it has none. */
  async acquireUser(): Promise<{ readonly code: 'FULL'; readonly message: string } | null> {
    const user = await this.#process.user;
    return user.ok ? null : { code: 'FULL', message: user.error };
  }

  /** Releases the reserved process. It may be called more than once. */
  release(): void {
    this.#endWork?.();
    if (this.#use === null) return;
    // A benchmark's process has only a part of the domain's CPUs, so nothing else may reuse it.
    if (this.#process.workload.job.kind === 'benchmark') this.#process.retire();
    this.#slot?.leave();
    this.#process.release(this.#use);
    this.#use = null;
    const { isUnused, startupMs, owner } = this.#process;
    if (isUnused && startupMs === null && owner === null) this.#process.kill();
  }

  async launch(
    workload: RunLaunch,
    kill: AbortSignal,
    repeat?: Repetition,
  ): Promise<Outcome<LaunchedProcess, LaunchFailure>> {
    // The gateway that had parked the process may have begun a call before it read the recall.
    const untilMs = this.#clock.monotonicMs() + RETURN.withinMs;
    while (this.#slot === null && this.#process.uses.call > 0 && !kill.aborted) {
      if (this.#clock.monotonicMs() >= untilMs)
        return fail({ code: 'NO_ROOM', message: "a call has taken the function's process" });
      await pause(this.#clock, RETURN.pollMs, kill);
    }
    if (kill.aborted) return fail(KILLED);
    kill.addEventListener('abort', () => this.#interrupt('killed') && this.#process.kill(), { once: true });
    const output = {
      stdout: new BoundedOutput(workload.outputLimitBytes),
      stderr: new BoundedOutput(workload.outputLimitBytes),
    };
    let deadlineMs: number | undefined;
    const end = (ending: Ending): void => {
      this.#hasEnded = true;
      this.#ending.resolve(ending);
    };
    const submit = (): void =>
      this.#submit(
        workload,
        output,
        () => deadlineMs ?? systemMs(this.#clock) + workload.policy.timeLimitMs,
        end,
      );
    // The run that starts a process also gets the output of its initialization.
    if (this.#isNew) submit();
    const started = await this.#process.started;
    if (!started.ok) return started.error.code === 'KILLED' && !kill.aborted ? fail(INTERRUPTED) : started;
    const process = started.value;
    if (this.#slot === null) process.priority?.follow(workload.policy);
    this.#endWork = process.priority?.begin(workOf(workload.policy));
    process.observed?.noteWork(workload);
    const problem = this.#isNew ? null : await this.#process.place(this.#placement);
    if (problem !== null) {
      this.#process.retire();
      return notStarted(problem);
    }
    const startedAtMs = this.#clock.nowMs();
    deadlineMs = systemMs(this.#clock) + workload.policy.timeLimitMs;
    if (!this.#isNew) process.drainOutput();
    const callAgain = () => this.#callAgain(workload, output);
    const ended = this.#finish(
      process,
      output,
      repeat && (() => this.#repeat(() => repeat(process, callAgain, kill), kill)),
    );
    if (!this.#isNew) submit();
    process.countRun(this.#isWarm);
    return succeed({
      pid: process.pid,
      isolation: process.isolation,
      isWarm: this.#isWarm,
      startedAtMs,
      ended,
      ...(process.priority && { priority: process.priority }),
      cpus: process.cpus.length === 0 ? [] : this.#process.cpus,
      preparedAtMs: this.#isNew ? process.preparedAtMs : startedAtMs,
      exited: this.#ending.promise,
      output: (stream, offset) => output[stream].from(offset),
      terminate: () => !this.#hasEnded && process.terminate?.() === true && this.#interrupt('terminated'),
    });
  }

  #submit(
    workload: RunLaunch,
    output: Record<OutputStream, BoundedOutput>,
    onSend: () => number,
    end: (ending: Ending) => void,
  ): void {
    const call = callOf(workload.job);
    this.#process.session.submit({
      ...call,
      variables: { ...(workload.process.concurrency === 1 && variablesOf(workload)), ...call.variables },
      onSend,
      onOutput: (stream, bytes) => output[stream].append(bytes),
      onResponse: end,
      onLost: end,
    });
  }

  /** Returns what a cancellation changes in the run's verdict. */
  async #repeat(work: () => Promise<void>, kill: AbortSignal): Promise<Partial<Verdict>> {
    kill.addEventListener('abort', () => this.#process.kill(), { once: true });
    if (!kill.aborted) await work();
    return kill.aborted ? { killed: true, collected: STOPPED } : {};
  }

  /** Each call has the run's time limit. */
  async #callAgain(workload: RunLaunch, output: Record<OutputStream, BoundedOutput>): Promise<number | null> {
    if (!this.#process.takesWork) return null;
    const call = {
      ...workload,
      job: { ...workload.job, runId: `${workload.name}-${this.#process.session.served}` },
    };
    const cancelLimit = afterUnpaused(
      this.#clock,
      this.#process.resident?.priority,
      workload.policy.timeLimitMs,
      () => this.#process.kill(),
    );
    const startedAtMs = this.#clock.monotonicMs();
    const ending = await new Promise<Ending>((end) =>
      this.#submit(call, output, () => systemMs(this.#clock) + workload.policy.timeLimitMs, end),
    );
    cancelLimit();
    return typeof ending !== 'string' && 'value' in ending ? this.#clock.monotonicMs() - startedAtMs : null;
  }

  /**
   * Signals the process to stop this run. Returns false if the call has already ended, because the process may be
   * serving another call by now.
   */
  #interrupt(how: 'killed' | 'terminated'): boolean {
    if (this.#hasEnded || this.#use === null) return false;
    this.#stops[how] = true;
    this.#process.interrupt();
    return true;
  }

  get #wasShared(): boolean {
    return this.#mayMeetCalls || this.#process.overlaps !== this.#overlapsBefore;
  }

  async #finish(
    process: ResidentProcess,
    output: Record<OutputStream, BoundedOutput>,
    repeat?: () => Promise<Partial<Verdict>>,
  ): Promise<ProcessEnd | null> {
    const before = this.#wasShared ? null : this.#isNew ? NO_USAGE : process.usage();
    const startedAtMs = this.#clock.monotonicMs();
    const ending = await this.#ending.promise;
    const executionTimeNs = Math.round((this.#clock.monotonicMs() - startedAtMs) * 1e6);
    const after = this.#wasShared ? null : (this.#process.end?.usage ?? process.usage());
    const usage = before && after && usageBetween(before, after);
    const verdict = await this.#judge(ending, process);
    const repeated = repeat && verdict?.collected?.value !== undefined && (await repeat());
    this.release();
    return (
      verdict && {
        ...verdict,
        ...repeated,
        executionTimeNs,
        usage,
        stdout: output.stdout.captured,
        stderr: output.stderr.captured,
      }
    );
  }

  async #judge(ending: Ending, process: ResidentProcess): Promise<Verdict | null> {
    if (this.#stops.killed || this.#stops.terminated) {
      // Release the process without killing it, so that other stopped runs in the process keep the rest of their grace
      // period.
      this.release();
      if (this.#process.state === 'killed') await this.#process.gone;
      const exit =
        typeof ending === 'string'
          ? this.#process.end
          : { ...RETURNED, exitStatus: 'value' in ending ? 0 : 1 };
      return exit && { ...exit, ...this.#stops, collected: STOPPED };
    }
    const { end, fault, startupMs, isInterrupted } = this.#process;
    // After a SIGTERM that was meant for another run, even a return value may be incomplete.
    if (isInterrupted) return null;
    if (typeof ending !== 'string') {
      if ('value' in ending) return { ...RETURNED, collected: await process.storeValue(ending.value) };
      return { ...RETURNED, exitStatus: 1, collected: ending };
    }
    const mayBeInnocent = this.#wasShared || (ending !== 'read' && !this.#isNew);
    if (end === null || (startupMs !== null && mayBeInnocent)) return null;
    if (fault !== null) return { ...RETURNED, exitStatus: 1, collected: { exception: fault.error } };
    return { ...end, collected: EXITED_EARLY };
  }
}

const usageBetween = (before: ProgramUsage, after: ProgramUsage): ProgramUsage => ({
  userNs: Math.max(0, after.userNs - before.userNs),
  systemNs: Math.max(0, after.systemNs - before.systemNs),
  minorFaults: Math.max(0, after.minorFaults - before.minorFaults),
  peakMemoryBytes: after.peakMemoryBytes,
});
