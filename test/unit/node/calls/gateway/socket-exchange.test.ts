/** The bytes and the life cycle of one response in a gateway. */
import assert from 'node:assert/strict';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { SocketExchange } from '../../../../../node/calls/gateway/clients/socket-exchange.ts';
import type { Header } from '../../../../../protocols/schema/call-stream.ts';
import { aClient, memorySocket } from '../../../../support/builders/calls.ts';
import { settled } from '../../../../support/fake-clock.ts';

const DATE: Header = ['date', 'today'];
const KEPT = 'Connection: keep-alive\r\nKeep-Alive: timeout=5\r\n';
const A = Buffer.from('a');

function open({ method = 'GET', headers = {}, seconds = 5 as number | null, nowMs = 0 } = {}) {
  const seen = { packets: [] as string[], events: [] as string[] };
  const onPacket = (packet: string, done: () => void) => {
    seen.packets.push(packet);
    setImmediate(done);
  };
  const socket = memorySocket(onPacket, { highWaterMark: 20_000 });
  Object.assign(socket, { setKeepAlive: (isOn: boolean) => seen.events.push(`probes ${isOn}`) });
  const head = { method, url: '/', httpVersion: '1.1', headers, rawHeaders: [] };
  const exchange = new SocketExchange(head, Buffer.from('input'), aClient({ socket }), {
    keepAliveSeconds: () => seconds,
    nowMs: () => nowMs,
    releaseSocket: () => seen.events.push('released'),
    onFinished: (keepsAlive) => seen.events.push(keepsAlive ? 'kept' : 'closing'),
  });
  const sent = async () => {
    for (let turn = 0; turn < 3; turn++) await settled();
    return seen.packets.splice(0);
  };
  return { exchange, socket, sent, events: seen.events };
}

test('a whole response is one packet, with a date and the fate of its connection', async () => {
  const length: Header = ['content-length', '1'];
  const ok = 'HTTP/1.1 200 OK\r\ncontent-length: 1\r\n';
  for (const [options, own, rest, fate] of [
    [{ nowMs: 1999 }, [], `Date: Thu, 01 Jan 1970 00:00:01 GMT\r\n${KEPT}\r\na`, 'kept'],
    [{ nowMs: 2000 }, [], `Date: Thu, 01 Jan 1970 00:00:02 GMT\r\n${KEPT}\r\na`, 'kept'],
    [{ method: 'HEAD' }, [DATE], `date: today\r\n${KEPT}\r\n`, 'kept'],
    [{ seconds: null }, [DATE], 'date: today\r\nConnection: close\r\n\r\na', 'closing'],
    [{}, [DATE, ['connection', 'close']], 'date: today\r\nconnection: close\r\n\r\na', 'closing'],
  ] as const) {
    const { exchange, sent, events } = open(options);
    exchange.send(200, [length, ...own], A);
    assert.deepEqual([await sent(), events, exchange.isComplete], [[ok + rest], [fate], true]);
  }
});

test('the chunks of one tick share a packet, and a large chunk fills the connection', async () => {
  const { exchange, sent, events } = open();
  exchange.begin(299, [DATE]);
  exchange.flush();
  assert.deepEqual([exchange.write(A), exchange.write(Buffer.alloc(0))], [true, true]);
  const head = `HTTP/1.1 299 unknown\r\ndate: today\r\n${KEPT}Transfer-Encoding: chunked\r\n\r\n`;
  assert.deepEqual(await sent(), [`${head}1\r\na\r\n`]);
  exchange.flush();
  assert.deepEqual(await sent(), []);
  assert.equal(exchange.write(Buffer.alloc(0x5000, 'b')), false);
  assert.deepEqual(await sent(), [`5000\r\n${'b'.repeat(0x5000)}\r\n`]);
  exchange.end();
  exchange.end();
  exchange.breakOff();
  assert.equal(exchange.write(A), true);
  assert.deepEqual([await sent(), events], [['0\r\n\r\n'], ['kept']]);
});

test('a response without a body is neither chunked nor given the body that is written to it', async () => {
  for (const status of [204, 304]) {
    const { exchange, sent } = open();
    exchange.begin(status, [DATE]);
    exchange.write(A);
    exchange.end();
    assert.ok((await sent()).join().endsWith(`today\r\n${KEPT}\r\n`));
  }
});

test('a response is finished only when its last bytes have left, and its listeners are called once', async () => {
  const { exchange, socket, sent, events } = open();
  for (const name of ['first', 'second']) {
    exchange.onDrain(() => events.push(`drain ${name}`));
    exchange.onClose(() => events.push(`close ${name}`));
  }
  exchange.drained();
  exchange.begin(200, [['content-length', '1']]);
  exchange.write(A);
  exchange.end();
  assert.deepEqual(events.splice(0), ['drain first', 'drain second']);
  await sent();
  exchange.close();
  exchange.abort();
  assert.deepEqual([events, socket.destroyed], [['close first', 'close second', 'kept'], false]);
});

test('a second response breaks off the first, and nothing is sent once the client has left', async () => {
  const broken = open();
  broken.exchange.begin(200, []);
  broken.exchange.write(A);
  await broken.sent();
  broken.exchange.send(500, [], A);
  assert.deepEqual([broken.events, await broken.sent(), broken.exchange.status], [['closing'], [], 200]);
  const left = open();
  left.exchange.close();
  left.exchange.send(200, [], A);
  assert.deepEqual([await left.sent(), left.events, left.exchange.status], [[], [], null]);
  const leaving = open();
  leaving.exchange.send(200, [], A);
  leaving.exchange.abort();
  leaving.exchange.close();
  await settled();
  assert.deepEqual([leaving.events, leaving.socket.destroyed], [[], true]);
});

test("the input is the request's body, or the socket of a WebSocket, whose peer is then probed", async () => {
  assert.equal(await text(open().exchange.openInput()), 'input');
  const { exchange, socket, events } = open({ headers: { upgrade: 'websocket', connection: 'upgrade' } });
  assert.equal(exchange.openInput(), socket);
  exchange.begin(101, []);
  assert.deepEqual(events, ['released', 'probes true']);
});
