import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { countElements, elementSources, memberSource } from '../../../../../node/base/lib/json-source.ts';

/** Arbitrary JSON text with optional white space. */
const json = fc
  .tuple(fc.jsonValue(), fc.constantFrom('', ' ', '\n\t'))
  .map(([value, space]) => JSON.stringify(value, null, space));
const space = fc.constantFrom('', ' ', '\r\n', '\t ');

test('the JSON source scanner finds the same object member as JSON.parse, so the last duplicate key wins', async () => {
  const key = fc.oneof(fc.constantFrom('a', '__proto__', 'b"', '\\'), fc.string());
  const members = fc.array(fc.tuple(key, json, space), { maxLength: 6 });
  await fc.assert(
    fc.property(members, key, (parts, asked) => {
      const text = `{${parts.map(([name, value, gap]) => `${gap}${JSON.stringify(name)}${gap}:${gap}${value}${gap}`).join(',')}}`;
      const expected = parts.findLast(([name]) => name === asked)?.[1] ?? null;
      assert.equal(memberSource(text, asked), expected);
      const parsed = JSON.parse(text);
      assert.equal(expected === null, !Object.hasOwn(parsed, asked));
    }),
  );
});

test('an array is split into the source text of its elements', async () => {
  await fc.assert(
    fc.property(fc.array(json, { maxLength: 6 }), space, (values, gap) => {
      const text = `${gap}[${gap}${values.join(`${gap},${gap}`)}${gap}]${gap}`;
      assert.deepEqual(elementSources(text), values);
      assert.equal(countElements(text), values.length);
    }),
  );
});
