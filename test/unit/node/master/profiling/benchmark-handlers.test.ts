import assert from 'node:assert/strict';
import { test } from 'node:test';
import { trialBudget } from '../../../../../node/master/profiling/trial-budget.ts';
import type { BenchmarkRequest } from '../../../../../node/master/requests.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { BUSY, trialsOf } from '../../../../support/builders/interference.ts';
import { TASK } from '../../cluster/state/fixtures.ts';
import { Bench, DOMAIN, MIB, withCurve } from './benchmark-fixture.ts';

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
    [1.25 * MIB, 2, null, [true, false, true, true]],
  );
});

test('a simulation that included start-up gets a note, and its calibration includes start-up too', async () => {
  const { profile, warm } = await benchmarkHandler(3);
  assert.deepEqual([profile.note !== null, warm], [true, [true, false, false, false]]);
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

test('a benchmark needs an input size for a plain program and with sizeFrom', async () => {
  const plain = withHandler(4, { deployment: { handler: null, dependencies: null } });
  assert.equal(await fromEvent(plain, '{"rows":1}'), 'BAD_REQUEST');
  assert.equal(await fromEvent(withHandler(4, { settings: { sizeFrom: 'n' } }), '{"rows":1}'), 'BAD_REQUEST');
  assert.deepEqual((await fromEvent(withHandler(4), '{}'))[0], ['cachegrind', 0, true]);
});

const TRIALS = trialsOf([1.2, 1.3, 1.4]);

/** Benchmarks a handler whose runtime makes as many calls as it may. */
async function withTrials(request: Partial<BenchmarkRequest>, bench = withHandler(6), interference = TRIALS) {
  let calls = 0;
  bench.execute = (measure) => {
    const made = measure?.warmCalls ? 8 : 1 + (measure?.trials ?? 0);
    calls += made;
    return {
      ...withCurve(measure),
      enforcement: 'enforced',
      calls: made,
      ...(measure?.trials && { interference }),
    };
  };
  const answer = await bench.benchmark({
    taskId: 'handler',
    command: null,
    profiler: 'wallclock',
    ...request,
  });
  return answer.ok ? { calls, profile: answer.value } : { calls, code: answer.error.code };
}

test('wallclock times only warm calls of a handler, within the executions unless rounds are given', async () => {
  const { calls, profile } = await withTrials({});
  assert.deepEqual(
    [calls, profile?.points, profile?.interference, profile?.note],
    [17, [{ ways: 16, seconds: TRIALS.aloneSeconds }], TRIALS, null],
  );
  assert.equal((await withTrials({ executions: 2 })).calls, 3);
  assert.equal((await withTrials({ executions: 2, rounds: 10 })).calls, 41);
});

test('a simulation adds trials within its usual calls, and does not wait for an enforced cache', async () => {
  const simulate = (freeWays: number, request: Partial<BenchmarkRequest> = {}) => {
    const bench = withHandler(6);
    bench.domains = [{ ...DOMAIN, isEnforced: true, freeWays }];
    return withTrials({ profiler: 'cachegrind', ...request }, bench);
  };
  const { calls, profile } = await simulate(16);
  assert.deepEqual([calls, profile?.profiler, profile?.interference], [48, 'cachegrind', TRIALS]);
  for (const { profile } of [await simulate(8), await simulate(16, { rounds: 0 })])
    assert.deepEqual([profile?.profiler, profile?.interference], ['cachegrind', undefined]);
});

test('trials get only the calls of unused executions', () => {
  const left = (executions: number | null, used: number) =>
    trialBudget({ executions }, 'resctrl', { executions: used, calls: 1 + 8 * used });
  assert.deepEqual([left(2, 2), left(3, 2), left(null, 1), left(null, 48)], [0, 7, 47, 0]);
  assert.equal(trialBudget({ executions: null }, 'cachegrind', { executions: 9, calls: 10 }), 47);
  assert.equal(trialBudget({ executions: null }, 'wallclock', { executions: 0, calls: 1 }), 15);
});

test('trials need warm calls, and rounds are refused without them', async () => {
  for (const [bench, code] of [
    [withHandler(6, { deployment: { handler: null, dependencies: null } }), 'UNPROCESSABLE'],
    [withHandler(6, { settings: { outputs: ['out'] } }), 'UNPROCESSABLE'],
  ] as const) {
    assert.deepEqual(await withTrials({ rounds: 4 }, bench), { calls: 0, code });
    assert.ok((await withTrials({}, bench)).profile);
    assert.ok(bench.plans.every(({ measure }) => measure?.trials === undefined));
  }
});

test('a benchmark on a busy node retains an earlier measurement, and says so', async () => {
  const bench = withHandler(6);
  assert.deepEqual((await withTrials({}, bench, BUSY)).profile?.interference, BUSY);
  await withTrials({}, bench, trialsOf([1, 1, 1]));
  await withTrials({}, bench);
  const { profile } = await withTrials({}, bench, BUSY);
  assert.deepEqual(profile?.interference, TRIALS);
  assert.match(profile?.note ?? '', /earlier.*busy/);
});
