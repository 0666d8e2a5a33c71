/** The bytes and the life cycle of one response in a gateway. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MAX_SLICE_BYTES } from '../../../../../node/base/lib/paced-reader.ts';
import { TenantPool, withReserve } from '../../../../../node/base/lib/tenant-shares.ts';
import { Accounts } from '../../../../../node/calls/gateway/child/accounts.ts';
import { BUFFER_BYTES, SMALL_BYTES } from '../../../../../node/calls/gateway/clients/buffer-budget.ts';
import { SocketExchange } from '../../../../../node/calls/gateway/clients/socket-exchange.ts';
import type { Header } from '../../../../../protocols/schema/call-stream.ts';
import { aClient, memorySocket } from '../../../../support/builders/calls.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';

const DATE: Header = ['date', 'today'];
const KEPT = 'Connection: keep-alive\r\nKeep-Alive: timeout=5\r\n';
const A = Buffer.from('a');

function open({
  method = 'GET',
  httpVersion = '1.1',
  headers = {},
  seconds = 5 as number | null,
  nowMs = 0,
  isTls = false,
  buffers = new TenantPool(BUFFER_BYTES),
  accounts = new Accounts({ clock: new FakeClock(), idleMs: () => 0 }),
  tenant = 'a',
} = {}) {
  const seen = { packets: [] as string[], events: [] as string[] };
  const onPacket = (packet: string, done: () => void) => {
    if (packet !== '') seen.packets.push(packet);
    setImmediate(done);
  };
  const socket = memorySocket(onPacket, { highWaterMark: 20_000 });
  Object.assign(socket, {
    setKeepAlive: (isOn: boolean) => seen.events.push(`probes ${isOn}`),
    resetAndDestroy: () => seen.events.push('reset'),
  });
  const head = { method, url: '/', httpVersion, headers, rawHeaders: [], keepsAlive: true };
  const pace = accounts.newPace(accounts.of({ tenant, hasTarget: false }));
  const exchange = new SocketExchange(head, aClient({ socket, isTls }), pace, {
    socket,
    buffers,
    keepAliveSeconds: () => seconds,
    nowMs: () => nowMs,
    setHeld: () => undefined,
    write: (bytes, onWritten) => socket.write(bytes, onWritten),
    onFinished: (keepsAlive) => seen.events.push(keepsAlive ? 'kept' : 'closing'),
  });
  const sent = async (turns = 3) => {
    for (let turn = 0; turn < turns; turn++) await settled();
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

test('a writer must wait from the failure of the socket until the exchange closes', () => {
  const { exchange, socket } = open();
  exchange.begin(200, []);
  socket.destroy();
  assert.equal(exchange.write(A), false);
  exchange.close();
  assert.equal(exchange.write(A), true);
});

test("a WebSocket's bytes have no framing, and its peer is probed", async () => {
  const { exchange, sent, events } = open();
  exchange.begin(101, [DATE, ['connection', 'upgrade']]);
  exchange.write(A);
  exchange.end();
  assert.deepEqual(await sent(), [
    'HTTP/1.1 101 Switching Protocols\r\ndate: today\r\nconnection: upgrade\r\n\r\na',
  ]);
  assert.deepEqual(events, ['probes true', 'closing']);
});

test('an HTTP/1.0 client gets no chunks, and learns of a broken response from a reset', async () => {
  const whole = open({ httpVersion: '1.0' });
  whole.exchange.begin(200, [DATE]);
  whole.exchange.write(A);
  whole.exchange.end();
  whole.exchange.breakOff();
  assert.deepEqual(await whole.sent(), ['HTTP/1.1 200 OK\r\ndate: today\r\nConnection: close\r\n\r\na']);
  assert.deepEqual(whole.events, ['closing']);
  for (const isTls of [false, true]) {
    const { exchange, socket, events } = open({ httpVersion: '1.0', isTls });
    exchange.begin(200, []);
    exchange.breakOff();
    assert.deepEqual([events, socket.destroyed], [isTls ? [] : ['reset'], isTls]);
  }
});

test('100 Continue is sent once, when the body is wanted, and never after the response has begun', async () => {
  const headers = { expect: '100-Continue', 'content-length': '1' };
  const wanted = open({ headers });
  assert.deepEqual(await wanted.sent(), []);
  void wanted.exchange.readBody();
  wanted.exchange.openInput();
  assert.deepEqual(await wanted.sent(), ['HTTP/1.1 100 Continue\r\n\r\n']);
  const refused = open({ headers });
  refused.exchange.begin(403, []);
  refused.exchange.openInput();
  refused.exchange.end();
  assert.match((await refused.sent()).join(), /^HTTP\/1.1 403 .*Connection: close/s);
});

test('a large response leaves in slices, each after the previous one was taken', async () => {
  const { exchange, sent, events } = open();
  const body = Buffer.alloc(3 * MAX_SLICE_BYTES + 1, 'abc');
  exchange.send(200, [['content-length', String(body.length)]], body);
  const packets = (await sent(12)).map((packet) => packet.replace(/^HTTP.*?\r\n\r\n/s, ''));
  assert.deepEqual(
    packets.map(({ length }) => length),
    [MAX_SLICE_BYTES, MAX_SLICE_BYTES, MAX_SLICE_BYTES, 1],
  );
  assert.deepEqual([packets.join(''), events], [String(body), ['kept']]);
});

test("large bodies count against their tenant's share of the buffers until their exchange closes", async () => {
  const shared = {
    buffers: new TenantPool(BUFFER_BYTES),
    accounts: new Accounts({ clock: new FakeClock(), idleMs: () => 0 }),
  };
  const upload = (tenant: string, bytes: number) => {
    const { exchange } = open({ ...shared, tenant, headers: { 'content-length': String(bytes) } });
    const read = exchange.readBody();
    exchange.body.push(Buffer.alloc(bytes));
    exchange.body.end();
    return read
      .then(
        () => 'read',
        ({ code }) => code,
      )
      .finally(() => exchange.close());
  };
  shared.buffers.add('c', withReserve(BUFFER_BYTES) - 2.5 * 2 ** 20);
  const { exchange: unread } = open({ ...shared, tenant: 'a.x' });
  unread.send(200, [], Buffer.alloc(2 * 2 ** 20));
  assert.deepEqual(
    [
      await upload('a.x', SMALL_BYTES + 1),
      await upload('a.x', SMALL_BYTES),
      await upload('a.y', 256 * 1024),
      await upload('b', 256 * 1024),
    ],
    ['QUEUE_FULL', 'read', 'QUEUE_FULL', 'read'],
  );
  unread.close();
  assert.equal(await upload('a.y', 2 ** 20), 'read');
});
