/** Runs as JSON. */

import Type, { type Static } from 'typebox';
import { FunctionName, nullable, RunId, TaskId } from '../../../protocols/schema/fields.ts';
import {
  CacheUse,
  Enforcement,
  Isolation,
  isTerminal,
  type Measurement,
  ProgramUsage,
  RUN_STATES,
  type Run,
  RunChoice,
  RunResult,
  RunSpec,
  RunState,
} from '../../../protocols/schema/run.ts';
import { TenantName, tenantOf } from '../../../protocols/schema/tenant.ts';
import { isBestEffort } from '../../scheduler/demand.ts';
import { nodeReason } from '../../scheduler/explanation-text.ts';
import type { RunPage, RunView } from '../backend.ts';
import { jsonOf, jsonProperties, timestamp, toJson } from '../json.ts';
import { reportedChoice, whyWays } from '../why-ways.ts';
import { AttemptJson, presentAttempt } from './attempts.ts';
import { named, Timestamp } from './fields.ts';
import { formatCursor, PageQuery, pageProperties } from './pages.ts';
import { Products, presentProducts } from './products.ts';
import { presentRunOptions, shownOptionFields } from './run-options.ts';
import { namesOf, SecretNames } from './secrets.ts';

const guaranteed = Type.Optional(
  Type.Boolean({
    description:
      'Whether the run set `max_slowdown` and had the needed ways in an enforced partition. Otherwise `at_most` does not apply. False until the run has finished.',
  }),
);
const choice = jsonOf(
  nullable(
    Type.Object(
      { ...RunChoice.properties, guaranteed },
      {
        description:
          'How the ways were chosen for the cache of the run. Null for benchmarks and for functions without a cache curve.',
      },
    ),
  ),
);
const { pid, cpus } = jsonProperties(RunResult.properties);

const Bytes = (stream: string) =>
  nullable(
    Type.String({
      description: `The exact bytes of ${stream} if it is not valid UTF-8, in which case "${stream}" contains U+FFFD. Otherwise null.`,
    }),
  );

/** The seed's fields first, under its names (`cos`: class of service, our ways); then what we add. */
export const Result = named('Result', {
  id: Type.String({ description: 'Id of the run.' }),
  cos: Type.Integer({ description: 'Last-level cache ways allocated to the run; the same as `ways`.' }),
  command: Type.String(),
  input_size: Type.Integer(),
  pid,
  stdout: Type.String(),
  stderr: Type.String(),
  exit_status: nullable(
    Type.Integer({
      description: 'Exit code of the program: 128 + N if signal N killed it, 127 if it could not start.',
    }),
  ),
  timestamp: nullable({ ...Timestamp, description: 'When the program started.' }),
  execution_time: Type.Object({ secs: Type.Integer(), nanos: Type.Integer() }),
  warm: nullable(
    Type.Boolean({
      description: 'Whether the run used a pre-started process. Null if the node did not report it.',
    }),
  ),
  prepared_at: nullable({
    ...Timestamp,
    description:
      "When the run's directory, file, user and ways were ready. Null if the node did not report it.",
  }),
  ended_at: nullable({
    ...Timestamp,
    description: 'When the program exited. Null if it never started.',
  }),
  usage: jsonOf(nullable(ProgramUsage)),
  node: nullable(Type.String()),
  domain: nullable(Type.Integer()),
  ways: Type.Integer(),
  enforcement: jsonOf(nullable(Enforcement)),
  enforcement_reason: nullable(Type.String()),
  cache_use: jsonOf(nullable(CacheUse)),
  bandwidth_percent: nullable(
    Type.Integer({ description: 'Memory bandwidth limit of the run. Null if it had no individual limit.' }),
  ),
  usual_ways: nullable(
    Type.Integer({
      description:
        'Ways that the run had for nearly all of its time, including spare ways. 0 if the number changed too often; null if it always had `ways`.',
    }),
  ),
  isolation: jsonOf(nullable(Isolation)),
  choice,
  state: jsonOf(RunState),
  error: nullable(Type.String()),
  attempts: Type.Integer(),
  cpus,
  stdout_truncated: Type.Boolean(),
  stderr_truncated: Type.Boolean(),
  stdout_base64: Bytes('stdout'),
  stderr_base64: Bytes('stderr'),
  ...Products.properties,
});
export type ResultJson = Static<typeof Result>;

