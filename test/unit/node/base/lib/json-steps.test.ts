import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { countElements, joinElements, membersOf, trimJson } from '../../../../../node/base/lib/json-parts.ts';
import { memberSource } from '../../../../../node/base/lib/json-source.ts';
import { parseString, unescapeString } from '../../../../../node/base/lib/json-strings.ts';
import { finish, SLICE_BYTES, type Steps } from '../../../../../node/base/lib/steps.ts';
import {
  assertYields,
  BULK_PASS,
  escapedText,
  large,
  nearBorder,
  piecesOf,
  SLICE_PASS,
  seeded,
} from '../../../../support/steps.ts';

const space = piecesOf('', '', ' ', '\n');
const value = fc.oneof(
  fc.json({ maxDepth: 2 }),
  escapedText.map((text) => `"${text}"`),
);
const spaced = (json: fc.Arbitrary<string>) => fc.tuple(space, json, space).map((parts) => parts.join(''));

test('a string is unescaped as by JSON.parse wherever a slice ends', () => {
  fc.assert(
    fc.property(fc.constantFrom('xx', '\\\\'), nearBorder(), escapedText, (filler, padding, text) => {
      const source = `"${filler.repeat(padding / 2)}${text}${text}"`;
      assert.equal(finish(parseString(Buffer.from(source))), JSON.parse(source));
      assert.deepEqual(finish(unescapeString(Buffer.from(source))), Buffer.from(JSON.parse(source)));
    }),
    seeded(2000),
  );
});

test('the members of an object are found verbatim wherever a step ends', () => {
  const keys = ['a', 'ab', 'é'];
  const key = fc.constantFrom('"a"', '"\\u0061"', '"ab"', '"ac"', '"é"', '"\\""', '""');
  const member = fc.tuple(spaced(key), spaced(value)).map((parts) => parts.join(':'));
  fc.assert(
    fc.property(nearBorder(), fc.array(member, { maxLength: 4 }), space, (padding, members, around) => {
      const text = `${around}{${' '.repeat(padding)}${members}}${around}`;
      const found = finish(membersOf(finish(trimJson(Buffer.from(text))), keys));
      for (const name of keys) assert.equal(found.get(name)?.toString() ?? null, memberSource(text, name));
      assert.deepEqual(new Set(found.keys()).difference(new Set(keys)), new Set());
    }),
    seeded(2000),
  );
  assert.equal(finish(membersOf(Buffer.from('["a",1]'), keys)).size, 0);
});

test('the elements of an array are counted and joined wherever a step ends', () => {
  const read = (element: Buffer): Steps<string> =>
    parseString(Buffer.from(JSON.stringify(element.toString())));
  fc.assert(
    fc.property(nearBorder(), fc.array(spaced(value), { maxLength: 4 }), (padding, elements) => {
      const array = Buffer.from(`[${' '.repeat(padding)}${elements}]`);
      assert.equal(finish(countElements(array)), elements.length);
      assert.equal(finish(joinElements(array, read, '|')), elements.map((each) => each.trim()).join('|'));
    }),
    seeded(1000),
  );
});

test('a string without escapes is searched in steps, and is not copied', () => {
  const source = Buffer.from(`"${large('x')}"`);
  assert.equal(finish(unescapeString(source)).buffer, source.buffer);
  assertYields(unescapeString(source), BULK_PASS);
});

test('keys that must be parsed make the steps shorter', () => {
  const object = Buffer.from(`{${'"\\n":1,'.repeat(SLICE_BYTES / 8)}"a":1}`);
  assertYields(membersOf(object, ['a']), 5);
  assertYields(countElements(Buffer.from(`[${large('1,')}1]`)), SLICE_PASS);
});
