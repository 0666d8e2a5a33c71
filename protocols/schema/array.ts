/** An array is a list of calls of one function, accepted as a whole. The master creates a run for each item. */
import Type from 'typebox';
import { AliasName } from './alias.ts';
import {
  bytes,
  FunctionName,
  id,
  listOf,
  MAX_PARAMETERS_BYTES,
  moment,
  nullable,
  oneOf,
  Sha256,
  sentence,
  TaskId,
  TimeLimitMs,
  type Value,
  whole,
} from './fields.ts';
import { MAX_RUN_FILES, ParentOutput, RunPath } from './files.ts';
import { RunChoice, RunSpec, TERMINAL_STATES } from './run.ts';
import { RunOptions } from './run-options.ts';
import { SealedSecrets } from './secret.ts';
import { TenantName } from './tenant.ts';
import { Untrusted } from './trust.ts';

export const MAX_ARRAY_ITEMS = 100_000;
/** The size limit for the parameters of all items of one array together. */
export const MAX_ARRAY_BYTES = 32 * 1024 ** 2;
/** The limits for one chunk of items. Each chunk is committed as one log entry. */
export const MAX_CHUNK_ITEMS = 10_000;
export const MAX_CHUNK_BYTES = 768 * 1024;
export const MAX_ARRAY_RETRIES = 100;

/** Only append to this list, because snapshots store indexes into it. A `pending` item has no run yet. */
export const ITEM_STATES = ['pending', 'queued', 'running', ...TERMINAL_STATES] as const;
export type ItemState = (typeof ITEM_STATES)[number];

export const ArrayId = id('array');
const Parameters = Type.String({ maxLength: MAX_PARAMETERS_BYTES });
const Position = whole({ maximum: MAX_ARRAY_ITEMS });
const Key = RunSpec.properties.idempotencyKey;
const { outputs, traceparent } = RunSpec.properties;

/** The options that all runs of an array share. */
const RunTemplate = Type.Object({
  ...RunOptions.properties,
  outputs,
  traceparent,
  inputs: Type.Optional(
    listOf(Type.Union([Type.Object({ name: RunPath, sha256: Sha256 }), ParentOutput]), MAX_RUN_FILES),
  ),
  maxSlowdown: nullable(RunChoice.properties.maxSlowdown),
  timeLimitMs: Type.Optional(nullable(TimeLimitMs)),
  within: Type.Optional(TenantName),
  untrusted: Untrusted,
});

export const ArraySpec = Type.Object({
  id: ArrayId,
  tenant: TenantName,
  functionName: FunctionName,
  /** The alias that the submission named. All items run the version that was the alias's main version at submission. */
  alias: Type.Optional(AliasName),
  taskId: TaskId,
  /** The submission named the version by its number. */
  isExact: Type.Optional(Type.Literal(true)),
  size: Position,
  /** The number range from which the items are generated. Null if the items are uploaded in chunks. */
  range: nullable(Type.Object({ first: whole(), step: whole(), parameters: Parameters })),
  template: RunTemplate,
  secrets: SealedSecrets,
  idempotencyKey: Key,
  /** A hash of the request, which detects an idempotency key that is reused for a different request. */
  digest: Sha256,
  createdAtMs: moment(),
});
export type ArraySpec = Value<typeof ArraySpec>;

/** `items` is emptied once the whole array has succeeded; the digest still identifies a repeated upload. */
export const ArrayChunk = Type.Object({
  offset: Position,
  digest: Sha256,
  items: listOf(Parameters, MAX_CHUNK_ITEMS),
});
export type ArrayChunk = Value<typeof ArrayChunk>;

export const ArrayHeader = Type.Object({
  spec: ArraySpec,
  /** The number of items uploaded so far. No item runs until this reaches the array's size. */
  uploaded: Position,
  cancelled: Type.Boolean(),
  retries: listOf(Type.Object({ key: Key, count: Position }), MAX_ARRAY_RETRIES),
  /** Why the master most recently failed to create a run for an item, or null. */
  error: nullable(sentence()),
  updatedAtMs: moment(),
});
export type ArrayHeader = Value<typeof ArrayHeader>;

/** One byte per item. */
export const ItemBytes = bytes(MAX_ARRAY_ITEMS);

const command = <const T extends string, const P extends Type.TProperties>(type: T, properties: P) =>
  Type.Object({ type: Type.Literal(type), arrayId: ArrayId, atMs: moment(), ...properties });

/** The log commands for arrays. */
export const ARRAY_COMMANDS = [
  /** Fails with `EXISTS` if the tenant has an array with this idempotency key. */
  Type.Object({ type: Type.Literal('array-create'), array: ArraySpec }),
  /** Fails with `STALE` unless the chunk starts where the upload so far ends. */
  command('array-append', { chunk: ArrayChunk }),
  /** Ends pending items without creating runs for them. A null `indexes` means all pending items. */
  command('array-reject', {
    indexes: nullable(listOf(Position, MAX_CHUNK_ITEMS)),
    state: oneOf(['failed', 'timed_out']),
    error: sentence(),
  }),
  /** Ends the items that have no run yet. The master then cancels the runs of the other items. */
  command('array-cancel', {}),
  /** Makes failed items pending again. Fails with `STALE` while the array is being cancelled. */
  command('array-retry', { key: Key, taskId: TaskId, includeCancelled: Type.Boolean() }),
  /** Replaces the array's secrets with the same values, sealed under the current cluster key. */
  command('array-secrets', { secrets: SealedSecrets }),
  /** Fails with `IN_USE` while the array is active. */
  command('array-delete', {}),
] as const;
export type ArrayCommand = Value<(typeof ARRAY_COMMANDS)[number]>;

/** Adds `array_index` to the text of a JSON object, leaving the rest as it was written. */
export function withArrayIndex(object: string, value: number): string {
  const start = object.trim().slice(0, -1);
  return `${start}${start.trim() === '{' ? '' : ','}"array_index":${value}}`;
}
