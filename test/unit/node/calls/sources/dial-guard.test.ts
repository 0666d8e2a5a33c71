/** The guard relies on Node's clients calling `Socket.prototype.connect`, and on the form of their arguments. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { get } from 'node:http';
import { type AddressInfo, connect, createServer, Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { connect as connectTls } from 'node:tls';
import { ForbiddenHost } from '../../../../../node/base/net/permitted-lookup.ts';
import { guardSockets } from '../../../../../node/calls/sources/dial-guard.ts';
import { scratch } from '../../../../support/builders/directories.ts';

const CLIENTS = {
  net: (host: string, port: number) => connect(port, host),
  tls: (host: string, port: number) => connectTls({ host, port }),
  http: (host: string, port: number) => get({ host, port, agent: false }),
};

for (const [name, open] of Object.entries(CLIENTS))
  test(`the dial rules apply to the connections of node:${name}`, async (t) => {
    const original = Socket.prototype.connect;
    t.after(() => {
      Socket.prototype.connect = original;
    });
    let accepted = 0;
    await using server = createServer((socket) => {
      accepted += 1;
      socket.destroy();
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const { port } = server.address() as AddressInfo;
    const permitted = new Set<string>();
    guardSockets({ permitsOutside: (address) => permitted.has(address) });
    const hosts = ['127.0.0.1', 'localhost'];

    for (const host of hosts) await assert.rejects(once(open(host, port), 'close'), ForbiddenHost);
    assert.equal(accepted, 0);

    permitted.add('127.0.0.1');
    for (const host of hosts) await Promise.allSettled([once(open(host, port), 'close')]);
    assert.equal(accepted, hosts.length);
  });

test('only the returned function connects to a Unix socket', async (t) => {
  const original = Socket.prototype.connect;
  t.after(() => {
    Socket.prototype.connect = original;
  });
  using directory = scratch();
  const path = directory.at('socket');
  await using server = createServer((socket) => socket.end('hello'));
  await once(server.listen(path), 'listening');
  const dial = guardSockets({ permitsOutside: () => true });

  await assert.rejects(once(connect(path), 'close'), /only TCP connections/);
  assert.equal(await text(dial(path)), 'hello');
});
