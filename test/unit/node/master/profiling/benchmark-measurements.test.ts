import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Measure } from '../../../../../protocols/schema/task.ts';
import { memberOf, peerId } from '../../../../support/builders/entities.ts';
import { TASK } from '../../cluster/state/fixtures.ts';
import { Bench, CACHEGRIND, DOMAIN, message, type RunOutcome, withCurve } from './benchmark-fixture.ts';

test('each profile records the memory pages of its baseline run', async () => {
  const bench = new Bench({ a: CACHEGRIND, [peerId('b')]: [] });
  bench.state.apply({ type: 'member-put', member: memberOf(peerId('b')) });
  bench.execute = (measure, size) => ({
    ...withCurve(measure),
    pages: measure === null ? 30 * size : 9000,
  });
  const answer = await bench.benchmark({ inputSize: 10 });
  assert.ok(answer.ok);
  const profiles = bench.state.stateStore.profiles(TASK.id).map(({ inputSize, pages }) => [inputSize, pages]);
  assert.deepEqual(new Map(profiles as [number, number][]).get(10), 300);
  assert.equal(new Map(profiles as [number, number][]).get(5), 150);
});

describe('calibrating the cost of a simulated miss', () => {
  const all = ['resctrl', ...CACHEGRIND];
  const carryOut = (measure: Measure | null): RunOutcome => ({
    ...withCurve(measure),
    ...(measure?.profiler === 'resctrl' && { enforcement: 'enforced', seconds: 4 / measure.ways }),
  });
  const request = { profiler: 'cachegrind', inputSize: 1 } as const;

  test('two runs with enforced cache ways calibrate the cache miss cost, and form their own profile', async () => {
    const bench = new Bench({ a: all });
    bench.execute = carryOut;
    const answer = await bench.benchmark(request);
    assert.ok(answer.ok && answer.value.profiler === 'cachegrind', message(answer));
    assert.deepEqual(bench.measured, [null, 16, 1, 16]);
    assert.deepEqual(
      bench.plans.slice(2).map(({ ways }) => ways),
      [1, 16],
      'the real ones are reserved',
    );
    const known = bench.state.stateStore.profiles(TASK.id).find(({ profiler }) => profiler === 'resctrl');
    assert.deepEqual(known?.points, [
      { ways: 1, seconds: [4] },
      { ways: 16, seconds: [0.25] },
    ]);
    assert.match(known?.note ?? '', /calibrate/);
    bench.plans.length = 0;
    assert.ok((await bench.benchmark(request)).ok);
    assert.deepEqual(bench.measured, [null, 16], 'the calibration is reused');
  });

  test('miss cost calibration is skipped without resctrl, on a busy cache, or with only one execution', async () => {
    const unheld = new Bench({ a: CACHEGRIND });
    const busy = new Bench({ a: all });
    const frugal = new Bench({ a: all });
    busy.domains = [{ ...DOMAIN, freeWays: 15 }];
    for (const bench of [unheld, busy, frugal]) {
      bench.execute = carryOut;
      assert.ok((await bench.benchmark({ ...request, ...(bench === frugal && { executions: 1 }) })).ok);
      assert.deepEqual(bench.measured, [null, 16]);
    }
  });

  test('a failed calibration run does not fail the benchmark', async () => {
    const bench = new Bench({ a: all });
    bench.execute = (measure) => (measure?.profiler === 'resctrl' ? { state: 'failed' } : carryOut(measure));
    assert.ok((await bench.benchmark(request)).ok);
    assert.deepEqual(
      bench.state.stateStore.profiles(TASK.id).map(({ profiler }) => profiler),
      ['cachegrind'],
    );
  });
});

