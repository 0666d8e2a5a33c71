/**
 * Runs: their requirements, placement and results.
 *
 *     queued -> assigned -> running -> succeeded | failed | timed_out | cancelled | lost
 */

import Type from 'typebox';
import { Qualifier } from './alias.ts';
import { AsyncEvent } from './async-event.ts';
import { CallChain } from './callers.ts';
import { Explanation } from './explanation.ts';
import {
  Attempt,
  amount,
  Command,
  CpuModel,
  Cpus,
  DomainId,
  FunctionName,
  INLINE_OUTPUT_BYTES,
  InputSize,
  listOf,
  MAX_OUTPUT_BYTES,
  MAX_PARAMETERS_BYTES,
  MAX_WAYS,
  moment,
  NodeId,
  name,
  nullable,
  oneOf,
  RunId,
  Sha256,
  sentence,
  TaskId,
  Term,
  TimeLimitMs,
  type Value,
  WayBytes,
  Ways,
  whole,
} from './fields.ts';
import { BlobRef, MAX_RUN_FILES, OutputPaths, RunFile, RunInput } from './files.ts';
import { ArgumentVector, BuildStep, HandlerException } from './function.ts';
import { Interference } from './interference.ts';
import { RunOptions } from './run-options.ts';
import { SealedSecrets } from './secret.ts';
import { HandlerCalls, Reuse } from './simulation.ts';
import { Measure } from './task.ts';
import { TenantName } from './tenant.ts';
import { TraceParent } from './trace.ts';
import { Untrusted } from './trust.ts';

export const Mode = oneOf(['INOP', 'BENCHMARKED', 'ASSISTED'], {
  description:
    'Basis of the cache allocation. INOP: no benchmark or run time gives a prediction, so the run gets the ways that observed live work predicts, or else an equal share of the cache. BENCHMARKED: the task was benchmarked at this input size. ASSISTED: predicted from other input sizes or earlier runs.',
});
export type Mode = Value<typeof Mode>;

/** The terminal states that a node can report. */
const REPORTED_STATES = ['succeeded', 'failed', 'timed_out', 'cancelled'] as const;
export const TERMINAL_STATES = [...REPORTED_STATES, 'lost'] as const;
export const RUN_STATES = ['queued', 'assigned', 'running', ...TERMINAL_STATES] as const;
export const ReportedState = oneOf(REPORTED_STATES);
export const RunState = oneOf(RUN_STATES);
export type RunState = Value<typeof RunState>;

const terminal: ReadonlySet<RunState> = new Set(TERMINAL_STATES);
export const isTerminal = ({ state }: { readonly state: RunState }): boolean => terminal.has(state);
/** Whether the run is currently placed on a node, with cache ways allocated to it. */
export const isPlaced = ({ state }: { readonly state: RunState }): boolean =>
  state === 'assigned' || state === 'running';

export const Enforcement = oneOf(['enforced', 'shared', 'unenforced'], {
  description:
    "Whether the run's ways were enforced by resctrl, shared with other runs, or only accounted for.",
});
export type Enforcement = Value<typeof Enforcement>;

export const Isolation = Type.Object(
  {
    user: name(256),
    ownUser: Type.Optional(
      Type.Boolean({
        description: 'Whether the run had an exclusive user id. Not reported by older versions.',
      }),
    ),
    limits: oneOf(['cgroup', 'prlimit', 'none']),
    sandbox: oneOf(['launcher', 'bubblewrap', 'none'], {
      description: 'What built the sandbox. Only runs of releases up to 0.7.1 have `bubblewrap`.',
    }),
    seccomp: Type.Optional(
      Type.Boolean({
        description: 'Whether a seccomp filter restricted system calls. Not reported by older versions.',
      }),
    ),
    network: Type.Boolean({ description: 'Whether the program could reach the network.' }),
    pinned: Type.Boolean({ description: 'Whether the program was pinned to the CPUs of its LLC domain.' }),
  },
  { description: 'How the program was isolated from the host and other programs.' },
);
export type Isolation = Value<typeof Isolation>;

