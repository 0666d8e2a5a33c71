/** What continues when a node is drained, dies or restarts. */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { createParser } from 'eventsource-parser';
import type { Event } from '../../../../client/index.ts';
import { SUPPORTED_LEVEL } from '../../../../protocols/schema/features.ts';
import { SimulatedCluster } from '../cluster.ts';
import type { SimulatedNode } from '../node.ts';

const SLEEPER = 'setTimeout(() => console.log("done"), 5000)';
const DAY_MS = 86_400_000;

test('the runs of a worker that dies are repeated on other nodes', async () => {
  using cluster = await SimulatedCluster.of(3);
  const { api } = await cluster.master();
  const worker = await cluster.follower();
  const request = {
    command: 'node',
    task_id: await api.upload('f', SLEEPER),
    input_size: 1,
    unmeasured: true,
  };
  const answers = Promise.all(
    Array.from({ length: 6 }, () => api.ok('POST', '/controller/task/run', request)),
  );
  await cluster.time.pass(1000);
  const lost = worker.processes.size;
  assert.ok(lost > 0);
  worker.crash();
  const results = (await answers).map(({ result }) => result);
  assert.ok(results.every(({ node, stdout }) => node !== worker.id && stdout === 'done\n'));
  assert.equal(results.filter(({ attempts }) => attempts === 2).length, lost);
});

test('a drained master transfers leadership, gets no runs, and stays drained under the next master', async () => {
  using cluster = await SimulatedCluster.of(3);
  const master = await cluster.master();
  await master.api.upload('f', SLEEPER);
  await master.api.ok('POST', `/cluster/workers/${master.id}/drain`, { drained: true });
  const { api } = await cluster.time.until(
    'another master',
    async () => (await cluster.master()) !== master && cluster.master(),
  );
  assert.equal((await master.api.request('GET', '/readyz')).status, 503);
  await api.ok('GET', '/readyz');
  for (let count = 0; count < 6; count++) await api.ok('POST', '/submit', { function_name: 'f' });
  await cluster.time.until('the runs', async () => (await api.ok('GET', '/runs?state=running')).total === 6);
  assert.partialDeepStrictEqual((await api.ok('GET', '/cluster')).members, [
    { id: master.id, drained: true, runs: 0 },
    { drained: false },
    { drained: false },
  ]);
});

test('after a failover, a subscriber resumes at any node and gets each event once, with the same id', async () => {
  using cluster = await SimulatedCluster.of(3);
  const master = await cluster.master();
  const follower = await cluster.follower();
  const subscribe = async ({ api }: SimulatedNode, after = 0): Promise<Event[]> => {
    const events: Event[] = [];
    const { feed } = createParser({ onEvent: ({ data }) => events.push(JSON.parse(data)) });
    const stream = await api.open('GET', '/events', undefined, { 'last-event-id': String(after) });
    stream
      .setEncoding('utf8')
      .on('data', feed)
      .on('error', () => {});
    await cluster.time.pass(100);
    return events;
  };
  await follower.api.upload('before', '');
  const early = [...(await subscribe(follower))];
  master.crash();
  const next = await cluster.master();
  await next.api.upload('unheard', '');
  const late = await subscribe(cluster.nodes[2] ?? assert.fail(), early.at(-1)?.id);
  await follower.api.upload('heard', '');
  await master.start();
  await cluster.untilStatesAreEqual();
  await cluster.time.pass(100);
  const heard = [...early, ...late];
  const uploads = heard.flatMap((event) => (event.type === 'task-uploaded' ? event.function_name : []));
  assert.deepEqual(uploads, ['before', 'unheard', 'heard']);
  assert.partialDeepStrictEqual(late, [{ type: 'master-changed', node_name: next.name }]);
  assert.ok(heard.every(({ id }, index) => id > (heard[index - 1]?.id ?? 0)));
  for (const node of cluster.nodes) assert.deepEqual(await subscribe(node), heard, node.name);
});

test('a dead member does not lower the feature level after the other members restart', async () => {
  using cluster = await SimulatedCluster.of(3);
  for (const node of cluster.nodes) node.crash();
  await Promise.all(cluster.nodes.slice(0, 2).map((node) => node.start()));
  const master = await cluster.master();
  await master.api.ok('PUT', '/tenants/red', {});
  const red = master.as(
    await master.api.ok('POST', '/tokens', { kind: 'api', scope: 'submit', tenant: 'red' }),
  );
  await red.upload('f', '');
  const run = await red.ok('POST', '/submit?wait=300', { function_name: 'f', retries: 2, priority: 1 });
  assert.equal(run.state, 'succeeded');
  const { feature_level: level, members } = await master.api.ok('GET', '/cluster');
  assert.deepEqual({ level, dead: members[2].feature_level }, { level: SUPPORTED_LEVEL, dead: null });
});

test('a step of the clock is ignored, also across a restart, and a schedule that one reached resumes', async (t) => {
  using cluster = await SimulatedCluster.of(1);
  const node = cluster.first;
  const { api, time } = node;
  await api.upload('f', '');
  await api.ok('POST', '/schedules', { name: 'often', function_name: 'f', cron: '* * * * *' });
  const reader = node.as(
    await api.ok('POST', '/tokens', { kind: 'api', scope: 'read', ttl_seconds: 86_400 }),
  );
  const observe = async () => {
    await time.pass(10_000);
    return {
      isReported: /system clock jumped/.test((await api.request('GET', '/cluster')).text),
      isTokenValid: (await reader.request('GET', '/schedules')).status === 200,
      isDueSoon: Date.parse((await api.ok('GET', '/schedules/often')).next_at) - time.nowMs() < DAY_MS,
    };
  };
  const restart = async (aheadMs: number, { hasAnchor }: { hasAnchor: boolean }) => {
    node.crash();
    if (!hasAnchor) rmSync(join(node.dataDir, 'clock'));
    node.aheadMs = aheadMs;
    await node.start();
    return observe();
  };
  const ignored = { isReported: true, isTokenValid: true, isDueSoon: true };
  t.mock.method(node.clock, 'nowMs', () => time.nowMs() + 30 * DAY_MS);
  assert.deepEqual(await observe(), ignored);
  assert.deepEqual(await restart(30 * DAY_MS, { hasAnchor: true }), ignored);
  // Without its anchor, the node trusts the system clock, as earlier releases did.
  assert.equal((await restart(30 * DAY_MS, { hasAnchor: false })).isDueSoon, false);
  assert.deepEqual(await restart(0, { hasAnchor: false }), { ...ignored, isReported: false });
});
