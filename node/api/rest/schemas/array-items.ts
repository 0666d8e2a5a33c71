/** The items of an array and their results. */
import Type, { type Static } from 'typebox';
import { ITEM_STATES, MAX_ARRAY_ITEMS } from '../../../../protocols/schema/array.ts';
import { nullable, whole } from '../../../../protocols/schema/fields.ts';
import { type ArrayView, runIdOf } from '../../../cluster/state/array-view.ts';
import type { RunView } from '../../service/run-reader.ts';
import { documented, flag, integer, text } from './fields.ts';
import { PageQuery } from './pages.ts';
import { presentResult, Result } from './run-result.ts';

const State = Type.Enum([...ITEM_STATES], { 'x-expected': `one of ${ITEM_STATES.join(', ')}` });

export const ItemQuery = Type.Object({
  offset: Type.Optional(whole({ maximum: MAX_ARRAY_ITEMS, description: 'The first index to consider.' })),
  limit: PageQuery.limit,
  state: Type.Optional(State),
});

const Item = Type.Object(
  {
    index: integer('The position in the array, from 0.'),
    array_index: Type.Optional(integer('For a range: the number that the run received.')),
    state: State,
    run_id: nullable(text('The latest run. Null if the item is pending, or ended without one.')),
  },
  { title: 'ArrayItem' },
);

const OUTCOME = [
  'exit_status',
  'error',
  'value',
  'exception',
  'files',
  'stdout',
  'stderr',
  'stdout_truncated',
  'stderr_truncated',
  'stdout_base64',
  'stderr_base64',
] as const;
const Outcome = Type.Partial(Type.Pick(Result, [...OUTCOME]));

const ItemResult = Type.Object(
  {
    ...Item.properties,
    expired: Type.Optional(flag('The run is no longer retained; only its state is known.')),
    ...Outcome.properties,
  },
  { title: 'ArrayResult' },
);
export type ItemResultJson = Static<typeof ItemResult>;

const next = nullable(integer('`offset` of the next page; null on the last page.'));
const example = { index: 0, array_index: 1, state: 'succeeded', run_id: 'run123' };

export const ItemPage = documented('ArrayItemPage', {
  description: 'In index order.',
  properties: { items: Type.Array(Item), next },
  examples: [{ items: [example], next: null }],
});

export const ResultPage = documented('ArrayResultPage', {
  description: 'In index order. A page with large results has fewer than `limit`.',
  properties: { results: Type.Array(ItemResult), next },
  examples: [{ results: [{ ...example, exit_status: 0, value: 42 }], next: null }],
});

export function presentItems(
  array: ArrayView,
  { offset = 0, limit = 100, state }: Static<typeof ItemQuery>,
): Static<typeof ItemPage> {
  const { range } = array.header.spec;
  const indexes = array.items.find(state === undefined ? ITEM_STATES : [state], limit + 1, offset);
  const items = indexes.slice(0, limit).map((index) => ({
    index,
    ...(range !== null && { array_index: range.first + index * range.step }),
    state: array.items.state(index),
    run_id: array.items.hasRun(index) ? runIdOf(array, index) : null,
  }));
  return { items, next: indexes[limit] ?? null };
}

export function presentOutcome(view: RunView): Static<typeof Outcome> {
  const result = presentResult(view);
  return Object.fromEntries(OUTCOME.map((key) => [key, result[key]]));
}