describe('half the input size', () => {
  const setUp = (): Bench => {
    const bench = new Bench({ a: CACHEGRIND });
    bench.execute = withCurve;
    return bench;
  };
  const kept = ({ state }: Bench): string[] =>
    state.stateStore.profiles(TASK.id).map(({ inputSize, profiler }) => `${inputSize} ${profiler}`);

  test('a benchmark measures half the input size with one more execution, as a separate profile', async () => {
    const bench = setUp();
    const answer = await bench.benchmark({ inputSize: 701 });
    assert.ok(answer.ok, message(answer));
    assert.deepEqual([answer.value.inputSize, answer.value.note], [701, null]);
    assert.deepEqual(bench.sizes, [701, 701, 350, 350]);
    assert.deepEqual(bench.measured, [null, 16, null, 16]);
    const [asked, half] = bench.state.stateStore.profiles(TASK.id);
    assert.deepEqual(asked, answer.value);
    assert.deepEqual(half, { ...answer.value, inputSize: 350 });
  });

  test('a benchmark skips half the input size if it may run only once, or its curve took several runs', async () => {
    const one = setUp();
    assert.ok((await one.benchmark({ executions: 1 })).ok);
    assert.deepEqual(one.sizes, [5, 5]);
    const two = setUp();
    assert.ok((await two.benchmark({ executions: 2 })).ok);
    assert.deepEqual(two.sizes, [5, 5, 2, 2]);
    const several = new Bench();
    assert.ok((await several.benchmark()).ok);
    assert.deepEqual(new Set(several.sizes), new Set([5]));
  });

  test('a benchmark does not measure half the input size if the command also contains the size', async () => {
    for (const [command, isHalved] of [
      ['./task --size=700', false],
      ['./task 700', false],
      ['./task 7000 x700', true],
    ] as const) {
      const bench = setUp();
      assert.ok((await bench.benchmark({ inputSize: 700, command })).ok);
      assert.equal(bench.sizes.includes(350), isHalved, command);
    }
  });

  test('a benchmark skips half the input size if an equal or better profiler has measured that size', async () => {
    for (const [profiler, isHalved] of [
      ['resctrl', false],
      ['cachegrind', false],
      ['wallclock', true],
    ] as const) {
      const bench = setUp();
      const first = await bench.benchmark({ inputSize: 1 });
      assert.ok(first.ok);
      const known = { ...first.value, inputSize: 350, profiler };
      bench.state.apply({ type: 'profile-put', profile: known });
      bench.sizes.length = 0;
      assert.ok((await bench.benchmark({ inputSize: 700 })).ok);
      assert.equal(bench.sizes.includes(350), isHalved, profiler);
      // The half-size profile is also skipped if another benchmark stores it during the measurement.
      const raced = setUp();
      raced.execute = (measure, inputSize) => {
        if (inputSize === 350) raced.state.apply({ type: 'profile-put', profile: known });
        return withCurve(measure);
      };
      assert.ok((await raced.benchmark({ inputSize: 700 })).ok);
      const last = isHalved
        ? ['350 wallclock', '700 cachegrind', '350 cachegrind']
        : [`350 ${profiler}`, '700 cachegrind'];
      assert.deepEqual(kept(raced), last);
    }
  });

  test('a failed run at half the input size becomes a note in the requested profile', async () => {
    const bench = setUp();
    bench.execute = (measure, inputSize) =>
      inputSize === 350 ? { state: 'failed', error: 'an even number is needed' } : withCurve(measure);
    const answer = await bench.benchmark({ inputSize: 700 });
    assert.ok(answer.ok, message(answer));
    assert.match(
      answer.value.note ?? '',
      /^half the input size was not measured: .*an even number is needed/,
    );
    assert.deepEqual(kept(bench), ['700 cachegrind']);
  });

  test('a disconnect while half the input size is measured cancels the benchmark and stores nothing', async () => {
    const bench = setUp();
    const client = new AbortController();
    bench.execute = (measure, inputSize) => {
      if (inputSize !== 350) return withCurve(measure);
      setImmediate(() => client.abort());
      return 'never';
    };
    const answer = await bench.benchmark({ inputSize: 700 }, client.signal);
    assert.match(message(answer), /disconnected/);
    assert.deepEqual([bench.cancelled, kept(bench)], [['run3'], []]);
  });
});

describe('the memory bandwidth of a point', () => {
  const bandwidths = async (bench: Bench): Promise<unknown[]> => {
    const answer = await bench.benchmark();
    assert.ok(answer.ok, message(answer));
    assert.deepEqual(
      bench.state.stateStore.profiles(TASK.id),
      [answer.value],
      'the stored profile is the returned one',
    );
    return answer.value.points.map((point) => [point.ways, point.bandwidthBytesPerSecond]);
  };

  test("with resctrl, a profile point's bandwidth is the median of the counter readings", async () => {
    const bench = new Bench({ a: ['resctrl'] });
    const said = [70, 10, undefined, 30, 90, 20, 80];
    bench.execute = () => {
      const bandwidth = said[bench.plans.length - 1];
      return { enforcement: 'enforced', ...(bandwidth !== undefined && { bandwidth }) };
    };
    assert.deepEqual(bench.measured, []);
    // The runs have [null, 16, 1, 1, 16, 1, 16] ways. The baseline run is not part of the profile.
    assert.deepEqual(await bandwidths(bench), [
      [1, 25],
      [16, 80],
    ]);
  });

  test("with cachegrind, a profile point's bandwidth is its misses divided by the unprofiled duration", async () => {
    const bench = new Bench();
    bench.execute = (measure) =>
      measure ? { seconds: 50, llMisses: measure.ways < 16 ? 3000 : 1000, bandwidth: 7 } : { seconds: 0.5 };
    assert.deepEqual(await bandwidths(bench), [
      [1, 384_000],
      [16, 128_000],
    ]);
  });

  test('a wallclock profile has no bandwidth', async () => {
    const timed = new Bench({ a: ['wallclock'] });
    timed.execute = () => ({ bandwidth: 7 });
    assert.deepEqual(await bandwidths(timed), [
      [1, undefined],
      [16, undefined],
    ]);
  });
});
