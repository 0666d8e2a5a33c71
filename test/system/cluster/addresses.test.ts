import assert from 'node:assert/strict';
import { connect, createServer, type Socket } from 'node:net';
import { test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { ownPort } from '../../support/own-port.ts';

/** Forwards TCP connections to another port, as a NAT or a container runtime does. */
async function forward(from: { readonly host: string; readonly port: number }, to: number) {
  const sockets = new Set<Socket>();
  const server = createServer((outer) => {
    const inner = connect(to, '127.0.0.1');
    for (const socket of [outer, inner]) {
      sockets.add(socket);
      socket.on('error', () => {}).on('close', () => sockets.delete(socket));
    }
    outer.pipe(inner).pipe(outer);
  });
  await new Promise<void>((resolve) => server.listen(from.port, from.host, resolve));
  return {
    connections: () => sockets.size / 2,
    [Symbol.dispose]() {
      for (const socket of sockets) socket.destroy();
      server.close();
    },
  };
}

test('members reach one node through its announced port forward, and another over IPv6', async () => {
  await using cluster = await TestCluster.create();
  const inside = await ownPort();
  const outside = await ownPort();
  using portForward = await forward({ host: '127.0.0.4', port: outside }, inside);
  const announced = `127.0.0.4:${outside}`;
  const first = await cluster.add(['--listen', `127.0.0.1:${inside}`, '--announce', announced]);
  assert.equal(first.meshTarget, announced, 'it advertises only the announced address');
  const both = ['--listen', '[::1]:0', '--listen', '127.0.0.3:0'];
  const second = await cluster.join(both);
  const addresses = (await second.inspect()).node.mesh;
  assert.deepEqual(
    addresses.map((address) => address.replace(/\d+$/, '')),
    ['/ip6/::1/tcp/', '/ip4/127.0.0.3/tcp/'],
  );
  const [, , , , port] = (addresses[0] ?? '').split('/');
  // The third node knows only the second node's IPv6 address, and must find the first node in the member table.
  // Nothing listens at the third node's announced address, so the third node has to open the connection.
  const unreachable = ['--announce', `127.0.0.5:${await ownPort()}`];
  await cluster.add(['--join', `[::1]:${port}`, '--token-file', cluster.tokenFile, ...unreachable]);
  await cluster.untilVoters(3);
  await eventually('both other nodes to connect through the forward', () => portForward.connections() >= 2);
  const { members } = (await second.get('/cluster')).json;
  assert.deepEqual(members.find((row: { id: string }) => row.id === first.peer).addresses, [
    `/ip4/127.0.0.4/tcp/${outside}`,
  ]);
});
