/** Builds the report of a finished attempt. Pure. */

import { constants } from 'node:os';
import { AttemptReport, type AttemptResult } from '../../protocols/schema/attempt.ts';
import { explain, isValid } from '../../protocols/schema/check.ts';
import type { HandlerException } from '../../protocols/schema/function.ts';
import type { Outcome } from '../../protocols/schema/outcome.ts';
import type { CacheUse, Llc, Measurement } from '../../protocols/schema/run.ts';
import type { EnforcementStatus } from '../llc/partitions/types.ts';
import { faultOf } from './process/faults.ts';
import type { LaunchedProcess, LaunchFailure, ProcessEnd } from './process/launch.ts';
import type { AttemptJob, Workload } from './workload.ts';

export type StopCause = 'cancelled' | 'timed_out';

/** The outcome of an attempt: either the launch failed, or the program ran and ended. */
export type AttemptEnding =
  | { readonly launched: null; readonly failure: LaunchFailure }
  | {
      readonly launched: Pick<
        LaunchedProcess,
        'pid' | 'cpus' | 'preparedAtMs' | 'startedAtMs' | 'isolation' | 'isWarm'
      >;
      readonly end: ProcessEnd;
    };

/** Exit status of a shell for a command that can't be started (POSIX, Shell Command Language, 2.8.2). */
const NOT_STARTED_STATUS = 127;

export interface AttemptContext {
  /** Whether the attempt was really confined to its cache ways, and if not, why. */
  readonly standing: EnforcementStatus;
  /** The attempt's memory bandwidth limit, or null for none. */
  readonly bandwidthPercent: number | null;
  /**
   * The number of cache ways that the attempt had for nearly all of its life, if it was given spare ways beyond its
   * request. See `PartitionLease.usualWays`.
   */
  readonly usualWays: number | null;
  /** The mean number of other programs that shared the cache (see `CoRunnerTracker`). */
  readonly neighbours: number;
  /** Why the attempt was told to stop, or null if it was not. */
  readonly cause: StopCause | null;
  /** The readings of the attempt's cache counters, or null if there are none. */
  readonly cacheUse: CacheUse | null;
  readonly atMs: number;
  /** The last-level cache that the attempt ran on. */
  readonly llc: Llc;
}

export function attemptReport(
  workload: Workload<AttemptJob>,
  ending: AttemptEnding,
  context: AttemptContext,
): AttemptReport {
  const { runId, attempt, term } = workload.job;
  const verdict = judge(workload, ending, context.cause);
  const seen = toResult(ending, context);
  const result = seen && verdict.state === 'failed' ? { ...seen, ...limitError(workload, ending) } : seen;
  const elsewhere = isNodeFault(ending) ? ({ elsewhere: true } as const) : {};
  return { runId, attempt, term, atMs: context.atMs, result, ...verdict, ...elsewhere };
}

/** A handler that was killed at its memory or disk limit gets the error that a direct call reports. */
function limitError({ process, job }: Workload, ending: AttemptEnding): Pick<AttemptResult, 'exception'> {
  if (ending.launched === null || job.kind !== 'run' || !process.deployment?.handler) return {};
  const { failure, error } = faultOf(ending.end);
  return failure === 'crash' ? {} : { exception: ending.end.collected?.exception ?? error };
}

/** Whether the program failed to start because of something that this node lacks. */
const isNodeFault = (ending: AttemptEnding): boolean =>
  ending.launched === null
    ? ['NOT_FOUND', 'NOT_EXECUTABLE', 'NOT_STARTED'].includes(ending.failure.code)
    : ending.end.isUnexecuted === true;

/**
 * Replaces an invalid report with a failure, because every master would reject the report and the run would never
 * finish. A report can be invalid if, for example, the program forged its profiler counts.
 */
export function ensureValid(report: AttemptReport): AttemptReport {
  const isReportValid: boolean = isValid(AttemptReport, report);
  if (isReportValid) return report;
  const error = `its result can't be reported: ${explain(AttemptReport, report)}`;
  return { ...report, state: 'failed', result: null, error };
}

function judge(
  workload: Workload<AttemptJob>,
  ending: AttemptEnding,
  cause: StopCause | null,
): Pick<AttemptReport, 'state' | 'error'> {
  if (ending.launched === null) {
    if (ending.failure.code === 'KILLED')
      return { state: 'cancelled', error: 'the run was cancelled before it started' };
    return { state: 'failed', error: ending.failure.message };
  }
  const { exitStatus, signal, killed, outOfMemoryAtBytes, overDisk, isNoExec } = ending.end;
  const { exception, problem } = ending.end.collected ?? {};
  // A stop request that arrives after the program has exited still aborts the collection of its outputs.
  const isIncomplete = problem !== undefined && (killed || cause !== null);
  if (outOfMemoryAtBytes !== null && (exitStatus !== 0 || isIncomplete) && cause === null)
    return { state: 'failed', error: describeOutOfMemory(outOfMemoryAtBytes, workload) };
  // A program that exited by itself just before the kill keeps its own result.
  if ((killed && signal === 'SIGKILL') || ending.end.terminated === true || isIncomplete) {
    if (cause === 'timed_out') return { state: 'timed_out', error: describeTimeout(workload) };
    const reason = overDisk ?? ending.end.stopReason;
    if (reason !== undefined && cause === null) return { state: 'failed', error: reason };
    return { state: 'cancelled', error: 'the run was cancelled' };
  }
  if (exception !== undefined) return { state: 'failed', error: describeException(exception) };
  if (exitStatus === 0 && problem !== undefined) return { state: 'failed', error: problem };
  if (exitStatus === 0) return { state: 'succeeded', error: null };
  if (isNoExec) return { state: 'failed', error: NO_EXEC };
  return { state: 'failed', error: describeFailure(ending.end) };
}

