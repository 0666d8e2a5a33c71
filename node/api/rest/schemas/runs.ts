/** Run summaries and run listings as JSON, and the parameters of the run routes. */

import Type, { type Static } from 'typebox';
import { FunctionName, nullable, RunId, TaskId } from '../../../../protocols/schema/fields.ts';
import { type Measurement, RUN_STATES, RunSpec, RunState } from '../../../../protocols/schema/run.ts';
import { TenantName, tenantOf } from '../../../../protocols/schema/tenant.ts';
import { deferredList } from '../../../base/lib/json-writer.ts';
import { isBestEffort } from '../../../master/scheduler/demand.ts';
import type { RunPage } from '../../service/run-reader.ts';
import { jsonOf, jsonProperties, timestamp, toJson } from '../json.ts';
import { reportedChoice } from '../why-ways.ts';
import { documented, flag, integer, named, RawBody, Timestamp, text, timestampOrNull } from './fields.ts';
import { formatCursor, PageQuery, pageProperties } from './pages.ts';
import { presentRunOptions, shownOptionFields } from './run-options.ts';
import { choice, choiceExample } from './run-result.ts';
import { namesOf, SecretNames } from './secrets.ts';

const { taskId, purpose, mode, command, inputSize, measure, createdAtMs } = RunSpec.properties;

export const RunSummary = named('Run', {
  run_id: jsonOf(RunId),
  function_name: nullable(text('Function name. Null if the function was deleted.')),
  schedule: Type.Optional(text('The schedule that created the run, unless it has been deleted.')),
  ...jsonProperties({ taskId, purpose, mode, command, inputSize, measure, createdAtMs }),
  choice,
  best_effort: Type.Optional(flag('Whether the run shares ways instead of waiting for its own.')),
  state: jsonOf(RunState),
  time_limit_seconds: Type.Number(),
  node: nullable(Type.String()),
  domain: nullable(Type.Integer()),
  ways: integer('Ways allocated to the run, or the ways requested if it is not placed yet.'),
  measurement: nullable(
    Type.Object(
      {
        seconds: Type.Number(),
        cycles: nullable(integer('Instructions + 10 x L1 misses + 100 x LLC misses.')),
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
  retried: integer('Number of retries after the program failed.'),
  attempts: Type.Integer(),
  assigned_at: nullable({ ...Timestamp, description: 'When the latest attempt was placed on a node.' }),
  started_at: nullable(Timestamp),
  finished_at: nullable(Timestamp),
  error: nullable(text('The cause of the failure and its remedy.')),
});
export type RunSummaryJson = Static<typeof RunSummary>;

export const summaryExample: RunSummaryJson = {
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

export const RunList = documented('RunList', {
  description: 'Runs, newest first.',
  properties: {
    runs: Type.Array(RunSummary),
    ...pageProperties,
    unsearched: Type.Optional(
      integer(
        'Older archived runs that `search` did not read. Absent if it read all. Other filters let it search further back.',
      ),
    ),
  },
  examples: [{ runs: [summaryExample], total: 1, next: null }],
});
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

export const OutputAnswer = RawBody(
  'application/octet-stream',
  'The bytes as the program wrote them.',
  'sorted\n',
);

export const presentRuns = ({ runs, total, next, unsearched }: RunPage): RunListJson => ({
  runs: deferredList(runs, presentRun),
  total,
  next: next && formatCursor(next),
  ...(unsearched !== undefined && { unsearched }),
});

export const presentRun = ({ run, functionName, schedule }: RunPage['runs'][number]): RunSummaryJson => ({
  run_id: run.spec.id,
  function_name: functionName ?? null,
  ...(schedule !== undefined && { schedule }),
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
