/** Schedules, which run a function or a command periodically, and their progress. */
import Type from 'typebox';
import {
  FunctionName,
  handle,
  id,
  MaxSlowdown,
  moment,
  name,
  nullable,
  oneOf,
  RunId,
  sentence,
  TimeLimitMs,
  type Value,
} from './fields.ts';
import { ArgumentVector } from './function.ts';
import { RecurringOptions } from './run-options.ts';
import { TenantName } from './tenant.ts';
import { Untrusted } from './trust.ts';

export const ScheduleId = id('schedule');

export const ScheduleName = handle('schedule');

/** The limit is small because every node keeps the parameters in memory for as long as the schedule exists. */
export const MAX_SCHEDULED_PARAMETERS_BYTES = 16 * 1024;

export const Missed = oneOf(['skip', 'once', 'all'], {
  description:
    'Policy for missed occurrences. skip: ignore those more than a minute late. once: run the latest. all: run all from the last 24 hours.',
});

export const Overlap = oneOf(['allow', 'skip'], {
  description: "Whether to create a run while the schedule's previous run is unfinished.",
});

export const Schedule = Type.Object({
  /** Distinguishes the schedule from a later schedule with the same name. */
  id: ScheduleId,
  name: ScheduleName,
  functionName: FunctionName,
  cron: name(256, {
    description:
      'Minute, hour, day of the month, month, day of the week; @hourly, @daily, @weekly, @monthly or @yearly; or a period such as rate(7 minutes).',
    examples: ['*/5 * * * *'],
  }),
  timezone: name(64, {
    description: 'IANA time zone of the cron expression.',
    examples: ['Europe/Berlin'],
  }),
  /** JSON text, as in the spec of a run. */
  parameters: nullable(Type.String({ maxLength: MAX_SCHEDULED_PARAMETERS_BYTES })),
  /** Each run gets EventBridge's scheduled event instead of `parameters`. */
  eventBridge: Type.Optional(Type.Literal(true)),
  /** Each run executes this instead of the function. */
  argv: Type.Optional(ArgumentVector),
  /** The mark of `argv`. */
  untrusted: Untrusted,
  /** The slowdown target of the schedule's runs. Null selects the default limit. */
  maxSlowdown: nullable(MaxSlowdown),
  /** The time limit of the schedule's runs. If absent, the function's time limit applies. */
  timeLimitMs: Type.Optional(TimeLimitMs),
  options: Type.Optional(RecurringOptions),
  missed: Missed,
  overlap: Overlap,
  createdAtMs: moment(),
  createdBy: name(255, { description: 'Creator of the schedule.' }),
  /** The tenant that owns the function. Absent for the default tenant. */
  tenant: Type.Optional(TenantName),
  /**
   * If set, the name must be unique only within the tenant. Otherwise it must be unique in the
   * whole cluster.
   */
  tenantScoped: Type.Optional(Type.Literal(true)),
});
export type Schedule = Value<typeof Schedule>;

export const ScheduleState = Type.Object({
  schedule: Schedule,
  paused: Type.Boolean(),
  /** Every occurrence up to this time is settled: it has a run, or will never get a run. This time never decreases. */
  settledAtMs: moment(),
  lastRun: nullable(Type.Object({ runId: RunId, dueAtMs: moment() })),
  lastSkipped: nullable(Type.Object({ dueAtMs: moment(), reason: sentence() })),
});
export type ScheduleState = Value<typeof ScheduleState>;

/**
 * The prefix of the idempotency keys of scheduled runs. Clients cannot send a key with this prefix, because HTTP
 * header values are ASCII.
 */
const KEY_PREFIX = '⏱';

/** The idempotency key of the run for one occurrence. */
export const occurrenceKey = (scheduleId: string, dueAtMs: number): string =>
  `${KEY_PREFIX} ${scheduleId} ${dueAtMs}`;

/** Parses the key of a scheduled run. Returns null for a client's key. */
export function parseOccurrenceKey(
  key: string,
): { readonly scheduleId: string; readonly dueAtMs: number } | null {
  const [mark, scheduleId, dueAtMs] = key.split(' ', 3);
  if (mark !== KEY_PREFIX || scheduleId === undefined) return null;
  return { scheduleId, dueAtMs: Number(dueAtMs) };
}
