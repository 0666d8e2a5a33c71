import assert from 'node:assert/strict';
import { isUtf8 } from 'node:buffer';
import { test } from 'node:test';
import * as fc from 'fast-check';
import {
  isJson,
  jsonTextOf,
  MAX_DEPTH,
  MAX_VALUES,
  parseOrUndefined,
  parseRequest,
  type VerbatimParts,
} from '../../../../../node/base/lib/json.ts';
import { piecesOf, seeded } from '../../../../support/payloads.ts';

function parse(text: string, verbatim?: VerbatimParts) {
  const parsed = parseRequest(Buffer.from(text), verbatim);
  return parsed.ok ? parsed.value?.value : parsed.error;
}

test('bytes are JSON if they are UTF-8 whose text JSON.parse accepts', async () => {
  const pieces = piecesOf('22', '22', '5c', '31', '20', 'c3a9', 'c2a0', 'e280a8', 'efbbbf', 'c3', 'ff');
  const verdicts = new Set<boolean>();
  await fc.assert(
    fc.property(pieces, fc.constantFrom('', '22'), (hex, quote) => {
      const bytes = Buffer.from(quote + hex + quote, 'hex');
      verdicts.add(isJson(bytes));
      assert.equal(isJson(bytes), isUtf8(bytes) && parseOrUndefined(bytes.toString()) !== undefined);
    }),
    seeded(3000),
  );
  assert.equal(verdicts.size, 2);
});

test('an error gives the place of the mistake if it is known, and never quotes the input', () => {
  const errorOf = (text: string) => Object(jsonTextOf(Buffer.from(text))).error;
  assert.equal(errorOf('{\n"secret": 1,}'), 'is not valid JSON (line 2 column 13)');
  assert.equal(errorOf('[secret at position 1 (line 1 column 1)'), 'is not valid JSON');
});

test('verbatim parts are their text, and the rest is what JSON.parse reads', () => {
  const isWhole = { isWhole: true } as const;
  const parts = { properties: new Map(Object.entries({ event: isWhole, items: { items: isWhole } })) };
  const text = '{"event": 0, "ev\\u0065nt": [1.0, 12345678901234567890] , "items": [ {} , "a" ], "n": 1.0}';
  assert.deepEqual(parse(text, parts), { event: '[1.0, 12345678901234567890]', items: ['{}', '"a"'], n: 1 });
  assert.deepEqual(parse('{"items": {"a": 1}}', parts), { items: { a: 1 } });
  assert.deepEqual(parse(' [1] ', parts), [1]);
  assert.equal(parse(' [ 1.0 ]\n', isWhole), '[ 1.0 ]');
  assert.deepEqual(Object.keys(Object(parse('{"__proto__": {}}', parts))), ['__proto__']);
  assert.equal(parse(' \n'), undefined);
});

test('the values and the depth of a request are limited, except in verbatim parts', () => {
  const wide = (count: number) => JSON.stringify(Array(count - 1).fill(0));
  const deep = (levels: number) => `${'['.repeat(levels)}0${']'.repeat(levels)}`;
  for (const text of [wide(MAX_VALUES), deep(MAX_DEPTH)]) assert.deepEqual(parse(text), JSON.parse(text));
  assert.match(String(parse(wide(MAX_VALUES + 1))), /more than 100000 values/);
  assert.match(String(parse(deep(MAX_DEPTH + 1))), /more than 100 levels/);
  for (const text of [wide(MAX_VALUES + 1), deep(100_000)])
    assert.equal(parse(text, { isWhole: true }), text);
});
