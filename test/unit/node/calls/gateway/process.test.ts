/** One gateway and its connections, with this test in the place of the daemon. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { test } from 'node:test';
import { connect as connectTls } from 'node:tls';
import { bindSocket } from '../../../../../node/base/net/bound-socket.ts';
import { listenLocally } from '../../../../../node/base/net/local-socket.ts';
import { systemRandom } from '../../../../../node/base/os/adapters.ts';
import { Gateway } from '../../../../../node/calls/gateway/child/gateway.ts';
import { QUIET_REPORT_MS } from '../../../../../node/calls/gateway/child/reports.ts';
import type {
  FromGateway,
  ListenerName,
  Purpose,
  ToGateway,
} from '../../../../../node/calls/gateway/messages.ts';
import { PeerHost } from '../../../../../node/calls/gateway/peers/peer-host.ts';
import { PeerLinks } from '../../../../../node/calls/gateway/peers/peer-links.ts';
import { restDefaults } from '../../../../../node/calls/http/options.ts';
import { fail } from '../../../../../protocols/schema/outcome.ts';
import { NO_PORTS } from '../../../../support/builders/calls-gateway.ts';
import { scratch } from '../../../../support/builders/directories.ts';
import { Authority, noCertificates } from '../../../../support/certificates.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { until } from '../../../../support/lending-site.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

const GET = 'GET / HTTP/1.1\r\nHost: n\r\n\r\n';
const REPLIES: Record<string, unknown> = {
  lease: { validMs: 1000, featureLevel: 5, weights: new Map(), logsRequests: false },
  lookUp: fail({ code: 'NOT_FOUND', message: 'no such host' }),
  credits: { count: 100, leftMs: 1000, max: 100 },
};

async function start(listener: ListenerName = 'urls') {
  const clock = new FakeClock();
  const stack = new DisposableStack();
  const { path: directory } = stack.use(scratch());
  const daemon = await listenLocally<Purpose>(directory, (_purpose, socket) =>
    socket.on('data', () => socket.write('HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\ndaemon')),
  );
  stack.use(daemon);
  const sent: FromGateway[] = [];
  const queries: string[] = [];
  const world = { isDrained: false };
  const tell = (message: Exclude<ToGateway, { type: 'settings' }>, handle?: object) =>
    gateway.receive(message, handle);
  const gateway: Gateway = new Gateway(
    { options: restDefaults, daemonAddress: daemon.path, directory, tracing: null, peerTimeoutMs: 1000 },
    {
      send(message) {
        if (message.type !== 'query') return void sent.push(message);
        const { type, id } = message.query;
        queries.push(type);
        queueMicrotask(() => tell({ type: 'reply', id, value: REPLIES[type] }));
      },
      clock,
      random: systemRandom,
      logger: silentLogger,
      ports: NO_PORTS,
      unsentBatches: () => 0,
      loop: { idleMs: () => performance.now(), busyMs: () => 7 },
      onDrained: () => Object.assign(world, { isDrained: true }),
    },
  );
  stack.defer(() => gateway.stop());
  await gateway.start();
  const { handle, address } = stack.use(await bindSocket('127.0.0.1', 0));
  tell({ type: 'listen', id: 1, listener }, handle);
  await until(() => sent.length === 2);
  assert.partialDeepStrictEqual(sent.splice(0), [{ type: 'ready' }, { type: 'confirmed', id: 1 }]);
  const target = { host: '127.0.0.1', port: address.port };
  function open(socket: Socket = connect(target)) {
    stack.defer(() => void socket.destroy());
    socket.on('error', () => {});
    async function get(): Promise<string> {
      socket.write(GET);
      const [bytes] = await once(socket, 'data');
      await settled();
      return String(bytes);
    }
    return { socket, get };
  }
  return {
    gateway,
    clock,
    sent,
    queries,
    world,
    target,
    tell,
    open,
    [Symbol.dispose]: () => stack.dispose(),
  };
}

test('a gateway sends nothing while it is idle, and reports its requests in time, on request and at its end', async () => {
  using rig = await start();
  const { gateway, clock, sent, queries, tell } = rig;
  clock.advance(60_000);
  tell({ type: 'ping' });
  tell({ type: 'link', pass: { member: 'm', kind: 'buffered', key: Buffer.alloc(32) } });
  assert.deepEqual(
    [sent.splice(0), queries],
    [
      [{ type: 'alive', atMs: clock.monotonicMs(), load: { busyMs: 7, isCrowded: false, unresponsive: [] } }],
      [],
    ],
  );
  const { get } = rig.open();
  for (const flush of [
    () => clock.advance(QUIET_REPORT_MS),
    () => tell({ type: 'sync', id: 2, what: 'reports' }),
    () => gateway.stop(),
  ]) {
    sent.length = 0;
    assert.match(await get(), /^HTTP\/1.1 404/);
    flush();
    await settled();
    assert.partialDeepStrictEqual(sent[0], {
      type: 'report',
      report: { requests: [{ status: 404, count: 1 }] },
    });
  }
  assert.deepEqual([queries.filter((type) => type === 'lease').length, clock.pending()], [1, []]);
});

test("a ping's lease saves a query, unless the ping was read too late", async () => {
  for (const [lateMs, asked] of [
    [0, false],
    [1000, true],
  ] as const) {
    using rig = await start();
    const fromMs = rig.clock.monotonicMs() - lateMs;
    rig.tell({ type: 'ping', lease: { ...Object(REPLIES.lease), fromMs } });
    await rig.open().get();
    assert.equal(rig.queries.includes('lease'), asked);
  }
});

test('a stopping gateway waits for the calls that are on their way from other nodes', async (t) => {
  using rig = await start();
  const { mock } = t.mock.getter(PeerHost.prototype, 'expectsCalls', () => true);
  rig.tell({ type: 'drain', isStopping: true });
  await settled();
  await rig.clock.pass(100);
  assert.equal(rig.world.isDrained, false);
  mock.restore();
  await rig.clock.pass(20);
  assert.equal(rig.world.isDrained, true);
});

test('a draining gateway closes each connection after a response, and a stopping one at once', async () => {
  using rig = await start();
  const early = rig.open();
  const resting = rig.open();
  for (const { get } of [early, resting]) assert.match(await get(), /keep-alive/i);
  rig.tell({ type: 'drain', isStopping: false });
  assert.match(await early.get(), /Connection: close/i);
  await rig.clock.pass(100);
  assert.deepEqual([resting.socket.destroyed, rig.world.isDrained], [false, false]);
  rig.tell({ type: 'drain', isStopping: true });
  await once(resting.socket, 'close');
  await rig.clock.until(() => rig.world.isDrained);
});

test('an idle gateway ends at once with its node, and otherwise waits a moment for calls that are passed to it', async () => {
  for (const isStopping of [true, false]) {
    using rig = await start();
    rig.tell({ type: 'drain', isStopping });
    await settled();
    assert.equal(rig.world.isDrained, isStopping);
    await rig.clock.pass(20);
    assert.equal(rig.world.isDrained, true);
  }
});

test('a gateway closes the links to and from a lost node, and its host learns of a drain', async (t) => {
  using rig = await start();
  const outgoing = t.mock.method(PeerLinks.prototype, 'drop');
  const incoming = t.mock.method(PeerHost.prototype, 'drop');
  rig.tell({ type: 'peer-lost', node: 'a' });
  rig.tell({ type: 'drain', isStopping: false });
  for (const { mock } of [outgoing, incoming]) assert.deepEqual(mock.calls[0]?.arguments, ['a']);
  assert.partialDeepStrictEqual(incoming.mock.calls[0]?.this, { isDraining: true });
});

test('a gateway ends TLS with the latest certificate, and relays to the daemon what it does not serve', {
  skip: noCertificates,
}, async () => {
  using authority = new Authority();
  using rig = await start('api');
  const { keyFile, certFile } = authority.issue();
  for (const certificate of [{}, { key: readFileSync(keyFile), cert: readFileSync(certFile) }])
    rig.tell({ type: 'certificate', certificate });
  const { get } = rig.open(connectTls({ ...rig.target, ca: authority.ca }));
  assert.match(await get(), /^HTTP\/1.1 200/);
  const plain = rig.open().socket.resume();
  plain.write(GET);
  await until(() => plain.closed);
});
