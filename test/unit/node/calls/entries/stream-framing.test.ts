/** The prelude and framing of streamed responses, and which calls may stream. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CollectedStream } from '../../../../../node/calls/entries/lambda/response-streams.ts';
import { PreludeReader } from '../../../../../node/calls/entries/urls/client-stream.ts';
import { frameStream } from '../../../../../node/calls/entries/urls/response.ts';

const withPrelude = (json: string, body = ''): Buffer => Buffer.from(`${json}${'\0'.repeat(8)}${body}`);

test('the status and headers at the start of a streamed response are parsed wherever the chunk boundaries fall', () => {
  const bytes = withPrelude('{"statusCode":404,"headers":{"X-A":"1","Transfer-Encoding":"gzip"}}', '\0a');
  for (let at = 0; at < bytes.length - 2; at++) {
    const reader = new PreludeReader();
    assert.equal(reader.read(bytes.subarray(0, at)), null);
    const headers = [
      ['x-a', '1'],
      ['content-type', 'application/octet-stream'],
    ];
    assert.deepEqual(reader.read(bytes.subarray(at)), {
      ok: true,
      value: { status: 404, headers, body: Buffer.from('\0a') },
    });
  }
});

test('a streamed response is refused if its leading status and headers are invalid or never end', () => {
  for (const json of ['', '[]', '{', '{"statusCode":101}', '{"headers":{"a":"b\\nc"}}'])
    assert.equal(new PreludeReader().read(withPrelude(json))?.ok, false, json);
  assert.equal(new PreludeReader().read(Buffer.alloc(20_000, ' '))?.ok, false);
});

test('a streamed response has a body and a Content-Length only where HTTP allows them', () => {
  const framingOf = (status: number, method: string, length: string) => {
    const framing = frameStream(status, [['content-length', length]], method);
    return [framing.hasBody, framing.length];
  };
  assert.deepEqual(framingOf(200, 'GET', '5'), [true, 5]);
  assert.deepEqual(framingOf(200, 'GET', '-5'), [true, null]);
  assert.deepEqual(framingOf(200, 'HEAD', '5'), [false, 5]);
  assert.deepEqual(framingOf(204, 'GET', '5'), [false, null]);
});

test("Invoke returns the bytes of a handler's stream only if the stream has ended", async () => {
  const returned = { type: 'value', value: Buffer.from('null'), durationMs: 1 } as const;
  const stream = new CollectedStream();
  assert.equal(await stream.resultOf(returned), returned);
  stream.begin();
  for (const byte of [255, 0, 1]) stream.write(Uint8Array.of(byte));
  assert.equal((await stream.resultOf(returned)).type, 'error');
  stream.end();
  assert.deepEqual(await stream.resultOf(returned), { ...returned, value: Buffer.of(255, 0, 1) });
});
