/** This relies on an undocumented handle in node:tls. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect as connectTcp, createServer, type Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { text } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { type ConnectionOptions, connect, createSecureContext } from 'node:tls';
import { secured } from '../../../../../node/base/net/paced-tls.ts';
import { Authority, noCertificates } from '../../../../support/certificates.ts';
import { listenOnFreePort } from '../../../../support/local-server.ts';

async function listen(t: TestContext, { isPerName = false } = {}) {
  using authority = new Authority();
  const { ca } = authority;
  const { certFile, keyFile } = authority.issue();
  const context = createSecureContext({ cert: readFileSync(certFile), key: readFileSync(keyFile) });
  const server = createServer((raw) => {
    const socket = secured(raw, isPerName ? createSecureContext() : context, async (name) => ({
      context: isPerName ? context : undefined,
      pace: { mayRun: () => false, later: (proceed) => server.emit('hello', { name, proceed, socket, raw }) },
    }));
    socket.on('data', (bytes) => socket.end(bytes)).on('error', () => undefined);
  });
  const port = await listenOnFreePort(server);
  t.after(() => server.close());
  return async (
    options: ConnectionOptions = {},
    dial = (to: number): Duplex => connectTcp(to, '127.0.0.1'),
  ) => {
    const client = connect({ host: '127.0.0.1', socket: dial(port), ca, ...options });
    const [hello] = await once(server, 'hello');
    return { client, ...(hello as { name: string; proceed: () => void; socket: Socket; raw: Socket }) };
  };
}

for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const)
  test(`a full and a resumed ${maxVersion} handshake wait for their turn`, {
    skip: noCertificates,
  }, async (t) => {
    const greet = await listen(t);
    let session: Buffer | undefined;
    for (const isResumed of [false, true]) {
      const { client, name, proceed, raw } = await greet({ servername: 'localhost', maxVersion, session });
      client.on('session', (given) => (session = given));
      assert.deepEqual([name, raw.bytesWritten], ['localhost', 0]);
      proceed();
      await once(client, 'secureConnect');
      assert.equal(client.isSessionReused(), isResumed);
      client.write('echo');
      assert.equal(await text(client), 'echo');
    }
  });

test('a client may offer either version of HTTP/1', { skip: noCertificates }, async (t) => {
  const greet = await listen(t);
  for (const [ALPNProtocols, chosen] of [
    [['http/1.0'], 'http/1.0'],
    [['h2', 'http/1.0', 'http/1.1'], 'http/1.1'],
  ] as const) {
    const { client, proceed } = await greet({ ALPNProtocols: [...ALPNProtocols] });
    proceed();
    await once(client, 'secureConnect');
    assert.equal(client.alpnProtocol, chosen);
    client.destroy();
  }
});

test('a handshake may name no host, and may end before its turn', { skip: noCertificates }, async (t) => {
  const { client, name, proceed, socket } = await (await listen(t))();
  const failed = once(client, 'error');
  await once(socket.destroy(), 'close');
  proceed();
  assert.deepEqual([name, (await failed)[0].code], ['', 'ECONNRESET']);
});

test('a ClientHello that spans two records waits too', { skip: noCertificates }, async (t) => {
  const recordOf = (bytes: Buffer) => Buffer.of(22, 3, 1, bytes.length >> 8, bytes.length & 255, ...bytes);
  const dial = (port: number) => {
    const raw = connectTcp(port, '127.0.0.1');
    const split = new Duplex({
      read() {},
      write(bytes: Buffer, _encoding, done) {
        const records = [recordOf(bytes.subarray(5, 100)), recordOf(bytes.subarray(100))];
        raw.write(raw.bytesWritten === 0 ? Buffer.concat(records) : bytes, done);
      },
    });
    t.after(() => raw.destroy());
    raw.on('data', (bytes) => split.push(bytes));
    return split;
  };
  const { client, name, proceed, raw } = await (await listen(t))({ servername: 'localhost' }, dial);
  assert.deepEqual([name, raw.bytesWritten], ['localhost', 0]);
  proceed();
  await once(client, 'secureConnect');
});

test('nothing is read from a client whose handshake waits', { skip: noCertificates }, async (t) => {
  const greet = await listen(t);
  const dialed = Promise.withResolvers<Socket>();
  const waiting = await greet({}, (port) => {
    const socket = connectTcp(port, '127.0.0.1');
    dialed.resolve(socket);
    return socket;
  });
  const { bytesRead } = waiting.raw;
  const sender = await dialed.promise;
  await new Promise((written) => sender.write(Buffer.alloc(1000), written));
  // The server has polled its sockets by the time that it sees a later hello.
  const later = await greet();
  for (const { client, socket } of [waiting, later])
    t.after(() => {
      client.destroy();
      socket.destroy();
    });
  assert.equal(waiting.raw.bytesRead, bytesRead);
});

test('a server name gets its own certificate, also on a connection that has none', {
  skip: noCertificates,
}, async (t) => {
  const greet = await listen(t, { isPerName: true });
  for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
    const { client, proceed } = await greet({ servername: 'localhost', maxVersion });
    proceed();
    await once(client, 'secureConnect');
    client.destroy();
  }
});

test('the server name stays the one that was prepared', { skip: noCertificates }, async (t) => {
  const { client, proceed, socket } = await (await listen(t))({ servername: 'localhost' });
  proceed();
  await once(client, 'secureConnect');
  client.destroy();
  // Node assigns the name of each later ClientHello, which its own client cannot change.
  assert.equal(Object.assign(socket, { servername: 'f.localhost' }).servername, 'localhost');
});
