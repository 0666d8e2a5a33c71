import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MAX_LANE_WAIT_MS, MAX_TURN_MS } from '../../../node/worker/lanes.ts';
import { settled } from '../../support/fake-clock.ts';
import { WorkerBench } from './worker-bench.ts';

const started = (bench: WorkerBench) => bench.executor.programs.map(({ order }) => order.runId);
const send = (bench: WorkerBench, ...ids: string[]) =>
  ids.map((runId) => bench.dispatch({ runId, lane: 'l' }));

test('a lane executes one attempt at a time, without waiting for a master to accept each report', async () => {
  await using bench = await WorkerBench.create();
  bench.answer = async () => 'retry';
  send(bench, 'a', 'b', 'c');
  await settled();
  assert.deepEqual(started(bench), ['a']);
  bench.executor.last.finish();
  await settled();
  assert.deepEqual(started(bench), ['a', 'b']);
  assert.deepEqual(
    bench.worker.capacity().runs.map(({ runId }) => runId),
    ['b'],
  );
  assert.deepEqual(
    bench.worker.held().map(({ phase }) => phase),
    ['reporting', 'running', 'running'],
  );
});

test('an attempt that is cancelled while it waits never starts, and does not free the lane', async () => {
  await using bench = await WorkerBench.create();
  const [, cancelled] = send(bench, 'a', 'b', 'c');
  bench.worker.cancel('b', 1);
  assert.equal(await cancelled, 'LANE_BUSY');
  assert.deepEqual(started(bench), ['a']);
  bench.executor.last.finish();
  await settled();
  assert.deepEqual(started(bench), ['a', 'c']);
});

test('attempts that wait behind a slow attempt in a lane are refused', async () => {
  await using bench = await WorkerBench.create();
  const answers = send(bench, 'a', 'b', 'c');
  await bench.clock.pass(MAX_TURN_MS);
  assert.deepEqual(await Promise.all(answers), ['ok', 'LANE_BUSY', 'LANE_BUSY']);
  bench.executor.last.finish();
  await settled();
  assert.deepEqual(started(bench), ['a']);
});

test('attempts keep waiting in a slowly advancing lane, up to a total time limit', async () => {
  await using bench = await WorkerBench.create();
  const turnMs = MAX_TURN_MS - 100;
  const served = Math.ceil(MAX_LANE_WAIT_MS / turnMs);
  const answers = send(bench, ...Array.from({ length: served + 1 }, (_, index) => `r${index}`));
  for (let turn = 0; turn < served; turn++) {
    await bench.clock.pass(turnMs);
    bench.executor.last.finish();
    await settled();
  }
  assert.deepEqual(await Promise.all(answers), [...Array(served).fill('ok'), 'LANE_BUSY']);
});