const choiceExample: Static<typeof choice> = {
  needed: 3,
  ways: 4,
  expected_slowdown: 1.01,
  at_most: 1.03,
  max_slowdown: 1.05,
  model: 'fsched',
  model_version: 2,
};

export const resultExample: ResultJson = {
  id: 'run123',
  cos: 4,
  command: 'python3',
  input_size: 1024,
  pid: 4242,
  stdout: 'sorted\n',
  stderr: '',
  exit_status: 0,
  timestamp: '2025-01-31T12:00:00.010Z',
  execution_time: { secs: 0, nanos: 15_000_000 },
  warm: false,
  prepared_at: '2025-01-31T12:00:00.008Z',
  ended_at: '2025-01-31T12:00:00.025Z',
  usage: { user_ns: 11_000_000, system_ns: 2_000_000, minor_faults: 950, peak_memory_bytes: 9_400_320 },
  node: '12D3KooWExample',
  domain: 0,
  ways: 4,
  enforcement: 'unenforced',
  enforcement_reason: 'This machine has no cache allocation.',
  cache_use: {
    samples: 3,
    occupancy_bytes: { last: 3_900_000, peak: 4_100_000, mean: 3_500_000 },
    bandwidth_bytes_per_second: null,
    local_bandwidth_bytes_per_second: null,
  },
  bandwidth_percent: null,
  usual_ways: 10,
  isolation: {
    user: '60800',
    own_user: true,
    limits: 'prlimit',
    sandbox: 'bubblewrap',
    seccomp: true,
    network: false,
    pinned: true,
  },
  choice: choiceExample,
  state: 'succeeded',
  error: null,
  attempts: 1,
  cpus: [0, 1],
  stdout_truncated: false,
  stderr_truncated: false,
  stdout_base64: null,
  stderr_base64: null,
};

const { taskId, purpose, mode, command, inputSize, measure, createdAtMs } = RunSpec.properties;

const RunSummary = named('Run', {
  run_id: jsonOf(RunId),
  function_name: nullable(Type.String({ description: 'Function name. Null if the function was deleted.' })),
  ...jsonProperties({ taskId, purpose, mode, command, inputSize, measure, createdAtMs }),
  choice,
  best_effort: Type.Optional(
    Type.Boolean({ description: 'Whether the run shares ways instead of waiting for its own.' }),
  ),
  state: jsonOf(RunState),
  time_limit_seconds: Type.Number(),
  node: nullable(Type.String()),
  domain: nullable(Type.Integer()),
  ways: Type.Integer({
    description: 'Ways allocated to the run, or the ways requested if it is not placed yet.',
  }),
  measurement: nullable(
    Type.Object(
      {
        seconds: Type.Number(),
        cycles: nullable(Type.Integer({ description: 'Instructions + 10 x L1 misses + 100 x LLC misses.' })),
        i_refs: nullable(Type.Integer()),
        l1_misses: nullable(Type.Integer()),
        ll_misses: nullable(Type.Integer()),
      },
      { description: "The profiler's measurement. Counts are simulated." },
    ),
  ),
  secrets: { ...SecretNames, description: "Names of the run's secrets, in addition to the task's." },
  tenant: TenantName,
  ...shownOptionFields,
  retried: Type.Integer({ description: 'Number of retries after the program failed.' }),
  attempts: Type.Integer(),
  assigned_at: nullable({ ...Timestamp, description: 'When the latest attempt was placed on a node.' }),
  started_at: nullable(Timestamp),
  finished_at: nullable(Timestamp),
  error: nullable(Type.String({ description: 'The cause of the failure and its remedy.' })),
});
export type RunSummaryJson = Static<typeof RunSummary>;

