import assert from 'node:assert/strict';
import { test } from 'node:test';
import { resultOf } from '../../../../../node/code/runtimes/javascript/results.ts';

test("a Response becomes a function URL's result, with its cookies apart and its bytes in base64", async () => {
  const headers = new Headers({ 'x-a': 'b', 'content-length': '1' });
  headers.append('set-cookie', 'a=1');
  headers.append('set-cookie', 'b=2');
  assert.deepEqual(await resultOf(new Response(Uint8Array.of(255), { status: 201, headers })), {
    statusCode: 201,
    headers: { 'x-a': 'b' },
    cookies: ['a=1', 'b=2'],
    body: '/w==',
    isBase64Encoded: true,
  });
});

test('a Response that is returned again never loses its body silently', async () => {
  const empty = new Response(null, { status: 401 });
  assert.deepEqual(await resultOf(empty), await resultOf(empty));
  for (const response of [new Response('a'), await fetch('data:,a')]) {
    assert.partialDeepStrictEqual(await resultOf(response), { body: 'a' });
    await assert.rejects(resultOf(response), TypeError);
  }
  const read = await fetch('data:,a');
  await read.text();
  assert.partialDeepStrictEqual(await resultOf(read), { statusCode: 200, body: '' });
});
