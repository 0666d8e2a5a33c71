/** One gateway and its connections, with this test in the place of the daemon. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempDisposableSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { connect as connectTls } from 'node:tls';
import { systemRandom as random } from '../../../../../node/base/os/adapters.ts';
import { Gateway } from '../../../../../node/calls/gateway/child/gateway.ts';
import { ClientConnection, IDLE_MS } from '../../../../../node/calls/gateway/clients/client-connection.ts';
import { Borrower } from '../../../../../node/calls/gateway/loans/borrower.ts';
import type { FromGateway, GatewaySettings } from '../../../../../node/calls/gateway/messages.ts';
import type { IssuedPass } from '../../../../../node/calls/gateway/peers/link-passes.ts';
import { PeerHost } from '../../../../../node/calls/gateway/peers/peer-host.ts';
import { PeerLinks } from '../../../../../node/calls/gateway/peers/peer-links.ts';
import { PeerRouter } from '../../../../../node/calls/gateway/peers/peer-router.ts';
import { openTunnels } from '../../../../../node/calls/gateway/tunnels.ts';
import { restDefaults } from '../../../../../node/calls/http/options.ts';
import { fail } from '../../../../../protocols/schema/outcome.ts';
import { memorySocket } from '../../../../support/builders/calls.ts';
import { NO_PORTS } from '../../../../support/builders/calls-gateway.ts';
import { Authority, noCertificates } from '../../../../support/certificates.ts';
import { eventually } from '../../../../support/eventually.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger as logger } from '../../../../support/silent-logger.ts';

const GET = 'GET / HTTP/1.1\r\nHost: n\r\n\r\n';
const ID = 'c'.repeat(32);
const PASS: IssuedPass = { member: 'm', kind: 'buffered', key: Buffer.alloc(32) };
const options = { ...restDefaults, headersTimeoutMs: 600_000 };
const REPLIES: Record<string, unknown> = {
  lease: { validMs: 1000, featureLevel: 5 },
  lookUp: fail({ code: 'NOT_FOUND', message: 'no such host' }),
  credits: { count: 100, leftMs: 1000, max: 100 },
};

async function start(tls: GatewaySettings['tls'] = null) {
  const clock = new FakeClock();
  const sent: FromGateway[] = [];
  const queries: string[] = [];
  const send = (notice: FromGateway): void => {
    if (notice.type !== 'channel' || !('query' in notice.message)) return void sent.push(notice);
    const { type, id } = notice.message;
    queries.push(type);
    const message = { type: 'reply', id, value: REPLIES[type] } as const;
    queueMicrotask(() => gateway.receive({ ...notice, message }, undefined));
  };
  const parts = { send, clock, random, logger, ports: NO_PORTS, unsentBatches: () => 0 };
  const gateway = new Gateway({ options, tls, tracing: null, peerTimeoutMs: 1000 }, parts);
  await gateway.start();
  function accept(connection: string) {
    const written: string[] = [];
    const socket = memorySocket((packet, done) => {
      written.push(packet);
      done();
    });
    socket.destroySoon = () => socket.destroy();
    Object.defineProperty(socket, 'remoteAddress', { value: '127.0.0.1' });
    gateway.receive({ type: 'connection', connection, listener: 'urls' }, socket);
    async function get(): Promise<string> {
      socket.push(GET);
      await eventually('a response', () => written.length > 0);
      await settled();
      return written.splice(0).join();
    }
    return { socket, get };
  }
  return { gateway, clock, sent, queries, accept };
}

test('a gateway answers pings, renews its lease, and reports its requests and idle connections', async () => {
  const { gateway, clock, sent, queries, accept } = await start();
  const types = () => sent.splice(0).map(({ type }) => type);
  gateway.receive({ type: 'ping' }, undefined);
  gateway.receive({ type: 'connection', connection: 'lost', listener: 'api' }, undefined);
  gateway.receive({ type: 'link', connection: 'lost', pass: PASS }, undefined);
  gateway.receive(
    { type: 'settings', settings: { options, tls: null, tracing: null, peerTimeoutMs: 1000 } },
    undefined,
  );
  assert.deepEqual([types(), queries.splice(0)], [['alive', 'alive'], ['lease']]);
  const { get } = accept('c');
  assert.match(await get(), /^HTTP\/1.1 404/);
  clock.advance(IDLE_MS);
  assert.deepEqual([types(), queries.at(-1)], [['served', 'idle'], 'lease']);
  await get();
  gateway.finish();
  assert.partialDeepStrictEqual(sent.at(-1), { type: 'served', groups: [{ status: 404, count: 1 }] });
});

test('a draining gateway closes each connection after a response, and a stopping one at once', async () => {
  const { gateway, accept } = await start();
  const [evicted, early, resting] = [accept('evicted'), accept('early'), accept('resting')];
  gateway.receive({ type: 'close', connection: 'evicted' }, undefined);
  assert.deepEqual([evicted.socket.destroyed, /keep-alive/.test(await early.get())], [true, true]);
  gateway.receive({ type: 'drain', isStopping: false }, undefined);
  for (const { get } of [early, accept('late')]) assert.match(await get(), /Connection: close/);
  assert.equal(resting.socket.destroyed, false);
  gateway.receive({ type: 'drain', isStopping: true }, undefined);
  assert.deepEqual([resting.socket.destroyed, accept('last').socket.destroyed], [true, true]);
});

test('a gateway looks after its open connections, its links and its loans, and reports the calls that it sent', async (t) => {
  const { gateway, clock, accept } = await start();
  const spies = {
    check: t.mock.method(ClientConnection.prototype, 'checkTimeouts'),
    sweep: t.mock.method(PeerLinks.prototype, 'sweep'),
    drop: t.mock.method(PeerLinks.prototype, 'drop'),
    report: t.mock.method(PeerRouter.prototype, 'report'),
    loan: t.mock.method(Borrower.prototype, 'receive'),
  };
  accept('open');
  accept('closed').socket.destroy();
  await settled();
  clock.advance(250);
  gateway.receive({ type: 'peer-lost', node: 'a' }, undefined);
  const message = { type: 'loan', message: { type: 'recalled', loan: 1 } } as const;
  gateway.receive({ type: 'channel', channel: 'peers', message }, undefined);
  gateway.finish();
  assert.deepEqual(
    Object.values(spies).map(({ mock }) => mock.callCount()),
    [1, 1, 1, 12, 1],
  );
  assert.deepEqual(
    spies.report.mock.calls.slice(-3).map((call) => call.arguments[0]),
    [false, true, true],
  );
});

/** Accepts connections on loopback until the end of the scope. */
async function listen(onSocket: (socket: Socket) => void) {
  const sockets: Socket[] = [];
  const server = createServer({ pauseOnConnect: true }, (socket) => {
    sockets.push(socket);
    onSocket(socket);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    address: { host: '127.0.0.1', port: (server.address() as AddressInfo).port },
    sockets,
    [Symbol.dispose]() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

test('the daemon can close a call link, and learns that it has closed', async (t) => {
  const { gateway, sent } = await start();
  const serve = t.mock.method(PeerHost.prototype, 'serve');
  using server = await listen((socket) => {
    gateway.receive({ type: 'link', connection: 'l', pass: PASS }, socket);
    gateway.receive({ type: 'close', connection: 'l' }, undefined);
  });
  connect(server.address).on('error', () => {});
  await eventually('the link to close', () => sent.length > 1);
  assert.deepEqual(sent[1], { type: 'closed', connection: 'l' });
  gateway.receive({ type: 'drain', isStopping: false }, undefined);
  assert.partialDeepStrictEqual(serve.mock.calls[0]?.this, { isDraining: true });
});

test('a tunnel replaces a stale socket, is private, and is closed unless it names a known connection', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'fsched-tunnels-'));
  writeFileSync(join(directory.path, 'gateway.sock'), '');
  const tunnels = await openTunnels(
    directory.path,
    (id, tunnel) => id === ID && Boolean(tunnel.pipe(tunnel)),
  );
  try {
    assert.equal(statSync(tunnels.path).mode & 0o777, 0o600);
    const known = connect(tunnels.path);
    await new Promise((resolve) => known.write(ID.slice(0, 5), resolve));
    for (let turn = 0; turn < 5; turn++) await settled();
    assert.equal(await text(known.end(`${ID.slice(5)}echo`)), 'echo');
    const unknown = connect(tunnels.path);
    unknown.write('x'.repeat(32));
    assert.equal(await text(unknown), '');
  } finally {
    tunnels.close();
  }
  assert.deepEqual(readdirSync(directory.path), []);
});

