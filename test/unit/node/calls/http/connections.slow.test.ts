/** Limits on open connections and on pipelined requests. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { Readable } from 'node:stream';
import { describe, test } from 'node:test';
import { connect as connectByTls } from 'node:tls';
import { Authority, noCertificates } from '../../../../support/certificates.ts';
import { busyConnections, nobodyTrusted, sendRaw, startRest, until } from '../../api/rest/harness.ts';
import { StubNode } from '../../api/rest/stub-node.ts';

describe('at the connection limit', () => {
  test('at the connection limit, a trusted local user can still connect, but other local users cannot', async () => {
    let asks = 'somebody';
    const trusts = async () => (asks === 'root' ? 'root' : null);
    await using rest = await startRest({ maxConnections: 3 }, new StubNode(), { trusts });
    const held = await busyConnections(rest, 3);
    assert.equal((await rest.call('GET', '/healthz')).status, 503);
    asks = 'root';
    assert.equal((await rest.call('GET', '/tasks')).status, 200);
    for (const socket of held) socket.destroy();
  });

  test("at the connection limit, a health probe's new connection evicts an idle keep-alive connection", async () => {
    await using rest = await startRest({ maxConnections: 2 }, new StubNode(), { trusts: nobodyTrusted });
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
      const sockets = [1, 2, 3].map(() => connect(port, '127.0.0.1').resume());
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

    test('stalled TLS handshakes count towards the connection limit, and are evicted', async () => {
      using authority = new Authority();
      const options = { maxConnections: 3, tls: authority.issue() };
      await using rest = await startRest(options, new StubNode(), { trusts: nobodyTrusted });
      const stalled = await stall(rest.port);
      assert.equal(await ask(rest.port, authority.ca), 'HTTP/1.1 200');
      await until(() => stalled.some(({ closed }) => closed));
      for (const socket of stalled) socket.destroy();
    });

    test('stalled TLS handshakes are closed after the header timeout', async () => {
      using authority = new Authority();
      const options = { maxConnections: 3, headersTimeoutMs: 100, tls: authority.issue() };
      await using rest = await startRest(options, new StubNode(), { trusts: nobodyTrusted });
      const stalled = await stall(rest.port);
      await Promise.all(stalled.map((socket) => socket.closed || once(socket, 'close')));
    });
  });
});

describe('pipelined requests', () => {
  const follow = 'GET /runs/r1/output?follow=true HTTP/1.1\r\nHost: localhost\r\n\r\n';
  const health = 'GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n';

  test('pipelined requests start one at a time, and never after their connection has closed', async () => {
    const stub = new StubNode();
    const followed: Readable[] = [];
    stub.onOutput = async () => {
      const stream = new Readable({ read() {} });
      followed.push(stream);
      stream.push('said');
      return { ok: true, value: stream };
    };
    await using rest = await startRest({}, stub);
    const received = await sendRaw(rest.port, follow + follow + follow, /said/);
    assert.match(received, /^HTTP\/1\.1 200 /);
    await until(() => followed.every(({ destroyed }) => destroyed));
    assert.equal(followed.length, 1, 'a disconnect leaves no request running');
  });

  test('pipelined requests get their responses in order', async () => {
    await using rest = await startRest();
    const close = health.replace('\r\n\r\n', '\r\nConnection: close\r\n\r\n');
    const received = await sendRaw(rest.port, health.repeat(299) + close);
    assert.equal(received.match(/HTTP\/1\.1 200 /g)?.length, 300);
  });
});

test('an idle connection stays open for a grace period beyond the advertised keep-alive timeout', async () => {
  const ask = async (socket: Socket): Promise<string> => {
    socket.write('HEAD /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n');
    return String(await once(socket, 'data'));
  };
  await using patient = await startRest({ keepAliveMs: 1_000 });
  await using strict = await startRest({ keepAliveMs: 1_000, keepAliveGraceMs: 1_500 });
  const kept = connect(patient.port, '127.0.0.1');
  const dropped = connect(strict.port, '127.0.0.1');
  assert.match(await ask(kept), /keep-alive: timeout=1\r/i);
  await ask(dropped);
  await once(dropped, 'close');
  assert.ok(kept.writable);
  assert.match(await ask(kept), /^HTTP\/1\.1 200 /);
});