const summaryExample: RunSummaryJson = {
  run_id: 'run123',
  function_name: 'sort',
  task_id: 'task123',
  purpose: 'run',
  mode: 'BENCHMARKED',
  state: 'succeeded',
  command: 'python3',
  input_size: 1024,
  time_limit_seconds: 60,
  node: '12D3KooWExample',
  domain: 0,
  ways: 4,
  choice: choiceExample,
  measure: null,
  measurement: null,
  secrets: [],
  tenant: 'default',
  ...presentRunOptions({}),
  retried: 0,
  attempts: 1,
  created_at: '2025-01-31T12:00:00.000Z',
  assigned_at: '2025-01-31T12:00:00.001Z',
  started_at: '2025-01-31T12:00:00.010Z',
  finished_at: '2025-01-31T12:00:00.040Z',
  error: null,
};

const Race = Type.Object(
  {
    run_id: Type.String({ description: 'Run id of the speculative attempt, which has its own record.' }),
    node: Type.String({ description: 'Node of the speculative attempt.' }),
    after_seconds: Type.Number({
      description: 'Seconds from the placement of the first attempt to the speculative attempt.',
    }),
    expected_seconds: Type.Number({ description: 'Expected duration of the run, in seconds.' }),
    state: {
      ...jsonOf(RunState),
      description: 'State of the speculative attempt; `succeeded` if it produced the result.',
    },
    beaten_node: nullable(
      Type.String({ description: 'Node of the first attempt if the speculative attempt won, else null.' }),
    ),
  },
  {
    description:
      'The speculative attempt started because the run was much slower than expected. Null if there was none.',
  },
);

const Receipt = Type.Object(
  {
    alone_seconds: Type.Number({
      description: 'Estimated duration if the program had run alone with the whole cache.',
    }),
    alone_least_seconds: Type.Number({ description: '5th percentile of the `alone_seconds` estimate.' }),
    alone_most_seconds: Type.Number({ description: '95th percentile of the `alone_seconds` estimate.' }),
    sharing_cost_seconds: Type.Number({ description: 'Time that the run took beyond `alone_seconds`.' }),
    basis: Type.String({ description: 'How much cache the run had.' }),
  },
  {
    description:
      "Estimated slowdown from limited cache, based on the function's current profiles. Null if the run has not succeeded or there is too little data; a later benchmark can supply it.",
  },
);

export const RunDetail = Type.Object(
  {
    ...RunSummary.properties,
    waits: nullable(
      Type.Object(
        {
          ahead: Type.Integer({ description: "Number of the tenant's runs ahead in the queue." }),
          why: Type.String(),
          turn_in_seconds: nullable(
            Type.Number({
              description:
                "Estimated seconds until the run starts, at the tenant's recent start rate. Null if unknown.",
            }),
          ),
        },
        { description: 'Why the run is waiting. Null if it is not waiting, or this node does not know.' },
      ),
    ),
    ways_reason: nullable(
      Type.String({
        description:
          'Why the run has this number of ways, and how many it would get alone. Null for benchmarks.',
      }),
    ),
    node_reason: nullable(
      Type.String({
        description:
          'Why the node was chosen, and why up to six others were not. Null before placement, or if a member ran an older version.',
      }),
    ),
    receipt: nullable(Receipt),
    race: nullable(Race),
    rival_of: nullable(
      Type.String({ description: 'For a speculative attempt, the id of the original run. Otherwise null.' }),
    ),
    earlier_attempts: Type.Optional(
      Type.Array(AttemptJson, {
        description: 'Attempts after which the run was requeued, oldest first. Absent if there are none.',
      }),
    ),
    result: nullable(Result),
  },
  {
    title: 'RunDetail',
    description: 'The run, with its result once it has finished.',
    examples: [
      {
        ...summaryExample,
        waits: null,
        ways_reason:
          '3 ways keep it within 5 % of its time with the whole cache; 1 more was free and helps it',
        node_reason: 'alpha had capacity; beta had too few free ways',
        receipt: {
          alone_seconds: 0.014,
          alone_least_seconds: 0.012,
          alone_most_seconds: 0.015,
          sharing_cost_seconds: 0.001,
          basis: 'its ways were not enforced, and it shared the cache with 1 other run on average',
        },
        race: null,
        rival_of: null,
        result: resultExample,
      },
    ],
  },
);
export type RunDetailJson = Static<typeof RunDetail>;

