/** One client connection, on a socket in memory. listener.test.ts has what needs the kernel's sockets. */
import assert from 'node:assert/strict';
import { text } from 'node:stream/consumers';
import { describe, test } from 'node:test';
import { FIRST_SLICE_BYTES } from '../../../../../node/base/lib/paced-reader.ts';
import { TenantPool } from '../../../../../node/base/lib/tenant-shares.ts';
import { Accounts } from '../../../../../node/calls/gateway/child/accounts.ts';
import { BUFFER_BYTES } from '../../../../../node/calls/gateway/clients/buffer-budget.ts';
import { ClientConnection } from '../../../../../node/calls/gateway/clients/client-connection.ts';
import type { SocketExchange } from '../../../../../node/calls/gateway/clients/socket-exchange.ts';
import { restDefaults as options } from '../../../../../node/calls/http/options.ts';
import { SlowClientGuard } from '../../../../../node/calls/http/pace.ts';
import { memorySocket } from '../../../../support/builders/calls.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

const head = (line: string, ...headers: string[]) => [line, 'Host: n', ...headers, '', ''].join('\r\n');
const get = (...headers: string[]) => head('GET / HTTP/1.1', ...headers);
const post = (bytes: number, ...headers: string[]) =>
  head('POST / HTTP/1.1', `Content-Length: ${bytes}`, ...headers);
const GET = get();
const CHUNKED = head('POST / HTTP/1.1', 'Transfer-Encoding: chunked');
const HANDSHAKE = get('Connection: Upgrade', 'Upgrade: websocket');
const A = Buffer.from('a');

function open({ acceptsWebSockets = true } = {}) {
  const clock = new FakeClock();
  const accounts = new Accounts({ clock, idleMs: () => 0 });
  const exchanges: SocketExchange[] = [];
  const client = { received: '', sentBytes: 0, isReading: true, take() {}, isIdle: true };
  const socket = memorySocket((packet, done) => {
    client.take = () => {
      client.take = () => {};
      client.received += packet;
      done();
    };
    if (client.isReading) client.take();
  });
  socket._final = (done) => done();
  Object.defineProperty(socket, 'bytesWritten', {
    get: () => client.received.length + socket.writableLength,
  });
  Object.defineProperty(socket, 'bytesRead', { get: () => client.sentBytes });
  const connection = new ClientConnection(socket, {
    options,
    clock,
    acceptsWebSockets,
    buffers: new TenantPool(BUFFER_BYTES),
    newPace: () => accounts.newPace(accounts.arrivals),
    serve: (exchange) => void exchanges.push(exchange),
  });
  connection.place = { needsTrust: false, setIdle: (isIdle) => (client.isIdle = isIdle), leave() {} };
  const last = () => exchanges.at(-1) ?? assert.fail('no request was served');
  const pass = async (ms = 0) => {
    for (let turn = 0; turn < 3; turn++) await settled();
    clock.advance(ms);
    connection.checkTimeouts(clock.monotonicMs());
    await settled();
  };
  /** Null ends the client's side. */
  const receive = (...parts: (string | null)[]) => {
    client.sentBytes += parts.join('').length;
    for (const part of parts) socket.push(part);
    return pass();
  };
  const respond = (status = 204) => {
    last().send(status, [['content-length', '0']], Buffer.alloc(0));
    return pass();
  };
  const statuses = () => [...client.received.matchAll(/HTTP\/1\.1 (\d+)/g)].map(([, code]) => Number(code));
  return { connection, socket, clock, exchanges, client, last, pass, receive, respond, statuses };
}

