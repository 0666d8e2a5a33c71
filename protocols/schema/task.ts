/** Tasks and their cache profiles. */

import Type from 'typebox';
import {
  amount,
  Command,
  CpuModel,
  FileName,
  InputSize,
  listOf,
  MAX_WAYS,
  moment,
  Needs,
  NodeId,
  name,
  nullable,
  oneOf,
  Sha256,
  sentence,
  TaskId,
  type Value,
  WayBytes,
  Ways,
  whole,
} from './fields.ts';
import { Deployment } from './function.ts';
import { FunctionSettings } from './function-settings.ts';
import { Interference, TrialCount } from './interference.ts';
import { LambdaVersion } from './lambda.ts';
import { SealedSecrets, VariableName } from './secret.ts';
import { HandlerCalls, Hierarchy, Reuse } from './simulation.ts';
import { TenantName } from './tenant.ts';
import { PLAIN_PATH } from './text.ts';
import { Untrusted } from './trust.ts';

export const MAX_WARM = 16;
export const Warm = whole({
  maximum: MAX_WARM,
  description: 'Pre-warmed processes on each node that recently ran the task.',
});

export const ArchivePath = Type.String({
  maxLength: 1024,
  pattern: PLAIN_PATH,
  description: 'Path of the program to start in an archive.',
  'x-expected': 'the path of a file in the archive, such as src/main.py',
});

/**
 * The size limit for all environment variables of a task, including their names. The log and every dispatch carry
 * them.
 */
export const MAX_VARIABLES_BYTES = 32 * 1024;
export const Variable = Type.Object({
  name: VariableName,
  value: Type.String({
    maxLength: 8192,
    pattern: '^[^\\u0000]*$',
    'x-expected': 'at most 8192 characters, none of them NUL',
  }),
});
export type Variable = Value<typeof Variable>;
/** Sorted by name. */
export const Variables = listOf(Variable, 256);

const MAX_RUNNING_LIMIT = 1_000_000;
export const MaxRunning = whole({
  minimum: 1,
  maximum: MAX_RUNNING_LIMIT,
  description: 'Cluster-wide limit on concurrent runs of the function.',
});

/** The names that `setting-parts.ts` gives to settings, variables and secrets. */
export const SettingParts = listOf(name(160), 512);

const TaskVersion = whole({
  minimum: 1,
  description: 'Version of the function, as used in NAME@VERSION.',
});

export const Task = Type.Object(
  {
    id: TaskId,
    name: name(255, { description: 'Function name. It resolves to the newest task with that name.' }),
    fileName: FileName,
    sha256: Sha256,
    size: whole({ description: 'Bytes.' }),
    command: nullable(Command),
    /** The program to start in the archive. Absent if the file itself is the program. */
    entry: Type.Optional(ArchivePath),
    /** Absent if the task has no environment variables. */
    environment: Type.Optional(Variables),
    /** The task's encrypted secrets. They are encrypted again when the cluster key changes. */
    secrets: SealedSecrets,
    /** The version that was given these secrets, if this one has inherited all of them. */
    secretsFrom: Type.Optional(TaskId),
    /** The id of the function, unless it is this version's. Only the state machine sets it. */
    functionId: Type.Optional(TaskId),
    createdAtMs: moment(),
    warm: Type.Optional(Warm),
    /** The default resource needs of the task's runs. */
    needs: Type.Optional(Needs),
    /**
     * The concurrency limit, which all versions of a function share. If absent, only the cluster's capacity limits
     * runs.
     */
    maxRunning: Type.Optional(MaxRunning),
    /** Absent for the default tenant. */
    tenant: Type.Optional(TenantName),
    /**
     * The version number. If absent, it is one more than that of the previous task with this name, or 1 for the first.
     */
    version: Type.Optional(TaskVersion),
    deployment: Type.Optional(Deployment),
    settings: Type.Optional(FunctionSettings),
    /**
     * The settings and secrets that a flag or an update gave, and that the next deploy therefore keeps. Needs the
     * feature `keptSettings`.
     */
    given: Type.Optional(SettingParts),
    startStatus: Type.Optional(
      oneOf(['answered', 'temporary'], {
        description:
          'answered: a deploy chose this start without flags, and it has answered. temporary: a flag has replaced such a start, to which the next deploy without flags returns. Absent otherwise.',
      }),
    ),
    /**
     * Set while a deployment is still building or loading this version. The function's name does not resolve to this
     * version yet, and `version` is only the expected version number.
     */
    staged: Type.Optional(Type.Literal(true)),
    lambda: Type.Optional(LambdaVersion),
    untrusted: Untrusted,
  },
  { description: 'An uploaded program. It is immutable, except for its concurrency limit.' },
);
export type Task = Value<typeof Task>;

/** The profilers in the order in which `auto` prefers them. `wallclock` gives no information about the cache. */
export const PROFILERS = ['resctrl', 'cachegrind', 'wallclock'] as const;
export const ProfilerName = oneOf(PROFILERS, { description: 'Measurement method.' });
export type ProfilerName = Value<typeof ProfilerName>;

export const Measure = Type.Object(
  {
    profiler: ProfilerName,
    ways: Ways,
    wayBytes: WayBytes,
    hierarchy: Type.Optional(Hierarchy),
    warmCalls: Type.Optional(
      Type.Literal(true, { description: 'Repeat the handler call and measure a warm one.' }),
    ),
    trials: Type.Optional(TrialCount),
    wantsCurve: Type.Optional(
      Type.Literal(true, {
        description: 'Also measure all smaller way counts. Nodes after 0.7.1 always do, if they simulate.',
      }),
    ),
  },
  { description: 'How a benchmark run is measured; the ways may be simulated.' },
);
export type Measure = Value<typeof Measure>;

const MAX_SAMPLES = 1024;

const ProfilePoint = Type.Object({
  ways: Ways,
  seconds: listOf(amount(), MAX_SAMPLES, {
    description: 'Raw samples. With cachegrind they are simulated cycles at 1 GHz, not elapsed time.',
  }),
  bandwidthBytesPerSecond: Type.Optional(
    amount({ description: 'Median memory bandwidth of the samples. Absent if unknown.' }),
  ),
});
export type ProfilePoint = Value<typeof ProfilePoint>;

export const Profile = Type.Object(
  {
    taskId: TaskId,
    inputSize: InputSize,
    unsized: Type.Optional(
      Type.Literal(true, {
        description:
          'The handler was benchmarked from an event alone. The profile has input size 0, and applies to every call without a size.',
      }),
    ),
    command: Command,
    profiler: ProfilerName,
    note: nullable(sentence({ description: 'Why a better profiler was not used.' })),
    ways: whole({
      minimum: 1,
      maximum: MAX_WAYS,
      description: 'Ways of the cache that was measured, real or simulated.',
    }),
    wayBytes: WayBytes,
    cpuModel: CpuModel,
    node: NodeId,
    points: listOf(ProfilePoint, MAX_WAYS),
    beyond: Type.Optional(
      listOf(ProfilePoint, MAX_WAYS, {
        description: "Simulated points beyond the cache's way count, used to predict larger inputs.",
      }),
    ),
    pages: Type.Optional(
      whole({
        description: 'Memory pages that the program faulted in without profiling. Absent if unknown.',
      }),
    ),
    hierarchy: Type.Optional(Hierarchy),
    reuse: Type.Optional(Reuse),
    calls: Type.Optional(HandlerCalls),
    interference: Type.Optional(Interference),
    measuredAtMs: moment(),
  },
  { description: 'Measured times of a task at one input size, by way count.' },
);
export type Profile = Value<typeof Profile>;