test('a gateway ends TLS with the latest certificate, and relays to the daemon what it cannot serve', {
  skip: noCertificates,
}, async (t) => {
  using authority = new Authority();
  using directory = mkdtempDisposableSync(join(tmpdir(), 'fsched-tunnels-'));
  const { keyFile, certFile } = authority.issue();
  const secureContext = { key: readFileSync(keyFile), cert: readFileSync(certFile) };
  const relayed: Socket[] = [];
  const tunnels = await openTunnels(
    directory.path,
    (id, tunnel) => id === ID && relayed.push(tunnel.pipe(tunnel)) > 0,
  );
  t.after(() => tunnels.close());
  const { gateway, sent } = await start({ secureContext: {}, tunnelPath: tunnels.path });
  const tls = { secureContext, tunnelPath: tunnels.path };
  gateway.receive(
    { type: 'settings', settings: { options, tls, tracing: null, peerTimeoutMs: 1000 } },
    undefined,
  );
  using server = await listen((socket) =>
    gateway.receive({ type: 'connection', connection: ID, listener: 'urls' }, socket),
  );
  const client = connectTls({ ...server.address, ca: authority.ca });
  let received = '';
  client.on('data', (chunk) => (received += chunk));
  const other = 'GET / HTTP/1.0\r\n\r\n';
  client.write(GET + other);
  await eventually('the relayed request', () => received.endsWith(other));
  client.write('more');
  await eventually('the later bytes', () => received.endsWith(`${other}more`));
  assert.match(received, /^HTTP\/1.1 404/);
  relayed[0]?.destroy();
  await eventually('the connection to close', () => client.closed && server.sockets[0]?.closed);
  sent.length = 0;
  connect(server.address)
    .on('error', () => {})
    .resume()
    .write(GET);
  await eventually('a failed handshake to close', () => sent.some(({ type }) => type === 'closed'));
});
