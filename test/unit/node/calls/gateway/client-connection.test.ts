import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  ARRIVAL_MS,
  ClientConnection,
  IDLE_MS,
} from '../../../../../node/calls/gateway/clients/client-connection.ts';
import type { Notice } from '../../../../../node/calls/gateway/messages.ts';
import { MAX_HEAD_BYTES } from '../../../../../node/calls/gateway/simple-request.ts';
import type { Exchange } from '../../../../../node/calls/http/exchange.ts';
import { restDefaults as options } from '../../../../../node/calls/http/options.ts';
import { memorySocket } from '../../../../support/builders/calls.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

const GET = 'GET / HTTP/1.1\r\nHost: n\r\n\r\n';

function open() {
  const clock = new FakeClock();
  const [exchanges, notices, written]: [Exchange[], Notice[], string[]] = [[], [], []];
  const socket = memorySocket((packet, done) => {
    written.push(packet);
    done();
  });
  socket.destroySoon = () => socket.destroy();
  const connection = new ClientConnection({ id: 'c', listener: 'urls', options, tls: null }, socket, {
    clock,
    send: (notice) => notices.push(notice),
    serve: (_entry, exchange) => exchanges.push(exchange),
  });
  const pass = async (ms = 0) => {
    for (let turn = 0; turn < 3; turn++) await settled();
    clock.advance(ms);
    connection.checkTimeouts();
    await settled();
  };
  const receive = (text: string) => {
    socket.push(text);
    return pass();
  };
  const respond = () => {
    exchanges.at(-1)?.send(204, [], Buffer.alloc(0));
    return pass();
  };
  return { connection, socket, exchanges, notices, written, pass, receive, respond };
}

test('a connection returns to the daemon with its unserved bytes at an unusual request, or at a slow one', async () => {
  const other = 'GET / HTTP/1.0\r\n\r\n';
  const unusual = open();
  await unusual.receive(GET + other);
  assert.deepEqual([unusual.exchanges.length, unusual.notices], [1, []]);
  await unusual.respond();
  assert.deepEqual(unusual.notices, [{ type: 'returned', connection: 'c', bytes: Buffer.from(other) }]);
  const slow = open();
  await slow.receive('GET /');
  await slow.pass(ARRIVAL_MS - 1);
  assert.deepEqual(slow.notices, []);
  await slow.pass(1);
  assert.deepEqual(slow.notices, [{ type: 'returned', connection: 'c', bytes: Buffer.from('GET /') }]);
});

test('a connection returns to the daemon also with the bytes that came while it was paused', async () => {
  const { notices, receive, respond } = open();
  const parts = [`GET /${'a'.repeat(MAX_HEAD_BYTES)}`, ' HTTP/1.1\r\n', 'Host: n\r\n\r\n'];
  for (const part of [GET, ...parts]) await receive(part);
  await respond();
  assert.deepEqual(notices, [{ type: 'returned', connection: 'c', bytes: Buffer.from(parts.join('')) }]);
});

test('a connection is reported as idle between requests, and closes after the keep-alive time and its margin', async () => {
  const { socket, notices, pass, receive, respond } = open();
  await receive(GET);
  await pass(IDLE_MS);
  await respond();
  await pass(IDLE_MS);
  await receive(GET);
  assert.deepEqual(
    notices.map((notice) => notice.type === 'idle' && notice.isIdle),
    [true, false],
  );
  await respond();
  await pass(IDLE_MS);
  await pass(options.keepAliveMs + options.keepAliveGraceMs - IDLE_MS - 1);
  assert.equal(socket.destroyed, false);
  await pass(1);
  assert.deepEqual(notices.at(-1), { type: 'closed', connection: 'c' });
});

