import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  EXAMINED_FIELDS,
  PARSED_CHARACTERS,
  sizeCall,
} from '../../../../../node/master/inputs/input-size.ts';

function suggestionFor(event: unknown) {
  const call = sizeCall({}, { inputSize: null, parameters: JSON.stringify(event), files: [] });
  return call.ok ? call.value.sizeGuess?.field : assert.fail(call.error.message);
}

test('a large event gets a suggested size field, but is not parsed for it', (t) => {
  const items = Array.from({ length: PARSED_CHARACTERS }, (_, at) => ({ at }));
  const parse = t.mock.method(JSON, 'parse');
  assert.equal(suggestionFor({ tags: [1, 2], items, nested: { items }, text: 'x'.repeat(1e6) }), 'items');
  assert.equal(suggestionFor({ items, width: 3, count: 7 }), 'count');
  assert.equal(suggestionFor(items), null);
  assert.ok(parse.mock.calls.every(({ arguments: [text] }) => text.length <= PARSED_CHARACTERS));
});

test('only the first fields of an event are examined', () => {
  const flags = (length: number) => Object.fromEntries(Array.from({ length }, (_, at) => [`f${at}`, true]));
  assert.equal(suggestionFor({ ...flags(EXAMINED_FIELDS - 1), rows: 5 }), 'rows');
  assert.equal(suggestionFor({ ...flags(EXAMINED_FIELDS), rows: 5 }), null);
});
