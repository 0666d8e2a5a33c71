/** The parser relies on the callbacks of the undocumented node:_http_common, and on the order of their arguments. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ResponseParser } from '../../../../node/base/net/response-parser.ts';

function parse(text: string, expects: ResponseParser['expects'] = 'body') {
  const events: unknown[] = [];
  const parser = new ResponseParser({
    onHead: ({ status, headers }) => events.push(status, headers.flat().join()),
    onData: (chunk) => events.push(String(chunk)),
    onComplete: () => events.push('end'),
  });
  parser.expects = expects;
  const problem = parser.read(Buffer.from(text));
  parser.finish();
  parser.close();
  return { events, problem, keepsAlive: parser.keepsAlive };
}

test("Node's parser delivers short and long heads, and a body that ends with the connection", () => {
  for (const count of [1, 50])
    assert.deepEqual(parse(`HTTP/1.1 201 Created\r\n${'a: b\r\n'.repeat(count)}\r\nbody`), {
      events: [201, Array(count).fill('a,b').join(), 'body', 'end'],
      problem: null,
      keepsAlive: false,
    });
});

test("Node's parser skips the body after a HEAD request, and stops at an upgrade", () => {
  const head = parse('HTTP/1.1 200 OK\r\ncontent-length: 4\r\n\r\n', 'head');
  assert.deepEqual([head.events.at(-1), head.keepsAlive], ['end', true]);
  const upgrade = parse('HTTP/1.1 101 OK\r\nconnection: upgrade\r\nupgrade: x\r\n\r\nraw', 'upgrade');
  assert.deepEqual([upgrade.events.slice(-2), upgrade.problem], [['raw', 'end'], null]);
});

test("Node's parser reports invalid and unrequested responses", () => {
  assert.match(parse('nonsense').problem ?? '', /invalid HTTP/);
  assert.match(parse('HTTP/1.1 204 OK\r\n\r\n'.repeat(2)).problem ?? '', /without a request/);
});

test('lines without a CR and padded chunk sizes are accepted', () => {
  const bare = parse('HTTP/1.1 200 OK\na: b\n\nbody');
  assert.deepEqual([bare.events, bare.problem], [[200, 'a,b', 'body', 'end'], null]);
  const padded = parse('HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n4  \r\nbody\r\n0\r\n\r\n');
  assert.deepEqual([padded.events, padded.problem], [[200, '', 'body', 'end'], null]);
});

test('the end of the connection does not complete a body that lacks bytes or its last chunk', () => {
  for (const framing of ['content-length: 5\r\n\r\n', 'transfer-encoding: chunked\r\n\r\n4\r\n'])
    assert.equal(parse(`HTTP/1.1 200 OK\r\n${framing}body`).events.at(-1), 'body', framing);
});