test('a connection that is stopped or evicted closes at once, unless it must finish a response first', async () => {
  for (const close of ['stop', 'closeAfterCall'] as const) {
    const [busy, waiting] = [open(), open()];
    for (const each of [busy, waiting]) await each.receive(GET);
    await waiting.respond();
    for (const each of [busy, waiting]) each.connection[close]();
    assert.deepEqual([busy.socket.destroyed, waiting.socket.destroyed], [false, true]);
    await busy.respond();
    assert.deepEqual([/Connection: close/.test(busy.written.join()), busy.socket.destroyed], [true, true]);
  }
});

test('a client cannot fill a gateway with pipelined requests, and each of them is served', async () => {
  const { socket, exchanges, receive, respond } = open();
  const padded = GET.replace('/', `/${'a'.repeat(MAX_HEAD_BYTES / 2)}`);
  for (let count = 0; count < 5; count++) await receive(padded);
  assert.deepEqual([exchanges.length, socket.isPaused(), socket.readableLength > 0], [1, true, true]);
  for (let count = 0; count < 5; count++) await respond();
  assert.deepEqual([exchanges.length, socket.isPaused()], [5, false]);
});

test('a gateway refuses to send a header that would split the response', async () => {
  const { exchanges, receive } = open();
  await receive(GET);
  assert.throws(() => exchanges[0]?.begin(200, [['a', 'b\r\nc: d']]), TypeError);
  assert.equal(exchanges[0]?.status, null);
});

test('a connection that is opened in advance stays in the gateway, until the time limit for headers', async () => {
  const [used, silent] = [open(), open()];
  for (const each of [used, silent]) await each.pass(options.headersTimeoutMs - 1);
  await used.receive(GET);
  assert.deepEqual([used.exchanges.length, used.notices, silent.written], [1, [], []]);
  await silent.pass(1);
  assert.deepEqual([silent.written[0]?.slice(0, 12), silent.socket.destroyed], ['HTTP/1.1 408', true]);
});

test('a WebSocket gets the bytes that came with its handshake, once', async () => {
  const { socket, exchanges, receive } = open();
  await receive('GET / HTTP/1.1\r\nHost: n\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\nearly');
  exchanges[0]?.openInput();
  socket.push(' late');
  assert.deepEqual([socket.isPaused(), socket.allowHalfOpen], [true, true]);
  assert.equal(String(socket.read()) + String(socket.read() ?? ''), 'early late');
});

test('a connection reads ahead during a call, but no further than the size of one head', async () => {
  for (const [ahead, isPaused] of [
    [MAX_HEAD_BYTES, false],
    [MAX_HEAD_BYTES + 1, true],
  ] as const)
    for (const parts of [[GET + 'x'.repeat(ahead)], [GET, 'x'.repeat(ahead)]]) {
      const { socket, receive } = open();
      for (const part of parts) await receive(part);
      assert.equal(socket.isPaused(), isPaused);
    }
});

test('a call learns that its client has room or has left, and the daemon that the connection has closed', async () => {
  const { socket, exchanges, notices, receive, pass } = open();
  await receive(GET);
  const events: string[] = [];
  exchanges[0]?.onDrain(() => events.push('drain'));
  exchanges[0]?.onClose(() => events.push('close'));
  socket.emit('drain');
  socket.destroy(new Error('reset'));
  await pass();
  assert.deepEqual([events, notices], [['drain', 'close'], [{ type: 'closed', connection: 'c' }]]);
});

test('a response advertises the keep-alive time in seconds, unless its request was the last', async () => {
  const { socket, written, receive, respond } = open();
  for (const request of [GET, GET.replace('Host', 'Connection: close\r\nHost')]) {
    await receive(request);
    await respond();
  }
  assert.deepEqual(
    [written.map((response) => /timeout=\d+|close/.exec(response)?.[0]), socket.destroyed],
    [[`timeout=${Math.floor(options.keepAliveMs / 1000)}`, 'close'], true],
  );
});

test('requests that arrive in the same turn are still served one at a time', async () => {
  const { socket, exchanges, pass, respond } = open();
  for (let count = 0; count < 2; count++) socket.push(GET);
  await pass();
  assert.equal(exchanges.length, 1);
  await respond();
  assert.equal(exchanges.length, 2);
});
