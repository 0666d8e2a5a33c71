/** A change holds at every node and gateway once the master has acknowledged it. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Agent, request } from 'node:http';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { type DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { gatewaysOf } from '../../support/gateways.ts';

const ROUNDS = 10;

test('acknowledged changes', async (t) => {
  await using cluster = await TestCluster.of(2, ['--gateways', '1', '--rate-limit', 'none']);
  const master = await cluster.master();
  using user = new FunctionUser(master);
  for (const version of [1, 2]) {
    user.write({ 'f/index.js': `exports.handler = async () => ${version};` });
    await user.ok('deploy', 'f');
  }
  /** A client with one connection, which it opens at its first request. */
  function clientOf(node: DaemonProcess) {
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    t.after(() => agent.destroy());
    return async (method: string, path: string, body: object | null, token = master.apiToken) => {
      const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
      const sent = request(node.rest + path, { method, headers, agent }).end(
        body ? JSON.stringify(body) : undefined,
      );
      const [response] = await once(sent, 'response');
      return { status: response.statusCode, json: JSON.parse(await text(response)) };
    };
  }
  const admin = clientOf(master);
  const newToken = async () => (await admin('POST', '/tokens', { kind: 'api', scope: 'operate' })).json;
  await admin('PUT', '/functions/f/aliases/live', { version: 2 });

  for (const node of cluster.nodes) {
    const role = node === master ? 'the master' : 'a follower';
    const caller = clientOf(node);
    const call = (token?: string) => caller('POST', '/functions/f@live/invoke', {}, token);

    await t.test(
      `a revocation and a moved alias hold while the gateway of ${role} accepts many connections`,
      async () => {
        async function callAfter(change: Parameters<typeof admin>, token?: string) {
          for (let warm = 0; warm < 20; warm++) assert.equal((await call(token)).status, 200);
          const sockets = Array.from({ length: 100 }, () =>
            connect(Number(new URL(node.rest).port), '127.0.0.1'),
          );
          await Promise.all(sockets.map((socket) => once(socket, 'connect')));
          assert.equal((await admin(...change)).status, 200);
          const answer = await call(token);
          for (const socket of sockets) socket.destroy();
          return answer;
        }
        for (let round = 0; round < ROUNDS; round++) {
          const { id, token } = await newToken();
          assert.equal((await callAfter(['DELETE', `/tokens/${id}`, null], token)).status, 401);
          const version = 1 + (round % 2);
          assert.equal((await callAfter(['PUT', '/functions/f/aliases/live', { version }])).json, version);
        }
      },
    );

    await t.test(`a stopped gateway of ${role} neither blocks a revocation nor misses it`, async () => {
      const { id, token } = await newToken();
      assert.equal((await call(token)).status, 200);
      const gateway = gatewaysOf(node.pid)[0] ?? assert.fail();
      // The stopped gateway would also hold up the request for the revocation.
      const elsewhere = clientOf(cluster.nodes.find((other) => other !== node) ?? assert.fail());
      process.kill(gateway, 'SIGSTOP');
      const revoked = await elsewhere('DELETE', `/tokens/${id}`, null).finally(() =>
        process.kill(gateway, 'SIGCONT'),
      );
      assert.deepEqual([revoked.status, (await call(token)).status], [200, 401]);
    });
  }
});
