import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { SimulatedCluster } from '../cluster.ts';
import { CLIENT_ADDRESS } from '../node.ts';

test('a token works on every node at once, until it is revoked, and reaches no log', async () => {
  using cluster = await SimulatedCluster.of(3, { logLevel: 'debug' });
  let logged = '';
  cluster.world.onLog = (line) => {
    logged += inspect(line, { depth: null });
  };
  const follower = await cluster.follower();
  const { api } = follower;
  const expectEverywhere = async (status: number, token: string, method = 'GET', path = '/cluster') => {
    for (const node of cluster.up)
      assert.equal((await node.as({ token }).request(method, path)).status, status, node.name);
  };
  const reader = await api.ok('POST', '/tokens', { kind: 'api', scope: 'read', name: 'dashboard' });
  await expectEverywhere(200, reader.token);
  await expectEverywhere(403, reader.token, 'DELETE', `/cluster/workers/${follower.id}`);
  const next = await api.ok('POST', `/tokens/${reader.id}/rotate`);
  await expectEverywhere(401, reader.token);
  await expectEverywhere(200, next.token);
  await api.ok('DELETE', `/tokens/${next.id}`);
  await expectEverywhere(401, next.token);
  const by = { node: follower.id, who: `node ${follower.name}`, client_address: CLIENT_ADDRESS };
  assert.partialDeepStrictEqual((await api.ok('GET', '/audit')).entries, [
    { action: 'DELETE /tokens/:id', subject: next.id, ...by },
    { action: 'POST /tokens/:id/rotate', subject: reader.id, ...by },
    { action: 'POST /tokens', subject: 'api read "dashboard"', ...by },
  ]);
  const entries = cluster.world.logs.flatMap((disk) => disk.entries);
  const stored = Buffer.concat(entries.flatMap((entry) => ('data' in entry ? [entry.data] : []))) + logged;
  assert.ok(stored.includes(reader.id));
  for (const { token } of [reader, next]) assert.ok(!stored.includes(token.slice(4, 36)));

  await expectEverywhere(200, follower.apiToken);
  await cluster.first.api.ok('DELETE', `/cluster/workers/${follower.id}`);
  follower.crash();
  await expectEverywhere(401, follower.apiToken);
});

test("a token can rotate itself, and a revocation ends a command's output at every node", async () => {
  using cluster = await SimulatedCluster.of(2);
  const { api } = cluster.first;
  await api.deploy('f', 'exports.handler = () => 1; setTimeout(() => {}, 600_000);');
  const { run_id: run } = await api.ok('POST', '/functions/f/exec', { command: ['node', 'main.js'] });
  for (const node of cluster.nodes) {
    const old = await api.ok('POST', '/tokens', { kind: 'api', scope: 'admin' });
    const { id, token } = await node.as(old).ok('POST', `/tokens/${old.id}/rotate`);
    const output = await node.as({ token }).open('GET', `/runs/${run}/output?follow=true`);
    assert.equal(output.statusCode, 200);
    const ended = assert.rejects(text(output), /aborted/);
    await api.ok('DELETE', `/tokens/${id}`);
    await cluster.time.during('the end of the output', ended, 1000);
  }
});

test('--api-token-file sets the location of the token', async () => {
  using cluster = await SimulatedCluster.of(1);
  const token = 'a-token-of-sixteen-or-more';
  const apiTokenFile = join(cluster.world.root, 'token');
  writeFileSync(apiTokenFile, `${token}\n`, { mode: 0o600 });
  await (await cluster.join({ apiTokenFile })).as({ token }).ok('GET', '/whoami');
});

test("every node that handles a refused request logs its visitor's address", async () => {
  using cluster = await SimulatedCluster.of(2, { logLevel: 'debug' });
  const { api } = await cluster.follower();
  const lines: string[] = [];
  cluster.world.onLog = (line) => lines.push(inspect(line, { depth: null }));
  assert.equal((await api.request('DELETE', '/webhooks/absent')).status, 404);
  assert.equal((await api.request('GET', 'http://absent.localhost/page')).status, 404);
  await cluster.time.until('the log', () => lines.some((line) => line.includes('/page')));
  const clientsOf = (url: string) =>
    lines.filter((line) => line.includes(`url: '${url}'`)).map((line) => /client: '(.*?)'/.exec(line)?.[1]);
  assert.deepEqual(clientsOf('/webhooks/absent'), [CLIENT_ADDRESS, CLIENT_ADDRESS]);
  assert.deepEqual(clientsOf('/page'), [CLIENT_ADDRESS]);
});

test('a request that selects a tenant creates and lists only tokens of that tenant', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  await api.ok('PUT', '/tenants/acme', {});
  await api.ok('POST', '/tokens', { kind: 'api' });
  const acme = { 'fsched-tenant': 'acme' };
  const made = await api.ok('POST', '/tokens', { kind: 'api' }, acme);
  assert.equal(made.tenant, 'acme');
  assert.equal((await api.ok('GET', '/audit')).entries[0].subject, 'api of acme');
  assert.equal((await api.request('POST', '/tokens', { kind: 'api', tenant: 'default' }, acme)).status, 400);
  assert.equal((await api.request('POST', '/tokens', { kind: 'join' }, acme)).status, 201);
  const { tokens } = await api.ok('GET', '/tokens', undefined, acme);
  assert.deepEqual(
    tokens.map(({ id }: { id: string }) => id),
    [made.id],
  );
});