const Counter = (description: string) =>
  nullable(Type.Object({ last: amount(), peak: amount(), mean: amount() }, { description }));

export const CacheUse = Type.Object(
  {
    samples: whole(),
    occupancyBytes: Counter(
      "Cache occupancy in the run's LLC domain. It can exceed the allocated ways, because existing lines stay until evicted.",
    ),
    bandwidthBytesPerSecond: Counter('Total memory bandwidth.'),
    localBandwidthBytesPerSecond: Counter('Memory bandwidth within the local NUMA node.'),
  },
  { description: 'Hardware counters of the run. An unavailable counter is null.' },
);
export type CacheUse = Value<typeof CacheUse>;
export type CounterSummary = NonNullable<CacheUse['occupancyBytes']>;

const ProcessCensus = Type.Object({
  count: whole(),
  mostly: sentence({ description: 'Command of the process with the most cycles.' }),
  share: amount({ maximum: 1, description: "The busiest process's share of all cycles." }),
});
/** The processes that a measurement covers. Counts are summed over all of them, including unexpected children. */
export type ProcessCensus = Value<typeof ProcessCensus>;

export const Measurement = Type.Object(
  {
    seconds: amount(),
    counts: nullable(
      Type.Object(
        {
          cycles: whole({ description: 'Cycles estimated from instruction and miss counts.' }),
          iRefs: whole(),
          l1Misses: whole(),
          llMisses: whole(),
        },
        { description: 'Simulated counts across all processes of the program. Null for timed measurements.' },
      ),
    ),
    processes: nullable(ProcessCensus),
    reuse: Type.Optional(Reuse),
    calls: Type.Optional(HandlerCalls),
    interference: Type.Optional(Interference),
    curve: Type.Optional(
      listOf(Type.Object({ ways: Ways, seconds: amount(), llMisses: whole() }), MAX_WAYS, {
        description: 'Measurements for each way count, if requested and available from one execution.',
      }),
    ),
  },
  { description: "The profiler's measurement. Counts are simulated." },
);
export type Measurement = Value<typeof Measurement>;

export const Llc = Type.Object(
  { ways: Ways, wayBytes: WayBytes, cpuModel: CpuModel },
  { description: 'The properties of a last-level cache that make run times comparable.' },
);
export type Llc = Value<typeof Llc>;

/** Captured output. Small output is inline in the record, and large output is a blob. */
export const Output = Type.Union([
  Type.Object({
    kind: Type.Literal('inline'),
    encoding: oneOf(['utf8', 'base64']),
    data: Type.String({ maxLength: 2 * INLINE_OUTPUT_BYTES }),
    size: whole({ maximum: MAX_OUTPUT_BYTES }),
    truncated: Type.Boolean(),
  }),
  Type.Object({
    kind: Type.Literal('blob'),
    sha256: Sha256,
    size: whole({ maximum: MAX_OUTPUT_BYTES }),
    truncated: Type.Boolean(),
  }),
]);
export type Output = Value<typeof Output>;

export const ProgramUsage = Type.Object(
  {
    userNs: whole({ description: 'User CPU time.' }),
    systemNs: whole({ description: 'System CPU time.' }),
    minorFaults: whole({ description: 'Minor page faults.' }),
    peakMemoryBytes: whole({ description: 'Peak resident memory of the largest process.' }),
  },
  { description: 'Resource usage of the program and the children it waited for, from getrusage(2).' },
);
export type ProgramUsage = Value<typeof ProgramUsage>;

