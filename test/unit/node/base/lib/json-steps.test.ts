import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { countElements, joinElements, membersOf, trimJson } from '../../../../../node/base/lib/json-parts.ts';
import { memberSource } from '../../../../../node/base/lib/json-source.ts';
import { escapeString, parseString, unescapeString } from '../../../../../node/base/lib/json-strings.ts';
import { BULK_BYTES, finish, SLICE_BYTES, type Steps } from '../../../../../node/base/lib/steps.ts';
import {
  assertYields,
  BULK_PASS,
  escapedText,
  large,
  nearBorder,
  piecesOf,
  SLICE_PASS,
  seeded,
  yieldsOf,
} from '../../../../support/steps.ts';

const space = piecesOf('', '', ' ', '\n');
const value = fc.oneof(
  fc.json({ maxDepth: 2 }),
  escapedText.map((text) => `"${text}"`),
);
const spaced = (json: fc.Arbitrary<string>) => fc.tuple(space, json, space).map((parts) => parts.join(''));

test('a string is unescaped as by JSON.parse wherever a slice ends', async () => {
  await fc.assert(
    fc.property(fc.constantFrom('xx', '\\\\'), nearBorder(), escapedText, (filler, padding, text) => {
      const source = `"${filler.repeat(padding / 2)}${text}${text}"`;
      assert.equal(finish(parseString(Buffer.from(source))), JSON.parse(source));
      assert.deepEqual(finish(unescapeString(Buffer.from(source))), Buffer.from(JSON.parse(source)));
    }),
    seeded(2000),
  );
});

test('the members of an object are found verbatim wherever a step ends', async () => {
  const keys = ['a', 'ab', 'é'];
  const key = fc.constantFrom('"a"', '"\\u0061"', '"ab"', '"ac"', '"é"', '"\\""', '""');
  const member = fc.tuple(spaced(key), spaced(value)).map((parts) => parts.join(':'));
  await fc.assert(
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

test('the elements of an array are counted and joined wherever a step ends', async () => {
  const read = (element: Buffer): Steps<string> =>
    parseString(Buffer.from(JSON.stringify(element.toString())));
  await fc.assert(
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

test('a string that fits one slice is converted without yielding', () => {
  const quoted = (bytes: number) => Buffer.from(`"${'x'.repeat(bytes - 2)}"`);
  for (const [limit, work] of [
    [BULK_BYTES, unescapeString],
    [SLICE_BYTES + 1, parseString],
    [SLICE_BYTES, (content: Buffer) => escapeString(Buffer.of(), content, Buffer.of())],
  ] as const)
    assert.deepEqual([yieldsOf(work(quoted(limit))), yieldsOf(work(quoted(limit + 1)))], [0, 1]);
});

test('trimming takes a step for each slice of white space at either end', () => {
  const spaces = ' '.repeat(2.5 * SLICE_BYTES);
  const yields = (text: string) => yieldsOf(trimJson(Buffer.from(text)));
  assert.deepEqual([' 1 ', `${spaces}1`, `1${spaces}`, spaces].map(yields), [0, 2, 2, 2]);
  assert.equal(finish(trimJson(Buffer.from(spaces))).length, 0);
});

test('converting many or long elements makes the steps shorter', () => {
  const join = (count: number, length: number) =>
    joinElements(Buffer.from(JSON.stringify(Array(count).fill('x'.repeat(length)))), parseString, '');
  assert.equal(yieldsOf(join(10, 10)), 0);
  assertYields(join(1000, 0), 8);
  assertYields(join(60, 100), 5);
  assert.equal(finish(join(60, 100)), 'x'.repeat(6000));
});

test('keys that are plain, too short or too long are skipped without shortening the steps', () => {
  for (const key of ['abd', '\\n', '\\n'.repeat(10)]) {
    const object = Buffer.from(`{${`"${key}":1,`.repeat(300)}"abc":1}`);
    assert.equal(yieldsOf(membersOf(object, ['abc'])), 0, key);
  }
});
