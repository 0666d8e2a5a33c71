import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { BenchmarkRequest } from '../../../../../node/master/requests.ts';
import { TASK } from '../../cluster/state/fixtures.ts';
import {
  Bench,
  CACHEGRIND,
  CURVE,
  DOMAIN,
  message,
  type RunOutcome,
  withCurve,
} from './benchmark-fixture.ts';

test('a benchmark fails when its node is drained, and a retry uses another node', async () => {
  const bench = new Bench({ a: CACHEGRIND, b: CACHEGRIND });
  const drain = (): RunOutcome => {
    const isLate = bench.plans.length >= 2;
    bench.domains = [
      { ...DOMAIN, takesRuns: isLate },
      { ...DOMAIN, node: 'b', takesRuns: !isLate },
    ];
    return {};
  };
  drain();
  bench.execute = drain;
  const outcome = await bench.benchmark();
  assert.deepEqual([outcome.ok, !outcome.ok && outcome.error.code], [false, 'UNAVAILABLE']);
  assert.match((!outcome.ok && outcome.error.message) || '', /no longer accepts runs/);
  assert.deepEqual([...new Set(bench.plans.map(({ pinnedTo }) => pinnedTo?.node))], ['b']);
  assert.equal((await bench.benchmark()).ok, true, 'the other one measures');
});

describe('a benchmark', () => {
  test('a cachegrind benchmark reserves one real cache way, and runs only as often as the curve needs', async () => {
    const bench = new Bench();
    bench.execute = (measure) => ({ seconds: measure && measure.ways < 7 ? 3 : 1 });
    const answer = await bench.benchmark();
    assert.ok(answer.ok, message(answer));
    const { points, measuredAtMs: _, ...profile } = answer.value;
    assert.deepEqual(profile, {
      taskId: TASK.id,
      inputSize: 5,
      command: './task',
      profiler: 'cachegrind',
      note: null,
      ways: 16,
      wayBytes: DOMAIN.wayBytes,
      hierarchy: { inclusive: true, l2Bytes: 0 },
      cpuModel: 'CPU of a',
      node: 'a',
    });
    assert.deepEqual(bench.measured.slice(0, 3), [null, 16, 1]);
    const ways = points.map((point) => point.ways);
    assert.deepEqual(
      ways,
      ways.toSorted((a, b) => a - b),
    );
    assert.ok(ways.includes(6) && ways.includes(7) && ways.length <= 8, String(ways));
    assert.ok(bench.plans.every((plan) => plan.ways === 1 && plan.pinnedTo?.node === 'a'));
    assert.deepEqual(bench.state.stateStore.profiles(TASK.id), [answer.value]);
  });

  test('a benchmark executes the task only once if one execution yields the whole curve', async () => {
    const bench = new Bench({ a: CACHEGRIND });
    bench.execute = withCurve;
    for (const inputSize of [1, 0]) {
      const answer = await bench.benchmark({ inputSize });
      assert.ok(answer.ok, message(answer));
      assert.deepEqual(bench.measured, [null, 16]);
      bench.plans.length = 0;
      const { points, beyond = [] } = answer.value;
      assert.equal(points.length, 16);
      assert.deepEqual(
        [...points, ...beyond],
        CURVE.map(({ ways, seconds }) => ({ ways, seconds: [seconds], bandwidthBytesPerSecond: 128_000 })),
      );
    }
  });

  test('with limited executions, a benchmark measures the most informative numbers of cache ways', async () => {
    for (const [executions, edge] of [
      [2, 7],
      [3, 7],
      [6, 7],
      [6, 16],
      [6, 2],
    ] as const) {
      const bench = new Bench();
      bench.execute = (measure) => ({ seconds: measure && measure.ways < edge ? 3 : 1 });
      const answer = await bench.benchmark({ executions });
      assert.ok(answer.ok, message(answer));
      const ways = answer.value.points.map((point) => point.ways);
      assert.deepEqual(bench.measured.slice(0, 2), [null, 16]);
      assert.ok(bench.measured.length <= 1 + executions, `${bench.measured}`);
      // Bisecting 16 cache ways takes one execution with the full cache and at most five more executions.
      if (executions === 6) assert.ok(ways.includes(edge) && ways.includes(edge - 1), `${edge}: ${ways}`);
      else assert.equal(bench.measured.length, 1 + executions);
    }
  });

  test('a benchmark of a command that starts other programs notes what was measured', async () => {
    const bench = new Bench();
    bench.execute = () => ({ processes: { count: 31, mostly: '/bin/bash /shims/python3', share: 0.704 } });
    const answer = await bench.benchmark();
    assert.ok(answer.ok, message(answer));
    assert.match(answer.value.note ?? '', /^31 .*70 %.*\/bin\/bash \/shims\/python3/);
  });

  test('a wallclock benchmark reserves only enforced cache ways, and stores repeated timings', async () => {
    const bench = new Bench({ a: ['wallclock'] });
    const answer = await bench.benchmark();
    assert.ok(answer.ok);
    assert.deepEqual(bench.measured, [null, 16, 1, 1, 16, 1, 16]);
    for (const { ways, yields } of bench.plans) assert.deepEqual([ways, yields], [1, true]);
    assert.deepEqual([answer.value.profiler, answer.value.ways], ['wallclock', 16]);
    assert.deepEqual(answer.value.points[0], { ways: 1, seconds: [1, 1, 1] });
  });

  test('a simulated run gets 100 times the time limit, or less if the program is known to be fast', async () => {
    for (const [alone, timeLimitMs, expected] of [
      [0.01, null, 60_000],
      [2, null, 600_000],
      [2, 1_000, 100_000],
    ] as const) {
      const bench = new Bench();
      bench.execute = () => ({ seconds: alone });
      await bench.benchmark({ timeLimitMs });
      assert.equal(bench.plans[0]?.timeLimitMs, timeLimitMs ?? 60_000);
      assert.equal(bench.plans[1]?.timeLimitMs, expected);
    }
  });
});

