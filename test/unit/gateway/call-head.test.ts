import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { Duplex } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { test } from 'node:test';
import fc from 'fast-check';
import { CallReader, MAX_BODY_BYTES, MAX_HEAD_BYTES } from '../../../node/gateway/call-head.ts';

const LINE = 'POST /functions/web@live/invoke HTTP/1.1';
const HEADERS = ['Host: n', 'Authorization: Bearer t', 'Content-Length: 7'];
const request = (headers = HEADERS, line = LINE, body = '{"n":1}') =>
  Buffer.from(`${[line, ...headers].join('\r\n')}\r\n\r\n${body}`, 'latin1');
const read = (bytes: Buffer) => new CallReader().read(bytes);

test('the call reader returns the name, credentials, trace and event, and leaves the next request unread', () => {
  const traceparent = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`;
  const bytes = request([...HEADERS, 'fsched-TENANT:acme ', `traceparent: ${traceparent}`]);
  assert.deepEqual(read(Buffer.concat([bytes, request()])), {
    head: { name: 'web@live', authorization: 'Bearer t', tenantHeader: 'acme', bodyBytes: 7, traceparent },
    event: Buffer.from('{"n":1}'),
    length: bytes.length,
  });
});

test('the call reader reports every truncated call as incomplete', () => {
  const bytes = request();
  for (let length = 0; length < bytes.length; length++)
    assert.equal(read(bytes.subarray(0, length)), 'incomplete');
});

test('the call reader parses a head again if it differs from the previous head', () => {
  const reader = new CallReader();
  reader.read(request());
  const next = reader.read(request(HEADERS.with(1, 'Authorization: Bearer u')));
  assert.equal(typeof next === 'object' && next.head.authorization, 'Bearer u');
});

for (const [title, bytes] of Object.entries({
  'another route, before its head is complete': Buffer.from('GET /'),
  'a query': request(HEADERS, LINE.replace('invoke', 'invoke?durable=true')),
  'HTTP/1.0': request(HEADERS, LINE.replace('1.1', '1.0')),
  'an encoded name': request(HEADERS, LINE.replace('@', '%40')),
  'a request without a host': request(HEADERS.slice(1)),
  'a request without a token': request(HEADERS.toSpliced(1, 1)),
  'a second length': request([...HEADERS, 'content-length: 7']),
  'a signed length': request(HEADERS.with(2, 'Content-Length: +7')),
  'a large body': request(HEADERS.with(2, `Content-Length: ${MAX_BODY_BYTES + 1}`)),
  'a chunked body': request([...HEADERS, 'Transfer-Encoding: chunked']),
  'a space before the colon': request([...HEADERS, 'Transfer-Encoding : chunked']),
  'a bare line feed': request([...HEADERS, 'A: b\nTransfer-Encoding: chunked']),
  'a folded header': request([...HEADERS, ' folded: 1']),
  'a compressed body': request([...HEADERS, 'Content-Encoding: gzip']),
  'a client that waits for 100': request([...HEADERS, 'Expect: 100-continue']),
  'an idempotency key': request([...HEADERS, 'Idempotency-Key: 1']),
  'a preference': request([...HEADERS, 'Prefer: respond-async']),
  'a last request': request([...HEADERS, 'Connection: close']),
  'another content type': request([...HEADERS, 'Content-Type: text/plain']),
  'invalid JSON': request(HEADERS, LINE, '{"n":1,'),
  'an endless head': Buffer.from(`${LINE}\r\nA: ${'a'.repeat(MAX_HEAD_BYTES)}`),
}))
  test(`${title} goes to the daemon`, () => assert.equal(read(bytes), 'other'));

test("Node's HTTP parser agrees with the gateway's parser on every request that a gateway accepts", async () => {
  const parse = (bytes: Buffer) =>
    new Promise((resolve, reject) => {
      const socket = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() });
      const server = createServer(async (message) => {
        const { url, headers } = message;
        resolve([url, headers.authorization, headers['fsched-tenant'], await buffer(message)]);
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
    const call = read(bytes);
    if (typeof call === 'string') return;
    accepted += 1;
    const { name, authorization, tenantHeader } = call.head;
    const expected = [`/functions/${name}/invoke`, authorization, tenantHeader, call.event];
    assert.deepEqual(await parse(bytes.subarray(0, call.length)), expected);
  });
  await fc.assert(property, { seed: 37, numRuns: 600 });
  assert.ok(accepted > 100, `${accepted} accepted`);
});
