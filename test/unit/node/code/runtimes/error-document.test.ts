import assert from 'node:assert/strict';
import { test } from 'node:test';
import { finish } from '../../../../../node/base/lib/steps.ts';
import { readErrorDocument } from '../../../../../node/code/runtimes/provided/error-document.ts';

const read = (body: string) => finish(readErrorDocument(Buffer.from(JSON.stringify(body))));

test('an error document that is damaged, or has no usable field, is its own message', () => {
  for (const message of [
    '{"errorType":"T","errorMessage":"cut',
    '{"errorMessage":"\\x"}',
    '{"errorType":1,"errorMessage":null,"stackTrace":"a, b"}',
    '["errorMessage","m"]',
    '',
  ])
    assert.deepEqual(read(message), { message, stack: '' });
});

test("an error document's stackTrace wins over its trace", () => {
  assert.equal(read('{"stackTrace":["a","b"],"trace":["c"]}').stack, 'a\nb');
});

test('a stack frame over 2 KiB is left out, unless it is a text', () => {
  const path = 'p'.repeat(2048 - '{"path":""}'.length);
  const trace = [{ path }, { path: `${path}p` }, path + path];
  assert.deepEqual(read(JSON.stringify({ trace })).stack?.split('\n'), [path, '', path + path]);
});
