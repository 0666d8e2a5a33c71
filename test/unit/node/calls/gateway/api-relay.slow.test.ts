/** Requests that a gateway relays, to the real REST API or to a daemon that the test plays. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { describe, test } from 'node:test';
import { TenantPool } from '../../../../../node/base/lib/tenant-shares.ts';
import { Accounts } from '../../../../../node/calls/gateway/child/accounts.ts';
import { ApiRelay, RELAY_IDLE_MS } from '../../../../../node/calls/gateway/clients/api-relay.ts';
import { BUFFER_BYTES } from '../../../../../node/calls/gateway/clients/buffer-budget.ts';
import { ClientConnection } from '../../../../../node/calls/gateway/clients/client-connection.ts';
import { restDefaults as options } from '../../../../../node/calls/http/options.ts';
import { memorySocket } from '../../../../support/builders/calls.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { sendRaw, startRest, until } from '../../api/rest/harness.ts';

const head = (line: string, ...headers: string[]) =>
  [`${line} HTTP/1.1`, 'Host: localhost', ...headers, '', ''].join('\r\n');
const GET = head('GET /healthz');
const CLOSE = 'Connection: close';
const OK = 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok';
const statusesOf = (wire: string) => [...wire.matchAll(/HTTP\/1\.1 (\d+)/g)].map(([, code]) => Number(code));

/** One end of a connection, which reads what the gateway writes unless it is stalled. */
function peer() {
  const socket = memorySocket((packet, done) => {
    side.resume = () => {
      side.isStalled = false;
      side.received += packet;
      done();
    };
    if (!side.isStalled) side.resume();
  });
  socket._final = (done) => done();
  const side = {
    socket,
    received: '',
    isStalled: false,
    resume() {},
    async send(...parts: string[]) {
      for (const part of parts) socket.push(part, 'latin1');
      for (let turn = 0; turn < 5; turn++) await settled();
    },
  };
  return side;
}

function open() {
  const clock = new FakeClock();
  const accounts = new Accounts({ clock, idleMs: () => 0 });
  const client = peer();
  const daemon = peer();
  const relay = new ApiRelay(daemon.socket, clock);
  const connection = new ClientConnection(client.socket, {
    options,
    clock,
    acceptsWebSockets: false,
    buffers: new TenantPool(BUFFER_BYTES),
    newPace: () => accounts.newPace(accounts.other),
    serve: (exchange) => relay.relay(exchange),
  });
  return { clock, client, daemon, relay, connection };
}