const NO_EXEC =
  'the directory of runs on this node is mounted noexec, so scripts can start there but compiled programs cannot: mount it with exec, or choose another directory with --data-dir';

const describeException = ({ type, message }: HandlerException): string =>
  message === '' ? type : `${type}: ${message}`;

function describeOutOfMemory(limitBytes: number, { process, job }: Workload): string {
  const used = `the program was killed because it used up the ${Math.round(limitBytes / 1024 ** 2)} MiB of memory`;
  // Builds and commands have no input.
  const raise =
    job.kind === 'build' || job.kind === 'command' ? 'raise' : 'give it a smaller input, or raise';
  return process.memoryBytes === limitBytes
    ? `${used} that the run requested; ${raise} --memory (memory_bytes)`
    : `${used} that a run may have on this node; ${raise} --memory-limit`;
}

function describeTimeout({ policy, job }: Workload): string {
  const stopped = `the program was stopped at its time limit of ${policy.timeLimitMs / 1000} s`;
  if (job.kind === 'build') return `${stopped}; raise --build-time-limit-ms`;
  if (job.kind === 'command')
    return `${stopped}; raise --time-limit, or --build-time-limit-ms for a release command`;
  return `${stopped}; allow the run more time, or give it a smaller input`;
}

function describeFailure({ exitStatus, signal, stderr }: ProcessEnd): string {
  const isSilent = stderr.bytes.length === 0 && !stderr.truncated;
  const details = isSilent ? 'it wrote nothing to standard error' : 'see its standard error';
  if (signal === 'SIGKILL') {
    return 'the program was killed (SIGKILL), but not by this node: the machine may have run out of memory';
  }
  if (signal === 'SIGXFSZ') {
    return "the program wrote a file larger than this node's disk limit per run; write less, or raise --disk-limit";
  }
  if (signal !== null) return `the program was ended by ${signal}; ${details}`;
  if (exitStatus === 126 || exitStatus === NOT_STARTED_STATUS) {
    const usual =
      'which usually means that a program (or the one in its #! line) is missing or not executable';
    return `the program ended with exit status ${exitStatus}, ${usual}; ${details}`;
  }
  const reading = explainStatus(exitStatus);
  return `the program ended with exit status ${exitStatus}${reading}; ${details}`;
}

/** A shell exits with 128 + N if signal N killed its child, but a program may also choose that status itself. */
function explainStatus(exitStatus: number): string {
  const [name] = Object.entries(constants.signals).find(([, number]) => 128 + number === exitStatus) ?? [];
  if (name === undefined) return '';
  const memory = name === 'SIGKILL' ? ', as when the machine has no memory left' : '';
  return `, which is its own status or means that a child process was ended by ${name}${memory}`;
}

function toResult(
  ending: AttemptEnding,
  { standing, bandwidthPercent, usualWays, neighbours, cacheUse, atMs, llc }: AttemptContext,
): AttemptResult | null {
  const held = { enforcement: standing.enforcement, enforcementReason: standing.reason, measurement: null };
  if (ending.launched !== null) {
    const { pid, cpus, preparedAtMs, startedAtMs, isolation, isWarm: warm = false } = ending.launched;
    const { exitStatus, signal, stdout, stderr, executionTimeNs, usage } = ending.end;
    const seen = { exitStatus, signal, stdout, stderr, executionTimeNs, usage, neighbours };
    const { problem: _, ...produced } = ending.end.collected ?? {};
    return {
      ...produced,
      ...held,
      ...seen,
      pid,
      cpus,
      warm,
      preparedAtMs,
      startedAtMs,
      isolation,
      cacheUse,
      llc,
      ...(bandwidthPercent !== null && { bandwidthPercent }),
      ...(usualWays !== null && { usualWays }),
    };
  }
  if (ending.failure.code === 'KILLED') return null;
  const nothing = { bytes: new Uint8Array(), truncated: false };
  return {
    ...held,
    pid: null,
    exitStatus: NOT_STARTED_STATUS,
    signal: null,
    stdout: nothing,
    stderr: nothing,
    executionTimeNs: 0,
    usage: null,
    startedAtMs: atMs,
    cpus: [],
    cacheUse: null,
    isolation: null,
    llc: null,
  };
}

/** Adds the profiler's measurement. A profiling run that could not be measured is reported as failed. */
export function withReading(report: AttemptReport, reading: Outcome<Measurement, string>): AttemptReport {
  if (report.state !== 'succeeded' || report.result === null) return report;
  if (reading.ok) return { ...report, result: { ...report.result, measurement: reading.value } };
  const error = `the program ran, but could not be measured: ${reading.error}`;
  return { ...report, state: 'failed', error };
}
