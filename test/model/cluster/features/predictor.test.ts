import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SimulatedCluster } from '../cluster.ts';
import { SLEEPER, untilHas, WAIT } from './steps.ts';

test('any node reports the model of every node, and an unknown version or training without data is refused', async () => {
  using cluster = await SimulatedCluster.of(3);
  const node = await cluster.follower();
  const view = await untilHas(node, '/predictor/model', { nodes: Array(3).fill({ alive: true }) });
  assert.partialDeepStrictEqual(view, { current: 0, training: { running: null, last: null } });
  assert.equal((await node.api.request('POST', '/predictor/model/train')).status, 409);
  assert.equal((await node.api.request('POST', '/predictor/model/select', { version: 7 })).status, 404);
  await node.api.ok('POST', '/predictor/model/select', { version: 0 });
});

test('after a wall-clock benchmark, neither a run nor an explanation claims a slowdown bound', async () => {
  using cluster = await SimulatedCluster.of(2);
  const { api } = await cluster.follower();
  const request = { command: 'node', task_id: await api.upload('sleeper', SLEEPER), input_size: 100 };
  await api.ok('POST', '/controller/task/benchmark', { ...request, profiler: 'wallclock' });
  const { result } = await api.ok('POST', '/controller/task/run', { ...request, max_slowdown: 3 });
  assert.partialDeepStrictEqual(await api.ok('GET', `/runs/${result.id}`), {
    choice: null,
    best_effort: true,
  });
  const path = '/predictor/explain?function=sleeper&input_size=100&max_slowdown=3';
  const { mode, slowdown, at_most } = await api.ok('GET', path);
  assert.deepEqual({ mode, slowdown, at_most }, { mode: 'BENCHMARKED', slowdown: [], at_most: null });
  assert.match((await api.request('GET', `${path}&format=svg`)).text, /^<svg .*sleeper at input size 100/s);
});

test('run times reveal a slowdown, but unpartitioned runs do not replace a benchmark', async () => {
  using cluster = await SimulatedCluster.of(2);
  const { api } = await cluster.follower();
  const task_id = await api.upload(
    'moody',
    'setTimeout(() => {}, JSON.parse(process.env.FSCHED_PARAMETERS).ms)',
  );
  const driftAfter = async (ms: number) => {
    const run = { function_name: 'moody', parameters: { input_size: 5, ms } };
    for (let count = 0; count < 10; count++) await api.ok('POST', WAIT, run);
    return (await api.ok('GET', `/tasks/${task_id}`)).drift;
  };
  assert.equal(await driftAfter(100), null);
  const early = await api.request('POST', '/controller/task/run', {
    command: 'node',
    task_id,
    input_size: 5,
  });
  assert.match(early.json.message, /not yet ready/);
  const drift = await driftAfter(4000);
  assert.ok(drift.input_size === 5 && drift.before_seconds < 1 && drift.after_seconds >= 4, drift.message);
  assert.deepEqual((await api.ok('GET', '/predictor/explain?function=moody&input_size=5')).drift, drift);
  assert.ok(cluster.world.lines.some(({ message }) => /task drifted/.test(message)));
});

test('a benchmark of a program that fails changes nothing', async () => {
  using cluster = await SimulatedCluster.of(1);
  const { api } = cluster.first;
  const task_id = await api.upload('broken', 'process.exit(3)');
  const reply = await api.request('POST', '/controller/task/benchmark', {
    command: 'node',
    task_id,
    input_size: 1,
  });
  assert.equal(reply.status, 422);
  assert.deepEqual((await api.ok('GET', `/tasks/${task_id}`)).profiles, []);
});
