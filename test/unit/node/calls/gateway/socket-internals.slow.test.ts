/** Handing a connection to a gateway relies on two undocumented properties in node:net. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, get } from 'node:http';
import { type AddressInfo, connect, Server } from 'node:net';
import { test } from 'node:test';
import { type HandedConnection, handOff } from '../../../../../node/calls/gateway/handoff.ts';
import { spawnGateway } from '../../../../../node/calls/gateway/spawn-gateway.ts';
import { Connections } from '../../../../../node/calls/http/connections.ts';
import { eventually } from '../../../../support/eventually.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

async function listen(server: Server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
}

test('the daemon reads from a connection only after the gateway hands it back', async () => {
  await using server = createServer((_request, response) => response.writeHead(204).end());
  const limits = { maxConnections: 1, maxConnectionsPerAddress: 1 };
  const connections = new Connections(limits, { clock: new FakeClock(), localUser: async () => 'root' });
  const handed: HandedConnection[] = [];
  handOff(server, connections, { take: (connection) => handed.push(connection) > 0 });
  connections.limit(server);
  const request = get({ ...(await listen(server)), agent: false });
  const [raw] = await once(server, 'connection');
  const wasPaused = raw.isPaused();
  handed[0]?.resume(new Uint8Array());
  const [response] = await once(request, 'response');
  assert.deepEqual([wasPaused, response.resume().statusCode], [true, 204]);
});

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
