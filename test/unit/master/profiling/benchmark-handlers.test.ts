import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Task } from '../../../../protocols/schema/task.ts';
import { TASK } from '../../state/fixtures.ts';
import { Bench, MIB, withCurve } from './benchmark-fixture.ts';

const deployment = {
  handler: { runtime: 'python', file: 'app.py', name: 'handler' },
  dependencies: null,
} as const;

function withHandler(level: number, changes: Partial<Task> = {}): Bench {
  const bench = new Bench({ a: ['resctrl', 'cachegrind', 'wallclock'] });
  bench.state.apply({ type: 'feature-level', level, members: [] });
  bench.state.apply({
    type: 'task-create',
    task: { ...TASK, id: 'handler', name: 'handler', command: 'python3', deployment, ...changes },
  });
  return bench;
}

async function benchmarkHandler(level: number, calls?: number) {
  const bench = withHandler(level);
  bench.execute = (measure) => ({ ...withCurve(measure), enforcement: 'enforced', ...(calls && { calls }) });
  const answer = await bench.benchmark({
    taskId: 'handler',
    command: 'python3',
    inputSize: 1,
    profiler: 'cachegrind',
  });
  assert.ok(answer.ok, JSON.stringify(answer));
  const measures = bench.plans.flatMap(({ measure }) => measure ?? []);
  return { profile: answer.value, measures, warm: measures.map(({ warmCalls }) => warmCalls === true) };
}

test('a handler is simulated and calibrated on warm calls, with the real size of a cache way', async () => {
  const { profile, warm } = await benchmarkHandler(3, 2);
  assert.deepEqual(
    [profile.wayBytes, profile.calls, profile.note, warm],
    [1.25 * MIB, 2, null, [true, true, true]],
  );
});

test('a simulation that included start-up gets a note, and its calibration includes start-up too', async () => {
  const { profile, warm } = await benchmarkHandler(3);
  assert.deepEqual([profile.note !== null, warm], [true, [true, false, false]]);
});

test('below feature level 3, a handler benchmark writes none of the newer fields to the log', async () => {
  const { profile, measures } = await benchmarkHandler(2);
  assert.deepEqual(measures[0], { profiler: 'cachegrind', ways: 20, wayBytes: MIB, wantsCurve: true });
  assert.equal(profile.hierarchy, undefined);
});

async function fromEvent(bench: Bench, parameters: string) {
  bench.execute = (measure) => ({ ...withCurve(measure), enforcement: 'enforced' });
  const request = { taskId: 'handler', command: null, inputSize: null, profiler: 'cachegrind' } as const;
  const answer = await bench.benchmark({ ...request, parameters });
  if (!answer.ok) return answer.error.code;
  return bench.state.stateStore
    .profiles('handler')
    .map((each) => [each.profiler, each.inputSize, each.unsized]);
}

test('a benchmark with an event but no input size stores one calibrated profile that has no size', async () => {
  for (const event of ['{"rows":1000}', '{}', '[1]'])
    assert.deepEqual(await fromEvent(withHandler(4), event), [
      ['cachegrind', 0, true],
      ['resctrl', 0, true],
    ]);
  assert.deepEqual((await fromEvent(withHandler(4), '{"input_size":8}'))[0], ['cachegrind', 8, undefined]);
});

test('a benchmark needs an input size for a plain program, with sizeFrom, and below feature level 4', async () => {
  const plain = withHandler(4, { deployment: { handler: null, dependencies: null } });
  assert.equal(await fromEvent(plain, '{"rows":1}'), 'BAD_REQUEST');
  assert.equal(await fromEvent(withHandler(4, { settings: { sizeFrom: 'n' } }), '{"rows":1}'), 'BAD_REQUEST');
  assert.equal(await fromEvent(withHandler(3), '{"rows":1}'), 'CONFLICT');
  assert.deepEqual((await fromEvent(withHandler(3), '{}'))[0], ['cachegrind', 0, undefined]);
});
