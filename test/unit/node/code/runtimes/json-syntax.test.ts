import assert from 'node:assert/strict';
import { isUtf8 } from 'node:buffer';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { orNull } from '../../../../../node/base/lib/or-null.ts';
import { finish } from '../../../../../node/base/lib/steps.ts';
import { checkJson, isJson, JsonChecker } from '../../../../../node/code/runtimes/json-syntax.ts';
import {
  assertYields,
  escapedText,
  LARGE_JSON,
  nearBorder,
  piecesOf,
  SLICE_PASS,
  seeded,
  yieldsOf,
} from '../../../../support/steps.ts';

const parses = (bytes: Buffer): boolean =>
  isUtf8(bytes) && orNull(() => [JSON.parse(bytes.toString())]) !== null;

const json = fc.oneof(
  fc.json({ maxDepth: 3 }),
  escapedText.map((text) => `{"${text}":"${'x'.repeat(40)}${text}"}`),
  piecesOf(...'0019-+.eE'),
  piecesOf(...'{}[],: 1', '"a"', 'true', 'null'),
);
const damaged = fc
  .tuple(json, fc.nat(), fc.nat(2), fc.constantFrom('', '', '', ...'{}[],:"\\ \n01-.eu\x80\xc3\0'))
  .map(([text, position, removed, inserted]) => {
    const bytes = Buffer.from(text);
    const at = position % (bytes.length + 1);
    return Buffer.concat([
      bytes.subarray(0, at),
      Buffer.from(inserted, 'latin1'),
      bytes.subarray(at + removed),
    ]);
  });

test('the JSON syntax check accepts the same texts as JSON.parse, wherever a chunk or a slice ends', async () => {
  await fc.assert(
    fc.property(damaged, fc.integer({ min: 1, max: 9 }), nearBorder(), (bytes, size, padding) => {
      const checker = new JsonChecker();
      for (let at = 0; at < bytes.length; at += size) checker.write(bytes.subarray(at, at + size));
      assert.equal(checker.end(), parses(bytes));
      assert.equal(isJson(bytes), parses(bytes));
      assert.equal(finish(checkJson(Buffer.concat([Buffer.alloc(padding, ' '), bytes]))), parses(bytes));
    }),
    seeded(12_000),
  );
});

test('the JSON syntax check matches brackets at any depth', () => {
  for (const depth of [29, 30, 31, 61, 70_000]) {
    const levels = Array.from({ length: depth }, (_, level) => level % 7 < 3);
    const opening = levels.map((isObject) => (isObject ? '{"":' : '[')).join('');
    const closing = levels
      .map((isObject) => (isObject ? '}' : ']'))
      .toReversed()
      .join('');
    assert.equal(isJson(Buffer.from(`${opening}1${closing}`)), true);
    assert.equal(isJson(Buffer.from(`${opening}1${closing.slice(0, -1)}]`)), false);
  }
});

test('the JSON syntax check takes a step for each slice, and one for a small text', () => {
  for (const [shape, text] of Object.entries(LARGE_JSON))
    assertYields(checkJson(Buffer.from(text)), SLICE_PASS, shape);
  assert.equal(yieldsOf(checkJson(Buffer.alloc(4096, '1'))), 0);
});

test('the JSON syntax check stops at the first slice with an error', () => {
  assert.equal(yieldsOf(checkJson(Buffer.from(`]${LARGE_JSON.string}`))), 0);
});

test('the JSON syntax check finds a quote, a bad escape or a control character anywhere in a long string', () => {
  for (const character of '"\\\n')
    for (let at = 0; at < 60; at++)
      assert.equal(isJson(Buffer.from(`"${'x'.repeat(at)}${character}${'x'.repeat(60 - at)}"`)), false);
});
