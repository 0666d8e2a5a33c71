/** Tasks and their profiles as JSON. */

import Type, { type Static } from 'typebox';
import {
  amount,
  FunctionName,
  MAX_NAME_BYTES,
  nullable,
  TaskId,
} from '../../../../protocols/schema/fields.ts';
import { SettingsFields } from '../../../../protocols/schema/function-config.ts';
import { urlAccessOf } from '../../../../protocols/schema/lambda.ts';
import { mean } from '../../../../protocols/schema/statistics.ts';
import { MAX_WARM, MaxRunning, Profile, Task as TaskNoun } from '../../../../protocols/schema/task.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import { DriftView } from '../../../../protocols/schema/views.ts';
import type { TaskView } from '../../service/task-views.ts';
import { jsonOf, jsonProperties, toJson } from '../json.ts';
import {
  documented,
  flag,
  integer,
  NeedsShown,
  named,
  needsFields,
  presentNeeds,
  text,
  textList,
} from './fields.ts';
import { FunctionFields, presentFunctionFields } from './function-fields.ts';
import { OptionalPageQuery, pageProperties } from './pages.ts';
import { presentTaskSecrets, SecretNames, SecretsField } from './secrets.ts';
import { presentVariables, VariablesField } from './variables.ts';

export const TaskIdBody = documented('NewTask', {
  description: 'The task is stored on a majority of the voters.',
  properties: { task_id: Type.String(), warnings: Type.Optional(Type.Array(Type.String())) },
  examples: [{ task_id: 'task123' }],
});

export const UploadForm = documented('Upload', {
  description: 'The file, and optional fields before or after it.',
  properties: {
    file: Type.String({ format: 'binary', description: 'The program. Its name must not contain a path.' }),
    name: Type.Optional(
      Type.String({
        minLength: 1,
        maxLength: MAX_NAME_BYTES,
        description: 'Function name for POST /submit; default: the file name without its extension.',
      }),
    ),
    command: Type.Optional(
      text('Command that POST /submit starts the file with. Default: chosen by its extension or #! line.'),
    ),
    entry: Type.Optional(
      text(
        "For an archive (.tar, .tar.gz, .tgz, .zip): the path of the program to start. The archive's contents appear in each run's working directory.",
      ),
    ),
    environment: Type.Optional(VariablesField),
    secrets: Type.Optional(SecretsField),
    warm: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: MAX_WARM,
        description:
          "Pre-warmed python3 or node interpreters, with the file's imports loaded, on each node that recently ran the task. Default: 0.",
      }),
    ),
    max_running: Type.Optional(MaxRunning),
    settings: Type.Optional(SettingsFields),
    ...needsFields,
  },
});

const MostRunning = nullable(MaxRunning);

const {
  secrets: _sealed,
  warm: _warm,
  needs: _needs,
  maxRunning: _maxRunning,
  version: _version,
  entry: _entry,
  environment: _environment,
  deployment: _deployment,
  settings: _settings,
  secretsFrom: _secretsFrom,
  functionId: _functionId,
  given: _given,
  startStatus,
  staged: _staged,
  lambda: _lambda,
  untrusted: _untrusted,
  ...shownProperties
} = TaskNoun.properties;
const { id, ...taskProperties } = jsonProperties(shownProperties);
const Task = named('Task', {
  task_id: id,
  ...taskProperties,
  entry: nullable(text('Path of the program in the archive. Null if the task is not an archive.')),
  environment: VariablesField,
  secrets: SecretNames,
  secret_environment: Type.Optional({
    ...SecretNames,
    description: 'Names of its secret variables. Absent if it has none.',
  }),
  warm: integer('Pre-warmed processes on each node that recently ran the task.'),
  max_running: MostRunning,
  ...NeedsShown,
  cpus_configured: Type.Optional(
    flag(
      "True if the function sets `cpus`. Otherwise it is absent, `cpus` is 1, and a handler's CPU is measured.",
    ),
  ),
  ...FunctionFields.properties,
  untrusted: Type.Optional(
    flag(
      'True if its code or settings come from a caller without the scope `admin`, so that it needs a sandbox. Absent otherwise, and outside the default tenant, where every version needs one.',
    ),
  ),
  start_status: Type.Optional(jsonOf(startStatus)),
  version: integer('Version of the function, as used in NAME@VERSION.'),
});
export type TaskJson = Static<typeof Task>;

