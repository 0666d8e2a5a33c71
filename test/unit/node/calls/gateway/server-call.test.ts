import assert from 'node:assert/strict';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { EXIT_WAIT_MS, MAX_DISCARDED_BYTES } from '../../../../../node/calls/gateway/loans/server-call.ts';
import { CANCEL_GRACE_MS } from '../../../../../node/calls/host/handler-stream.ts';
import { HEADINGS, LATE_OUTPUT_MS } from '../../../../../node/calls/host/server-log.ts';
import { IDLE_MS } from '../../../../../node/worker/exec/resident/server-port.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { lendingSite, TIME_LIMIT_MS, until } from '../../../../support/lending-site.ts';

const OK = 'HTTP/1.1 200 OK\r\n';
const BROKEN = 'Server.ConnectionError';

test("each form of a server's response is passed on, or fails its call", async () => {
  using rig = await lendingSite();
  const many = Array.from({ length: 70 }, (_, n) => `h${n}: \xe9\r\n`).join('');
  for (const [raw, outcome, body, headers, method = 'GET'] of [
    [`${OK}Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n1\r\nb\r\n0\r\nT: 1\r\n\r\n`, 'value', 'ab', 0],
    [
      `HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Hints\r\nA: 1\r\n\r\n${OK}Content-Length: 1\r\n\r\n7`,
      'value',
      '7',
      1,
    ],
    [`${OK}${many}Connection: h1, close\r\n\r\nrest`, 'value', 'rest', 69],
    [`${OK}Content-Length: 5\r\n\r\n`, 'value', '', 1, 'HEAD'],
    ['HTTP/1.1 304 Same\r\nContent-Length: 5\r\n\r\n', 'value', '', 1],
    [`${OK}Content-Length: 1\r\n\r\na${OK}Content-Length: 1\r\n\r\nb`, 'value', 'a', 1],
    [`${OK}Content-Length: 9\r\n\r\n12`, BROKEN, '12', 1],
    [`${OK}Transfer-Encoding: chunked\r\n\r\n1\r\n1\r\n`, BROKEN, '1', 0],
    [`${OK}Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n`, BROKEN, ''],
    [`${OK}A: ${'a'.repeat(20_000)}\r\n\r\n`, BROKEN, ''],
    ['HTTP/1.1 101 Other\r\nConnection: Upgrade\r\nUpgrade: x\r\n\r\n', BROKEN, ''],
    ['SSH-2.0\r\n', BROKEN, ''],
  ] as const) {
    const call = rig.call('a', { method });
    const { socket } = (await rig.arrived(rig.requests.length)).request;
    socket.on('error', () => {}).end(raw, 'latin1');
    await until(() => socket.closed);
    await rig.clock.pass(EXIT_WAIT_MS + 20);
    const { stream } = call;
    assert.deepEqual(
      [call.outcome, stream.body, stream.head?.headers.length, stream.isEnded],
      [outcome, body, headers, outcome === 'value'],
      raw,
    );
  }
});

test('a request that could be read as two is not sent', async () => {
  using rig = await lendingSite();
  const calls = [
    rig.call('a', { target: '/ HTTP/1.1\r\nA: b' }),
    rig.call('b', { headers: [['a', 'b\r\nc: d']] }),
    rig.call('c', { headers: [['a: b\r\nc', 'd']] }),
  ];
  await settled();
  assert.deepEqual(
    calls.map(({ outcome }) => outcome),
    [BROKEN, BROKEN, BROKEN],
  );
});

test('bodies are framed, and take a connection only until it has been idle for too long', async () => {
  using rig = await lendingSite();
  const gateway = rig.gateway();
  const large = 'x'.repeat(2 ** 20);
  for (const [index, length] of [[], [['Content-Length', `${large.length}`] as const], []].entries()) {
    if (index === 2) rig.clock.advance(IDLE_MS);
    const call = gateway.call('a', { method: 'PUT', input: 'body', headers: [['Host', 'f'], ...length] });
    call.stream.input.write(large.slice(1));
    call.stream.input.end('x');
    const { request, response } = await rig.arrived(index);
    response.end(await text(request));
    await until(() => call.outcome === 'value');
    assert.ok(call.stream.body === large);
  }
  const [first, second, third] = rig.requests.map(({ request }) => request.socket);
  assert.deepEqual([first === second, second === third], [true, false]);
});

test('a GET is sent again if the server closes a reused connection, and a POST is not', async () => {
  for (const [method, outcome] of [
    ['GET', 'value'],
    ['POST', BROKEN],
  ] as const) {
    using rig = await lendingSite();
    const gateway = rig.gateway();
    const first = gateway.call('a');
    (await rig.arrived(0)).response.end();
    await until(() => first.outcome === 'value');
    const call = gateway.call('b', { method });
    (await rig.arrived(1)).request.socket.destroy();
    if (method === 'GET') (await rig.arrived(2)).response.end();
    else await rig.clock.pass(2 * EXIT_WAIT_MS);
    await until(() => call.outcome === outcome);
  }
});

