import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SimulatedCluster } from '../cluster.ts';
import { runOf, SLEEPER, untilHas, WAIT } from './steps.ts';

test('the number of voters stays odd, also after a removal', async () => {
  using cluster = await SimulatedCluster.of(1);
  const voters = async () => {
    await cluster.time.pass(5000);
    return (await cluster.first.api.ok('GET', '/cluster')).voters.length;
  };
  for (const expected of [1, 3, 3, 5]) {
    await cluster.join();
    assert.equal(await voters(), expected, `of ${cluster.nodes.length} members`);
  }
  await cluster.first.api.ok('DELETE', `/cluster/workers/${(await cluster.follower()).id}`);
  assert.equal(await voters(), 3);
});

test('a node waits for its cluster, restarts without the join token, and admits others', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { first } = cluster;
  first.crash();
  const early = await cluster.join({ join: [first.meshTarget] });
  assert.equal((await early.api.request('GET', '/tasks')).status, 503);
  await first.start();
  await untilHas(early, '/cluster/workers', { workers: [{}, {}] });
  early.crash();
  early.flags = { name: early.name };
  await early.start();
  await untilHas(await cluster.join({ join: [early.meshTarget] }), '/cluster', { members: [{}, {}, {}] });
});

test('a removed member loses its runs at once, kills them, and reports its removal', async () => {
  using cluster = await SimulatedCluster.of(3);
  const { first } = cluster;
  const leaver = await cluster.follower();
  await first.api.upload('sleeper', SLEEPER);
  const { runs } = await first.api.ok('POST', '/runs/batch', {
    runs: Array(12).fill(runOf('sleeper', 20_000)),
  });
  await cluster.time.until('a run on the member', () => leaver.processes.size > 0);
  await first.api.ok('DELETE', `/cluster/workers/${leaver.id}`);
  await cluster.time.until('the end of its processes', () => leaver.processes.size === 0, 5000);
  const refusal = await leaver.api.request('GET', '/tasks');
  assert.equal(refusal.status, 503);
  assert.match(refusal.json.message, /removed from its cluster/);
  for (const { run_id } of runs)
    assert.notEqual((await untilHas(first, `/runs/${run_id}`, { state: 'succeeded' })).node, leaver.id);
  const { json: health } = await leaver.api.request('GET', '/healthz');
  assert.equal(health.status, 'removed');
  assert.match(health.message, /data directory.*join token/);
  assert.deepEqual(leaver.parts.mesh.peers(), []);
});

test('a node that was removed while it was paused stops its worker', async () => {
  using cluster = await SimulatedCluster.of(1);
  const paused = cluster.first;
  const worker = { processes: { jobs: 'node main.js' }, scale: { jobs: 1 } };
  await paused.api.deploy('lone', 'exports.handler = () => 1', worker);
  await untilHas(paused, '/process-types', { process_types: [{ running: 1 }] });
  await cluster.grow(3);
  paused.clock.pause();
  const master = await cluster.master(cluster.nodes.slice(1));
  await master.api.ok('DELETE', `/cluster/workers/${paused.id}`);
  await cluster.time.pass(10_000);
  paused.clock.resume();
  await cluster.time.until('the end of its worker', () => paused.processes.size === 0, 30_000);
});

test('without a majority, requests get 503 with Retry-After until the others return', async () => {
  using cluster = await SimulatedCluster.of(3);
  const { first } = cluster;
  const others = cluster.nodes.slice(1);
  for (const node of others) node.crash();
  await cluster.time.pass(5000);
  const { status, headers, json } = await first.api.request('GET', '/tasks');
  assert.deepEqual({ status, code: json.code }, { status: 503, code: 'NO_MASTER' });
  assert.ok(Number(headers['retry-after']) >= 1);
  assert.equal((await first.api.request('GET', '/healthz')).json.master, null);
  await Promise.all(others.map((node) => node.start()));
  await untilHas(first, '/tasks', { tasks: [] });
});

test("members that are behind the compacted log catch up from the master's snapshot", async () => {
  using cluster = await SimulatedCluster.of(3, { compactAfter: '20' });
  const away = cluster.first;
  away.crash();
  const master = await cluster.master();
  for (let number = 0; number < 60; number++) await master.api.upload(`f${number}`, `console.log(${number})`);
  await away.start();
  const joined = await cluster.join();
  await cluster.untilStatesAreEqual();
  assert.equal(await cluster.master(), master);
  assert.ok(
    cluster.world.lines.some(({ node, message }) => node === away.name && /snapshot installed/.test(message)),
  );
  for (const node of cluster.nodes) node.crash();
  await Promise.all(cluster.nodes.map((node) => node.start()));
  await untilHas(joined, '/tasks', { tasks: Array(60).fill({}) });
  const events = await joined.api.open('GET', '/events', undefined, { 'last-event-id': '1' });
  let text = '';
  events.on('error', () => {}).on('data', (chunk) => (text += chunk));
  await cluster.time.until('the notice of the gap', () => text.includes('events-missed'), 5000);
  assert.equal((await joined.api.ok('POST', WAIT, runOf('f0'))).result.stdout, '0\n');
});

test('an invited node runs functions for its new cluster, unless it has tasks of its own', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api, tokenFile } = cluster.first;
  const busy = await cluster.add({ tokenFile }).start();
  await busy.api.upload('sleeper', SLEEPER);
  assert.equal((await api.request('POST', '/cluster/worker/add', { host: busy.meshTarget })).status, 409);
  const invited = await cluster.add({ tokenFile, label: ['new'] }).start();
  await api.ok('POST', '/cluster/worker/add', { host: invited.meshTarget });
  await api.upload('sleeper', SLEEPER);
  const { result } = await api.ok('POST', WAIT, { ...runOf('sleeper'), requires: ['new'] });
  assert.equal(result.stdout, `${invited.name}\n`);
});
