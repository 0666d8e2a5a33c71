import assert from 'node:assert/strict';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { startRest } from './harness.ts';

const RUN = '/controller/task/run';
const body = { command: 'python3 -u', task_id: 't1', input_size: 1024 };

test('a body may have a byte order mark or be UTF-16, and a legacy code page is refused', async () => {
  await using rest = await startRest();
  const json = '{"function_name":"f","parameters":"Müller"}';
  const post = async (text: string, encoding: BufferEncoding): Promise<string> =>
    (await fetch(`${rest.url}/submit`, { method: 'POST', body: Buffer.from(text, encoding) })).text();
  await post(`\uFEFF${json}`, 'utf8');
  await post(`\uFEFF${json}\r\n`, 'utf16le');
  assert.match(await post(json, 'latin1'), /not UTF-8 text \(line 1\)/);
  assert.match(await post(`${json}\n${json}\n`, 'utf8'), /not valid JSON \(line 2 column 1\)/);
  assert.deepEqual(
    rest.stub.submissions.map(({ parameters }) => parameters),
    ['"Müller"', '"Müller"'],
  );
});

test('requests of old clients work: input size as a string, unknown keys, and no content type', async () => {
  await using rest = await startRest();
  const odd = { ...body, input_size: '2048', colour: 'blue', time_limit_seconds: 1.5 };
  assert.equal((await rest.call('POST', RUN, odd)).status, 200);
  const text = JSON.stringify(body);
  const curl = { 'content-type': 'application/x-www-form-urlencoded' };
  assert.equal((await rest.call('POST', RUN, text, curl)).status, 200);
  assert.equal((await rest.call('POST', RUN, text)).status, 200);
  // The README's example sends no content type.
  assert.equal((await rest.call('POST', '/submit', '{"function_name": "f"}')).status, 202);
  const [first, second, third] = rest.stub.runRequests;
  assert.deepEqual([first?.inputSize, first?.timeLimitMs], [2048, 1500]);
  assert.deepEqual([second?.inputSize, third?.inputSize], [1024, 1024]);
});

test('an unsupported content type gets 415, an oversized body gets 413, and the connection stays usable', async () => {
  await using rest = await startRest({ maxBodyBytes: 2000 });
  const wrong = await rest.call('POST', RUN, '<x/>', { 'content-type': 'application/xml' });
  assert.deepEqual([wrong.status, wrong.json.code], [415, 'UNSUPPORTED_MEDIA_TYPE']);
  assert.match(String(wrong.json.message), /"application\/xml"/);
  const packed = { 'content-type': 'application/json', 'content-encoding': 'gzip' };
  const encoded = await rest.call('POST', RUN, gzipSync(JSON.stringify(body)).toString('latin1'), packed);
  assert.deepEqual([encoded.status, encoded.headers['accept-encoding']], [415, 'identity']);
  assert.match(String(encoded.json.message), /Content-Encoding: gzip/);
  const large = await rest.call('POST', RUN, { ...body, filler: 'x'.repeat(2000) });
  assert.deepEqual([large.status, large.json.code], [413, 'TOO_LARGE']);
  assert.deepEqual(rest.stub.runRequests, []);
});