describe('a relay', () => {
  test('passes heads and responses unchanged, one at a time, and closes when it is idle', async () => {
    const { client, daemon, relay, clock } = open();
    const first = head('HEAD /a?b', 'X-Name: caf\xe9', 'x-name: 2');
    await client.send(first + GET);
    assert.equal(daemon.received, first);
    await daemon.send(OK.slice(0, -2));
    await daemon.send('HTTP/1.1 103 Hints\r\n\r\n', OK);
    assert.deepEqual([daemon.received, statusesOf(client.received)], [first + GET, [200, 103, 200]]);
    clock.advance(RELAY_IDLE_MS - 1);
    assert.equal(relay.isOpen, true);
    clock.advance(1);
    assert.deepEqual([relay.isOpen, client.socket.writable], [false, true]);
  });

  test('frames a chunked upload again, without its trailers', async () => {
    const { client, daemon } = open();
    const upload = head('POST /', 'Transfer-Encoding: chunked');
    await client.send(`${upload}1;x\r\na\r\n1\r\nb\r\n`);
    await client.send('1\r\nc\r\n0\r\nT: 1\r\n\r\n');
    assert.equal(daemon.received, `${upload}2\r\nab\r\n1\r\nc\r\n0\r\n\r\n`);
  });

  test('passes Expect on only if the gateway has not sent 100 Continue itself', async () => {
    const empty = open();
    await empty.client.send(head('PUT /', 'Expect: 100-continue', 'Content-Length: 0'));
    assert.deepEqual(statusesOf(empty.client.received), [100]);
    assert.equal(empty.daemon.received, head('PUT /', 'Content-Length: 0'));
    const upload = open();
    const asking = head('PUT /', 'Expect: 100-continue', 'Content-Length: 1');
    await upload.client.send(asking);
    assert.equal(upload.client.received, '');
    assert.equal(upload.daemon.received, asking);
  });

  test('holds each side back while the other does not read', async () => {
    for (const isUpload of [true, false]) {
      const { client, daemon } = open();
      const length = `Content-Length: ${2 ** 20}`;
      const from = isUpload ? client : daemon;
      const to = isUpload ? daemon : client;
      if (!isUpload) await client.send(GET);
      to.isStalled = true;
      const start = isUpload ? head('POST /', length) : `HTTP/1.1 200 OK\r\n${length}\r\n\r\n`;
      await from.send(start, ...Array(32).fill('a'.repeat(2 ** 15)));
      assert.deepEqual([from.socket.isPaused(), to.socket.writableLength < 2 ** 18], [true, true]);
      to.resume();
      await until(() => to.received.length === start.length + 2 ** 20);
    }
  });

  test("closes after an early response, but the client's connection goes on", async () => {
    const { client, daemon, relay } = open();
    await client.send(`${head('POST /', 'Content-Length: 2')}a`);
    await daemon.send(OK);
    await client.send('b');
    assert.deepEqual([client.received, relay.isOpen, client.socket.writable], [OK, false, true]);
  });

  test('closes the connection if the daemon dies, after the bytes that it had sent', async () => {
    for (const sent of [
      '',
      OK.slice(0, -1),
      'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n',
    ]) {
      const { client, daemon } = open();
      await client.send(GET + GET);
      await daemon.send(sent);
      daemon.socket.destroy();
      await daemon.send();
      assert.deepEqual([client.received, client.socket.writableEnded], [sent, true]);
    }
  });

  test('delivers a last slice that fills the connection, although the daemon has closed', async () => {
    const { client, daemon, connection } = open();
    const start = 'HTTP/1.1 200 OK\r\nContent-Length: 131072\r\n\r\n';
    await client.send(GET);
    await daemon.send(start);
    client.isStalled = true;
    await daemon.send('a'.repeat(2 ** 17));
    daemon.socket.destroy();
    await daemon.send();
    for (let count = 0; count < 2; count++) {
      client.resume();
      client.isStalled = count === 0;
      await daemon.send();
    }
    assert.deepEqual([client.received.length, connection.socket.writable], [start.length + 2 ** 17, true]);
  });

  test('closes when its client has gone, or when the daemon sends what is no response', async () => {
    const gone = open();
    await gone.client.send(GET);
    gone.client.socket.destroy();
    await gone.client.send();
    const unasked = open();
    await unasked.daemon.send(OK);
    assert.deepEqual([gone.relay.isOpen, unasked.relay.isOpen, unasked.client.received], [false, false, '']);
  });

  test('in a draining gateway asks the daemon to announce the end of the connection', async () => {
    const { client, daemon, connection } = open();
    connection.stop(false);
    await client.send(head('GET /', 'connection: keep-alive'));
    assert.equal(daemon.received, head('GET /', CLOSE));
  });
});

describe('the REST listener', () => {
  test('answers a pipelined mix of calls and other requests in order', async () => {
    await using rest = await startRest();
    const call = (event: number) => `${head('POST /functions/f/invoke', 'Content-Length: 1')}${event}`;
    const chunked = `${head('POST /submit', 'Transfer-Encoding: chunked')}1\r\n{\r\n1\r\n}\r\n0\r\n\r\n`;
    const wire = await sendRaw(rest.port, call(1) + GET + chunked + call(2) + head('GET /nothing', CLOSE));
    assert.deepEqual(statusesOf(wire), [200, 200, 400, 200, 404]);
    assert.deepEqual(
      rest.stub.invoker.calls.map(({ event }) => String(event)),
      ['1', '2'],
    );
  });

  test('answers a client that half-closes, also over HTTP/1.0', async () => {
    await using rest = await startRest();
    rest.stub.addToken('t', 'submit');
    const call = head('POST /functions/f/invoke', 'Authorization: Bearer t');
    for (const request of [GET, GET.replace('1.1', '1.0'), call]) {
      let received = '';
      const socket = connect(rest.port, '127.0.0.1').on('data', (bytes) => (received += bytes));
      await once(socket.end(request), 'close');
      assert.match(received, /^HTTP\/1.1 200 .*\}$/s);
    }
  });

  test('delivers an early response that closes the connection while the upload goes on', async () => {
    await using rest = await startRest();
    const upload = head('POST /nothing', CLOSE, 'Authorization: Bearer wrong', `Content-Length: ${2 ** 22}`);
    const bytes = Buffer.concat([Buffer.from(upload), Buffer.alloc(2 ** 22)]);
    for (let count = 0; count < 20; count++)
      assert.deepEqual(statusesOf(await sendRaw(rest.port, bytes)), [401]);
  });
});
