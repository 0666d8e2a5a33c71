/** A listener on loopback, whose requests the test answers. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { duplexPair } from 'node:stream';
import { after, before, describe, type TestContext, test } from 'node:test';
import { connect as connectByTls, createSecureContext, type SecureContext } from 'node:tls';
import { TenantPool } from '../../../../../node/base/lib/tenant-shares.ts';
import { bindSocket } from '../../../../../node/base/net/bound-socket.ts';
import { Accounts } from '../../../../../node/calls/gateway/child/accounts.ts';
import { BUFFER_BYTES } from '../../../../../node/calls/gateway/clients/buffer-budget.ts';
import {
  Listener,
  MAX_PENDING_REFUSALS,
  REFUSAL_MS,
} from '../../../../../node/calls/gateway/clients/listener.ts';
import type { SocketExchange } from '../../../../../node/calls/gateway/clients/socket-exchange.ts';
import { EXTRA_TRUSTED_CONNECTIONS } from '../../../../../node/calls/http/connections.ts';
import { restDefaults as options } from '../../../../../node/calls/http/options.ts';
import { UNPACED } from '../../../../support/builders/calls.ts';
import { Authority, noCertificates } from '../../../../support/certificates.ts';
import { eventually } from '../../../../support/eventually.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const GET = 'GET / HTTP/1.1\r\nHost: n\r\n\r\n';

interface Setting {
  readonly maxConnections?: number;
  readonly tls?: { readonly ca: string | Buffer; readonly context: SecureContext } | undefined;
  readonly isTrusted?: () => Promise<boolean>;
}

const until = (condition: () => boolean) => eventually(String(condition), condition);
const respond = (exchange: SocketExchange | undefined) => exchange?.send(204, [], Buffer.alloc(0));

async function listen(
  t: TestContext,
  { maxConnections = 100, tls, isTrusted = async () => false }: Setting = {},
) {
  const clock = new FakeClock();
  const accounts = new Accounts({ clock, idleMs: () => 0 });
  const exchanges: SocketExchange[] = [];
  const seen = { accepted: 0 };
  const listener = new Listener({
    options,
    clock,
    isTrusted,
    limits: { ...options, maxConnections },
    acceptsWebSockets: true,
    buffers: new TenantPool(BUFFER_BYTES),
    prepareHandshake: async () => ({ pace: UNPACED }),
    secureContext: () => tls?.context ?? null,
    newPace: () => accounts.newPace(accounts.arrivals),
    onAccept: () => void seen.accepted++,
    serve: (exchange) => void exchanges.push(exchange),
  });
  const { handle, address } = await bindSocket('127.0.0.1', 0);
  await listener.listen('urls', handle);
  t.after(() => listener.close());
  function dial(text: string, { allowHalfOpen = false, isPlain = false } = {}) {
    const raw = connect({ port: address.port, host: '127.0.0.1', allowHalfOpen }).on('error', () => {});
    const socket: Socket =
      tls && !isPlain ? connectByTls({ socket: raw, host: '127.0.0.1', ca: tls.ca }) : raw;
    const client = { raw, socket, received: '' };
    t.after(() => socket.destroy());
    socket.on('error', () => {}).on('data', (bytes) => (client.received += bytes));
    socket.write(text);
    return client;
  }
  /** Resolves once the connection is accepted, and a whole request in it is being served. */
  async function send(...given: Parameters<typeof dial>) {
    const accepted = seen.accepted + 1;
    const served = exchanges.length + Number(given[0].includes('\r\n\r\n'));
    const client = dial(...given);
    await until(() => seen.accepted === accepted && exchanges.length === served);
    return client;
  }
  return { listener, clock, exchanges, seen, dial, send };
}

