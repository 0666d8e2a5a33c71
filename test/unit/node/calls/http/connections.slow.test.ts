/** Limits on open connections and on pipelined requests. */
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import type { Server } from 'node:http';
import { connect, type Socket } from 'node:net';
import { Readable } from 'node:stream';
import { describe, test } from 'node:test';
import { connect as connectByTls } from 'node:tls';
import { Connections } from '../../../../../node/calls/http/connections.ts';
import { Authority, noCertificates } from '../../../../support/certificates.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { FakeBackend } from '../../api/rest/fake-backend.ts';
import { nobodyTrusted, sendRaw, startRest, until } from '../../api/rest/harness.ts';

/** A fake socket with only what the connection limiter uses. */
class Arrival extends EventEmitter {
  static #ports = 1024;
  readonly remoteAddress: string;
  readonly remotePort = ++Arrival.#ports;
  readonly localAddress = '192.0.2.200';
  destroyed = false;
  response = '';
  constructor(address: string) {
    super();
    this.remoteAddress = address;
  }
  end(text: string): void {
    this.response = text;
  }
  destroy(): void {
    if (this.destroyed) return;
    this.destroyed = true;
    this.emit('close');
  }
}

function setUp({ tls = false, maxConnections = 1000, maxConnectionsPerAddress = 2 } = {}) {
  const clock = new FakeClock();
  const connections = new Connections(
    { maxConnections, maxConnectionsPerAddress, trustedProxies: ['198.51.100.0/24'] },
    { clock, localUser: nobodyTrusted },
  );
  const server = Object.assign(new EventEmitter(), tls && { setSecureContext() {} });
  connections.limit(server as unknown as Server);
  const arrive = (address: string): Arrival => {
    const arrival = new Arrival(address);
    server.emit('connection', arrival);
    return arrival;
  };
  return { clock, connections, server, arrive };
}

describe('the per-network connection limit', () => {
  test('the per-network limit counts all addresses of an IPv6 /64 together', () => {
    const { arrive } = setUp();
    const response = ['2001:db8::1', '2001:db8::2', '2001:db8:0:0:3::1', '2001:db8:0:1::1', '2001:db8::'].map(
      (address) => arrive(address).response.slice(0, 12),
    );
    assert.deepEqual(response, ['', '', 'HTTP/1.1 503', '', 'HTTP/1.1 503']);
  });

  test("a trusted proxy has no per-network limit, but the listener's limit applies", () => {
    const { arrive } = setUp({ maxConnections: 3 });
    const responses = Array.from({ length: 4 }, () => arrive('::ffff:198.51.100.1').response.slice(0, 12));
    assert.deepEqual(responses, ['', '', '', 'HTTP/1.1 503']);
  });

  test('the per-network limit counts a TLS connection before its handshake, but sends a 503 only after the handshake', () => {
    const { arrive, server, connections } = setUp({ tls: true });
    const held = [arrive('192.0.2.1'), arrive('192.0.2.1')];
    const refused = arrive('192.0.2.1');
    assert.equal(refused.response, '', 'no HTTP is sent before the handshake');
    const secure = Object.assign(new Arrival('192.0.2.1'), { remotePort: refused.remotePort });
    server.emit('secureConnection', secure);
    assert.match(secure.response, /^HTTP\/1\.1 503 /);
    assert.equal(connections.isRefused(secure as unknown as Socket), true);
    held[0]?.destroy();
    const next = arrive('192.0.2.1');
    const speaks = Object.assign(new Arrival('192.0.2.1'), { remotePort: next.remotePort });
    server.emit('secureConnection', speaks);
    assert.equal(speaks.response, '');
  });

  test('the per-network limit evicts the longest-idle connection of the same network, never a busy one', () => {
    const { arrive, connections } = setUp({ maxConnectionsPerAddress: 3 });
    const held = ['192.0.2.9', '192.0.2.1', '192.0.2.1', '192.0.2.1'].map(arrive);
    const [endOther, , endSecond, endThird] = held.map((each) =>
      connections.beginRequest(each as unknown as Socket),
    );
    for (const end of [endOther, endThird, endSecond]) end?.();
    assert.equal(arrive('192.0.2.1').response, '');
    assert.deepEqual(
      held.map(({ destroyed }) => destroyed),
      [false, false, false, true],
    );
    connections.beginRequest(held[2] as unknown as Socket);
    assert.match(arrive('192.0.2.1').response, /^HTTP\/1\.1 503 /);
  });

  test('at most 64 refused connections are sent a 503 at a time, and they do not block clients from other networks', async () => {
    const { arrive, clock } = setUp();
    const all = Array.from({ length: 2 + 64 + 36 }, () => arrive('192.0.2.1'));
    await settled();
    assert.equal(all.filter(({ destroyed }) => destroyed).length, 36, 'closed without a response');
    assert.equal(all.filter(({ response }) => response !== '').length, 64);
    clock.advance(1000);
    assert.equal(
      all.filter(({ destroyed }) => destroyed).length,
      36 + 64,
      'a client that does not read the refusal is disconnected',
    );
    assert.equal(arrive('192.0.2.2').response, '');
  });
});