describe('the auto profiler', () => {
  const wallclock = async (bench: Bench, changes: Partial<BenchmarkRequest>, note: RegExp) => {
    const answer = await bench.benchmark(changes);
    assert.ok(answer.ok, message(answer));
    assert.equal(answer.value.profiler, 'wallclock');
    assert.match(answer.value.note ?? '', note);
    assert.equal(answer.value.ways, 16);
  };

  test('the auto profiler picks the best profiler, and then the least busy domain that has it', async () => {
    const bench = new Bench({ a: ['wallclock'], b: CACHEGRIND });
    const busy = { ...DOMAIN, node: 'b', domain: 1, freeWays: 3 };
    bench.domains = [DOMAIN, busy, { ...DOMAIN, node: 'b', domain: 2, freeWays: 9 }];
    await bench.benchmark();
    assert.deepEqual(bench.plans[0]?.pinnedTo, { node: 'b', domain: 2 });
    // A domain whose cache ways are all held by other programs looks idle, but cannot be used.
    bench.plans.length = 0;
    bench.domains = [{ ...DOMAIN, node: 'b', domain: 3, ways: 0, freeWays: 0 }, busy];
    await bench.benchmark();
    assert.deepEqual(bench.plans[0]?.pinnedTo, { node: 'b', domain: 1 });
    bench.domains = [DOMAIN, busy];
    bench.plans.length = 0;
    await bench.benchmark({ profiler: 'wallclock' });
    assert.equal(bench.plans[0]?.pinnedTo?.node, 'a');
  });

  test('the auto profiler times a JIT runtime instead of simulating it, and notes why', async () => {
    for (const command of ['node', '/usr/bin/node --test', 'env java -jar', 'pypy3.10'])
      await wallclock(new Bench(), { command }, /compiles while it runs/);
    for (const command of ['python3', './node-like', 'sh -c node']) {
      const answer = await new Bench().benchmark({ command });
      assert.equal(answer.ok && answer.value.profiler, 'cachegrind', command);
    }
    const named = await new Bench().benchmark({ command: 'node', profiler: 'cachegrind' });
    assert.ok(named.ok && named.value.profiler === 'cachegrind');
  });

  test('the auto profiler falls back to timing if valgrind cannot run the program, and notes why', async () => {
    const bench = new Bench();
    bench.execute = (measure) =>
      measure?.profiler === 'cachegrind' ? { state: 'failed', error: 'Illegal instruction.' } : {};
    await wallclock(bench, {}, /cachegrind.*Illegal instruction/);
  });

  test('the auto profiler falls back from resctrl if the partition was not enforced', async () => {
    const profilers = { a: ['resctrl', ...CACHEGRIND] };
    const held = new Bench(profilers);
    held.execute = () => ({ enforcement: 'enforced' });
    const answer = await held.benchmark();
    assert.ok(answer.ok);
    assert.deepEqual([answer.value.profiler, answer.value.note], ['resctrl', null]);
    assert.deepEqual(
      held.plans.map((plan) => plan.ways),
      [16, 16, 1, 1, 16, 1, 16],
    );
    const lost = await new Bench(profilers).benchmark();
    assert.ok(lost.ok && lost.value.profiler === 'cachegrind');
    assert.match(lost.value.note ?? '', /resctrl did not enforce the partition/);
    const named = await new Bench(profilers).benchmark({ profiler: 'resctrl' });
    assert.match(message(named), /resctrl did not enforce the partition/);
  });

  test('the auto profiler falls back to timing if a simulation would take too long, and notes why', async () => {
    const bench = new Bench();
    bench.execute = () => ({ seconds: 7 });
    await wallclock(bench, {}, /\b7\.0 s\b/);
    const named = await bench.benchmark({ profiler: 'cachegrind' });
    assert.ok(named.ok && named.value.profiler === 'cachegrind');
  });
});

