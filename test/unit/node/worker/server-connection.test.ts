/** One connection to a web server, on a socket in memory, and the pool of such connections. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type OnReadOpts, type Socket } from 'node:net';
import { Duplex, PassThrough } from 'node:stream';
import { test } from 'node:test';
import { HttpConnection } from '../../../../node/worker/exec/resident/server-connection.ts';
import { IDLE_MS, PooledServerPort } from '../../../../node/worker/exec/resident/server-port.ts';
import type { RequestFate } from '../../../../node/worker/process/process-port.ts';
import type { RequestHead } from '../../../../protocols/schema/call-stream.ts';
import { scratch } from '../../../support/builders/directories.ts';
import { FakeClock, settled } from '../../../support/fake-clock.ts';
import { plainSockets } from '../../../support/plain-sockets.ts';

const GET: RequestHead = { method: 'GET', target: '/', headers: [], input: 'none' };
const OK = 'HTTP/1.1 200 OK\r\n';
const EMPTY = `${OK}Content-Length: 0\r\n\r\n`;

function open(head: Partial<RequestHead> = {}, traceparent?: string, body: Buffer | null = null) {
  const packets: string[] = [];
  const events: string[] = [];
  const server = {
    isReading: true,
    closes: 0,
    fate: 'unknown' as RequestFate,
    asked: [] as unknown[],
    resume() {},
  };
  const socket = new Duplex({
    highWaterMark: 100,
    read() {},
    writev(chunks, done) {
      packets.push(chunks.map(({ chunk }) => chunk).join(''));
      if (server.isReading) done();
      else server.resume = done;
    },
  }).resume();
  let onread = {} as OnReadOpts;
  const connection = new HttpConnection(
    {
      attach(given = assert.fail()) {
        onread = given;
        return socket as Socket;
      },
      async explain(code, earlierBytes) {
        server.asked.push([code, earlierBytes]);
        return server.fate;
      },
      close: () => void server.closes++,
    },
    () => events.push('idle'),
  );
  const send = () =>
    connection.send(
      { ...GET, ...head },
      traceparent,
      {
        onHead: ({ status, headers }) => events.push([status, ...headers.map(([name]) => name)].join(' ')),
        onData: (chunk) => events.push(String(chunk)),
        onEnd: (isByClose) => events.push(isByClose ? 'closed' : 'end'),
        onError: (cause, fate) => events.push(fate === 'unknown' ? cause : fate),
      },
      body,
    );
  send();
  const receive = (content: string) => {
    const buffer = onread.buffer as Buffer;
    assert.ok(onread.callback(buffer.write(content), buffer));
  };
  return { connection, socket, server, packets, events, send, receive };
}

test('a body that has arrived whole shares one packet with the head', () => {
  const headers = [['content-length', '2']] as const;
  const { packets, connection } = open(
    { method: 'POST', input: 'body', headers },
    undefined,
    Buffer.from('ab'),
  );
  assert.deepEqual(
    [packets.length, packets[0]?.endsWith('\r\n\r\nab'), connection.isRequestSent],
    [1, true, true],
  );
});

test('a body at hand is framed by its own length, whatever the headers say', () => {
  const body = 'GET /admin HTTP/1.1\r\nHost: a\r\n\r\n';
  for (const headers of [
    [],
    [['Content-Length', '0']],
    [['Transfer-Encoding', 'chunked']],
    [['Content_Length', '1']],
  ] as const) {
    const { packets } = open({ method: 'POST', input: 'body', headers }, undefined, Buffer.from(body));
    assert.deepEqual(packets, [
      `POST / HTTP/1.1\r\nConnection: keep-alive\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
    ]);
  }
});

test("a request has this connection's own framing, and the call's trace context in place of the client's", async () => {
  const keptAlive = 'Connection: keep-alive';
  const traced = [
    ['TraceParent', 'old'],
    ['A', '1'],
  ] as const;
  for (const [head, traceparent, lines] of [
    [{ headers: traced }, undefined, ['TraceParent: old', 'A: 1', keptAlive]],
    [{ headers: traced }, 'new', ['traceparent: new', 'A: 1', keptAlive]],
    [{ method: 'POST' }, undefined, [keptAlive, 'Content-Length: 0']],
    [{ method: 'POST', headers: [['content-length', '0']] }, undefined, [keptAlive, 'Content-Length: 0']],
    [{ headers: [['content-length', '5']] }, undefined, [keptAlive, 'Content-Length: 0']],
    [
      { method: 'PUT', input: 'body', headers: [['Content-Length', '05']] },
      undefined,
      [keptAlive, 'Content-Length: 5'],
    ],
    [
      { method: 'PUT', input: 'body', headers: [['Content-Length', '0']] },
      undefined,
      [keptAlive, 'Transfer-Encoding: chunked'],
    ],
    [{ method: 'POST', input: 'body' }, undefined, [keptAlive, 'Transfer-Encoding: chunked']],
    [{ input: 'websocket' }, undefined, ['Connection: Upgrade', 'Upgrade: websocket']],
  ] as const) {
    const { packets } = open(head, traceparent);
    assert.equal(packets.length, 1);
    await settled();
    assert.deepEqual(packets.join().split('\r\n').slice(1), [...lines, '', '']);
  }
  assert.throws(() => open({ method: 'GET /' }), /invalid/);
});

test('an upload is sent in chunks, waits for a slow server, and is let go with its connection', async () => {
  const { connection, socket, server, packets, events, receive } = open({ method: 'POST', input: 'body' });
  const input = new PassThrough().pause();
  connection.pipe(input);
  await settled();
  input.emit('data', Buffer.alloc(0));
  input.write('a');
  assert.deepEqual([packets.splice(1), input.isPaused()], [['1\r\na\r\n'], false]);
  server.isReading = false;
  input.end('x'.repeat(200));
  assert.deepEqual([input.isPaused(), connection.isRequestSent], [true, false]);
  server.isReading = true;
  server.resume();
  await settled();
  assert.deepEqual([input.isPaused(), packets.at(-1), connection.isRequestSent], [false, '0\r\n\r\n', true]);
  receive(EMPTY);
  connection.pause();
  connection.release();
  const listeners = socket.listenerCount('drain') + input.listenerCount('data');
  assert.deepEqual([events.at(-1), listeners, socket.isPaused()], ['idle', 0, false]);
});

test('a broken upload, and the end of a WebSocket, close the direction to the server', async () => {
  const upload = open({ input: 'body' });
  const webSocket = open({ input: 'websocket' });
  const body = new PassThrough();
  const frames = new PassThrough();
  upload.connection.pipe(body);
  upload.connection.breakOffRequest();
  webSocket.receive('HTTP/1.1 101 Go\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n');
  webSocket.receive('frame');
  webSocket.connection.pipe(frames.end('a'));
  await settled();
  assert.deepEqual(
    [body.isPaused(), upload.socket.writableEnded, webSocket.socket.writableEnded],
    [true, true, true],
  );
  webSocket.socket.push(null);
  await settled();
  assert.deepEqual(
    [webSocket.packets.at(-1), webSocket.events.slice(0, 3)],
    ['a', ['101', 'frame', 'closed']],
  );
});

test('a connection is reused only after a whole exchange that allows it', async () => {
  for (const [response, isReused] of [
    [EMPTY, true],
    ['HTTP/1.1 204 None\r\nContent-Length: 3\r\n\r\n', true],
    [`${OK}Connection: close\r\nContent-Length: 0\r\n\r\n`, false],
    [`${OK}Content-Length: 1\r\n\r\n`, false],
  ] as const) {
    const { connection, socket, events, receive } = open();
    assert.equal(connection.isReused, false);
    receive(response);
    connection.release();
    const before = events.length;
    assert.deepEqual([connection.isReused, socket.destroyed], [isReused, !isReused], response);
    receive('unasked');
    await settled();
    assert.deepEqual([connection.isOpen, events.length], [false, before]);
  }
  const unread = open();
  unread.server.isReading = false;
  unread.send();
  unread.receive(EMPTY);
  unread.connection.release();
  assert.equal(unread.socket.destroyed, true);
});

test('a GET or HEAD with a body is the last request of its connection, whatever the server answers', () => {
  for (const [method, isLast] of [
    ['GET', true],
    ['HEAD', true],
    ['POST', false],
  ] as const) {
    const { connection, socket, packets, receive } = open(
      { method, input: 'body' },
      undefined,
      Buffer.from('a'),
    );
    receive(EMPTY);
    connection.release();
    assert.equal(packets[0]?.includes('Connection: close'), isLast, method);
    assert.equal(socket.destroyed, isLast, method);
  }
});

test('each way in which a response fails is reported once, with its cause', async () => {
  for (const [end, expected] of [
    ['HTTP/1.1 099 Low\r\n\r\n', /^it sent (the status 99|invalid HTTP.*)$/],
    ['HTTP/1.1 101 Go\r\n\r\n', /^it sent the status 101$/],
    [`${OK}Transfer-Encoding: gzip, chunked\r\n\r\n`, /^it sent a transfer coding[^|]*$/],
    ['SSH-2.0\r\n', /^it sent invalid HTTP: Expected HTTP\/[^|]*$/],
    [`${EMPTY}${OK}Content-Length: 1\r\n\r\nb`, /^200 content-length\|end\|it sent data without a request$/],
    [(socket: Duplex) => socket.push(null), /^it closed the connection$/],
    [(socket: Duplex) => socket.destroy(new Error('reset')), /^reset$/],
  ] as const) {
    const { socket, events, receive } = open();
    if (typeof end === 'string') receive(end);
    else end(socket);
    await settled();
    assert.match(events.join('|'), expected);
    assert.ok(socket.destroyed);
  }
});

test("a request's fate is asked for only if the server has sent nothing for it", async () => {
  const reset = Object.assign(new Error('reset'), { code: 'ECONNRESET' });
  for (const [output, error, asked, expected] of [
    ['', null, [[undefined, 0]], 'unread'],
    ['', reset, [['ECONNRESET', 0]], 'unread'],
    ['HTTP/1.1 1', reset, [], 'it reset the connection'],
  ] as const) {
    const { connection, socket, server, events, receive } = open();
    server.fate = 'unread';
    if (output) receive(output);
    if (error) socket.destroy(error);
    else socket.push(null);
    await settled();
    assert.deepEqual([server.asked, events], [asked, [expected]]);
    assert.deepEqual([connection.isOpen, server.closes], [false, 1]);
  }
});

test('the fate of a later request is asked for with the bytes of the earlier ones', async () => {
  const { connection, socket, server, send, receive } = open();
  receive(EMPTY);
  connection.release();
  Object.assign(socket, { bytesWritten: 42 });
  send();
  socket.push(null);
  await settled();
  assert.deepEqual(server.asked, [[undefined, 42]]);
});

test('a reset breaks a response without a length, unless an unread body can have caused it', async () => {
  for (const [body, last] of [
    [null, 'it reset the connection'],
    [Buffer.from('a'), 'closed'],
  ] as const) {
    const { socket, events, receive } = open(
      { method: 'POST', input: body ? 'body' : 'none' },
      undefined,
      body,
    );
    receive(`${OK}\r\nbody`);
    socket.destroy(Object.assign(new Error('reset'), { code: 'ECONNRESET' }));
    await settled();
    assert.deepEqual(events.slice(0, 3), ['200', 'body', last]);
  }
});

test('trailers, and the headers that any Connection header names, are not passed on', () => {
  const { events, send, receive } = open();
  const many = Array.from({ length: 40 }, () => 'h: 1\r\n').join('');
  receive(`${OK}Transfer-Encoding: chunked\r\n\r\n0\r\nTrailing: 1\r\n\r\n`);
  send();
  receive(`${OK}${many}Connection: h\r\nCONNECTION: b\r\nB: 1\r\nSet-Cookie: c\r\nC: 1\r\n\r\n`);
  assert.deepEqual(events, ['200', 'end', '200 set-cookie c']);
});

test('idle connections close in the order of their last use, and the warmest is taken first', async () => {
  using directory = scratch();
  const path = directory.at('s');
  await using server = createServer((socket) =>
    socket.on('data', () => socket.write(EMPTY)).on('error', () => {}),
  );
  await once(server.listen(path), 'listening');
  const clock = new FakeClock();
  const port = new PooledServerPort(() => plainSockets(path), clock);
  const connections: HttpConnection[] = [];
  const openOnes = () => connections.map((each) => Number(each.isOpen)).join('');
  try {
    for (let count = 0; count < 5; count++) {
      const opened = await port.open(false);
      const connection = opened.ok ? (opened.value as HttpConnection) : assert.fail();
      connections.push(connection);
      await new Promise((onEnd, onError) =>
        connection.send(GET, undefined, { onHead() {}, onData() {}, onEnd, onError }, null),
      );
      connection.release();
      clock.advance(100);
    }
    port.keepIdle(4);
    assert.deepEqual([openOnes(), clock.pending().length], ['01111', 1]);
    clock.advance(IDLE_MS - 401);
    assert.equal(openOnes(), '01111');
    clock.advance(1);
    assert.equal(openOnes(), '00111');
    connections[4]?.destroy();
    assert.equal(port.take(), connections[3]);
    port.close();
    assert.deepEqual([openOnes(), clock.pending()], ['00010', []]);
  } finally {
    for (const connection of connections) connection.destroy();
  }
});

test('an upload writes nothing more to a socket that has been ended', async (t) => {
  const { connection, socket } = open({ input: 'body' });
  const write = t.mock.method(socket.end(), 'write');
  connection.pipe(new PassThrough().end('late'));
  await settled();
  assert.deepEqual([write.mock.callCount(), connection.isRequestSent], [0, true]);
});

test('a connection takes no request after a HEAD, because its server may still send a body', () => {
  for (const [method, isLast] of [
    ['HEAD', true],
    ['GET', false],
  ] as const) {
    const { connection, socket, receive } = open({ method });
    receive(EMPTY);
    connection.release();
    assert.equal(socket.destroyed, isLast, method);
  }
});