describe('requests on one connection', () => {
  test('are served one at a time and in order, each with its own pace', async () => {
    const { exchanges, client, receive, respond, statuses } = open();
    await receive(`${GET}${post(1)}a`, GET);
    for (const [index, status] of [201, 202, 203].entries()) {
      assert.deepEqual([exchanges.length, client.isIdle], [index + 1, false]);
      await respond(status);
    }
    assert.deepEqual([statuses(), client.isIdle], [[201, 202, 203], true]);
    assert.equal(String(await exchanges[1]?.readBody()), 'a');
    assert.equal(new Set(exchanges.map(({ pace }) => pace)).size, 3);
  });

  test('cannot fill a gateway, and each of them is served', async () => {
    const { socket, exchanges, receive, respond } = open();
    const padded = GET.replace('/', `/${'a'.repeat(8000)}`);
    for (let count = 0; count < 12; count++) await receive(padded);
    assert.deepEqual([exchanges.length, socket.isPaused(), socket.readableLength > 0], [1, true, true]);
    for (let count = 0; count < 12; count++) await respond();
    assert.deepEqual([exchanges.length, socket.isPaused()], [12, false]);
  });

  test('keep their bytes while they wait, although other connections read into the same buffer', async () => {
    const { socket, last, receive, respond } = open();
    await receive(GET + GET);
    const shared = Buffer.from(`${post(4)}mine`);
    socket.emit('data', shared);
    shared.write('your', shared.length - 4);
    await respond();
    await respond();
    assert.equal(String(await last().readBody()), 'mine');
  });

  test('never start after the connection has closed, and the one in progress learns of that', async () => {
    const { socket, exchanges, last, receive, pass, clock } = open();
    await receive(GET + GET);
    const events: string[] = [];
    last().onDrain(() => events.push('drain'));
    last().onClose(() => events.push('close'));
    socket.emit('drain');
    socket.destroy(new Error('reset'));
    await pass();
    assert.deepEqual([events, exchanges.length, clock.pending()], [['drain', 'close'], 1, []]);
  });

  test('give up their place under the connection limits when it closes', async (t) => {
    const { connection, socket, pass } = open();
    const { mock } = t.mock.method(connection.place ?? assert.fail(), 'leave');
    socket.destroy();
    await pass();
    assert.equal(mock.callCount(), 1);
  });

  test('keep it open as their version and headers ask', async () => {
    for (const [request, isKept] of [
      [GET, true],
      [get('Connection: close'), false],
      ['GET / HTTP/1.0\r\n\r\n', false],
      ['GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n', true],
    ] as const) {
      const { socket, client, receive, respond } = open();
      await receive(request);
      await respond();
      assert.match(client.received, isKept ? /Keep-Alive: timeout=30\r/ : /Connection: close/, request);
      assert.equal(socket.destroyed, !isKept, request);
    }
  });

  test('that follow the last one are dropped without a reset', async () => {
    for (const first of [GET, get('Connection: close')]) {
      const { socket, exchanges, last, receive, pass, statuses } = open();
      await receive(first + GET);
      last().send(204, [['connection', 'close']], A);
      await pass();
      assert.deepEqual([statuses(), exchanges.length], [[204], 1]);
      assert.deepEqual([socket.writableEnded, socket.destroyed], [true, false]);
      await receive(null);
      assert.equal(socket.destroyed, true);
    }
  });

  test('cannot get a header that would split the response', async () => {
    const { last, receive } = open();
    await receive(GET);
    assert.throws(() => last().begin(200, [['a', 'b\r\nc: d']]), TypeError);
    assert.equal(last().status, null);
  });
});

describe('an invalid request', () => {
  test('gets its error after the responses before it, and ends the connection', async () => {
    for (const [bad, status] of [
      ['NONSENSE\r\n\r\n', 400],
      ['GET / HTTP/1.1\r\n\r\n', 400],
      [get('Host: m'), 400],
      [head('CONNECT n:1 HTTP/1.1'), 400],
      [head('DESCRIBE / RTSP/1.0'), 400],
      [post(1, 'Transfer-Encoding: chunked'), 400],
      [post(1, 'Content-Length: 2'), 400],
      [get('Transfer-Encoding : chunked'), 400],
      [get('A: b\nTransfer-Encoding: chunked'), 400],
      [`${CHUNKED}zz\r\n`, 400],
      [head('POST / HTTP/1.1', 'Transfer-Encoding: gzip, chunked'), 501],
      [get(`A: ${'a'.repeat(17_000)}`), 431],
    ] as const) {
      const { socket, exchanges, receive, respond, pass, statuses } = open();
      await receive(GET + bad + GET);
      assert.deepEqual(statuses(), []);
      await respond();
      assert.deepEqual([statuses(), exchanges.length, socket.writableEnded], [[204, status], 1, true], bad);
      await pass(options.lingerMs);
      assert.equal(socket.destroyed, true);
    }
  });

  test('whose body breaks fails its reader, and adds nothing to a response that has begun', async () => {
    for (const rest of ['zz\r\n', null]) {
      const silent = open();
      await silent.receive(CHUNKED);
      const read = assert.rejects(silent.last().readBody(), { code: 'BAD_REQUEST' });
      await silent.receive(rest);
      await read;
      assert.deepEqual([silent.statuses(), silent.last().isClosed], [[400], true]);
      const begun = open();
      await begun.receive(CHUNKED);
      begun.last().begin(200, [['content-length', '2']]);
      begun.last().write(A);
      await begun.receive(rest);
      assert.deepEqual([begun.statuses(), begun.socket.destroyed], [[200], true]);
    }
  });
});