/** The fields of an execution's result, apart from its output. */
export const executed = {
  pid: nullable(whole({ maximum: 0x7fff_ffff })),
  exitStatus: whole({
    maximum: 255,
    description: 'Exit code of the program: 128 + N if signal N killed it, 127 if it could not start.',
  }),
  signal: nullable(name(32)),
  executionTimeNs: whole({ description: 'Wall time of the program.' }),
  measurement: nullable(Measurement),
  /**
   * When the run's directory, file, user and cache ways were ready. Absent if the run never started. Older versions
   * omit it.
   */
  preparedAtMs: Type.Optional(moment()),
  /** Older fsched versions omit this field. */
  warm: Type.Optional(Type.Boolean({ description: 'Whether the run used a pre-started process.' })),
  /** When the program started. It ended `executionTimeNs` later. */
  startedAtMs: moment(),
  /** Null if usage was not measured. Older versions omit it. */
  usage: Type.Optional(nullable(ProgramUsage)),
  cpus: Cpus,
  enforcement: Enforcement,
  enforcementReason: nullable(sentence({ description: 'Why the ways were not `enforced`.' })),
  cacheUse: nullable(CacheUse),
  bandwidthPercent: Type.Optional(
    whole({
      maximum: 100,
      description: 'Memory bandwidth limit of the run. Absent if it had no individual limit.',
    }),
  ),
  isolation: nullable(Isolation),
  llc: nullable(Llc),
  /** The average number of other runs in the same LLC domain during this run. Older versions omit it. */
  neighbours: Type.Optional(amount({ maximum: 0xffff })),
  usualWays: Type.Optional(
    whole({
      maximum: MAX_WAYS,
      description:
        'Ways that the run had for nearly all of its time, including spare ways. 0 if the number changed too often.',
    }),
  ),
};

/** A handler's return value as JSON text: inline up to INLINE_OUTPUT_BYTES, otherwise a blob. */
export const ReturnValue = Type.Union([
  Type.Object({ json: Type.String({ maxLength: INLINE_OUTPUT_BYTES }) }),
  BlobRef,
]);
export type ReturnValue = Value<typeof ReturnValue>;

/** What a run produced besides its logs. In a report, the blobs are in the blob store of the node. */
export const produced = {
  value: Type.Optional(ReturnValue),
  exception: Type.Optional(HandlerException),
  files: Type.Optional(listOf(RunFile, MAX_RUN_FILES)),
};

export const RunResult = Type.Object({ ...executed, ...produced, stdout: Output, stderr: Output });
export type RunResult = Value<typeof RunResult>;

export const RunChoice = Type.Object(
  {
    needed: whole({
      maximum: MAX_WAYS,
      description: 'Minimum ways for the allowed slowdown.',
    }),
    ways: whole({
      maximum: MAX_WAYS,
      description: 'Ways requested, including spare ways that are free and useful.',
    }),
    expectedSlowdown: amount({
      description: 'Expected slowdown with the requested ways, relative to the whole cache.',
    }),
    atMost: amount({
      description:
        'The 90 % quantile of the slowdown in a partition of these ways. It applies only if the ways are enforced.',
    }),
    maxSlowdown: Type.Number({
      minimum: 1,
      maximum: 100,
      description: 'Maximum slowdown that the request allowed.',
    }),
    model: name(64),
    modelVersion: nullable(whole({ description: 'Model version. Null for a method without weights.' })),
  },
  {
    description:
      "The prediction behind the run's ways. Null for benchmarks and for functions without a cache curve.",
  },
);
export type RunChoice = Value<typeof RunChoice>;

export const Assignment = Type.Object({
  /** The id of the run's lane: a node's queue of runs that share one reservation and execute one at a time. */
  lane: Type.Optional(RunId),
  node: NodeId,
  domain: DomainId,
  ways: Ways,
  /**
   * The choice of how many cache ways the run gets in this placement. It replaces `spec.choice`, which may have been
   * made for another cache.
   */
  choice: Type.Optional(RunChoice),
  /** The CPUs that the run reserves, overriding the amount that its spec implies. */
  cpus: Type.Optional(amount({ maximum: 1 })),
  term: Term,
  attempt: Attempt,
  atMs: moment(),
  /** Why this node was chosen. */
  explanation: Type.Optional(Explanation),
  /** Why this node was chosen, as text. Only in runs from before feature level 3. */
  reason: Type.Optional(sentence()),
});
/** Where a run is placed. `term` and `attempt` identify the assignment, so that stale messages can be refused. */
export type Assignment = Value<typeof Assignment>;

