/**
 * The messages about an attempt: the master's dispatch, the node's record and the node's report. Each message
 * carries the Raft term and the attempt number, so that stale messages can be refused.
 */

import Type from 'typebox';
import { Qualifier } from './alias.ts';
import { CallChain, Callees } from './callers.ts';
import {
  Attempt,
  amount,
  bytes,
  Command,
  DomainId,
  FileName,
  FunctionName,
  InputSize,
  listOf,
  MAX_OUTPUT_BYTES,
  MAX_PARAMETERS_BYTES,
  MAX_WAYS,
  MaxSlowdown,
  moment,
  Needs,
  nullable,
  oneOf,
  RunId,
  Sha256,
  sentence,
  TaskId,
  Term,
  TimeLimitMs,
  type Value,
  Ways,
  whole,
} from './fields.ts';
import { BlobRef, MAX_STAGED_FILES, OutputPaths, RunFile } from './files.ts';
import { ArgumentVector, BuildStep, Deployment } from './function.ts';
import { FunctionSettings } from './function-settings.ts';
import { RegistryCredentials } from './registry-login.ts';
import { executed, produced, ReportedState } from './run.ts';
import { MAX_SECRET_VARIABLES, MAX_SECRETS, Secret } from './secret.ts';
import { ArchivePath, Measure, Variables, Warm } from './task.ts';
import { Tenant, TenantName } from './tenant.ts';
import { TraceParent } from './trace.ts';
import { Untrusted } from './trust.ts';

/** Identifies one attempt of a run, and the term of the master that assigned it. */
const fence = { runId: RunId, attempt: Attempt, term: Term };
export const Fence = Type.Object(fence);
export type Fence = Value<typeof Fence>;

export const Dispatch = Type.Object({
  ...fence,
  taskId: TaskId,
  fileName: FileName,
  sha256: Sha256,
  /** The program to start in the task's archive, copied from the task. */
  entry: Type.Optional(ArchivePath),
  environment: Type.Optional(Variables),
  deployment: Type.Optional(Deployment),
  /** The tenant's credentials for the registry of the function's image. The function never sees them. */
  registryCredentials: Type.Optional(RegistryCredentials),
  /** Name and version of a deployed function, for the context of its handler. */
  function: Type.Optional(Type.Object({ name: FunctionName, version: whole() })),
  /** The alias or version that the run was submitted to. */
  qualifier: Type.Optional(Qualifier),
  /** The expanded argument template. It replaces `FILE INPUT_SIZE` after the command. */
  args: Type.Optional(listOf(Type.String({ maxLength: MAX_PARAMETERS_BYTES }), 4096)),
  inputs: Type.Optional(listOf(RunFile, MAX_STAGED_FILES)),
  outputs: Type.Optional(OutputPaths),
  network: FunctionSettings.properties.network,
  /** Present if the function may call others. */
  identity: Type.Optional(Type.Object({ name: FunctionName, calls: Callees })),
  callers: Type.Optional(CallChain),
  /** The mark of the task or of the run. */
  untrusted: Untrusted,
  graceMs: FunctionSettings.properties.graceMs,
  healthPath: FunctionSettings.properties.healthPath,
  volumes: FunctionSettings.properties.volumes,
  /** See `RunSpec.mayUseReplaced`. */
  mayUseReplaced: Type.Optional(Type.Literal(true)),
  alwaysOn: FunctionSettings.properties.alwaysOn,
  /** The function's scaling settings. If absent, DEFAULT_SCALING applies. */
  scaling: FunctionSettings.properties.scaling,
  /**
   * The run may reuse a process that stays alive between runs. Never set for a benchmark, or for a run with secrets of
   * its own.
   */
  reuseProcess: Type.Optional(Type.Boolean()),
  build: Type.Optional(BuildStep),
  /** A command that replaces the function's own program. */
  argv: Type.Optional(ArgumentVector),
  command: Command,
  inputSize: InputSize,
  parameters: nullable(Type.String({ maxLength: MAX_PARAMETERS_BYTES })),
  /** A large event, which the node fetches and uses as `parameters`. */
  eventBlob: Type.Optional(BlobRef),
  /**
   * The task's and the run's secrets, decrypted, so that nodes do not need the cluster key. Only members that can
   * become master need that key.
   */
  secrets: listOf(Secret, 2 * MAX_SECRETS + MAX_SECRET_VARIABLES),
  timeLimitMs: TimeLimitMs,
  /** The time until the run's finish deadline. Unlike the time limit, it is not extended by pauses. */
  finishWithinMs: Type.Optional(whole()),
  domain: DomainId,
  ways: Ways,
  /** How to profile the attempt. Null if it is not profiled. */
  measure: nullable(Measure),
  /** The attempt's trace context, which is passed to the program. Absent if it is not traced. */
  traceparent: Type.Optional(TraceParent),
  /** Whether the run benefits from dedicated cache. If not, it uses the shared pool of cache ways. */
  sensitive: Type.Boolean(),
  /** The task's number of pre-warmed processes. */
  warm: Type.Optional(Warm),
  /** The memory limit. Absent: the node's default limit applies. */
  memoryBytes: Needs.properties.memoryBytes,
  /** The CPU time limit, in CPUs. Absent: only the node's limit applies. */
  cpuLimit: Needs.properties.cpus,
  /** If set, the run has a lower CPU priority than direct calls. Otherwise it has the same priority. */
  lowPriority: Type.Optional(Type.Literal(true)),
  /**
   * The run's tenant, with one weight for each level of the tenant's name, outermost first. If absent, the run belongs
   * to the default tenant, with weight 1.
   */
  tenant: Type.Optional(
    Type.Object({
      name: TenantName,
      weights: listOf(Tenant.properties.weight, 4),
      /** Keeps a node whose state lags from starting the run without the rules. */
      hasNetworkRules: Type.Optional(Type.Literal(true)),
    }),
  ),
  /**
   * The id of the attempt's lane: a node's queue of runs that share one reservation and execute one at a time. The
   * node responds to each dispatch when that attempt's turn comes.
   */
  lane: Type.Optional(RunId),
  /** The memory bandwidth that the run may need. Absent if unknown. */
  bandwidthBytesPerSecond: Type.Optional(amount()),
  /** Expected slowdowns with 1, 2, … cache ways, relative to the whole cache. Absent if more ways would not help. */
  slowdowns: Type.Optional(listOf(amount(), MAX_WAYS)),
  /** For direct calls: set if `slowdowns` is predicted from observations, without a benchmark. */
  isCurveObserved: Type.Optional(Type.Literal(true)),
  /** For a function with a slowdown target: the cache ways that each process needs while it serves a direct call. */
  guaranteedWays: Type.Optional(Ways),
  /** The slowdown target of the function's direct calls. Absent if they are best effort, and for durable runs. */
  maxSlowdown: Type.Optional(MaxSlowdown),
  /**
   * The predicted slowdown beside the heaviest user of cache and memory on another CPU, relative to a neighbour that
   * only computes. Absent if unknown.
   */
  sensitivity: Type.Optional(amount()),
  /**
   * The predicted pressure of one busy process on the cache and memory of others: 0 if it only computes, and 1 if it
   * is as heavy as a program that streams through memory. Absent if unknown.
   */
  pressure: Type.Optional(amount()),
  /** The run needs its own cache partition. The node refuses the run rather than putting it in the shared pool. */
  exclusive: Type.Optional(Type.Boolean()),
  /**
   * Present for a best-effort run, which shares its cache ways with other runs when cache is scarce. If absent, the
   * run's ways are dedicated.
   */
  yields: Type.Optional(
    Type.Object({
      /** The number of cache ways that the run would get if enough were free. */
      wanted: Ways,
      /** The fraction of its time that the run stalls on memory even with the whole cache. */
      waiting: amount({ maximum: 1 }),
    }),
  ),
});
/** The master's request to execute one attempt of a run. */
export type Dispatch = Value<typeof Dispatch>;

