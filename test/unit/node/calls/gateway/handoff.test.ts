import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import { type AddressInfo, connect, Socket } from 'node:net';
import { test } from 'node:test';
import { type HandedConnection, handOff } from '../../../../../node/calls/gateway/handoff.ts';
import { Connections } from '../../../../../node/calls/http/connections.ts';
import { aNodeExchange } from '../../../../support/builders/calls.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

/** A TLS listener that admits one connection, plus those of trusted users, and hands each to a gateway. */
async function listener() {
  const stack = new DisposableStack();
  const [server, handed] = [createServer(), [] as HandedConnection[]];
  const limits = { maxConnections: 1, maxConnectionsPerAddress: 1 };
  const connections = new Connections(limits, { clock: new FakeClock(), localUser: async () => 'root' });
  handOff(server, connections, { take: (connection) => handed.push(connection) > 0 });
  connections.limit(server);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  stack.defer(() => {
    for (const { raw } of handed) raw.destroy();
    server.close();
  });
  const open = async () => {
    const client = connect((server.address() as AddressInfo).port, '127.0.0.1').on('error', () => {});
    stack.defer(() => void client.destroy());
    await once(server, 'connection');
  };
  await open();
  return Object.assign(stack, { handed, open, first: handed[0] as HandedConnection });
}

test('a connection in a gateway counts against the limit, and is evicted only while it is idle', async () => {
  using busy = await listener();
  await busy.open();
  assert.deepEqual([busy.handed.length, busy.first.raw.destroyed], [1, false]);
  using idle = await listener();
  idle.first.setIdle(true);
  await idle.open();
  assert.deepEqual([idle.handed.length, idle.first.raw.destroyed], [2, true]);
});

test("a tunnel has the client's address, and aborting its HTTP/1.0 response drops the connection", async () => {
  using world = await listener();
  const tunnel = world.adopt(new Socket(), (socket) => socket.destroy());
  world.first.resumeThrough(tunnel);
  assert.deepEqual([tunnel.remoteAddress, tunnel.remotePort], ['127.0.0.1', world.first.raw.remotePort]);
  const response = { socket: tunnel, req: { httpVersion: '1.0' } } as ServerResponse;
  aNodeExchange(response).breakOff();
  assert.equal(world.first.raw.destroyed, true);
});
