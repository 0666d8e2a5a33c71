import assert from 'node:assert/strict';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { format1, peerIdIn, writeDataDirectory } from '../../../support/data-directory.ts';
import { SimulatedCluster } from '../cluster.ts';
import type { SimulatedNode } from '../node.ts';
import { MESH_PORT } from '../ports/mesh.ts';
import { logOpener } from '../ports/system.ts';

async function newToken({ first, world }: SimulatedCluster, limits: object = {}) {
  const { id, token } = await first.api.ok('POST', '/tokens', { kind: 'join', ...limits });
  const tokenFile = join(world.root, id);
  writeFileSync(tokenFile, token, { mode: 0o600 });
  return { id, flags: { tokenFile } };
}
const warningsOf = async ({ api }: SimulatedNode) => (await api.ok('GET', '/cluster')).health.reasons.join();

test('a follower enforces the uses and the lifetime of a token, also for concurrent joins', async () => {
  using cluster = await SimulatedCluster.of(2);
  const follower = await cluster.follower();
  const once = await newToken(cluster, { uses: 1 });
  const late = await newToken(cluster, { ttl_seconds: 60 });
  await cluster.time.pass(60_000);
  const through = (node: SimulatedNode, { flags } = once) =>
    cluster.join({ ...flags, join: [node.meshTarget] });
  const race = await Promise.allSettled([through(cluster.first), through(follower)]);
  assert.match(race.find((each) => each.status === 'rejected')?.reason.message, /limit of uses/);
  await assert.rejects(through(follower), /limit of uses/);
  await assert.rejects(through(follower, late), /token has expired/);
  assert.equal((await follower.api.ok('GET', '/cluster')).members.length, 3);
});

test("a worker token's member never votes, and its API token manages neither members nor tokens", async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first } = cluster;
  const { id, flags } = await newToken(cluster, { role: 'worker' });
  const worker = await cluster.join(flags);
  const roles = async () =>
    (await first.api.ok('GET', '/cluster')).members.map(({ role }: { role: string }) => role);
  for (const expected of [
    ['worker', 'learner'],
    ['worker', 'voter', 'voter'],
  ]) {
    await cluster.join();
    await cluster.time.pass(20_000);
    assert.deepEqual(await roles(), ['master', ...expected]);
  }
  for (const api of [worker.api, first.as({ token: worker.apiToken })]) {
    assert.equal((await api.request('POST', '/submit', { function_name: 'f' })).status, 404);
    assert.equal((await api.request('DELETE', `/cluster/workers/${first.id}`)).status, 403);
    assert.equal((await api.request('POST', '/tokens', { kind: 'api', scope: 'admin' })).status, 403);
    assert.equal((await api.request('POST', '/predictor/model/select', { version: 0 })).status, 403);
    assert.equal((await api.request('GET', '/audit')).status, 403);
  }
  assert.deepEqual((await first.api.ok('DELETE', `/cluster/workers/${worker.id}`)).revoked_tokens, [id]);
});

test('a removed member cannot rejoin by invitation, with its old data or with an old token', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  const own = await newToken(cluster, { uses: 1 });
  const spare = await newToken(cluster);
  const leaver = await cluster.join(own.flags);
  await cluster.untilStatesAreEqual();
  await api.ok('DELETE', `/cluster/workers/${leaver.id}`);
  await cluster.time.until(
    'its removal',
    async () => (await leaver.api.request('GET', '/healthz')).json.status === 'removed',
  );
  assert.notEqual(
    (await api.request('POST', '/cluster/worker/add', { host: leaver.meshTarget })).status,
    200,
  );
  await leaver.stop();
  await cluster.time.pass(1000);
  await assert.rejects(leaver.start(), /was removed from its cluster/, 'with its data');
  for (const name of ['log', 'log.mark']) rmSync(join(leaver.dataDir, name), { recursive: true });
  await assert.rejects(leaver.start(), /token was revoked/, 'with its key alone');
  leaver.flags = { ...leaver.flags, ...spare.flags };
  await assert.rejects(
    leaver.start(),
    /was removed from the cluster.*token create --join/,
    'with an older token',
  );
  await assert.rejects(cluster.join(own.flags), /join token was revoked/, 'under another peer id');
  assert.equal((await api.ok('GET', '/cluster')).members.length, 1);
});

test('members keep working after their join token is revoked, and health warns of a leftover copy', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first, time } = cluster;
  const tokenFile = join(cluster.world.root, 'copy');
  writeFileSync(tokenFile, readFileSync(first.tokenFile), { mode: 0o600 });
  const second = await cluster.join({ tokenFile });
  await cluster.grow(3);
  const {
    revoked_tokens: [id],
  } = await first.api.ok('DELETE', `/cluster/workers/${cluster.nodes[2]?.id}`);
  await time.until("the deletion of the founder's copy", () => !existsSync(first.tokenFile));
  const warning = new RegExp(`${second.name} .*holds join token ${id}, which was revoked`);
  await time.until('the warning', async () => warning.test(await warningsOf(first)));
  rmSync(tokenFile);
  await time.until('no warning', async () => !(await warningsOf(first)).includes(id));
  second.crash();
  await second.start();
  await second.api.ok('PUT', '/tenants/later', {});
});

test("the cluster's first join token expires, which affects only nodes that have yet to join", async () => {
  using cluster = await SimulatedCluster.of(1, { foundingTokenTtl: '1s' });
  await cluster.time.pass(1000);
  await assert.rejects(cluster.join(), /the join token has expired; create a new one on a member/);
  await cluster.first.stop();
  assert.doesNotMatch(await warningsOf(await cluster.first.start()), /token/);
});

test('a cluster that predates replicated join tokens keeps its members, and its token still works', async () => {
  using other = await SimulatedCluster.of(1);
  const { world, time } = other;
  const cluster = new SimulatedCluster(world);
  const nodes = [cluster.add(), cluster.add()] as const;
  const members = [];
  for (const { dataDir, name, address } of nodes)
    members.push({
      id: await peerIdIn(dataDir),
      name,
      addresses: [`/ip4/${address}/tcp/${MESH_PORT}`],
      joinedAtMs: 3,
    });
  const ids = members.map(({ id }) => id);
  const stored = {
    configuration: { voters: ids.slice(0, 1), learners: ids.slice(1) },
    commands: members.map((member) => format1({ type: 'member-put', member })),
    tokenFile: 'the founding token of a cluster',
  };
  for (const [index, node] of nodes.entries()) {
    const peers = members.slice(0, index).map(({ id, addresses }) => ({ id, addresses }));
    const content = { ...stored, founder: index === 0, peers };
    await time.during('its data', writeDataDirectory(node.dataDir, content, logOpener(world, time)));
    assert.equal((await node.start()).id, ids[index]);
  }
  await cluster.join({ join: [nodes[1].meshTarget], tokenFile: nodes[1].tokenFile });
  await cluster.grow(3);
  await cluster.untilStatesAreEqual();
  assert.equal(readFileSync(cluster.first.tokenFile, 'utf8'), `${stored.tokenFile}\n`);
});
