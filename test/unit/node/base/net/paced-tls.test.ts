/** This relies on an undocumented handle in node:tls. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { type ConnectionOptions, connect, createSecureContext } from 'node:tls';
import { secured } from '../../../../../node/base/net/paced-tls.ts';
import { Authority, noCertificates } from '../../../../support/certificates.ts';

async function listen(t: TestContext) {
  using authority = new Authority();
  const { ca } = authority;
  const { certFile, keyFile } = authority.issue();
  const context = createSecureContext({ cert: readFileSync(certFile), key: readFileSync(keyFile) });
  const server = createServer((raw) => {
    const socket = secured(raw, context, async (name) => ({
      mayRun: () => false,
      later: (proceed) => server.emit('hello', { name, proceed, socket, raw }),
    }));
    socket.on('data', (bytes) => socket.end(bytes)).on('error', () => undefined);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  const { port } = server.address() as AddressInfo;
  return async (options: ConnectionOptions = {}) => {
    const client = connect({ host: '127.0.0.1', port, ca, ...options });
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

test('a handshake may name no host, and may end before its turn', { skip: noCertificates }, async (t) => {
  const { client, name, proceed, socket } = await (await listen(t))();
  const failed = once(client, 'error');
  await once(socket.destroy(), 'close');
  proceed();
  assert.deepEqual([name, (await failed)[0].code], ['', 'ECONNRESET']);
});
