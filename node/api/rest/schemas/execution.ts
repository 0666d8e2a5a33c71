/** Request and response schemas of run, benchmark and submit. */

import Type, { type Static } from 'typebox';
import {
  Command,
  FunctionName,
  MaxSlowdownField,
  TaskId,
  TimeLimitField,
} from '../../../../protocols/schema/fields.ts';
import { MAX_TRIAL_ROUNDS, MIN_TRIAL_ROUNDS } from '../../../../protocols/schema/interference.ts';
import { PROFILERS } from '../../../../protocols/schema/task.ts';
import { documented, flag, InputSizeField, Refusal, text, Verbatim } from './fields.ts';
import { FileFields } from './files.ts';
import { runOptionFields } from './run-options.ts';
import { Result, resultExample } from './run-result.ts';
import { SecretsField } from './secrets.ts';

const { state } = Result.properties;

const executed = {
  command: Type.Optional(Command),
  task_id: TaskId,
  input_size: Type.Optional(InputSizeField),
  parameters: Type.Optional(
    Verbatim({
      description:
        'The event, as for /submit. `command` and `input_size` are required unless this or `inputs` is given.',
    }),
  ),
  ...FileFields.properties,
  time_limit_seconds: Type.Optional(TimeLimitField),
};

export const RunBody = documented('RunRequest', {
  properties: {
    ...executed,
    max_slowdown: Type.Optional(MaxSlowdownField),
    secrets: Type.Optional(SecretsField),
    race: runOptionFields.race,
    unmeasured: Type.Optional(
      flag(
        'Run the task even if it was not benchmarked (mode INOP), with its observed cache need or else an equal share of the cache. Default: false.',
      ),
    ),
  },
  examples: [{ command: 'python3', task_id: 'task123', input_size: 1024 }],
});
export type RunBodyJson = Static<typeof RunBody>;

export const NOT_READY =
  'Task is not yet ready for execution. Try benchmarking it with a specific input size';
export const BENCHMARKED = 'Benchmarking was successful and task is ready for execution';

export const RunAnswer = Type.Union(
  [
    Type.Object({ result: Result, mode: Type.Enum(['INOP', 'BENCHMARKED', 'ASSISTED']) }),
    Type.Object({
      message: text(
        'Nothing was run, because the task was not benchmarked (mode INOP). Benchmark it, or set `unmeasured`.',
      ),
    }),
  ],
  {
    title: 'RunAnswer',
    description:
      'The result of the run, or why there was none. The header fsched-mode has the mode in both cases.',
    headers: { 'fsched-mode': { type: 'string', enum: ['INOP', 'BENCHMARKED', 'ASSISTED'] } },
    examples: [{ message: NOT_READY }, { result: resultExample, mode: 'BENCHMARKED' }],
  },
);

export const BenchmarkBody = documented('BenchmarkRequest', {
  properties: {
    ...executed,
    profiler: Type.Optional(
      Type.Enum(['auto', ...PROFILERS], {
        description:
          'Measurement method. resctrl: timing in real cache partitions. cachegrind: cache simulation. wallclock: timing only, with no cache information. auto: the first of these that a node supports.',
        'x-expected': 'auto, resctrl, cachegrind or wallclock',
      }),
    ),
    rounds: Type.Optional(
      Type.Integer({
        minimum: MIN_TRIAL_ROUNDS,
        maximum: MAX_TRIAL_ROUNDS,
        description:
          'Rounds of four warm calls of a handler, alone and beside neighbours, for about a minute at most. They do not count as executions. Default: as many as the unused executions allow.',
      }),
    ),
    executions: Type.Optional(
      Type.Integer({
        minimum: 2,
        maximum: 48,
        description:
          'Maximum measured executions, after one unmeasured execution. The model selects the most informative way counts. Default: as many as the curve needs.',
      }),
    ),
  },
  examples: [{ command: 'python3', task_id: 'task123', input_size: 1024, profiler: 'auto' }],
});

export const BenchmarkProgress = documented('BenchmarkProgress', {
  description:
    'The benchmark is running. Repeat the request with this Idempotency-Key in time, or it is cancelled.',
  properties: { idempotency_key: Type.String(), poll_within_seconds: Type.Number() },
  examples: [{ idempotency_key: 'key123', poll_within_seconds: 30 }],
});

export const BenchmarkAnswer = documented('Benchmark', {
  description: 'The task is ready for execution.',
  properties: {
    message: Type.String(),
    exec_time: Type.Object({
      input_size: Type.Integer(),
      time: text(
        'Mean time with the most ways, such as "850us", "15ms" or "1.234s". With cachegrind it is an estimate for a 1 GHz machine.',
      ),
    }),
  },
  examples: [{ message: BENCHMARKED, exec_time: { input_size: 1024, time: '15ms' } }],
});

export const PARAMETERS_DESCRIPTION =
  'Any JSON value. The program receives it byte for byte on standard input and, up to 100 KiB, in FSCHED_PARAMETERS; FSCHED_PARAMETERS_BYTES has its size. A handler receives it as its event. The input size is the field that the function names in `size_from`, else `input_size`, else a guess: the length in bytes.';

export const SubmitBody = documented('Submission', {
  properties: {
    function_name: {
      ...FunctionName,
      description: 'Function to run: NAME for the newest version, NAME@VERSION or NAME@ALIAS.',
    },
    parameters: Type.Optional(Verbatim({ description: PARAMETERS_DESCRIPTION })),
    max_slowdown: Type.Optional(MaxSlowdownField),
    secrets: Type.Optional(SecretsField),
    time_limit_seconds: Type.Optional(TimeLimitField),
    ...runOptionFields,
    after_outputs: Type.Optional(
      Type.Boolean({
        description: 'Stage the output files of the `after` runs in after/0, after/1 and so on.',
        'x-expected': 'true or false',
      }),
    ),
    ...FileFields.properties,
  },
  examples: [{ function_name: 'my_function', parameters: { arg1: 'value1' } }],
});

export type SubmitBodyJson = Static<typeof SubmitBody>;

export const MAX_BATCH = 10_000;
export const BatchBody = documented('Batch', {
  properties: { runs: Type.Array(SubmitBody, { minItems: 1, maxItems: MAX_BATCH }) },
  examples: [
    {
      runs: [
        { function_name: 'squares', parameters: { input_size: 1000 } },
        { function_name: 'squares', parameters: { input_size: 2000 } },
      ],
    },
  ],
});

export const BatchAnswer = documented('BatchAnswer', {
  description: 'Entries with a run_id are committed and will execute.',
  properties: {
    runs: Type.Array(Type.Union([Type.Object({ run_id: Type.String(), state }), Refusal]), {
      description: 'In request order: each created run, or the reason it was rejected.',
    }),
  },
  examples: [
    {
      runs: [
        { run_id: 'run123', state: 'queued' },
        { code: 'QUEUE_FULL', message: 'the queue is full; try again later' },
      ],
    },
  ],
});

export const SubmitQuery = Type.Object({
  wait: Type.Optional(
    Type.Number({
      minimum: 0,
      maximum: 3600,
      description: 'Seconds to wait for the run to finish. Behind a proxy, 202 may come earlier.',
      'x-expected': 'a number of seconds from 0 to 3600',
    }),
  ),
});

export const Accepted = documented('AcceptedRun', {
  description: 'The run is committed and will execute.',
  properties: { run_id: Type.String(), status_url: Type.String(), state },
  headers: { location: { type: 'string', description: 'Path at which to poll the run.' } },
  examples: [{ run_id: 'run123', status_url: '/runs/run123', state: 'queued' }],
});