describe('after an early response', () => {
  test('the rest of the body is dropped, and the connection goes on', async () => {
    const { socket, exchanges, receive, respond, pass } = open();
    await receive(post(300_000), 'a'.repeat(100_000), 'a'.repeat(100_000));
    assert.equal(socket.isPaused(), true);
    await respond(403);
    await receive('a'.repeat(100_000));
    await pass(options.lingerMs);
    await receive(GET);
    assert.deepEqual([exchanges.length, socket.destroyed], [2, false]);
  });

  test('an invalid rest of the body closes the connection without a second response', async () => {
    const { socket, receive, respond, statuses } = open();
    await receive('POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n');
    await respond(403);
    await receive('z\r\n');
    assert.deepEqual({ statuses: statuses(), isOpen: socket.writable }, { statuses: [403], isOpen: false });
  });

  test('a steady upload may finish, so that its client gets to read the response', async () => {
    const piece = 'a'.repeat((options.slowestBytesPerSecond * options.lingerMs) / 1000);
    const steps = options.requestTimeoutMs / options.lingerMs;
    for (const headers of [[], ['Connection: close'], ['Expect: 100-continue']]) {
      const { socket, receive, respond, pass } = open();
      await receive(post(10 ** 9, ...headers));
      await respond(413);
      for (let step = 0; step < steps; step++) {
        assert.equal(socket.destroyed, false);
        await receive(piece);
        await pass(options.lingerMs);
      }
      assert.equal(socket.destroyed, true);
    }
  });

  test('an upload that only trickles closes the connection', async () => {
    const { socket, receive, respond, pass } = open();
    await receive(post(9));
    await respond(413);
    await receive('a');
    await pass(options.lingerMs);
    assert.equal(socket.destroyed, true);
  });

  test('a body that does not end in time closes the connection', async () => {
    const { socket, receive, respond, pass } = open();
    await receive(post(9));
    await respond(403);
    await pass(options.lingerMs - 1);
    assert.equal(socket.destroyed, false);
    await pass(1);
    assert.equal(socket.destroyed, true);
  });
});

describe('a client that closes its sending side', () => {
  test('gets the first byte ahead, and then all of its responses', async () => {
    const { socket, client, receive, respond, statuses } = open();
    await receive(GET + GET, null);
    assert.equal(client.received, 'H');
    await respond(201);
    await respond(202);
    assert.match(client.received, /^HTTP\/1.1 201 .*\r\n\r\nHTTP\/1.1 202 /s);
    assert.deepEqual([statuses(), socket.destroyed], [[201, 202], true]);
  });

  test('is served if its last slice both fills and completes the body', async () => {
    for (let bytes = 62_000; bytes < 70_000; bytes += 1000) {
      const { last, receive, respond, statuses, pass } = open();
      await receive(post(bytes).padEnd(FIRST_SLICE_BYTES + 1, 'a'));
      const missing = bytes - (FIRST_SLICE_BYTES + 1 - post(bytes).length);
      await receive('a'.repeat(missing - 8000));
      // The account has a job, so the last bytes and the end wait for their turn.
      last().pace.later(() => undefined);
      await receive('a'.repeat(8000), null);
      const read = last().readBody();
      await pass();
      assert.equal((await read).length, bytes);
      await respond();
      assert.deepEqual(statuses(), [204]);
    }
  });

  test('ends a stream with that, but gets the rest of one that has ended', async () => {
    for (const hasEnded of [false, true]) {
      const { socket, client, last, receive, pass } = open();
      await receive(GET);
      client.isReading = false;
      last().begin(200, []);
      last().write(A);
      if (hasEnded) last().end();
      await receive(null);
      assert.equal(socket.destroyed, !hasEnded);
      client.take();
      await pass();
      assert.equal(client.received.endsWith('0\r\n\r\n'), hasEnded);
    }
  });

  test('without a request is closed', async () => {
    const { socket, client, receive } = open();
    await receive(null);
    assert.deepEqual([socket.destroyed, client.received], [true, '']);
  });
});

