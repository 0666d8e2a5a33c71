import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import {
  decodeUtf8,
  MAX_UNKNOWN_KEYS,
  readJson,
  VERBATIM,
} from '../../../../../node/base/lib/json-reader.ts';
import { finish } from '../../../../../node/base/lib/steps.ts';

const verbatim = { [VERBATIM]: true } as const;
const LONG = 200_000;

test('the value is that of JSON.parse', async () => {
  await fc.assert(
    fc.property(
      fc.jsonValue({ stringUnit: 'binary' }),
      fc.constantFrom('', '\t', ' \r\n'),
      (value, space) => {
        const text = space + JSON.stringify(value, null, space) + space;
        assert.deepEqual(finish(readJson(text, {})), JSON.parse(text));
      },
    ),
  );
  for (const text of ['{"__proto__":{"a":1},"b":1,"b":2}', '["\\\\","\\"]",-0,1e400]', '{"":{"":""}}'])
    assert.deepEqual(finish(readJson(text, {})), JSON.parse(text));
});

test('a verbatim value is its text', () => {
  const shape = { properties: { a: verbatim, list: { items: verbatim } } };
  const text =
    '{ "\\u0061" : {"n": 1.0, "s": "}\\""} , "list": [null,"x" , [ 1 ],12345678901234567890], "b": 1.0}';
  assert.deepEqual(finish(readJson(text, shape)), {
    a: '{"n": 1.0, "s": "}\\""}',
    list: ['null', '"x"', '[ 1 ]', '12345678901234567890'],
    b: 1,
  });
  assert.equal(finish(readJson(' [1.0]\n', verbatim)), '[1.0]');
});

test('an object retains only its first unknown keys, unless the schema allows any', () => {
  const unknown = Array.from({ length: 100 }, (_, at) => `"k${at}":0`);
  const text = `{${unknown},"known":1,"k0":2}`;
  const properties = { known: {} };
  const value = Object(finish(readJson(text, { properties })));
  assert.deepEqual([Object.keys(value).length, value.known, value.k0], [MAX_UNKNOWN_KEYS + 1, 1, 2]);
  for (const shape of [{}, { properties, additionalProperties: {} }])
    assert.deepEqual(finish(readJson(text, shape)), JSON.parse(text));
});

test('any long text takes many steps, and a short one none', () => {
  const texts = [`[${'{},'.repeat(LONG / 3)}0]`, `"a${'\\"'.repeat(LONG / 2)}"`, `[${' '.repeat(LONG)}]`];
  for (const text of texts) {
    for (const items of [{}, verbatim]) assert.ok([...readJson(`[${text}]`, { items })].length > 10);
    assert.deepEqual(finish(readJson(text, {})), JSON.parse(text));
    assert.deepEqual(finish(readJson(`[${text}]`, { items: verbatim })), [text]);
  }
  assert.ok(
    [...readJson(`[${'0,'.repeat(5000)}0]`, {})].length > 10,
    'values count for more than characters',
  );
  assert.ok(Array.isArray(finish(readJson('['.repeat(LONG) + ']'.repeat(LONG), {}))));
  assert.equal([...readJson('{"a":[1,2]}', {})].length, 0);
});

test('UTF-8 is decoded in steps, which may end inside a character', () => {
  const text = '€😀'.repeat(LONG / 7);
  assert.equal(finish(decodeUtf8(Buffer.from(text))), text);
  assert.ok([...decodeUtf8(Buffer.from(text))].length > 10);
  assert.equal([...decodeUtf8(Buffer.from('{}'))].length, 0);
});

test('bytes that end inside a character are decoded as by toString', () => {
  const bytes = Buffer.from('a€').subarray(0, -1);
  assert.equal(finish(decodeUtf8(bytes)), bytes.toString());
});

test('null can be omitted, as by a reviver', () => {
  const text = '{"a":1,"a":null,"b":[null,{"c":null},"null"],"null":0}';
  const expected = JSON.parse(text, (_key, value) => value ?? undefined);
  assert.deepEqual(finish(readJson(text, {}, { omitsNull: true })), expected);
});
