/** The guard relies on Node's clients calling `Socket.prototype.connect`, and on the form of their arguments. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { get } from 'node:http';
import { connect, createServer, Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { connect as connectTls } from 'node:tls';
import { ForbiddenHost } from '../../../../../node/base/net/permit.ts';
import { guardSockets } from '../../../../../node/calls/sources/dial-guard.ts';
import { scratch } from '../../../../support/builders/directories.ts';
import { aPermit } from '../../../../support/builders/permits.ts';
import { listenOnFreePort } from '../../../../support/local-server.ts';

const CLIENTS = {
  net: (host: string, port: number) => connect(port, host),
  tls: (host: string, port: number) => connectTls({ host, port }),
  http: (host: string, port: number) => get({ host, port, agent: false }),
};
const withRules = (...rules: string[]) => aPermit({ rules: [{ tenant: 'acme', rules }] });

function guard(t: TestContext) {
  const original = Socket.prototype.connect;
  t.after(() => {
    Socket.prototype.connect = original;
  });
  return guardSockets();
}

for (const [name, open] of Object.entries(CLIENTS))
  test(`each context's permit applies to its connections of node:${name}`, async (t) => {
    let accepted = 0;
    await using server = createServer((socket) => {
      accepted += 1;
      socket.destroy();
    });
    const port = await listenOnFreePort(server);
    const { confine } = guard(t);
    const closed = confine(withRules('public'));
    const admitted = confine(withRules(`127.0.0.1:${port}`));
    const openLater = (host: string) =>
      new Promise((resolve) => setImmediate(() => resolve(once(open(host, port), 'close'))));

    for (const [at, host] of ['127.0.0.1', 'localhost'].entries()) {
      await Promise.all([
        assert.rejects(
          closed.run(() => openLater(host)),
          ForbiddenHost,
        ),
        Promise.allSettled([admitted.run(() => openLater(host))]),
        assert.rejects(openLater(host), /for no tenant/),
      ]);
      assert.equal(accepted, at + 1);
    }
  });

test('a narrower permit closes the connections that it forbids, and no other', async (t) => {
  await using first = createServer((socket) => socket.pipe(socket));
  await using second = createServer((socket) => socket.pipe(socket));
  const keptPort = await listenOnFreePort(first);
  const lostPort = await listenOnFreePort(second);
  const confinement = guard(t).confine(withRules('127.0.0.1'));
  const kept = confinement.run(() => connect(keptPort, '127.0.0.1'));
  const lost = confinement.run(() => connect(lostPort, '127.0.0.1'));
  await Promise.all([once(kept, 'connect'), once(lost, 'connect')]);

  confinement.follow(withRules(`127.0.0.1:${keptPort}`));

  await assert.rejects(once(lost, 'close'), new RegExp(`--network \\+127.0.0.1:${lostPort}`));
  assert.equal(await text(kept.end('open')), 'open');
  await assert.rejects(
    once(
      confinement.run(() => connect(lostPort, '127.0.0.1')),
      'close',
    ),
    ForbiddenHost,
  );
});

test('a connection that only an exception admits is named, until a rule admits it', async (t) => {
  await using server = createServer((socket) => socket.pipe(socket));
  const port = await listenOnFreePort(server);
  const exempt = (...rules: string[]) => ({ ...withRules(...rules), allowed: ['127.0.0.1'], isExempt: true });
  const confinement = guard(t).confine(exempt());
  const socket = confinement.run(() => connect(port, '127.0.0.1'));
  await once(socket, 'connect');

  confinement.follow(exempt('public'));
  assert.match(confinement.excepted() ?? '', new RegExp(`--network \\+127.0.0.1:${port}$`));
  confinement.follow(exempt('127.0.0.1'));
  assert.equal(confinement.excepted(), null);
  assert.equal(await text(socket.end('open')), 'open');
});

test('only the returned function connects to a Unix socket', async (t) => {
  using directory = scratch();
  const path = directory.at('socket');
  await using server = createServer((socket) => socket.end('hello'));
  await once(server.listen(path), 'listening');
  const { confine, dialLocal } = guard(t);

  await assert.rejects(
    once(
      confine(aPermit()).run(() => connect(path)),
      'close',
    ),
    /only TCP connections/,
  );
  assert.equal(await text(dialLocal(path)), 'hello');
});
