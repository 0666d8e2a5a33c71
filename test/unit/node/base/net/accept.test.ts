/** This relies on an undocumented property in node:net. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { acceptFrom } from '../../../../../node/base/net/accept.ts';
import { listenOnFreePort } from '../../../../support/local-server.ts';

async function connected(t: TestContext, sharesBuffer: boolean) {
  const server = createServer();
  const accepted = Promise.withResolvers<Socket>();
  const port = await listenOnFreePort(server);
  acceptFrom(server, () => sharesBuffer, accepted.resolve);
  const client = connect(port, '127.0.0.1');
  const socket = await accepted.promise;
  t.after(() => {
    for (const each of [socket, client]) each.destroy();
    server.close();
  });
  return { client, socket };
}

for (const sharesBuffer of [true, false])
  test(`an accepted socket reads, and can still write after its end (sharesBuffer: ${sharesBuffer})`, async (t) => {
    const { client, socket } = await connected(t, sharesBuffer);
    client.write('one');
    const [first] = await once(socket, 'data');
    assert.deepEqual([String(first), socket.remoteAddress], ['one', '127.0.0.1']);
    client.end('two');
    await once(socket.resume(), 'end');
    assert.equal(String(first), sharesBuffer ? 'two' : 'one');
    socket.end('response');
    assert.equal(await text(client), 'response');
  });