export const RunList = Type.Object(
  {
    runs: Type.Array(RunSummary),
    ...pageProperties,
    unsearched: Type.Optional(
      Type.Integer({
        description:
          'Older archived runs that `search` did not read. Absent if it read all. Other filters let it search further back.',
      }),
    ),
  },
  {
    title: 'RunList',
    description: 'Runs, newest first.',
    examples: [{ runs: [summaryExample], total: 1, next: null }],
  },
);
export type RunListJson = Static<typeof RunList>;

export const RunQuery = Type.Object({
  state: Type.Optional(Type.Enum([...RUN_STATES])),
  task_id: Type.Optional(TaskId),
  function_name: Type.Optional({
    ...FunctionName,
    description:
      "Only runs of this function in the caller's tenant, in any version. Use `task_id` for one version.",
  }),
  search: Type.Optional(
    Type.String({
      maxLength: 200,
      description:
        'Words, in any case. Each must start the run id or node id, or occur in NAME@VERSION, the node name or the error.',
    }),
  ),
  ...PageQuery,
});

export const RunParams = Type.Object({ run_id: RunId });

export const OutputQuery = Type.Object({
  stream: Type.Optional(
    Type.Enum(['stdout', 'stderr'], {
      description: 'Output stream. Default: stdout.',
      'x-expected': 'stdout or stderr',
    }),
  ),
  follow: Type.Optional(
    Type.Boolean({ description: 'Stream the output until the run finishes.', 'x-expected': 'true or false' }),
  ),
});

export const presentRuns = ({ runs, total, next, unsearched }: RunPage): RunListJson => ({
  runs: runs.map(presentRun),
  total,
  next: next && formatCursor(next),
  ...(unsearched !== undefined && { unsearched }),
});

export const presentRun = ({ run, functionName }: RunPage['runs'][number]): RunSummaryJson => ({
  run_id: run.spec.id,
  function_name: functionName ?? null,
  task_id: run.spec.taskId,
  purpose: run.spec.purpose,
  mode: run.spec.mode,
  state: run.state,
  command: run.spec.command,
  input_size: run.spec.inputSize,
  time_limit_seconds: run.spec.timeLimitMs / 1000,
  node: run.assignment?.node ?? null,
  domain: run.assignment?.domain ?? null,
  ways: run.assignment?.ways ?? run.spec.ways,
  choice: toJson(reportedChoice(run)),
  best_effort: isBestEffort(run.spec),
  measure: toJson(run.spec.measure),
  measurement: presentMeasurement(run.result?.measurement ?? null),
  secrets: namesOf(run.spec.secrets),
  tenant: tenantOf(run.spec),
  ...presentRunOptions(run.spec),
  retried: run.retried ?? 0,
  attempts: run.attempts,
  created_at: timestamp(run.spec.createdAtMs),
  assigned_at: timestampOrNull(run.assignment?.atMs ?? null),
  started_at: timestampOrNull(run.startedAtMs),
  finished_at: timestampOrNull(run.finishedAtMs),
  error: run.error,
});

const presentMeasurement = (measurement: Measurement | null): RunSummaryJson['measurement'] =>
  measurement && {
    seconds: measurement.seconds,
    cycles: measurement.counts?.cycles ?? null,
    i_refs: measurement.counts?.iRefs ?? null,
    l1_misses: measurement.counts?.l1Misses ?? null,
    ll_misses: measurement.counts?.llMisses ?? null,
  };

export const presentRunDetail = (view: RunView): RunDetailJson => ({
  ...presentRun(view),
  waits: presentWait(view),
  ways_reason: whyWays(view.run),
  node_reason: nodeReason(view.run),
  receipt: presentReceipt(view),
  race: presentRace(view.run),
  rival_of: view.run.spec.rivalOf?.runId ?? null,
  ...(view.run.earlierAttempts && { earlier_attempts: view.run.earlierAttempts.map(presentAttempt) }),
  result: isTerminal(view.run) ? presentResult(view) : null,
});

function presentWait({ waits }: RunView): RunDetailJson['waits'] {
  if (!waits) return null;
  const { ahead, why, turnInMs } = waits;
  return { ahead, why, turn_in_seconds: turnInMs === undefined ? null : Math.ceil(turnInMs / 1000) };
}

