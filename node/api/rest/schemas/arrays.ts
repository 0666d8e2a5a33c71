/** Requests for arrays, and their status. */
import Type, { type Static } from 'typebox';
import {
  ArrayId,
  ITEM_STATES,
  MAX_ARRAY_ITEMS,
  MAX_CHUNK_ITEMS,
} from '../../../../protocols/schema/array.ts';
import { nullable, whole } from '../../../../protocols/schema/fields.ts';
import { ARRAY_STATES, type ArrayView, isFinished, stateOf } from '../../../cluster/state/array-view.ts';
import { expiresAtMs } from '../../../master/arrays/limits.ts';
import { timestamp } from '../json.ts';
import { SubmitBody } from './execution.ts';
import { documented, flag, integer, Timestamp, text, timestampOrNull, Verbatim } from './fields.ts';
import { PageQuery, pageProperties } from './pages.ts';

export const ArrayParams = Type.Object({ array_id: ArrayId });
export const ArrayListQuery = Type.Object(PageQuery);
export const ArrayWaitQuery = Type.Object({
  wait: Type.Optional(
    Type.Number({
      minimum: 0,
      maximum: 50,
      description: 'Seconds to wait for the array to finish. Repeat the request to wait longer.',
      'x-expected': 'a number of seconds from 0 to 50',
    }),
  ),
});

const Items = Type.Array(Verbatim({}), {
  minItems: 1,
  maxItems: MAX_CHUNK_ITEMS,
  description: 'The parameters of one run each, passed on as written.',
});

export const ArrayBody = documented('ArrayRequest', {
  properties: {
    ...SubmitBody.properties,
    parameters: Type.Optional(
      Verbatim({ description: 'With `range`: an object, to which `array_index` is added.' }),
    ),
    range: Type.Optional(
      Type.Object(
        { first: whole(), last: whole(), step: Type.Optional(whole({ minimum: 1 })) },
        { description: 'One item for each of these numbers. Give either this or `items`.' },
      ),
    ),
    items: Type.Optional(Items),
    size: Type.Optional(
      whole({
        minimum: 1,
        maximum: MAX_ARRAY_ITEMS,
        description: 'The total number of items, if `items` has only the first ones.',
      }),
    ),
  },
  examples: [{ function_name: 'render', range: { first: 1, last: 100 } }],
});

export const AppendBody = documented('ArrayUpload', {
  properties: {
    offset: whole({ maximum: MAX_ARRAY_ITEMS, description: 'The number of items before these.' }),
    items: Items,
  },
  examples: [{ offset: 1000, items: [{ input_size: 5 }] }],
});

export const RetryBody = documented('ArrayRetryRequest', {
  properties: {
    include_cancelled: Type.Optional(flag('Also retry cancelled items.')),
    latest: Type.Optional(
      flag('Use the newest version of the function for all runs that are created from now on.'),
    ),
  },
  examples: [{ latest: true }],
});

const example = {
  array_id: 'array123',
  tenant: 'default',
  function_name: 'render',
  task_id: 'task123',
  state: 'running',
  size: 100,
  uploaded: 100,
  counts: {
    pending: 0,
    queued: 60,
    running: 8,
    succeeded: 31,
    failed: 1,
    timed_out: 0,
    cancelled: 0,
    lost: 0,
  },
  retries: 0,
  error: null,
  created_at: '2025-01-31T12:00:00.000Z',
  finished_at: null,
  expires_at: null,
};
const count = Type.Integer();

export const ArrayStatus = documented('ArrayStatus', {
  description: 'An array and the progress of its items.',
  properties: {
    array_id: Type.String(),
    tenant: Type.String(),
    function_name: Type.String(),
    task_id: Type.String(),
    state: Type.Enum([...ARRAY_STATES]),
    size: count,
    uploaded: integer('Items received. Nothing runs until this equals `size`.'),
    counts: Type.Record(Type.Enum([...ITEM_STATES]), count, {
      description: 'Items by state; they add up to `size`. A pending item has no run yet.',
    }),
    retries: integer('How often failed items were retried.'),
    error: nullable(text('The latest reason why an item got no run.')),
    created_at: Timestamp,
    finished_at: nullable(Timestamp),
    expires_at: nullable(Timestamp),
  },
  examples: [example],
});

export const ArrayList = documented('ArrayList', {
  description: 'Arrays, newest first.',
  properties: { arrays: Type.Array(ArrayStatus), ...pageProperties },
  examples: [{ arrays: [example], total: 1, next: null }],
});

export const RetryAnswer = documented('ArrayRetry', {
  description: 'How many items get a new run.',
  properties: { retried: count, array: ArrayStatus },
  examples: [{ retried: 1, array: example }],
});

export function presentArray(array: ArrayView): Static<typeof ArrayStatus> {
  const { spec, uploaded, retries, error, updatedAtMs } = array.header;
  return {
    array_id: spec.id,
    tenant: spec.tenant,
    function_name: spec.functionName,
    task_id: spec.taskId,
    state: stateOf(array),
    size: spec.size,
    uploaded,
    counts: { ...array.items.counts },
    retries: retries.length,
    error,
    created_at: timestamp(spec.createdAtMs),
    finished_at: isFinished(array) ? timestamp(updatedAtMs) : null,
    expires_at: timestampOrNull(expiresAtMs(array)),
  };
}