export const HeldAttempt = Type.Object({
  ...fence,
  domain: DomainId,
  ways: Ways,
  phase: oneOf(['running', 'reporting']),
});
/** An attempt that this node is executing, or has finished but not yet reported. */
export type HeldAttempt = Value<typeof HeldAttempt>;

export const StartedNotice = Type.Object({ ...fence, atMs: moment() });
/** Tells the master that an attempt has started. It is sent once, on a best-effort basis. */
export type StartedNotice = Value<typeof StartedNotice>;

const CapturedOutput = Type.Object({ bytes: bytes(MAX_OUTPUT_BYTES), truncated: Type.Boolean() });
export type CapturedOutput = Value<typeof CapturedOutput>;

const AttemptResult = Type.Object({
  ...executed,
  ...produced,
  stdout: CapturedOutput,
  stderr: CapturedOutput,
});
/** An attempt's result. It is like `RunResult`, but has the output as raw bytes. */
export type AttemptResult = Value<typeof AttemptResult>;

/**
 * The error of an attempt that did not start, because another version got the volume while it waited. Released nodes
 * send and compare this text, so it must not change.
 */
export const VERSION_REPLACED = 'its version was replaced while it waited for the volume';

export const AttemptReport = Type.Object({
  ...fence,
  state: ReportedState,
  result: nullable(AttemptResult),
  error: nullable(sentence()),
  /** The program never started because this node lacks a requirement. Another node may be able to run the program. */
  elsewhere: Type.Optional(Type.Literal(true)),
  atMs: moment(),
});
/** The outcome of one attempt. The node resends the report until a master accepts it. */
export type AttemptReport = Value<typeof AttemptReport>;

export const OutputStream = oneOf(['stdout', 'stderr']);
export type OutputStream = Value<typeof OutputStream>;
