/** Handing a call link to a gateway relies on an undocumented property in node:net. */
import { once } from 'node:events';
import { type AddressInfo, connect, Server } from 'node:net';
import { test } from 'node:test';
import { spawnGateway } from '../../../../../node/calls/gateway/spawn-gateway.ts';
import { eventually } from '../../../../support/eventually.ts';

async function listen(server: Server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
}

test('a listener closes although a gateway that received one of its connections was killed', async () => {
  const server = new Server();
  const client = connect(await listen(server));
  const [socket] = await once(server, 'connection');
  const gateway = spawnGateway(() => {});
  gateway.send([], socket);
  client.destroy();
  socket.destroy();
  let isClosed = false;
  server.close(() => {
    isClosed = true;
  });
  gateway.kill();
  await gateway.exited;
  await eventually('the listener closes', () => isClosed);
});
