import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { endianness } from 'node:os';
import { test } from 'node:test';
import { SocketOwners } from '../../../../../node/base/os/socket-owners.ts';
import { scratch } from '../../../../support/builders/directories.ts';
import { listenOnFreePort } from '../../../../support/local-server.ts';

const HEAD =
  '  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n';
const LOCAL = endianness() === 'LE' ? '0100007F' : '7F000001';
const US = { address: '127.0.0.1', port: 8200 };
const THEM = { address: '127.0.0.1', port: 40_000 };
const OURS = `${LOCAL}:2008`;
const THEIRS = `${LOCAL}:9C40`;

const row = (local: string, remote: string, { state = '01', uid = 1234, inode = 777 } = {}) =>
  `   7: ${local} ${remote} ${state} 00000000:00000000 00:00000000 00000000  ${uid}        0 ${inode} 1 0000000000000000 20 4 30 10 -1\n`;

async function ownerIn(rows: readonly string[], rows6: readonly string[] = []): Promise<number | null> {
  using tables = scratch({ tcp: HEAD + rows.join(''), tcp6: HEAD + rows6.join('') });
  return await new SocketOwners({ ipv4: tables.at('tcp'), ipv6: tables.at('tcp6') }).ownerOf(US, THEM);
}

test('the owner of a connection is the user of the remote socket, not of the local one', async () => {
  assert.equal(await ownerIn([row(OURS, THEIRS, { uid: 0 }), row(THEIRS, OURS)]), 1234);
  assert.equal(await ownerIn([row(OURS, THEIRS, { uid: 0 })]), null);
});

test('a client that has closed only its sending side still owns its socket', async () => {
  for (const state of ['04', '05']) assert.equal(await ownerIn([row(THEIRS, OURS, { state })]), 1234, state);
});

test('a socket without a process has no owner, although the kernel reports uid 0', async () => {
  // FIN_WAIT1, FIN_WAIT2, TIME_WAIT, LAST_ACK, and then ESTABLISHED without a process.
  for (const state of ['04', '05', '06', '09'])
    assert.equal(await ownerIn([row(THEIRS, OURS, { state, uid: 0, inode: 0 })]), null, state);
  assert.equal(await ownerIn([row(THEIRS, OURS, { uid: 0, inode: 0 })]), null);
  assert.equal(
    await ownerIn([row(THEIRS, OURS, { state: '06', uid: 0, inode: 0 }), row(THEIRS, OURS)]),
    1234,
  );
});

test("the socket owner lookup ignores a socket that matches only one of the connection's two endpoints", async () => {
  const others = [row(THEIRS, `${LOCAL}:2009`, { uid: 0 }), row(`${LOCAL}:9C41`, OURS, { uid: 0 })];
  assert.equal(await ownerIn(others), null);
});

test('an IPv4 connection made through an IPv6 socket is found in the IPv6 table', async () => {
  const zeros = '0'.repeat(8);
  const mapped = zeros + zeros + (endianness() === 'LE' ? 'FFFF0000' : '0000FFFF');
  assert.equal(await ownerIn([], [row(mapped + THEIRS, mapped + OURS)]), 1234);
});

test('a connection that is not on loopback has no owner', async () => {
  const owners = new SocketOwners();
  for (const address of ['10.0.0.1', '::', 'fe80::1', '128.0.0.1', '::ffff:10.0.0.1', undefined])
    assert.equal(await owners.ownerOf({ address, port: 1 }, { address, port: 2 }), null, address);
});

test('the owners of many concurrent connections are found in the real socket tables', async () => {
  await using server = createServer();
  const port = await listenOnFreePort(server);
  const owners = new SocketOwners();
  const found: Promise<number | null>[] = [];
  const ends: Socket[] = [];
  server.on('connection', (socket) => {
    const { localAddress, localPort, remoteAddress, remotePort } = socket;
    ends.push(socket);
    found.push(
      owners.ownerOf(
        { address: localAddress, port: localPort },
        { address: remoteAddress, port: remotePort },
      ),
    );
  });
  const clients = Array.from({ length: 50 }, () => connect(port, '127.0.0.1'));
  await Promise.all(clients.map((client) => once(client, 'connect')));
  while (found.length < clients.length) await once(server, 'connection');
  assert.deepEqual(new Set(await Promise.all(found)), new Set([process.geteuid?.()]));
  assert.deepEqual(await owners.listenersOn(port), [process.geteuid?.()]);
  for (const end of [...ends, ...clients]) end.destroy();
});
