/** Handing a call link to a gateway relies on an undocumented property in node:net. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { connect, Server } from 'node:net';
import { test } from 'node:test';
import { readProcess, readSmallFile } from '../../../../../node/base/os/procfs.ts';
import { spawnGateway } from '../../../../../node/calls/gateway/spawn-gateway.ts';
import { GATEWAY_TITLE } from '../../../../../node/worker/isolation/priority/daemon-priority.ts';
import { eventually } from '../../../../support/eventually.ts';
import { listenOnFreePort } from '../../../../support/local-server.ts';

async function listen(server: Server) {
  const port = await listenOnFreePort(server);
  return { host: '127.0.0.1', port };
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

test('a connection that a gateway has no descriptor for is closed, and the daemon keeps running', async (t) => {
  const gateway = spawnGateway(() => {});
  t.after(() => gateway.kill());
  const isGateway = (pid: string): boolean =>
    readProcess(Number(pid))?.parent === process.pid &&
    readSmallFile(`/proc/${pid}/cmdline`)?.startsWith(GATEWAY_TITLE) === true;
  const pid = await eventually('the gateway', () =>
    readdirSync('/proc')
      .filter((name) => /^\d/.test(name))
      .find(isGateway),
  );
  const limit = (count: number) => execFileSync('prlimit', ['--pid', pid, `--nofile=${count}:`]);
  const countWrites = (): number => Number(/syscw: (\d+)/.exec(readSmallFile(`/proc/${pid}/io`) ?? '')?.[1]);
  await using server = new Server();
  const client = connect(await listen(server)).resume();
  t.after(() => client.destroy());
  const [socket] = await once(server, 'connection');
  limit(3);
  const writes = countWrites();
  gateway.send([], socket);
  // Block until the gateway has refused the socket, so that a retransmission would find a free descriptor.
  while (countWrites() === writes) execFileSync('sleep', ['0.05']);
  limit(256);
  await eventually('the end of the connection', () => client.destroyed);
  gateway.kill();
  assert.match((await gateway.exited).cause, /^SIGKILL/);
});
