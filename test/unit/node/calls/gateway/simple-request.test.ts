import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { Duplex } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { test } from 'node:test';
import fc from 'fast-check';
import {
  MAX_BODY_BYTES,
  MAX_HEAD_BYTES,
  RequestReader,
} from '../../../../../node/calls/gateway/simple-request.ts';

const LINE = 'POST /functions/web@live/invoke HTTP/1.1';
const HEADERS = ['Host: n', 'Authorization: Bearer t', 'Content-Length: 7'];
const UPGRADE = ['Host: n', 'Connection: keep-alive, Upgrade', 'Upgrade: websocket'];
const request = (headers = HEADERS, line = LINE, body = '{"n":1}') =>
  Buffer.from(`${[line, ...headers].join('\r\n')}\r\n\r\n${body}`, 'latin1');
const read = (bytes: Buffer, listener: 'api' | 'urls' = 'api') => new RequestReader(listener).read(bytes);

test('the request reader returns the head and the body, and leaves the next request unread', () => {
  const bytes = request([...HEADERS, 'fsched-TENANT:acme ']);
  assert.partialDeepStrictEqual(read(Buffer.concat([bytes, request()])), {
    parsed: { head: { method: 'POST', headers: { 'fsched-tenant': 'acme' } }, isLast: false },
    body: Buffer.from('{"n":1}'),
    length: bytes.length,
  });
});

test('a gateway serves every entry, and knows after which request a connection ends', () => {
  for (const [listener, line, headers, isLast] of [
    ['api', 'POST /functions/web%40live/invoke?logs=true', ['Host: n'], false],
    ['api', 'POST /2015-03-31/functions/f%3A1/invocations?Qualifier=1', HEADERS, false],
    [
      'api',
      'POST /2021-11-15/functions/f/response-streaming-invocations',
      [...HEADERS, 'Connection: Close'],
      true,
    ],
    ['urls', 'DELETE /a?b=%zz', ['Host: n', 'Content-Length: 0'], false],
    ['urls', 'GET /', UPGRADE, true],
  ] as const)
    assert.partialDeepStrictEqual(read(request([...headers], `${line} HTTP/1.1`), listener), {
      parsed: { isLast },
    });
});

test('the REST listener leaves all but direct calls to the daemon, before their bodies arrive', () => {
  for (const [line, header] of [
    ['GET /functions/f/invoke', 'A: b'],
    ['POST /functions/f/logs', 'A: b'],
    ['POST /functions/%zz/invoke', 'A: b'],
    ['POST /functions/f/invoke?durable=true', 'A: b'],
    ['POST /functions/f/invoke?max_slowdown=2', 'A: b'],
    ['POST /functions/f/invoke', 'Idempotency-Key: 1'],
    ['POST /functions/f/invoke', 'Prefer: respond-async'],
    ['POST /2015-03-31/functions/f/invocations', 'X-Amz-Invocation-Type: Event'],
  ] as const)
    assert.equal(read(request([...HEADERS, header], `${line} HTTP/1.1`, '')), 'other', `${line} ${header}`);
});

test('the request reader reports every truncated call as incomplete', () => {
  const bytes = request();
  for (let length = 0; length < bytes.length; length++)
    assert.equal(read(bytes.subarray(0, length)), 'incomplete');
});

test('the request reader parses a head again if it differs from the previous head', () => {
  const reader = new RequestReader('api');
  reader.read(request());
  const next = reader.read(request(HEADERS.with(1, 'Authorization: Bearer u')));
  assert.equal(typeof next === 'object' && next.parsed.head.headers.authorization, 'Bearer u');
});