/** The ids of the runs that must finish first. */
export const runsBefore = (after: RunOptions['after']): readonly string[] =>
  after === undefined ? [] : [after.runId, ...(after.others ?? [])];

/** Identifies the run that a speculative attempt duplicates. */
const SpeculationOrigin = Type.Object({
  runId: RunId,
  /** The expected duration of the original attempt. */
  expectedMs: whole(),
});

export const RunSpec = Type.Object({
  id: RunId,
  taskId: TaskId,
  command: Command,
  inputSize: InputSize,
  /** JSON for standard input and FSCHED_PARAMETERS, as the client wrote it. Null: the program gets neither. */
  parameters: nullable(Type.String({ maxLength: MAX_PARAMETERS_BYTES })),
  /**
   * Replaces `parameters` when the run finishes, so that thousands of retained runs do not keep their full parameters.
   */
  droppedParameters: nullable(Type.Object({ bytes: whole(), sha256: Sha256 })),
  /** An event that is too large for `parameters`, and which `droppedParameters` describes from the start. */
  eventBlob: Type.Optional(BlobRef),
  /** Present if no caller waits for the run. */
  asyncEvent: Type.Optional(AsyncEvent),
  /** The run's own secrets. They override the task's secrets of the same name. */
  secrets: SealedSecrets,
  purpose: oneOf(['run', 'benchmark', 'build', 'release', 'exec']),
  mode: Mode,
  /** The requested number of cache ways. Placement clamps the number to the size of the largest LLC domain. */
  ways: Ways,
  choice: nullable(RunChoice),
  /**
   * The LLC domain on which the run must execute, or null for any domain. All runs of a benchmark use the same domain.
   */
  pinnedTo: nullable(Type.Object({ node: NodeId, domain: DomainId })),
  /**
   * Whether the run benefits from dedicated cache. If not, it uses the shared pool of cache ways and is charged its
   * share of the pool.
   */
  sensitive: Type.Boolean(),
  /**
   * Marks a best-effort run, which has no slowdown guarantee. When cache ways are scarce, the run gives up its own
   * ways and shares cache with the other best-effort runs. If absent, the run's ways are dedicated.
   */
  yields: Type.Optional(Type.Literal(true)),
  /** How to profile the run, or null. A profiled run still reserves `ways` cache ways. */
  measure: nullable(Measure),
  timeLimitMs: TimeLimitMs,
  /** Absent for the default tenant, and in runs from older versions. */
  tenant: Type.Optional(TenantName),
  ...RunOptions.properties,
  /** A hash that identifies `after.others` once that list has been emptied. */
  afterDigest: Type.Optional(Sha256),
  /**
   * Present if this is a speculative attempt. Such an attempt is never queued, and ends no later than the original
   * run.
   */
  rivalOf: Type.Optional(SpeculationOrigin),
  inputs: Type.Optional(listOf(RunInput, MAX_RUN_FILES)),
  outputs: Type.Optional(OutputPaths),
  /**
   * Present when `inputSize` is only a guess. `field` is the field of the call's event that probably holds the size.
   */
  sizeGuess: Type.Optional(Type.Object({ field: nullable(name(255)) })),
  /** The alias or version that the submission named, for the invoked ARN. */
  qualifier: Type.Optional(Qualifier),
  /** The request named the version by its id, or its array by number. */
  isExact: Type.Optional(Type.Literal(true)),
  /** A one-off command for a version that had lost its volume already. */
  mayUseReplaced: Type.Optional(Type.Literal(true)),
  /** Present if the run builds its task's dependencies or code instead of executing the task. */
  build: Type.Optional(BuildStep),
  /**
   * The command that a run with the purpose `release` or `exec` executes in its task's environment. The run starts at
   * most once.
   */
  argv: Type.Optional(ArgumentVector),
  /** The function of a build, a command or an asynchronous event, whose task may be deleted before the run's record. */
  functionName: Type.Optional(FunctionName),
  /** The number of runs that may share one handler process and that process's CPUs. */
  concurrency: Type.Optional(whole({ minimum: 2 })),
  /** The array item that the run executes. */
  array: Type.Optional(Type.Object({ id: name(128), index: whole() })),
  idempotencyKey: nullable(Type.String({ minLength: 1, maxLength: 255 })),
  /** The trace context of the request that submitted the run. Absent if the request had no trace context. */
  traceparent: Type.Optional(TraceParent),
  /** Present if a function has submitted the run. */
  callers: Type.Optional(CallChain),
  /** The id of the function that may read the run. A replay or a destination's run has `callers`, but not this. */
  startedBy: Type.Optional(TaskId),
  /** Only for what the request has chosen. The task has a mark of its own. */
  untrusted: Untrusted,
  createdAtMs: moment(),
});
/** A run's requirements. Except for `VersionFields`, they are fixed when it is accepted. */
export type RunSpec = Value<typeof RunSpec>;