describe('a failed benchmark', () => {
  const refused = async (bench: Bench, code: string, sentence: RegExp, changes = {}) => {
    const answer = await bench.benchmark(changes);
    assert.equal(answer.ok ? 'ok' : answer.error.code, code, message(answer));
    assert.match(message(answer), sentence);
    assert.deepEqual(bench.state.stateStore.profiles(TASK.id), []);
  };

  test('a benchmark stores nothing if its first run, without a profiler, fails', async () => {
    const bench = new Bench();
    bench.execute = () => ({ state: 'failed', error: 'The program ended with exit status 3.' });
    await refused(bench, 'UNPROCESSABLE', /run1 with 1 ways failed .*status 3/);
    assert.equal(bench.plans.length, 1);
  });

  test('a benchmark stores nothing if the requested profiler fails or is unavailable', async () => {
    const bench = new Bench();
    bench.execute = (measure) => (measure ? { state: 'timed_out', error: 'Too slow.' } : {});
    await refused(bench, 'UNPROCESSABLE', /not under cachegrind.*timed out/, { profiler: 'cachegrind' });
    const none = /resctrl now; .*: cachegrind, wallclock/;
    await refused(new Bench(), 'UNPROCESSABLE', none, { profiler: 'resctrl' });
  });

  test('a benchmark stores nothing if one of its runs is cancelled or lost', async () => {
    for (const state of ['cancelled', 'lost'] as const) {
      const bench = new Bench();
      bench.execute = (measure) => (measure?.ways === 1 ? { state } : {});
      await refused(bench, 'UNAVAILABLE', new RegExp(`the benchmark stopped.*${state}`));
      assert.equal(bench.plans.length, 3);
    }
  });

  test('a client that disconnects cancels the current benchmark run, and no further run starts', async () => {
    const bench = new Bench();
    const client = new AbortController();
    bench.execute = (measure) => {
      if (measure?.ways !== 1) return {};
      setImmediate(() => client.abort());
      return 'never';
    };
    const answer = await bench.benchmark({}, client.signal);
    assert.equal(answer.ok, false);
    assert.deepEqual(bench.cancelled, ['run3']);
    assert.equal(bench.plans.length, 3);
    assert.deepEqual(bench.state.stateStore.profiles(TASK.id), []);
  });

  test('a benchmark is refused for an unknown task, or while no node has reported its cache', async () => {
    await refused(new Bench(), 'NOT_FOUND', /no task x/, { taskId: 'x' });
    const bench = new Bench();
    bench.domains = [];
    await refused(bench, 'UNAVAILABLE', /no node has reported its cache/);
  });
});

test('profiles of one size from different profilers are stored side by side', async () => {
  const bench = new Bench();
  for (const profiler of ['wallclock', 'cachegrind', 'wallclock'] as const)
    assert.ok((await bench.benchmark({ profiler })).ok);
  const kept = bench.state.stateStore.profiles(TASK.id).map((profile) => profile.profiler);
  assert.deepEqual(kept.toSorted(), ['cachegrind', 'wallclock']);
});

test('a benchmark skips a node that lacks its interpreter, even if that node has the better profiler', async () => {
  const bench = new Bench({ a: CACHEGRIND, b: ['wallclock'] });
  bench.domains = [DOMAIN, { ...DOMAIN, node: 'b' }];
  bench.lacks('a', 'lua');
  assert.ok((await bench.benchmark({ command: 'lua' })).ok);
  assert.equal(bench.plans[0]?.pinnedTo?.node, 'b');
});