for (const [title, bytes] of Object.entries({
  'a TLS handshake': Buffer.of(0x16, 3, 1),
  'a head that ends with bare line feeds': Buffer.from('GET / HTTP/1.1\n\n'),
  'an absolute target': request(HEADERS, LINE.replace(' /', ' http://n/')),
  'an invalid host': request(HEADERS.with(0, 'Host: a/b')),
  'a second host': request([...HEADERS, 'Host: m']),
  'an upgrade to another protocol': request(UPGRADE.with(2, 'Upgrade: h2c'), 'GET / HTTP/1.1'),
  'an upgrade with a body': request([...UPGRADE, 'Content-Length: 7'], 'GET / HTTP/1.1'),
  'a header that is named in Connection': request([...HEADERS, 'Connection: content-length']),
  'HTTP/1.0': request(HEADERS, LINE.replace('1.1', '1.0')),
  'a request without a host': request(HEADERS.slice(1)),
  'a second length': request([...HEADERS, 'content-length: 7']),
  'a signed length': request(HEADERS.with(2, 'Content-Length: +7')),
  'a large body': request(HEADERS.with(2, `Content-Length: ${MAX_BODY_BYTES + 1}`)),
  'a chunked body': request([...HEADERS, 'Transfer-Encoding: chunked']),
  'a space before the colon': request([...HEADERS, 'Transfer-Encoding : chunked']),
  'a bare line feed': request([...HEADERS, 'A: b\nTransfer-Encoding: chunked']),
  'a folded header': request([...HEADERS, ' folded: 1']),
  'a client that waits for 100': request([...HEADERS, 'Expect: 100-continue']),
  'an endless head': Buffer.from(`${LINE}\r\nA: ${'a'.repeat(MAX_HEAD_BYTES)}`),
}))
  test(`${title} goes to the daemon`, () => assert.equal(read(bytes, 'urls'), 'other'));

test("Node's HTTP parser agrees with the gateway's parser on every request that a gateway accepts", async () => {
  const parse = (bytes: Buffer) =>
    new Promise((resolve, reject) => {
      const socket = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() });
      const server = createServer(async (message) => {
        const { method, url, httpVersion, headers, rawHeaders } = message;
        resolve([{ method, url, httpVersion, headers: { ...headers }, rawHeaders }, await buffer(message)]);
      });
      server.on('clientError', reject).emit('connection', socket);
      socket.push(bytes);
    });
  const original = request([...HEADERS, 'Fsched-Tenant: acme', 'X-Other: 1']).toString('latin1');
  const edit = fc.tuple(
    fc.nat(original.length),
    fc.nat(2),
    fc.constantFrom(
      '',
      ' ',
      '\t',
      '\r',
      '\n',
      '\r\n',
      ':',
      '0',
      '_',
      '#',
      '\x7f',
      ',',
      '\0',
      '\xe9',
      'Content-Length: 1\r\n',
    ),
  );
  let accepted = 0;
  const property = fc.asyncProperty(fc.array(edit, { maxLength: 2 }), async (edits) => {
    const text = edits.reduce(
      (all, [at, cut, added]) => all.slice(0, at) + added + all.slice(at + cut),
      original,
    );
    const bytes = Buffer.from(text, 'latin1');
    const call = read(bytes, 'urls');
    if (typeof call === 'string') return;
    accepted += 1;
    assert.deepEqual(await parse(bytes.subarray(0, call.length)), [call.parsed.head, call.body]);
  });
  await fc.assert(property, { seed: 37, numRuns: 600 });
  assert.ok(accepted > 100, `${accepted} accepted`);
});

test('a head and a body of exactly the largest size are served', () => {
  const line = (bytes: number) => `${'GET /'.padEnd(bytes - ' HTTP/1.1\r\nHost: n'.length, 'a')} HTTP/1.1`;
  const kinds = [MAX_HEAD_BYTES, MAX_HEAD_BYTES + 1].map((bytes) => {
    const whole = request(['Host: n'], line(bytes), '');
    return [typeof read(whole, 'urls'), read(whole.subarray(0, bytes), 'urls')];
  });
  assert.deepEqual(kinds, [
    ['object', 'incomplete'],
    ['string', 'other'],
  ]);
  assert.equal(read(request(HEADERS.with(2, `Content-Length: ${MAX_BODY_BYTES}`))), 'incomplete');
});