export const presentTask = ({
  id: task_id,
  secrets,
  entry,
  environment,
  warm = 0,
  needs,
  maxRunning,
  version = 1,
  deployment,
  settings,
  given: _given,
  staged: _staged,
  lambda: _lambda,
  functionId: _functionId,
  ...task
}: TaskNoun): TaskJson => ({
  task_id,
  ...toJson({ ...task, tenant: tenantOf(task) }),
  entry: entry ?? null,
  environment: presentVariables(environment),
  ...presentTaskSecrets(secrets),
  warm,
  max_running: maxRunning ?? null,
  ...presentNeeds(needs),
  ...(needs?.cpus !== undefined && { cpus_configured: true }),
  ...presentFunctionFields(deployment, settings),
  version,
});

const {
  taskId: _,
  points,
  beyond: __,
  reuse: ___,
  hierarchy,
  calls,
  interference,
  unsized,
  pages,
  ...profileProperties
} = Profile.properties;
const ProfileBody = named('Profile', {
  ...jsonProperties(profileProperties),
  hierarchy: Type.Optional(jsonOf(hierarchy)),
  calls: Type.Optional(jsonOf(calls)),
  interference: Type.Optional(jsonOf(interference)),
  unsized: Type.Optional(jsonOf(unsized)),
  pages: nullable(jsonOf(pages)),
  points: Type.Array(
    Type.Object({
      ...jsonProperties(points.items.properties),
      bandwidth_bytes_per_second: nullable(amount({ description: 'Memory bandwidth. Null if unknown.' })),
      mean_seconds: nullable(amount()),
      spread_seconds: nullable(amount({ description: 'Standard deviation of the samples.' })),
    }),
  ),
});

const presentProfile = ({
  taskId: _,
  points,
  beyond: __,
  reuse: ___,
  pages,
  ...profile
}: Profile): Static<typeof ProfileBody> => ({
  ...toJson(profile),
  pages: pages ?? null,
  points: points.map((point) => ({
    ...toJson(point),
    bandwidth_bytes_per_second: point.bandwidthBytesPerSecond ?? null,
    mean_seconds: meanOrNull(point.seconds),
    spread_seconds: spread(point.seconds),
  })),
});

export const meanOrNull = (values: readonly number[]): number | null =>
  values.length === 0 ? null : mean(values);

/** The sample standard deviation. Null for fewer than two values. */
function spread(values: readonly number[]): number | null {
  const centre = meanOrNull(values);
  if (centre === null || values.length < 2) return null;
  const squares = values.reduce((sum, value) => sum + (value - centre) ** 2, 0);
  return Math.sqrt(squares / (values.length - 1));
}

export const Drift = jsonOf(nullable(DriftView));

const taskExample = {
  task_id: 'task123',
  name: 'quick_sort',
  file_name: 'quick_sort.py',
  sha256: '9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08',
  size: 512,
  command: 'python3',
  created_at: '2025-01-31T12:00:00.000Z',
  tenant: 'default',
  entry: null,
  environment: {},
  secrets: [],
  warm: 2,
  max_running: 3,
  memory_bytes: 268_435_456,
  cpus: 1,
  version: 1,
};

export const TaskQuery = Type.Object(OptionalPageQuery);
export const TaskList = documented('TaskList', {
  description: 'Tasks, newest first.',
  properties: { tasks: Type.Array(Task), ...pageProperties },
  examples: [{ tasks: [taskExample], total: 1, next: null }],
});

const ConfiguredUrl = Type.Object(
  {
    address: nullable(text('Null if the answering node serves no function URLs.')),
    access: Type.Enum(['public', 'token', 'denied']),
  },
  {
    description:
      "The function's URL from Lambda's API, which serves the newest version. Absent if it has none.",
  },
);

