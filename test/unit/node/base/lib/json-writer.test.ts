import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import {
  deferredList,
  deferredText,
  PIECE_LENGTH,
  rawJson,
  writeJson,
} from '../../../../../node/base/lib/json-writer.ts';

function written(value: unknown): string {
  const steps = writeJson(value);
  let step = steps.next();
  while (!step.done) step = steps.next();
  return typeof step.value === 'string' ? step.value : Buffer.concat(step.value).toString();
}
const stepsOf = (value: unknown): number => [...writeJson(value)].length;
const long = `a${'😀'.repeat(6 * PIECE_LENGTH)}\n\ud800`;

test('the text is that of JSON.stringify', async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), (value) => {
      const large = { absent: undefined, value, list: [undefined, value, long] };
      assert.equal(written(large), JSON.stringify(large));
    }),
    { numRuns: 20 },
  );
  const deep = JSON.parse('['.repeat(3000) + JSON.stringify(long) + ']'.repeat(3000));
  assert.equal(written(deep), JSON.stringify(deep));
  assert.ok(stepsOf(deep) <= 1, 'deep values are serialized whole');
});

test('a large value takes many steps, and a small one none', () => {
  for (const value of [long, Array(10 * PIECE_LENGTH).fill(0), rawJson(`"${long}"`)])
    assert.ok(stepsOf({ result: { value } }) > 10);
  assert.equal(stepsOf({ a: [1, 'b'], raw: rawJson('1'), list: deferredList([1], String) }), 0);
});

test('raw JSON is embedded unchanged', () => {
  const json = `[12345678901234567890, "${long.toWellFormed().replace('\n', '')}"]`;
  for (const raw of [json, Buffer.from(json)]) {
    assert.equal(written({ a: rawJson(raw), b: 1 }), `{"a":${json},"b":1}`);
    assert.equal(JSON.stringify(rawJson(raw)), JSON.stringify(JSON.parse(json)));
  }
});

test('the items of a deferred list are presented step by step', () => {
  let presented = 0;
  const list = deferredList(Array(100).fill('x'.repeat(PIECE_LENGTH / 4)), () =>
    `${presented++}`.padEnd(PIECE_LENGTH / 4),
  );
  writeJson({ list }).next();
  assert.equal(presented, 4);
  assert.equal(written(deferredList([1, 2], String)), '["1","2"]');
});

test('deferred text is that of decoding the bytes at once', () => {
  const bytes = Buffer.concat([Buffer.from(`\ufeff${long}`), Buffer.from([0xff, 0x01, 0xe2, 0x82])]);
  for (const encoding of ['utf8', 'base64'] as const) {
    assert.equal(written(deferredText(bytes, encoding)), JSON.stringify(bytes.toString(encoding)));
    assert.ok(stepsOf(deferredText(bytes, encoding)) > 5);
    assert.equal(deferredText(bytes.subarray(-9), encoding), bytes.subarray(-9).toString(encoding));
  }
});
