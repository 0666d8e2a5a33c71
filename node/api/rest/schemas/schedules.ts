/** Schedules as JSON. */
import Type, { type Static } from 'typebox';
import { nullable } from '../../../../protocols/schema/fields.ts';
import { ArgumentVector } from '../../../../protocols/schema/function.ts';
import { RunState } from '../../../../protocols/schema/run.ts';
import { Schedule, ScheduleName } from '../../../../protocols/schema/schedule.ts';
import { DEFAULT_TENANT, tenantOf } from '../../../../protocols/schema/tenant.ts';
import { MAX_DEPTH } from '../../../base/lib/json.ts';
import { depthOf } from '../../../base/lib/json-source.ts';
import { rawJson } from '../../../base/lib/json-writer.ts';
import { ApiError } from '../../../calls/http/errors.ts';
import type { ScheduleRequest } from '../../../master/requests.ts';
import type { ScheduleView } from '../../../master/triggers/schedule-service.ts';
import { jsonOf, jsonProperties, toJson } from '../json.ts';
import { SubmitBody } from './execution.ts';
import { documented, flag, named, Timestamp, text, timestampOrNull } from './fields.ts';
import { RecurringOptionsJson, recurringOptionFields, toRecurringOptions } from './run-options.ts';

const { name, cron, timezone, missed, overlap } = Schedule.properties;
const { function_name, parameters, max_slowdown, time_limit_seconds } = SubmitBody.properties;

const DEFAULTS = { timezone: 'UTC', missed: 'once', overlap: 'allow' } as const;

const bodyExample = {
  name: 'nightly-report',
  function_name: 'report',
  cron: '30 2 * * *',
  timezone: 'Europe/Berlin',
  parameters: { input_size: 1000 },
} as const;

export const ScheduleBody = documented('ScheduleRequest', {
  properties: {
    name,
    function_name: {
      ...function_name,
      description: 'Function to run: NAME for its newest version, NAME@VERSION or NAME@ALIAS.',
    },
    cron,
    timezone: Type.Optional({ ...timezone, default: DEFAULTS.timezone }),
    parameters,
    command: Type.Optional({
      ...ArgumentVector,
      description:
        "A command to run in the function's environment instead of calling it, as with POST /functions/{name}/exec. Needs the scope operate.",
    }),
    max_slowdown,
    time_limit_seconds,
    ...recurringOptionFields,
    missed: Type.Optional({ ...missed, default: DEFAULTS.missed }),
    overlap: Type.Optional({ ...overlap, default: DEFAULTS.overlap }),
  },
  examples: [bodyExample],
});

export const ScheduleParams = Type.Object({ name: ScheduleName });

export const PauseBody = documented('SchedulePause', {
  properties: {
    paused: flag('True pauses the schedule, false resumes it. Occurrences during the pause are skipped.'),
  },
  examples: [{ paused: true }],
});

const {
  id: _,
  parameters: __,
  tenantScoped: _scoped,
  timeLimitMs: _limit,
  eventBridge: _event,
  argv: _argv,
  untrusted: _untrusted,
  ...told
} = Schedule.properties;
const ScheduleObject = named('Schedule', {
  ...jsonProperties(told),
  parameters: Type.Unknown({ description: 'Parameters of each run, as submitted. Null if there are none.' }),
  event_bridge: Type.Optional(flag("Each run gets EventBridge's scheduled event instead of the parameters.")),
  command: Type.Optional(ArgumentVector),
  time_limit_seconds,
  options: RecurringOptionsJson,
  paused: Type.Boolean(),
  next_at: nullable({
    ...Timestamp,
    description: 'When the next run is due; null while the schedule is paused.',
  }),
  last_run: nullable(
    Type.Object({
      run_id: Type.String(),
      due_at: Timestamp,
      state: {
        ...jsonOf(nullable(RunState)),
        description: 'State of the run. Null if it is no longer retained.',
      },
    }),
  ),
  last_skipped: nullable(
    Type.Object(
      { due_at: Timestamp, reason: Type.String() },
      { description: 'The last occurrence that was skipped.' },
    ),
  ),
  trouble: nullable(text('Why the run that is due has not been created yet. Creation is retried.')),
});
export type ScheduleJson = Static<typeof ScheduleObject>;

const example: ScheduleJson = {
  ...bodyExample,
  max_slowdown: null,
  ...DEFAULTS,
  timezone: bodyExample.timezone,
  created_at: '2025-01-31T12:00:00.000Z',
  created_by: 'root',
  tenant: 'default',
  paused: false,
  next_at: '2025-02-02T01:30:00.000Z',
  last_run: { run_id: 'run123', due_at: '2025-02-01T01:30:00.000Z', state: 'succeeded' },
  last_skipped: null,
  trouble: null,
};

export const ScheduleAnswer = { ...ScheduleObject, description: 'The schedule.', examples: [example] };
export const ScheduleList = documented('ScheduleList', {
  description: 'Schedules, oldest first.',
  properties: { schedules: Type.Array(ScheduleObject) },
  examples: [{ schedules: [example] }],
});

export function presentSchedule(view: ScheduleView): ScheduleJson {
  const { schedule, paused, nextAtMs, lastRun, lastRunState, lastSkipped, trouble } = view;
  const {
    id: _,
    tenantScoped: _scoped,
    untrusted: _untrusted,
    parameters,
    eventBridge,
    argv,
    timeLimitMs,
    ...rest
  } = schedule;
  return {
    ...toJson({ ...rest, tenant: tenantOf(schedule) }),
    parameters: parameters === null ? null : rawJson(parameters),
    ...(eventBridge && { event_bridge: true }),
    ...(argv && { command: [...argv] }),
    ...(timeLimitMs !== undefined && { time_limit_seconds: timeLimitMs / 1000 }),
    paused,
    next_at: timestampOrNull(nextAtMs),
    last_run: lastRun && { ...toJson(lastRun), state: lastRunState },
    last_skipped: toJson(lastSkipped),
    trouble,
  };
}

export const toScheduleRequest = (body: Static<typeof ScheduleBody>, tenant: string): ScheduleRequest => ({
  name: body.name,
  functionName: body.function_name,
  cron: body.cron,
  timezone: body.timezone ?? DEFAULTS.timezone,
  parameters: body.parameters === undefined ? null : checkNesting(body.parameters, '"parameters"'),
  ...(body.command && { argv: body.command }),
  maxSlowdown: body.max_slowdown ?? null,
  ...(body.time_limit_seconds !== undefined && { timeLimitMs: Math.ceil(body.time_limit_seconds * 1000) }),
  ...toRecurringOptions(body),
  missed: body.missed ?? DEFAULTS.missed,
  overlap: body.overlap ?? DEFAULTS.overlap,
  ...(tenant !== DEFAULT_TENANT && { tenant }),
});

/** Responses include a schedule's parameters, and the indented form of a deep value is huge. */
export function checkNesting(json: string, what: string): string {
  if (depthOf(json) <= MAX_DEPTH) return json;
  throw new ApiError('BAD_REQUEST', `${what} is nested too deeply: the limit is ${MAX_DEPTH} levels`);
}
