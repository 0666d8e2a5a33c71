import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MAX_LANE_WAIT_MS, MAX_TURN_MS } from '../../../../node/worker/lanes.ts';
import { settled } from '../../../support/fake-clock.ts';
import { WorkerBench } from './worker-bench.ts';

const started = (bench: WorkerBench) => bench.executor.programs.map(({ order }) => order.name);
const send = (bench: WorkerBench, ...ids: string[]) =>
  ids.map((runId) => bench.dispatch({ runId, lane: 'l' }));

test('attempts that share a reservation run one at a time, without waiting for reports to be accepted', async () => {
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

test('a cancelled queued attempt never starts, and the next attempt still waits for the running attempt', async () => {
  await using bench = await WorkerBench.create();
  const [, cancelled] = send(bench, 'a', 'b', 'c');
  bench.worker.cancel('b', 1);
  assert.equal(await cancelled, 'LANE_BUSY');
  assert.deepEqual(started(bench), ['a']);
  bench.executor.last.finish();
  await settled();
  assert.deepEqual(started(bench), ['a', 'c']);
});

test('the worker refuses attempts that are queued behind a slow attempt with the same reservation', async () => {
  await using bench = await WorkerBench.create();
  const answers = send(bench, 'a', 'b', 'c');
  await bench.clock.pass(MAX_TURN_MS);
  assert.deepEqual(await Promise.all(answers), ['ok', 'LANE_BUSY', 'LANE_BUSY']);
  bench.executor.last.finish();
  await settled();
  assert.deepEqual(started(bench), ['a']);
});

test('attempts keep waiting in a slowly advancing queue on the worker, up to a total time limit', async () => {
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