const { taskId, command, timeLimitMs, outputs, needs, concurrency, asyncEvent } = RunSpec.properties;
/** The part of a run's requirements that follows from its version. */
export const VersionFields = Type.Object({
  taskId,
  command,
  timeLimitMs,
  outputs,
  needs,
  concurrency,
  asyncEvent,
});
export type VersionFields = Value<typeof VersionFields>;

/** The start deadline that makes a run urgent. An event's maximum age only expires it. */
export const urgentByMs = ({ startByMs, asyncEvent }: RunSpec): number | undefined =>
  asyncEvent?.hasMaxAge ? undefined : startByMs;

type SpecIdentity = Pick<RunSpec, 'id' | 'taskId' | 'timeLimitMs' | 'createdAtMs'>;

/**
 * The spec of a run that has no input, no secrets and no prediction. It must have only the fields of the first
 * release, because backups for that release's CLI contain it.
 */
export const placeholderSpec = (identity: SpecIdentity): Omit<RunSpec, 'command'> => ({
  ...identity,
  inputSize: 0,
  parameters: null,
  droppedParameters: null,
  secrets: [],
  purpose: 'run',
  mode: 'INOP',
  ways: 1,
  choice: null,
  sensitive: false,
  pinnedTo: null,
  measure: null,
  idempotencyKey: null,
});

/** When this many nodes have failed to start a run, the run itself is considered faulty. */
export const MAX_UNFIT = 3;
/** A run becomes `lost` after this many attempts without a result. */
export const MAX_ATTEMPTS = 5;
/** The most finished runs that are kept at feature level 1, which has no archive. */
export const MAX_KEPT_RUNS = 10_000;

export const SpeculativeAttempt = Type.Object({
  runId: RunId,
  node: NodeId,
  /** The time from placing the original attempt to creating the speculative attempt. */
  afterMs: whole(),
  expectedMs: whole(),
  /**
   * The speculative attempt's final state, if it ended before the original attempt. Absent if it is still running or
   * ended together with the original.
   */
  ended: Type.Optional(RunState),
  /** The original attempt's assignment, if the speculative attempt produced the result. */
  beaten: Type.Optional(Assignment),
});
/** A speculative attempt of a run that is taking much longer than expected. */

/**
 * The limit for `Run.earlierAttempts`. It exceeds the largest possible sum of retries, lost attempts and uncounted
 * attempts.
 */
export const MAX_EARLIER_ATTEMPTS = 128;
export const MAX_ATTEMPT_ERROR = 2048;

