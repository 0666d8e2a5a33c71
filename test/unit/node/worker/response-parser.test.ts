/** The parser relies on the callbacks of the undocumented node:_http_common, and on the order of their arguments. */
import assert from 'node:assert/strict';
import { maxHeaderSize } from 'node:http';
import { test } from 'node:test';
import { FIRST_SLICE_BYTES, MAX_SLICE_BYTES } from '../../../../node/base/lib/paced-reader.ts';
import { ResponseParser } from '../../../../node/base/net/response-parser.ts';

function parse(text: string | string[], expects: ResponseParser['expects'] = 'body') {
  const events: unknown[] = [];
  const parser = new ResponseParser({
    onHead: ({ status, headers }) => events.push(status, headers.flat().join()),
    onData: (chunk) => events.push(String(chunk)),
    onComplete: () => events.push('end'),
  });
  parser.expects = expects;
  let problem: string | null = null;
  for (const part of [text].flat()) problem ??= parser.read(Buffer.from(part));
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

const CHUNKED = 'HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n';

test('chunks have the same data with or without CRs, however they are split', () => {
  for (const chunks of [
    '2\n\na\nA\n0123456\r\n\n\n0\n\n',
    '2\n\na\r\na\r\n0123456\r\n\n\r\n0\r\n\r\n',
    '02 ;a="b"\r\n\na\na;c\n0123456\r\n\n\r\n0\r\nx-sum: 1\nx-more:\r\n\n',
  ])
    for (const parts of [[CHUNKED + chunks], [...(CHUNKED + chunks)]]) {
      const { events, problem, keepsAlive } = parse(parts);
      assert.deepEqual(
        { body: events.slice(2, -1).join(''), last: events.at(-1), problem, keepsAlive },
        { body: '\na0123456\r\n\n', last: 'end', problem: null, keepsAlive: true },
      );
    }
});

test('invalid chunks fail, and never complete a response', () => {
  for (const [chunks, problem] of [
    ...['', 'z', '-1', '0x1', ' 1', '1 1', '1\r', '1;\0', '20000000000000'].map((size) => [
      `${size}\r\na\r\n0\r\n\r\n`,
      'a chunk size is invalid',
    ]),
    ['1\r\nab\r\n0\r\n\r\n', 'a chunk is longer than its size'],
    ['0\r\nHTTP/1.1 200 Status: fine\r\n\r\n', 'a trailer is invalid'],
    [`1;${'a'.repeat(maxHeaderSize)}`, 'a chunk size or the trailers are too long'],
    [`0\r\n${'a: b\r\n'.repeat(maxHeaderSize / 4)}\r\n`, 'a chunk size or the trailers are too long'],
  ]) {
    const parsed = parse(CHUNKED + chunks);
    assert.equal(parsed.problem, `it sent invalid HTTP: ${problem}`, JSON.stringify(chunks));
    assert.notEqual(parsed.events.at(-1), 'end');
  }
});

test('the limit on lines applies to each chunk, and bytes after the last one are unrequested', () => {
  const many = `${CHUNKED}${'1\r\na\r\n'.repeat(maxHeaderSize)}0\r\n\r\n`;
  assert.equal(parse(many).problem, null);
  assert.match(parse(`${many}H`).problem ?? '', /without a request/);
});

test('a body with the coding "identity" ends with the connection', () => {
  const { events, keepsAlive } = parse('HTTP/1.1 200 OK\r\ntransfer-encoding: identity\r\n\r\nbody');
  assert.deepEqual({ events, keepsAlive }, { events: [200, '', 'body', 'end'], keepsAlive: false });
});

test('the data of a chunk is a copy, because the connection reuses its buffer', () => {
  const data: Buffer[] = [];
  const parser = new ResponseParser({ onHead() {}, onData: (chunk) => data.push(chunk), onComplete() {} });
  const bytes = Buffer.from(`${CHUNKED}4\r\nbody\r\n`);
  parser.expects = 'body';
  parser.read(bytes);
  parser.close();
  bytes.fill(0);
  assert.equal(String(data), 'body');
});

test('chunks are decoded however the list of codings is written', () => {
  for (const codings of ['Chunked', 'chunked \t', 'chunked,', 'identity, chunked', 'chunked, identity'])
    assert.deepEqual(parse(`${CHUNKED.replace('chunked', codings)}1\r\na\r\n0\r\n\r\n`).events.slice(2), [
      'a',
      'end',
    ]);
});

test('the finer the chunks of a slice were, the smaller is the next slice', () => {
  /** Each slice has 4,096 bytes. */
  const next = (count: number) => {
    const parser = new ResponseParser({ onHead() {}, onData() {}, onComplete() {} });
    parser.expects = 'body';
    parser.read(Buffer.from('HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n'));
    parser.read(Buffer.from(`${'1\r\na\r\n'.repeat(count)}1;`.padEnd(4096, 'x')));
    parser.close();
    return parser.sliceBytes;
  };
  assert.deepEqual([680, 256, 64, 1, 0].map(next), [
    1024,
    2048,
    8192,
    MAX_SLICE_BYTES / 2,
    FIRST_SLICE_BYTES,
  ]);
});
