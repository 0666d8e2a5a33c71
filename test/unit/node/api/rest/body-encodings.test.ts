import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startRest } from './harness.ts';

test('a body may have a byte order mark or be UTF-16, and a legacy code page is refused', async (t) => {
  await using rest = await startRest();
  const { mock } = t.mock.method(rest.backend, 'submit');
  const json = '{"function_name":"f","parameters":"Müller"}';
  const post = async (text: string, encoding: BufferEncoding): Promise<string> =>
    (await fetch(`${rest.url}/submit`, { method: 'POST', body: Buffer.from(text, encoding) })).text();
  await post(`\uFEFF${json}`, 'utf8');
  await post(`\uFEFF${json}\r\n`, 'utf16le');
  assert.match(await post(json, 'latin1'), /not UTF-8 text \(line 1\)/);
  assert.match(await post(`${json}\n${json}\n`, 'utf8'), /not valid JSON \(line 2 column 1\)/);
  assert.deepEqual(
    mock.calls.map((call) => call.arguments[0]?.parameters),
    ['"Müller"', '"Müller"'],
  );
});
