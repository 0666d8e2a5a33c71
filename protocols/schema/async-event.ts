/**
 * Asynchronous events: runs for which no caller waits. A failed one is retained for replay, and the outcome of each can
 * go to a destination.
 */
import Type from 'typebox';
import { Qualifier } from './alias.ts';
import {
  FunctionName,
  listOf,
  MaxSlowdown,
  moment,
  name,
  nullable,
  oneOf,
  RunId,
  TimeLimitMs,
  type Value,
  variant,
  whole,
} from './fields.ts';
import { fail, type Outcome, succeed } from './outcome.ts';
import { RecurringOptions } from './run-options.ts';
import { TenantName } from './tenant.ts';
import { PLAIN_WORD } from './text.ts';

/** Lambda's limit. An event above MAX_PARAMETERS_BYTES is stored as a blob, and only handlers take it. */
export const MAX_RUN_EVENT_BYTES = 1024 ** 2;
/** The most run ids in one command or snapshot row. */
export const MAX_LISTED_EVENTS = 1000;
/** The longest chain of destinations, as in Lambda's detection of loops. */
export const MAX_HOPS = 16;

/** What the submission asked for. A replay asks for the same, and takes the rest from the function's current version. */
export const AsyncEvent = Type.Object({
  options: Type.Optional(RecurringOptions),
  timeLimitMs: Type.Optional(TimeLimitMs),
  maxSlowdown: Type.Optional(MaxSlowdown),
  /** The retries if the function sets none. Absent: 0. */
  defaultRetries: Type.Optional(whole({ maximum: 2 })),
  /** The submission asked for no retries. */
  isOnce: Type.Optional(Type.Literal(true)),
  /** The run replays a failed event, so cancelling it must not lose the event. */
  isReplay: Type.Optional(Type.Literal(true)),
  /** The number of destinations that led to this event. Absent: 0. */
  hops: Type.Optional(whole({ maximum: MAX_HOPS })),
  /** The run's `startByMs` is the function's maximum event age. */
  hasMaxAge: Type.Optional(Type.Literal(true)),
  /** For a destination's record, which may be sent after the version is deleted. */
  executedVersion: Type.Optional(name(16)),
});
export type AsyncEvent = Value<typeof AsyncEvent>;

export const Destination = Type.String({
  maxLength: 2048,
  pattern: PLAIN_WORD,
  'x-expected': "a function's name or ARN, or an SQS queue's URL or ARN",
});

export const EventRetries = whole({
  maximum: 2,
  description:
    "Retries of an asynchronous event, after one minute and after two more. Default: 2 for Lambda's Event type and for destinations, else 0.",
});
export const MAX_EVENT_AGE_SECONDS = 21_600;
export const EventMaxAgeSeconds = whole({
  minimum: 1,
  maximum: MAX_EVENT_AGE_SECONDS,
  description: 'An asynchronous event fails if an attempt cannot start within this time. Default: no limit.',
});

/** Lambda's EventInvokeConfig. A version's settings have the same keys. */
export const EventConfig = Type.Object({
  eventRetries: Type.Optional(EventRetries),
  eventMaxAgeSeconds: Type.Optional(EventMaxAgeSeconds),
  onSuccess: Type.Optional(Destination),
  onFailure: Type.Optional(Destination),
});
export type EventConfig = Value<typeof EventConfig>;
export const EVENT_CONFIG_KEYS = Object.keys(EventConfig.properties) as readonly (keyof EventConfig)[];

/** The settings that name a destination. A dead-letter queue gets the event alone, and the others a record. */
export const DESTINATION_KINDS = ['onSuccess', 'onFailure', 'deadLetterQueue'] as const;
export const DestinationKind = oneOf(DESTINATION_KINDS);
export type DestinationKind = Value<typeof DestinationKind>;
export const DESTINATION_KEYS = {
  onSuccess: 'on_success',
  onFailure: 'on_failure',
  deadLetterQueue: 'dead_letter_queue',
} as const satisfies Record<DestinationKind, string>;

export type DestinationTarget =
  /** `reference` is NAME, NAME@VERSION or NAME@ALIAS. */
  | { readonly type: 'function'; readonly reference: string }
  /** `address` is a URL or an ARN. */
  | { readonly type: 'queue'; readonly address: string };

const FUNCTION_ARN = /^arn:aws[a-z-]*:lambda:[^:]*:\d*:function:([^:]+)(?::([^:]+))?$/;
const QUEUE = /^(?:arn:aws[a-z-]*:sqs:[a-z\d-]+:\d+:[\w.-]+|https?:\/\/[^/@]+\/[^?#]+)$/;

/** The error says what is wrong with the destination, as a clause. */
export function parseDestination(text: string, kind: DestinationKind): Outcome<DestinationTarget, string> {
  if (QUEUE.test(text) && URL.canParse(text))
    return /\.fifo\/?$/.test(text)
      ? fail('a FIFO queue is not supported, as on Lambda; use a standard queue')
      : succeed({ type: 'queue', address: text });
  if (kind === 'deadLetterQueue' || (!FUNCTION_ARN.test(text) && /^(?:arn|https?):/.test(text)))
    return fail(
      `it must be the URL or ARN of an SQS queue${kind === 'deadLetterQueue' ? '' : ', or a function'}`,
    );
  return succeed({ type: 'function', reference: functionIn(text) });
}

/** Returns the reference in a function's ARN, and any other text unchanged. */
export function functionIn(destination: string): string {
  const [, name = destination, qualifier = '$LATEST'] = FUNCTION_ARN.exec(destination) ?? [];
  return qualifier === '$LATEST' ? name : `${name}@${qualifier}`;
}

/** One destination of one function, by the name that the events were sent to. */
export const Outlet = Type.Object({
  tenant: TenantName,
  functionName: FunctionName,
  qualifier: nullable(Qualifier),
  kind: DestinationKind,
});
export type Outlet = Value<typeof Outlet>;

export const PendingDeliveries = listOf(
  Type.Object({ runId: RunId, endedAtMs: moment() }),
  MAX_LISTED_EVENTS,
);

export const ASYNC_EVENT_COMMANDS = [
  /** Records that these runs were delivered to the outlet, or that their delivery was abandoned. */
  variant('deliveries-settle', { outlet: Outlet, runIds: listOf(RunId, MAX_LISTED_EVENTS) }),
  /** Removes failed events that were replayed or discarded. Archived runs are changed with `runs-archive`. */
  variant('failed-events-remove', { runIds: listOf(RunId, MAX_LISTED_EVENTS) }),
] as const;