describe('at the connection limit', () => {
  test('at the connection limit, a trusted local user can still connect, but other local users cannot', async () => {
    let asks = 'somebody';
    const trusts = async () => (asks === 'root' ? 'root' : null);
    await using rest = await startRest({ maxConnections: 3 }, new FakeBackend(), { trusts });
    const held = [1, 2, 3].map(() => connect(rest.port, '127.0.0.1'));
    await Promise.all(held.map((socket) => once(socket, 'connect')));
    assert.equal((await rest.call('GET', '/healthz')).status, 503);
    asks = 'root';
    assert.equal((await rest.call('GET', '/tasks')).status, 200);
    for (const socket of held) socket.destroy();
  });

  test("at the connection limit, a health probe's new connection evicts an idle keep-alive connection", async () => {
    await using rest = await startRest({ maxConnections: 2 }, new FakeBackend(), { trusts: nobodyTrusted });
    const held: Socket[] = [];
    while (held.length < 2) {
      const socket = connect(rest.port, '127.0.0.1');
      socket.write('GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n');
      await once(socket, 'data');
      held.push(socket);
    }
    assert.equal((await rest.call('GET', '/livez')).status, 200);
    await until(() => held[0]?.destroyed === true);
    assert.equal(held[1]?.destroyed, false);
    held[1]?.destroy();
  });

  describe('stalled TLS handshakes', { skip: noCertificates, timeout: 60_000 }, () => {
    const stall = async (port: number): Promise<Socket[]> => {
      const sockets = [1, 2, 3].map(() => connect(port, '127.0.0.1'));
      await Promise.all(sockets.map((socket) => once(socket, 'connect')));
      return sockets;
    };
    const ask = async (port: number, ca: string | Buffer): Promise<string> => {
      const socket = connectByTls({ port, host: '127.0.0.1', ca });
      await once(socket, 'secureConnect');
      socket.write('GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n');
      const [answer] = await once(socket, 'data');
      socket.destroy();
      return String(answer).slice(0, 12);
    };

    test('stalled TLS handshakes count towards the connection limit', async () => {
      using authority = new Authority();
      const options = { maxConnections: 3, tls: authority.issue() };
      await using rest = await startRest(options, new FakeBackend(), { trusts: nobodyTrusted });
      const stalled = await stall(rest.port);
      assert.equal(await ask(rest.port, authority.ca), 'HTTP/1.1 503');
      for (const socket of stalled) socket.destroy();
    });

    test('stalled TLS handshakes are closed after the header timeout', async () => {
      using authority = new Authority();
      const options = { maxConnections: 3, headersTimeoutMs: 100, tls: authority.issue() };
      await using rest = await startRest(options, new FakeBackend(), { trusts: nobodyTrusted });
      const stalled = await stall(rest.port);
      await Promise.all(stalled.map((socket) => socket.closed || once(socket, 'close')));
    });
  });
});

describe('pipelined requests', () => {
  const follow = 'GET /runs/r1/output?follow=true HTTP/1.1\r\nHost: localhost\r\n\r\n';
  const health = 'GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n';

  test('pipelined requests start one at a time, and never after their connection has closed', async () => {
    const backend = new FakeBackend();
    const followed: Readable[] = [];
    backend.onOutput = async () => {
      const stream = new Readable({ read() {} });
      followed.push(stream);
      stream.push('said');
      return { ok: true, value: stream };
    };
    await using rest = await startRest({}, backend);
    const received = await sendRaw(rest.port, follow + follow + follow, /said/);
    assert.match(received, /^HTTP\/1\.1 200 /);
    await until(() => followed.every(({ destroyed }) => destroyed));
    assert.equal(followed.length, 1, 'a disconnect leaves no request running');
  });

  test('pipelined requests get their responses in order', async () => {
    await using rest = await startRest();
    const close = health.replace('\r\n\r\n', '\r\nConnection: close\r\n\r\n');
    const received = await sendRaw(rest.port, health.repeat(7) + close);
    assert.equal(received.match(/HTTP\/1\.1 200 /g)?.length, 8);
  });

  test('the server closes a connection on which too many pipelined requests are waiting', {
    timeout: 60_000,
  }, async () => {
    const backend = new FakeBackend();
    const stream = new Readable({ read() {} });
    backend.onOutput = async () => ({ ok: true, value: stream });
    await using rest = await startRest({}, backend);
    await sendRaw(rest.port, follow.repeat(10));
    assert.equal((await rest.call('GET', '/healthz')).status, 200);
  });
});

test('an idle connection stays open for a grace period beyond the advertised keep-alive timeout', async () => {
  const ask = async (socket: Socket): Promise<string> => {
    socket.write('HEAD /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n');
    return String(await once(socket, 'data'));
  };
  await using patient = await startRest({ keepAliveMs: 1_000 });
  await using strict = await startRest({ keepAliveMs: 1_000, keepAliveGraceMs: 1_500 });
  const [kept, dropped] = [connect(patient.port, '127.0.0.1'), connect(strict.port, '127.0.0.1')];
  assert.match(await ask(kept), /keep-alive: timeout=1\r/i);
  await ask(dropped);
  await once(dropped, 'close');
  assert.ok(kept.writable);
  assert.match(await ask(kept), /^HTTP\/1\.1 200 /);
});