export const TaskDetail = documented('TaskDetail', {
  description: 'The task and its profiles.',
  properties: {
    ...Task.properties,
    profiles: Type.Array(ProfileBody),
    drift: Drift,
    function_url: Type.Optional(
      text(
        "The function's URL, if this version has the `url` setting and the answering node serves function URLs.",
      ),
    ),
    configured_url: Type.Optional(ConfiguredUrl),
  },
  examples: [
    {
      ...taskExample,
      profiles: [
        {
          input_size: 1024,
          command: 'python3',
          profiler: 'wallclock',
          note: null,
          ways: 16,
          way_bytes: 1048576,
          cpu_model: 'Example CPU',
          pages: 780,
          node: '12D3KooWExample',
          measured_at: '2025-01-31T12:01:00.000Z',
          points: [
            {
              ways: 16,
              seconds: [0.015, 0.015],
              bandwidth_bytes_per_second: null,
              mean_seconds: 0.015,
              spread_seconds: 0,
            },
          ],
        },
      ],
      drift: null,
    },
  ],
});

export type TaskDetailJson = Static<typeof TaskDetail>;

export function presentTaskDetail(
  { task, profiles, drift, lambdaResource: resource }: TaskView,
  urlOf: (host: { readonly name: string; readonly tenant: string }) => string | null,
): TaskDetailJson {
  const access = resource && urlAccessOf(resource);
  const address = resource?.url ? urlOf({ name: resource.url.label, tenant: resource.tenant }) : null;
  const url = task.settings?.url && urlOf({ name: task.name, tenant: tenantOf(task) });
  return {
    ...presentTask(task),
    ...(url && { function_url: url }),
    profiles: profiles.map(presentProfile),
    drift: toJson(drift),
    ...(access && { configured_url: { address, access } }),
  };
}

export const TaskParams = Type.Object({ task_id: TaskId });

export const FunctionParams = Type.Object({
  name: {
    ...FunctionName,
    description: 'NAME for the newest version, NAME@VERSION, or NAME@ALIAS for its main version.',
  },
});

export const LimitsBody = documented('TaskLimits', {
  description: 'The concurrency limit. Null removes it.',
  properties: { max_running: MostRunning },
  examples: [{ max_running: 3 }],
});

export const TaskAnswer = { ...Task, description: 'The updated task.', examples: [taskExample] };

export const DeleteTaskQuery = Type.Object({
  force: Type.Optional(
    Type.Boolean({
      description: "Cancel the task's unfinished runs. Without this, they block the deletion.",
      'x-expected': 'true or false',
    }),
  ),
});

export const DeletedTask = documented('DeletedTask', {
  description: 'The task was deleted.',
  properties: {
    task_id: Type.String(),
    name: Type.String(),
    version: Type.Optional(nullable(integer('The deleted version. Null if it was never live.'))),
    newest_version: Type.Optional(
      nullable(integer('The version that now serves the name. Null if none is left.')),
    ),
    cancelled_runs: textList('Ids of the runs that the deletion cancelled.'),
    warnings: Type.Optional(textList('How the version that now serves misses the data in volumes.')),
  },
  examples: [
    { task_id: 'task123', name: 'quick_sort', version: 3, newest_version: 2, cancelled_runs: ['run123'] },
  ],
});

/** Formats the mean time of the profile's measured point with the most cache ways. */
export function presentBestTime(profile: Profile): string {
  const best = profile.points.reduce<Profile['points'][number] | undefined>(
    (most, point) => (most === undefined || point.ways > most.ways ? point : most),
    undefined,
  );
  return renderSeconds(meanOrNull(best?.seconds ?? []) ?? 0);
}

/**
 * Formats a duration for display. Below a millisecond it uses whole microseconds (`850us`). Below a second it uses
 * milliseconds, with one decimal below ten (`1.5ms`, `15ms`). Otherwise it uses seconds with up to three decimals
 * (`1.234s`). Trailing zeros are omitted.
 */
function renderSeconds(seconds: number): string {
  const micros = Math.round(seconds * 1e6);
  if (micros < 1000) return `${micros}us`;
  const millis = micros < 9950 ? Math.round(micros / 100) / 10 : Math.round(micros / 1000);
  if (millis < 1000) return `${millis}ms`;
  return `${Math.round(seconds * 1000) / 1000}s`;
}