test('a connection with data beyond its response is not reused', async () => {
  using rig = await lendingSite();
  const call = rig.gateway().call('a');
  const { socket } = (await rig.arrived(0)).request;
  socket.write(`${OK}Content-Length: 0\r\n\r\n${OK}Set-Cookie: for=a\r\n`);
  await until(() => call.outcome === 'value' && socket.closed);
});

test('a connection is not reused if the response came before the whole request', async () => {
  using rig = await lendingSite();
  const gateway = rig.gateway();
  const early = gateway.call('a', {
    method: 'PUT',
    input: 'body',
    headers: [
      ['Host', 'f'],
      ['Content-Length', '999'],
    ],
  });
  early.stream.input.write('part');
  (await rig.arrived(0)).response.end();
  await until(() => early.outcome === 'value');
  // A reused connection would make this request part of the first one's body. A GET would then be sent again.
  gateway.call('b', { method: 'POST', target: '/next' });
  assert.equal((await rig.arrived(1)).request.url, '/next');
});

test('a slow client pauses the response', async () => {
  using rig = await lendingSite();
  const { stream } = rig.call('a');
  stream.hasRoom = false;
  (await rig.arrived(0)).response.end('x'.repeat(2 ** 20));
  await until(() => stream.body);
  await rig.clock.pass(200);
  assert.ok(stream.body.length <= 65_536);
  stream.hasRoom = true;
  stream.producer?.onDrain();
  await until(() => stream.isEnded);
});

test('a WebSocket passes data both ways, including what came with the handshake', async () => {
  using rig = await lendingSite();
  const call = rig.call('a', { input: 'websocket' });
  const [, socket] = await once(rig.server, 'upgrade');
  socket.write('HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\nearly ');
  socket.pipe(socket);
  call.stream.input.end('echo');
  await until(() => call.outcome === 'value');
  assert.deepEqual([call.stream.head?.status, call.stream.body], [101, 'early echo']);
});

test('a request whose client has left keeps its slot until the server has responded, within the time limit', async () => {
  using rig = await lendingSite({ concurrency: 1 });
  const left = rig.call('a');
  const next = rig.call('b');
  const { response } = await rig.arrived(0);
  left.stream.producer?.onCancel();
  await rig.clock.pass(100);
  response.write('begun');
  await rig.clock.pass(100);
  assert.deepEqual([left.outcome, rig.requests.length], ['pending', 1]);
  response.end();
  await rig.arrived(1);
  assert.deepEqual([left.outcome, left.stream.head], ['value', undefined]);
  next.stream.producer?.onCancel();
  rig.clock.advance(TIME_LIMIT_MS);
  await settled();
  assert.deepEqual([next.outcome, rig.resident.state], ['Sandbox.Timedout', 'ended']);
});

test('an endless response ends soon after its client has left, and a broken upload ends for the server', async () => {
  for (const kind of ['events', 'slow', 'fast', 'upload']) {
    using rig = await lendingSite();
    const call = rig.call('a', kind === 'upload' ? { method: 'PUT', input: 'body' } : {});
    const { request, response } = await rig.arrived(0);
    if (kind === 'events') response.setHeader('content-type', 'text/event-stream');
    if (kind !== 'upload') {
      response.write('first');
      await until(() => call.stream.body);
    }
    call.stream.producer?.onCancel();
    if (kind === 'slow') rig.clock.advance(CANCEL_GRACE_MS);
    if (kind === 'fast') response.write(Buffer.alloc(MAX_DISCARDED_BYTES + 1));
    await until(() => call.outcome === 'value' && request.socket.closed);
  }
});

test("a 500 is linked to the server's output, which is never given to an overlapping event", async () => {
  using rig = await lendingSite();
  const failed = rig.call('a');
  const { response } = await rig.arrived(0);
  rig.print('before\n');
  response.writeHead(500).end();
  await until(() => failed.outcome === 'Server.Status500');
  rig.clock.advance(5);
  rig.print('after\n');
  rig.clock.advance(LATE_OUTPUT_MS);
  assert.equal(rig.logOf('a'), `${HEADINGS.alone}before\nafter\n`);
  rig.call('b');
  rig.call('event', null);
  await rig.arrived(1);
  rig.print('unknown\n');
  assert.deepEqual([rig.logOf('event'), rig.logOf(null)], ['', 'before\nafter\nunknown\n']);
});
