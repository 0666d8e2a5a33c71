import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer, Socket } from 'node:net';
import { test } from 'node:test';
import { readSendQueues } from '../../../../../node/base/os/send-queues.ts';
import { eventually } from '../../../../support/eventually.ts';
import { listenOnFreePort } from '../../../../support/local-server.ts';

test("a socket's send queue holds what its peer has not taken", async () => {
  await using server = createServer();
  const port = await listenOnFreePort(server);
  const client = connect(port, '127.0.0.1').pause();
  const [socket] = (await once(server, 'connection')) as [Socket];
  try {
    socket.write(Buffer.alloc(2 ** 25));
    const queues = await readSendQueues([socket, client, new Socket()]);
    assert.ok((queues.get(socket) ?? 0) > 0);
    assert.equal(queues.get(client), 0);
    assert.equal(queues.size, 2);
    client.resume();
    await eventually('an empty queue', async () => (await readSendQueues([socket])).get(socket) === 0);
  } finally {
    socket.destroy();
    client.destroy();
  }
});
