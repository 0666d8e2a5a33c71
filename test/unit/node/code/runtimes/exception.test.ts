import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readException } from '../../../../../node/code/runtimes/exception.ts';

function read(body: string | Buffer, fields = {}) {
  const document = Buffer.from(body).toString('latin1');
  const exception = readException(Buffer.from(JSON.stringify({ type: 'Header', document, ...fields })));
  return exception.ok ? exception.value : assert.fail(exception.error);
}

test('an error document that is damaged, or has no usable field, is its own message', () => {
  for (const message of [
    '{"errorType":"T","errorMessage":"cut',
    '{"errorMessage":"\\x"}',
    '{"errorType":1,"errorMessage":null,"stackTrace":"a, b"}',
    '["errorMessage","m"]',
    '',
  ])
    assert.deepEqual(read(message), { type: 'Header', message, stack: '' });
});

test("an error document's stackTrace wins over its trace", () => {
  assert.equal(read('{"stackTrace":["a","b"],"trace":["c"]}').stack, 'a\nb');
});

test('an error document gives its type, its message and its frames, and need not be UTF-8', () => {
  const trace = '["a \\n", {"path": "p", "line": 1, "more": {}}, null]';
  assert.deepEqual(read(`{"errorMessage":"é\\ud83d","errorType":"T","trace":${trace}}`), {
    type: 'T',
    message: 'é\ufffd',
    stack: 'a\np:1\n',
  });
  assert.equal(read(Buffer.of(0x61, 0xc3)).message, 'a\ufffd');
});

test("an exception's text stays whole up to its limit, and then keeps both ends", () => {
  const type = 'a'.repeat(128) + 'z'.repeat(128);
  assert.equal(read('', { type }).type, type);
  assert.equal(read('', { type: `${type}z` }).type, `${'a'.repeat(127)}…${'z'.repeat(127)}`);
});