export const EarlierAttempt = Type.Object({
  attempt: Attempt,
  node: NodeId,
  state: oneOf(TERMINAL_STATES, {
    description: 'Outcome of the attempt; `lost` if its node stopped, died or could not start it.',
  }),
  error: nullable(sentence({ maxLength: MAX_ATTEMPT_ERROR })),
  startedAtMs: nullable(moment()),
  finishedAtMs: moment(),
  result: nullable(
    Type.Object({
      exitStatus: executed.exitStatus,
      signal: executed.signal,
      executionTimeNs: executed.executionTimeNs,
      exception: produced.exception,
      stdout: Output,
      stderr: Output,
    }),
  ),
});
/** An attempt after which its run was queued again. */
export type EarlierAttempt = Value<typeof EarlierAttempt>;

export const Run = Type.Object({
  spec: RunSpec,
  state: RunState,
  /** The current or last placement. */
  assignment: nullable(Assignment),
  /** The number of attempts that have been assigned. */
  attempts: Attempt,
  /** The attempts that do not count towards MAX_ATTEMPTS, because their nodes shut down gracefully. Absent means 0. */
  excused: Type.Optional(Attempt),
  /** The attempts whose program failed and was retried. Absent: 0. */
  retried: Type.Optional(Attempt),
  /** The earliest time of the next attempt. Absent if the run has had no backoff. */
  notBeforeMs: Type.Optional(moment()),
  /** The nodes that could not start the run. Absent if there are none. */
  unfit: Type.Optional(listOf(NodeId, MAX_UNFIT)),
  /** The distinct nodes that died soon after the run started on them. Absent if there are none. */
  deaths: Type.Optional(listOf(NodeId, MAX_ATTEMPTS)),
  /** The run's speculative attempt, if it had one. */
  rival: Type.Optional(SpeculativeAttempt),
  /** The run's earlier attempts, oldest first. Absent if there are none, and at feature level 1. */
  earlierAttempts: Type.Optional(listOf(EarlierAttempt, MAX_EARLIER_ATTEMPTS)),
  /**
   * A number that increases in creation order. Listings sort live and archived runs by it. Absent at feature level 1.
   */
  serial: Type.Optional(whole()),
  /** The run is a failed asynchronous event that has been neither replayed nor discarded. It retains its event. */
  isFailedEvent: Type.Optional(Type.Literal(true)),
  /** The run's output files were deleted on request. */
  filesDeleted: Type.Optional(Type.Literal(true)),
  startedAtMs: nullable(moment()),
  finishedAtMs: nullable(moment()),
  result: nullable(RunResult),
  error: nullable(sentence({ description: 'The cause of the failure and its remedy.' })),
});
export type Run = Value<typeof Run>;

/**
 * A run as it is stored in snapshots and in the in-memory (pinned) copies of archived runs. `error` has a higher
 * limit, because the state machine appends the number of attempts to a reason that may already have the maximum
 * length.
 */
export const KeptRun = Type.Object({ ...Run.properties, error: nullable(sentence({ maxLength: 131_072 })) });

/**
 * Returns the output files that a run retains. A build run retains none, because its products belong to the function.
 */
export const outputFiles = ({ spec, result }: Run): readonly RunFile[] =>
  spec.build === undefined ? (result?.files ?? []) : [];

/** The duration of one successful run, used as input for predictions. */
export const RunTime = Type.Object({
  seconds: amount(),
  /** The number of allocated cache ways. `enforcement` says whether the run was really restricted to those ways. */
  ways: Ways,
  llc: Llc,
  enforcement: Enforcement,
  atMs: moment(),
});
export type RunTime = Value<typeof RunTime>;

/** Returns the exit status that a run's error reports, or null if the run has ended for another reason. */
export function reportedExitStatus(error: string | null): number | null {
  // biome-ignore lint/plugin: The log stores only the text of a run's error, which a node of any release has written.
  const [, status] = /^the program ended with exit status (\d+)/.exec(error ?? '') ?? [];
  return status === undefined ? null : Number(status);
}