for (const isTls of [false, true])
  describe(isTls ? 'with TLS' : 'without TLS', { skip: isTls && noCertificates }, () => {
    const stack = new DisposableStack();
    let tls: Setting['tls'];
    after(() => stack.dispose());
    before(() => {
      if (!isTls) return;
      const authority = stack.use(new Authority());
      const { certFile, keyFile } = authority.issue();
      const context = createSecureContext({ cert: readFileSync(certFile), key: readFileSync(keyFile) });
      tls = { ca: authority.ca, context };
    });

    test('a client that half-closes gets its response', async (t) => {
      const { send, exchanges, clock } = await listen(t, { tls });
      const client = await send(GET);
      client.socket.end();
      await until(() => client.received === 'H');
      clock.advance(5000);
      respond(exchanges[0]);
      await until(() => client.socket.closed);
      assert.match(client.received, /^HTTP\/1.1 204 /);
    });

    test('a client that has gone closes its exchange before the response', async (t) => {
      const { send, exchanges, listener, clock } = await listen(t, { tls });
      (await send(GET)).socket.destroy();
      await until(() => exchanges[0]?.isClosed === true && listener.size === 0);
      clock.advance(1000);
      assert.deepEqual(clock.pending(), []);
    });

    test('a client that resets after it has half-closed is noticed at the next sweep', async (t) => {
      const { send, exchanges, clock } = await listen(t, { tls });
      const client = await send(GET);
      await once(client.socket.end(), 'data');
      await once(client.raw.resetAndDestroy(), 'close');
      clock.advance(1000);
      await until(() => exchanges[0]?.isClosed === true);
    });

    test('connections without a request are evicted, the oldest first', async (t) => {
      const { send, exchanges } = await listen(t, { tls, maxConnections: 4 });
      const busy = await send(GET);
      const idle = [await send('', { isPlain: true }), await send('GET / HT'), await send(GET)];
      respond(exchanges[1]);
      await until(() => idle[2]?.received !== '');
      for (const { socket } of idle) {
        assert.equal(socket.closed, false);
        await send(GET);
        await until(() => socket.closed);
      }
      assert.deepEqual(
        [busy.socket.closed, idle[0]?.received.slice(9, 12), idle[2]?.received.match(/HTTP/g)?.length],
        [false, isTls ? '' : '503', 1],
      );
    });

    test('beyond the limit, a request waits for the verdict on its user', async (t) => {
      for (const mayStay of [false, true]) {
        const verdict = Promise.withResolvers<boolean>();
        const { dial, exchanges, seen } = await listen(t, {
          tls,
          maxConnections: 0,
          isTrusted: () => verdict.promise,
        });
        const client = dial(GET);
        await until(() => seen.accepted === 1 && client.socket.writableLength === 0);
        assert.equal(exchanges.length, 0);
        verdict.resolve(mayStay);
        await until(() => (mayStay ? exchanges.length === 1 : client.socket.closed));
        assert.deepEqual([client.received.slice(9, 12), exchanges.length], mayStay ? ['', 1] : ['503', 0]);
      }
    });

    if (isTls)
      test('a corrupt record closes the connection', async (t) => {
        const { send, exchanges } = await listen(t, { tls });
        const { socket } = await send('', { isPlain: true });
        const [inner, outer] = duplexPair();
        outer.pipe(socket).on('data', (bytes) => outer.write(bytes));
        connectByTls({ socket: inner, host: '127.0.0.1', ca: tls?.ca })
          .on('error', () => {})
          .write(GET);
        await until(() => exchanges.length === 1);
        socket.removeAllListeners('data');
        socket.write(Buffer.concat([Buffer.of(0x17, 3, 3, 0, 32), Buffer.alloc(32)]));
        await until(() => exchanges[0]?.isClosed === true);
      });
  });

test('only some refused connections are sent a 503 at a time, and only for a moment', async (t) => {
  const { dial, listener, clock, seen } = await listen(t, { maxConnections: -EXTRA_TRUSTED_CONNECTIONS });
  const clients = Array.from({ length: MAX_PENDING_REFUSALS + 3 }, () => dial('', { allowHalfOpen: true }));
  await until(() => seen.accepted === clients.length && clients.every(({ socket }) => socket.readableEnded));
  assert.equal(clients.filter(({ received }) => received !== '').length, MAX_PENDING_REFUSALS);
  clock.advance(REFUSAL_MS);
  await until(() => listener.size === 0);
  const next = dial('');
  await until(() => next.received.startsWith('HTTP/1.1 503 '));
});

test('a stalled head or body ends with 408, but nothing is added to a response that has begun', async (t) => {
  const { send, exchanges, clock } = await listen(t);
  const stalled = 'POST / HTTP/1.1\r\nHost: n\r\nContent-Length: 9\r\n\r\n';
  const clients = [await send(stalled), await send(stalled), await send('')];
  exchanges[0]?.begin(200, []);
  exchanges[0]?.flush();
  await until(() => clients[0]?.received !== '');
  clock.advance(options.headersTimeoutMs);
  await until(() => clients.every(({ socket }) => socket.closed));
  assert.deepEqual(
    clients.map(({ received }) => received.match(/HTTP\/1.1 \d+/g)?.join()),
    ['HTTP/1.1 200', 'HTTP/1.1 408', 'HTTP/1.1 408'],
  );
});

test('a stopping listener closes idle connections at once, and the others when it is closed', async (t) => {
  const { send, listener, exchanges, clock } = await listen(t);
  const idle = await send('');
  const busy = await send(GET);
  listener.drain(true);
  await until(() => idle.socket.closed);
  assert.deepEqual([listener.size, exchanges[0]?.isClosed], [1, false]);
  listener.close();
  await until(() => busy.socket.closed);
  assert.deepEqual([exchanges[0]?.isClosed, clock.pending()], [true, []]);
});
