/** A trigger runs a function for each message in a RabbitMQ queue. */
import Type from 'typebox';
import {
  FunctionName,
  handle,
  id,
  MaxSlowdown,
  moment,
  name,
  nullable,
  TimeLimitMs,
  type Value,
  whole,
} from './fields.ts';
import { RecurringOptions } from './run-options.ts';
import { SealedSecrets } from './secret.ts';
import { TenantName } from './tenant.ts';

export const DEFAULT_PREFETCH = 16;
/** The length limit of an AMQP short string, which is the type of a queue name. */
export const MAX_QUEUE_NAME_BYTES = 255;

const TriggerId = id('trigger');

export const TriggerSettings = Type.Object({
  name: handle('trigger'),
  tenant: TenantName,
  functionName: {
    ...FunctionName,
    description: 'The function to run: NAME for its newest version, NAME@VERSION or NAME@ALIAS.',
  },
  url: name(2048, { description: "The broker's URL, without credentials." }),
  queue: name(MAX_QUEUE_NAME_BYTES, { description: 'The queue to consume. It must exist.' }),
  deadLetterQueue: nullable(
    name(MAX_QUEUE_NAME_BYTES, {
      description:
        "The queue for invalid messages and those whose run fails. Default: QUEUE.dead-letter. Null rejects them instead, so that the queue's dead-letter exchange applies.",
    }),
  ),
  prefetch: whole({ minimum: 1, maximum: 1000, description: 'Maximum number of messages in progress.' }),
  maxSlowdown: nullable(MaxSlowdown),
  timeLimitMs: nullable(TimeLimitMs),
  options: Type.Optional(RecurringOptions),
});
export type TriggerSettings = Value<typeof TriggerSettings>;

const credentials = {
  /** The user name and the password. */
  secrets: SealedSecrets,
  /**
   * Counts changes of the credentials, so that re-encrypting old credentials with a new cluster key cannot overwrite
   * newer credentials.
   */
  revision: whole(),
};

export const Trigger = Type.Object({
  id: TriggerId,
  settings: TriggerSettings,
  ...credentials,
  createdAtMs: moment(),
  createdBy: name(255),
});
export type Trigger = Value<typeof Trigger>;

export const TRIGGER_COMMANDS = [
  /**
   * Fails with `EXISTS` if the tenant has a trigger with this name, and with `NOT_FOUND` if the tenant lacks the
   * function.
   */
  Type.Object({ type: Type.Literal('trigger-put'), trigger: Trigger }),
  /** Fails with `STALE` if the secrets are sealed under an old cluster key, or if `revision` is outdated. */
  Type.Object({ type: Type.Literal('trigger-secrets'), id: TriggerId, ...credentials }),
  Type.Object({ type: Type.Literal('trigger-delete'), id: TriggerId }),
] as const;
