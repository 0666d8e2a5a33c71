import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TASK } from '../../state/fixtures.ts';
import { Bench, MIB, tellCurve } from './benchmark-fixture.ts';

const deployment = {
  handler: { runtime: 'python', file: 'app.py', name: 'handler' },
  dependencies: null,
} as const;

async function benchmarkHandler(level: number, calls?: number) {
  const bench = new Bench({ a: ['resctrl', 'cachegrind', 'wallclock'] });
  bench.state.apply({ type: 'feature-level', level, members: [] });
  bench.state.apply({
    type: 'task-create',
    task: { ...TASK, id: 'handler', name: 'handler', command: 'python3', deployment },
  });
  bench.carryOut = (measure) => ({ ...tellCurve(measure), enforcement: 'enforced', ...(calls && { calls }) });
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

test('a handler is simulated and calibrated on warm calls, with the real way size', async () => {
  const { profile, warm } = await benchmarkHandler(3, 2);
  assert.deepEqual(
    [profile.wayBytes, profile.calls, profile.note, warm],
    [1.25 * MIB, 2, null, [true, true, true]],
  );
});

test('a simulation that included start-up has a note and is calibrated with start-up', async () => {
  const { profile, warm } = await benchmarkHandler(3);
  assert.deepEqual([profile.note !== null, warm], [true, [true, false, false]]);
});

test('below feature level 3 no new field reaches the log', async () => {
  const { profile, measures } = await benchmarkHandler(2);
  assert.deepEqual(measures[0], { profiler: 'cachegrind', ways: 20, wayBytes: MIB, wantsCurve: true });
  assert.equal(profile.hierarchy, undefined);
});
