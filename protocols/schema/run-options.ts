/**
 * The options that say when and where a run executes, each declared once in `RUN_OPTIONS`. The run record, arrays,
 * schedules, triggers, REST, feature gating and the idempotency comparison all derive from that table.
 */
import Type, { type TOptional } from 'typebox';
import { listOf, Needs, nullable, RunId, type Value, whole } from './fields.ts';
import {
  booleanField,
  deadlineOption,
  flagOption,
  integerOption,
  labelsOption,
  NOT_SHOWN,
  option,
} from './option-kinds.ts';
import { fail, succeed } from './outcome.ts';

export const MAX_PRIORITY = 100;
const MAX_RETRIES = 20;
const MAX_AFTER = 1000;
const DAY_SECONDS = 86_400;

const after = option({
  stored: Type.Object({
    runId: RunId,
    /** Whether all the runs that this run waits for have to succeed. */
    succeeded: Type.Boolean(),
    /**
     * The runs to wait for besides `runId`. The list is emptied when this run finishes, and the hash
     * `RunSpec.afterDigest` then identifies the original list.
     */
    others: Type.Optional(listOf(RunId, MAX_AFTER - 1)),
  }),
  request: {
    after: Type.Optional(
      Type.Union([RunId, Type.Array(RunId, { minItems: 1, maxItems: MAX_AFTER })], {
        description: 'One or more runs that must finish before this run starts.',
        'x-expected': `the id of a run, or a list of 1 to ${MAX_AFTER} of them`,
      }),
    ),
    after_any_end: Type.Optional(
      booleanField('Start even if an `after` run did not succeed. Default: cancel this run.'),
    ),
  },
  parse({ after: ids = [], after_any_end: anyEnd }) {
    const [runId, ...others] = new Set([ids].flat());
    if (runId === undefined) return succeed(undefined);
    return succeed({ runId, succeeded: anyEnd !== true, ...(others.length > 0 && { others }) });
  },
  ...NOT_SHOWN,
});

const retry = option({
  stored: Type.Object({
    times: whole({ minimum: 1, maximum: MAX_RETRIES }),
    backoffMs: whole({ maximum: DAY_SECONDS * 1000 }),
    /** The exit codes that trigger a retry. Null means any non-zero exit code. */
    exits: nullable(listOf(whole({ maximum: 255 }), 64)),
    timeouts: Type.Boolean(),
  }),
  request: {
    retries: Type.Optional(
      whole({
        maximum: MAX_RETRIES,
        description:
          'Maximum number of retries after the program fails. Default: the `event_retries` of the function, or 0.',
      }),
    ),
    backoff_seconds: Type.Optional(
      Type.Number({
        minimum: 0,
        maximum: DAY_SECONDS,
        description: 'Delay before the first retry, doubled for each further one. Default: 1.',
      }),
    ),
    retry_on: Type.Optional(
      Type.Array(Type.Union([Type.Integer({ minimum: 1, maximum: 255 }), Type.Literal('timeout')]), {
        minItems: 1,
        maxItems: 64,
        description:
          'Exit codes that trigger a retry. Add `timeout` to retry timeouts. Default: any non-zero code.',
        'x-expected': 'a list of exit statuses from 1 to 255, and "timeout"',
      }),
    ),
  },
  parse({ retries: times = 0, backoff_seconds: backoff, retry_on: on }) {
    if (times === 0)
      return (backoff ?? on) === undefined
        ? succeed(undefined)
        : fail('"backoff_seconds" and "retry_on" need "retries" of 1 or more');
    return succeed({
      times,
      backoffMs: Math.ceil((backoff ?? 1) * 1000),
      exits: on?.filter((each) => typeof each === 'number') ?? null,
      timeouts: on?.includes('timeout') === true,
    });
  },
  ...NOT_SHOWN,
});

export const toNeeds = (body: { readonly memory_bytes?: number; readonly cpus?: number }): Needs => ({
  ...(body.memory_bytes !== undefined && { memoryBytes: body.memory_bytes }),
  ...(body.cpus !== undefined && { cpus: body.cpus }),
});

const needs = option({
  stored: Needs,
  request: { memory_bytes: Needs.properties.memoryBytes, cpus: Needs.properties.cpus },
  parse: (body) => succeed((body.memory_bytes ?? body.cpus) === undefined ? undefined : toNeeds(body)),
  response: {
    memory_bytes: nullable(
      Type.Integer({ description: 'Reserved memory in bytes; null if none is reserved.' }),
    ),
    cpus: Type.Number({ description: 'Reserved CPUs.' }),
  },
  present: (value) => ({ memory_bytes: value?.memoryBytes ?? null, cpus: value?.cpus ?? 1 }),
  // The stored value includes the function's defaults, so compare only the fields that the request sets.
  compare: (stored, { memoryBytes, cpus }: Needs | undefined = {}) => ({
    memory_bytes: memoryBytes === undefined || memoryBytes === stored?.memoryBytes,
    cpus: cpus === undefined || cpus === stored?.cpus,
  }),
});

/** All run options, keyed by their field name in the replicated log. */
export const RUN_OPTIONS = {
  priority: integerOption(
    { name: 'priority', description: "Among a tenant's runs, higher priorities start first." },
    -MAX_PRIORITY,
    MAX_PRIORITY,
  ),
  startByMs: deadlineOption({
    name: 'start_by',
    description: 'The run times out if it has not started by this time.',
  }),
  finishByMs: deadlineOption({
    name: 'finish_by',
    description: 'The run is stopped and times out if it has not finished by this time.',
  }),
  after,
  retry,
  needs,
  requires: labelsOption({
    name: 'requires',
    description: 'Labels that the node must have (`fsched start --label`).',
  }),
  prefers: labelsOption({
    name: 'prefers',
    description: 'Prefer the node with most of these labels, among those with free capacity.',
  }),
  spread: flagOption({
    name: 'spread',
    description:
      'Prefer the node with the fewest spread runs of this function version, among those with free capacity.',
  }),
  race: {
    ...flagOption({
      name: 'race',
      description:
        'Allow a speculative attempt on another node when the run takes much longer than expected. The first success is the result. Only for programs that are safe to run twice.',
    }),
    ...NOT_SHOWN,
  },
};

const { startByMs: _start, finishByMs: _finish, after: _after, ...recurring } = RUN_OPTIONS;
/** The options that can apply to every run of a schedule or trigger. */
export const RECURRING_OPTIONS = recurring;

const storedSchema = <Table extends Record<string, { readonly stored: Type.TSchema }>>(table: Table) =>
  Type.Object(
    Object.fromEntries(Object.entries(table).map(([key, { stored }]) => [key, Type.Optional(stored)])) as {
      [Key in keyof Table]: TOptional<Table[Key]['stored']>;
    },
  );

export const RunOptions = storedSchema(RUN_OPTIONS);
export type RunOptions = Value<typeof RunOptions>;
export const RecurringOptions = storedSchema(RECURRING_OPTIONS);

export const RUN_OPTION_KEYS = Object.keys(RUN_OPTIONS) as readonly (keyof RunOptions)[];

/** Copies the options that are set out of a larger object, such as a request or a run's spec. */
export function pickRunOptions(source: RunOptions): RunOptions {
  const options: Record<string, unknown> = {};
  for (const key of RUN_OPTION_KEYS) if (source[key] !== undefined) options[key] = source[key];
  return options;
}
