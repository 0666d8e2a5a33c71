import assert from 'node:assert/strict';
import { createServer, METHODS } from 'node:http';
import { Duplex } from 'node:stream';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { FIRST_SLICE_BYTES, MAX_SLICE_BYTES } from '../../../../../node/base/lib/paced-reader.ts';
import { type ParsedRequest, RequestParser } from '../../../../../node/base/net/request-parser.ts';

const head = (line: string, ...headers: string[]) => [`${line} HTTP/1.1`, ...headers, '', ''].join('\r\n');
const UPGRADE = ['Connection: upgrade', 'Upgrade: websocket'];
const CHUNKED = head('POST /c', 'Transfer-Encoding: chunked');

/** Parses the parts from a buffer that is reused. `transcript` has each target, its body, and `;` at its end. */
function parse(parts: readonly string[], mayUpgrade = false) {
  const heads: ParsedRequest[] = [];
  const events: (string | Buffer)[] = [];
  const parser = new RequestParser({
    onHead: (parsed) => heads.push(parsed) > 0 && events.push(`${parsed.url} `) > 0 && mayUpgrade,
    onData: (chunk) => events.push(chunk),
    onComplete: () => events.push(';'),
  });
  const buffer = Buffer.alloc(20_000);
  let error: string | undefined;
  for (const part of parts) {
    const failure = error ? null : parser.read(buffer.subarray(0, buffer.write(part, 'latin1')));
    if (failure) error = failure.code ?? failure.message;
  }
  buffer.fill(0);
  const { state, sliceBytes, isUpgraded } = parser;
  parser.close();
  return { heads, events, transcript: events.join(''), error, state, sliceBytes, isUpgraded };
}

test('every method of HTTP has its name, and other protocols are refused', () => {
  const names = METHODS.map((method) => parse([head(`${method} /`)]).heads[0]?.method);
  assert.deepEqual(names, METHODS);
  for (const text of ['DESCRIBE / RTSP/1.0\r\n\r\n', 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', '\x16\x03\x01']) {
    const { heads, error } = parse([text]);
    assert.deepEqual([heads, typeof error], [[], 'string'], text);
  }
});

test("a head has the fields of Node's server, also if it is long or repeats headers", async () => {
  const names = [
    'Host',
    'Authorization',
    'Content-Type',
    'User-Agent',
    'Referer',
    'Cookie',
    'X-A',
    'constructor',
  ];
  const repeated = names.flatMap((name) => [`${name}: 1`, `${name.toUpperCase()}:\t\xe9 `]);
  for (const lines of [
    repeated,
    [...repeated, ...Array.from({ length: 100 }, (_, index) => `h${index}: v`)],
  ]) {
    const text = head('GET /a?b', ...lines);
    const expected = await new Promise((resolve) => {
      const socket = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() });
      createServer(({ method, url, httpVersion, headers, rawHeaders }) =>
        resolve({ method, url, httpVersion, headers: { ...headers }, rawHeaders, keepsAlive: true }),
      ).emit('connection', socket);
      socket.push(text, 'latin1');
    });
    assert.deepEqual(parse([text]).heads, [expected]);
  }
});

test('requests are the same wherever their bytes are split, and trailers reach no head', async () => {
  const text = [
    `${head('POST /p', 'Content-Length: 3')}abc`,
    `${CHUNKED}1;x=y\r\nd\r\n2\r\nef\r\n0\r\nTrailer: t\r\n\r\n`,
    head('GET /u', ...UPGRADE),
    `${head('POST /v', ...UPGRADE, 'Content-Length: 1')}g`,
    head('GET /g', 'A: b'),
  ].join('');
  const whole = parse([text]);
  assert.equal(whole.transcript, '/p abc;/c def;/u ;/v g;/g ;');
  const property = fc.property(fc.array(fc.nat(text.length)), (cuts) => {
    const sorted = cuts.toSorted((a, b) => a - b);
    const parts = [0, ...sorted].map((from, index) => text.slice(from, sorted[index])).filter(Boolean);
    const { heads, transcript, error } = parse(parts);
    assert.deepEqual([heads, transcript, error], [whole.heads, whole.transcript, undefined]);
  });
  await fc.assert(property, { seed: 1, numRuns: 200 });
});

test('a body after a chunked request is never taken for a request', () => {
  const body = head('GET /smuggled');
  const text = `${CHUNKED}0\r\n\r\n${head('POST /p', `Content-Length: ${body.length}`)}${body}`;
  for (let cut = 0; cut < text.length; cut++)
    assert.equal(
      parse([text.slice(0, cut), text.slice(cut)].filter(Boolean)).transcript,
      `/c ;/p ${body};`,
      `${cut}`,
    );
});

test('after an accepted upgrade, all bytes are data', () => {
  const { transcript, isUpgraded } = parse([`${head('GET /', ...UPGRADE)}early`, '\0late'], true);
  assert.deepEqual([transcript, isUpgraded], ['/ early\0late', true]);
  assert.equal(parse([head('GET /')], true).state, 'between');
});

test('errors have their codes, and the requests before them are complete', () => {
  for (const [bad, code] of [
    [head('GET /', `A: ${'a'.repeat(17_000)}`), 'HPE_HEADER_OVERFLOW'],
    [head('GET /', 'Content-Length: +7'), 'HPE_INVALID_CONTENT_LENGTH'],
    [head('GET /', 'A: b', ' folded'), 'HPE_INVALID_HEADER_TOKEN'],
  ])
    assert.partialDeepStrictEqual(parse([head('GET /') + bad]), { transcript: '/ ;', error: code });
});

test('an error is also found in and after a request for an upgrade', () => {
  const refused = head('GET /', ...UPGRADE);
  for (const parts of [
    [refused, head('GET /', 'Ho st: a')],
    [refused + head('GET /', 'Ho st: a')],
    [head('POST /', ...UPGRADE, 'Transfer-Encoding: chunked'), 'z\r\n'],
    [`DESCRIBE / RTSP/1.0\r\n${UPGRADE.join('\r\n')}\r\n\r\n`],
  ])
    assert.equal(typeof parse(parts).error, 'string', parts.join());
});

test('the chunks of one slice are joined, and only a plain body is read in the largest slices', () => {
  assert.equal(parse([CHUNKED + '1\r\na\r\n'.repeat(500)]).events.length, 2);
  assert.deepEqual(
    ['GET /', head('POST /', 'Content-Length: 9'), CHUNKED].map((text) => {
      const { state, sliceBytes } = parse([text]);
      return [state, sliceBytes];
    }),
    [
      ['head', FIRST_SLICE_BYTES],
      ['body', MAX_SLICE_BYTES],
      ['chunks', FIRST_SLICE_BYTES],
    ],
  );
});

test("Node joins a slice's chunks itself, so fine ones do not shrink the next slice", () => {
  assert.equal(parse([CHUNKED, '1\r\na\r\n'.repeat(680)]).sliceBytes, MAX_SLICE_BYTES / 2);
});