function presentReceipt({ receipt }: RunView): RunDetailJson['receipt'] {
  if (!receipt) return null;
  return {
    alone_seconds: receipt.aloneSeconds,
    alone_least_seconds: receipt.leastSeconds,
    alone_most_seconds: receipt.mostSeconds,
    sharing_cost_seconds: receipt.tookSeconds - receipt.aloneSeconds,
    basis: receipt.basis,
  };
}

function presentRace(run: Run): RunDetailJson['race'] {
  const { rival } = run;
  if (rival === undefined) return null;
  const { runId, node, afterMs, expectedMs, beaten, ended } = rival;
  const last = beaten === undefined ? 'cancelled' : 'succeeded';
  return {
    run_id: runId,
    node,
    after_seconds: afterMs / 1000,
    expected_seconds: expectedMs / 1000,
    state: ended ?? (isTerminal(run) ? last : 'running'),
    beaten_node: beaten?.node ?? null,
  };
}

/** A run that ended without a result (cancelled in the queue, lost) has no pid, no exit status and no time. */
export function presentResult(view: RunView): ResultJson {
  const { run, stdout, stderr } = view;
  const { spec, assignment, result } = run;
  const ns = result?.executionTimeNs ?? 0;
  const ways = assignment?.ways ?? spec.ways;
  const told = { stdout: stdout ?? NOTHING, stderr: stderr ?? NOTHING };
  const cut = {
    stdout: result?.stdout.truncated ?? false,
    stderr: result?.stderr.truncated ?? false,
  };
  return {
    id: spec.id,
    cos: ways,
    command: spec.command,
    input_size: spec.inputSize,
    pid: result?.pid ?? null,
    stdout: lenient.decode(told.stdout),
    stderr: lenient.decode(told.stderr),
    exit_status: result?.exitStatus ?? null,
    timestamp: timestampOrNull(result?.startedAtMs ?? run.startedAtMs),
    execution_time: { secs: Math.floor(ns / 1e9), nanos: Math.round(ns % 1e9) },
    warm: result?.warm ?? null,
    prepared_at: timestampOrNull(result?.preparedAtMs ?? null),
    ended_at: timestampOrNull(endedAtMs(run)),
    usage: toJson(result?.usage ?? null),
    node: assignment?.node ?? null,
    domain: assignment?.domain ?? null,
    ways,
    enforcement: result?.enforcement ?? null,
    enforcement_reason: result?.enforcementReason ?? null,
    cache_use: toJson(result?.cacheUse ?? null),
    bandwidth_percent: result?.bandwidthPercent ?? null,
    usual_ways: result?.usualWays ?? null,
    isolation: result?.isolation ?? null,
    choice: toJson(reportedChoice(run)),
    state: run.state,
    error: run.error,
    attempts: run.attempts,
    cpus: [...(result?.cpus ?? [])],
    stdout_truncated: cut.stdout,
    stderr_truncated: cut.stderr,
    stdout_base64: bytesUnlessText(told.stdout, cut.stdout),
    stderr_base64: bytesUnlessText(told.stderr, cut.stderr),
    ...presentProducts(view),
  };
}

const NOTHING = new Uint8Array();
const lenient = new TextDecoder('utf-8', { ignoreBOM: true });

/** @param isCut in the middle of a letter it is text still */
function bytesUnlessText(bytes: Uint8Array, isCut: boolean): string | null {
  try {
    new TextDecoder('utf-8', { fatal: true }).decode(bytes, { stream: isCut });
    return null;
  } catch {
    return Buffer.from(bytes).toString('base64');
  }
}

/** Never after the run's own end, whatever its node said that the program took. */
const endedAtMs = ({ result, finishedAtMs }: Run): number | null =>
  result === null || result.pid === null || finishedAtMs === null
    ? null
    : Math.min(finishedAtMs, result.startedAtMs + Math.round(result.executionTimeNs / 1e6));

const timestampOrNull = (epochMs: number | null): string | null =>
  epochMs === null ? null : timestamp(epochMs);