describe('a WebSocket handshake', () => {
  test('gets the bytes that came with it once, and the end of the input', async () => {
    const { socket, last, receive } = open();
    await receive(`${HANDSHAKE}early`);
    const input = text(last().openInput());
    last().begin(101, []);
    await receive(` ${GET}`, null);
    assert.deepEqual([await input, socket.destroyed], [`early ${GET}`, false]);
  });

  test('may follow another request, and ends the connection if it is refused', async () => {
    const { socket, exchanges, receive, respond, statuses } = open();
    await receive(GET + HANDSHAKE + GET);
    await respond(200);
    await respond(403);
    assert.deepEqual([statuses(), exchanges.length, socket.writableEnded], [[200, 403], 2, true]);
  });

  test('is plain HTTP on the REST listener, like any other upgrade', async () => {
    for (const acceptsWebSockets of [false, true]) {
      const { receive, respond, statuses } = open({ acceptsWebSockets });
      await receive((acceptsWebSockets ? HANDSHAKE.replace('websocket', 'h2c') : HANDSHAKE) + GET);
      await respond(200);
      await respond(201);
      assert.deepEqual(statuses(), [200, 201]);
    }
  });
});

describe('time limits', () => {
  test('a head or a whole request that takes too long gets a 408', async () => {
    for (const [sent, limitMs] of [
      ['', options.headersTimeoutMs],
      ['GET /', options.headersTimeoutMs],
      [post(9), options.requestTimeoutMs],
    ] as const) {
      const { socket, receive, pass, statuses } = open();
      await receive(sent);
      await pass(limitMs - 1);
      if (sent !== '') await receive('a');
      assert.deepEqual(statuses(), []);
      await pass(1);
      await pass();
      assert.deepEqual([statuses(), socket.destroyed], [[408], true]);
    }
  });

  test('the import of a volume times out only when it pauses', async () => {
    const { receive, pass, statuses } = open();
    for (const sent of [head('PUT /volumes/a HTTP/1.1', 'Content-Length: 9'), 'a', 'b']) {
      await receive(sent);
      await pass(options.requestTimeoutMs - 1);
    }
    assert.deepEqual(statuses(), []);
    await pass(1);
    assert.deepEqual(statuses(), [408]);
  });

  test('a response may take any time, and the connection then closes after the keep-alive time and its margin', async () => {
    const { socket, receive, respond, pass, statuses } = open();
    await receive(GET);
    await pass(2 * options.requestTimeoutMs);
    await respond();
    await pass(options.keepAliveMs + options.keepAliveGraceMs - 1);
    assert.equal(socket.destroyed, false);
    await pass(1);
    assert.deepEqual([statuses(), socket.destroyed], [[204], true]);
  });

  test('an empty line after a request neither begins the next one nor extends the keep-alive time', async () => {
    const { socket, receive, respond, pass, statuses } = open();
    await receive(GET);
    await respond();
    await pass(1);
    await receive('\r\n');
    await pass(options.keepAliveMs + options.keepAliveGraceMs - 2);
    assert.deepEqual([statuses(), socket.destroyed], [[204], false]);
    await pass(1);
    assert.deepEqual([statuses(), socket.destroyed], [[204], true]);
  });

  test('the time for a later head starts with its first byte, or with the response before it', async () => {
    for (const isPipelined of [false, true]) {
      const { receive, respond, pass, statuses } = open();
      await receive(isPipelined ? `${GET}GET /` : GET);
      await pass(options.headersTimeoutMs);
      await respond();
      if (!isPipelined) {
        await pass(options.keepAliveMs);
        await receive('GET /');
      }
      await pass(options.headersTimeoutMs - 1);
      assert.deepEqual(statuses(), [204]);
      await pass(1);
      assert.deepEqual(statuses(), [204, 408]);
    }
  });

  test('an unknown expectation gets 417, and the connection goes on', async () => {
    const { client, last, receive } = open();
    await receive(`${post(1, 'Expect: more')}a`, post(1, 'Expect: 100-Continue, more'));
    assert.match(client.received, /^HTTP\/1.1 417 .*\r\n\r\n$/s);
    assert.equal(last().head.headers.expect, '100-Continue, more');
  });

  test('a request without a body gets its 100 Continue, and keeps its connection', async () => {
    for (const request of [post(0, 'Expect: 100-continue'), get('Expect: 100-continue')]) {
      const { socket, receive, respond, statuses } = open();
      await receive(request);
      assert.deepEqual(statuses(), [100]);
      await respond();
      assert.deepEqual(statuses(), [100, 204]);
      assert.equal(socket.writableEnded, false);
    }
  });

  test('a body is due only while the gateway waits for it', async () => {
    const expecting = open();
    await expecting.receive(post(9, 'Expect: 100-continue'));
    assert.equal(expecting.connection.awaitsBody, false);
    expecting.last().openInput();
    assert.equal(expecting.connection.awaitsBody, true);
    const unread = open();
    await unread.receive(post(200_000), 'a'.repeat(100_000));
    assert.equal(unread.connection.awaitsBody, false);
    unread.last().openInput().resume();
    await unread.pass();
    assert.equal(unread.connection.awaitsBody, true);
  });

  test('a slow reader of a large response is cut only when it stops', async () => {
    const { connection, clock, client, last, receive, pass } = open();
    const slow: string[] = [];
    const guard = new SlowClientGuard(options, {
      clock,
      readSendQueues: async () => new Map(),
      onSlow: (_, what) => slow.push(what),
    });
    guard.start();
    guard.watch(connection);
    await receive(GET);
    client.isReading = false;
    last().send(200, [['content-length', String(2 ** 22)]], Buffer.alloc(2 ** 22));
    for (let count = 0; count < 10; count++) {
      await pass(options.responseRateWindowMs / 2);
      client.take();
    }
    assert.deepEqual([slow, client.received.length < 2 ** 20], [[], true]);
    await pass(2 * options.responseRateWindowMs);
    assert.deepEqual(slow, ['answer']);
  });

  test("a reader that only drains the kernel's buffer is not cut either, until it stops", async () => {
    const { connection, socket, clock, client, last, receive, pass } = open();
    const slow: string[] = [];
    let queued = 2 ** 22;
    const readSendQueues = async () => new Map([[socket, queued]]);
    const guard = new SlowClientGuard<ClientConnection>(options, {
      clock,
      readSendQueues,
      onSlow: (_, what) => slow.push(what),
    });
    guard.start();
    guard.watch(connection);
    await receive(GET);
    client.isReading = false;
    last().send(200, [['content-length', String(2 ** 22)]], Buffer.alloc(2 ** 22));
    for (let seconds = 0; seconds < 100; seconds++) {
      await pass(1000);
      queued -= 2 * options.slowestBytesPerSecond;
    }
    assert.deepEqual(slow, []);
    for (let seconds = 0; seconds < 60; seconds++) await pass(1000);
    assert.equal(slow[0], 'answer');
  });
});

describe('a connection that must end', () => {
  test('closes at once if the node stops, unless it must finish a response first', async () => {
    const idle = open();
    idle.connection.stop(true);
    const busy = open();
    await busy.receive(GET);
    busy.connection.stop(true);
    assert.deepEqual([idle.socket.destroyed, busy.socket.destroyed], [true, false]);
    await busy.respond();
    assert.deepEqual([/Connection: close/.test(busy.client.received), busy.socket.destroyed], [true, true]);
  });

  test('closes in a draining gateway only after a response that has said so', async () => {
    for (const isUrgent of [false, true]) {
      const { connection, socket, client, last, receive, respond, pass } = open();
      await receive(GET);
      last().begin(200, []);
      connection.stop(isUrgent);
      last().end();
      await pass();
      assert.equal(socket.destroyed, isUrgent);
      if (isUrgent) continue;
      await receive(GET);
      await respond();
      assert.deepEqual([/204 .*Connection: close/s.test(client.received), socket.destroyed], [true, true]);
    }
  });
});
