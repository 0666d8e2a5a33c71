import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { chooseWays, quantileCurve } from '../../../../predictor/choose-ways.ts';
import { calibrationOf, predictOnMachine } from '../../../../predictor/model/calibration.ts';
import { NeuralModel } from '../../../../predictor/model/neural-model.ts';
import { normalFrom, randomFrom } from '../../../../predictor/random.ts';
import type { MeasuredCurve, Prediction } from '../../../../predictor/types.ts';
import { curveOf, GEOMETRY } from './fixtures.ts';

/** The simulated slowdown is 1.5 with one way, and falls linearly to 1 with all ways. */
const levelAt = (ways: number): number => 1 + (0.5 * (GEOMETRY.ways - ways)) / (GEOMETRY.ways - 1);
const simulated: MeasuredCurve = {
  ...curveOf(100, () => 1),
  points: Array.from({ length: GEOMETRY.ways }, (_, i) => ({ ways: i + 1, seconds: [3 * levelAt(i + 1)] })),
};

/** Three equal runs for each width, on a machine where a miss costs `price` times the simulated cost. */
const ran = (
  price: number,
  ways: readonly number[],
  changes: Partial<MeasuredCurve> = {},
): MeasuredCurve => ({
  inputSize: 100,
  wayBytes: GEOMETRY.wayBytes,
  profiler: 'run',
  origin: 'run',
  points: ways.map((each) => ({
    ways: each,
    seconds: Array(3).fill(0.2 * (1 + price * (levelAt(each) - 1))),
  })),
  ...changes,
});

describe('calibration', () => {
  test('calibration estimates the miss cost from runs with enforced cache ways, and more runs add certainty', () => {
    for (const price of [0.1, 0.5, 1, 4]) {
      const found = calibrationOf([simulated, ran(price, [1, 16])], GEOMETRY);
      assert.ok(found !== null && Math.abs(found.price / price - 1) < 0.15, `${price}: ${found?.price}`);
      assert.equal(found.runs, 6);
      assert.ok(found.aim > 0.8, `${found.aim}`);
    }
    const [few, many] = [1, 16].map((count) => {
      const { points, ...runs } = ran(0.3, [1, 16]);
      const again = points.map(({ ways, seconds }) => ({ ways, seconds: new Array(count).fill(seconds[0]) }));
      return calibrationOf([simulated, { ...runs, points: again }], GEOMETRY);
    });
    assert.ok(few && many && few.aim < many.aim);
  });

  test('work that varies by 20 % does not pass for cheap or expensive misses', () => {
    const normal = normalFrom(randomFrom(1));
    const { points, ...runs } = ran(1, [15, 16]);
    const prices = Array.from({ length: 50 }, () => {
      const noisy = points.map(({ ways, seconds }) => ({
        ways,
        seconds: seconds.map((each) => each * Math.exp(0.2 * normal())),
      }));
      return calibrationOf([simulated, { ...runs, points: noisy }], GEOMETRY)?.price ?? 0;
    });
    assert.ok(prices.filter((price) => price < 0.5 || price > 2).length <= 5, prices.join());
  });

  test('calibration targets half the allowed slowdown until runs were timed at two cache way counts', () => {
    const others = [
      [],
      [ran(4, [16])],
      [ran(4, [1, 16], { inputSize: 200 })],
      [ran(4, [1, 16], { weight: 0.2 })],
      [ran(-0.1, [1, 16])],
      [ran(4, [1, 16], { wayBytes: 2 * GEOMETRY.wayBytes })],
    ];
    for (const runs of others)
      assert.deepEqual(calibrationOf([simulated, ...runs], GEOMETRY), { price: 1, aim: 0.5, runs: 0 });
  });

  test('calibrationOf returns null if no curve is simulated, or if cache ways are not enforced', () => {
    assert.equal(calibrationOf([], GEOMETRY), null);
    assert.equal(calibrationOf([ran(1, [1, 16])], GEOMETRY), null);
    assert.equal(calibrationOf([simulated, ran(1, [16], { profiler: 'wallclock' })], GEOMETRY), null);
  });

  test('calibration changes the chosen cache ways, and the explanation states the stricter slowdown target', () => {
    const first = {
      predict: ([curve]: readonly MeasuredCurve[]): Prediction => {
        const seconds = curve?.points.map((point) => point.seconds[0] ?? 0) ?? [];
        const slowdown = seconds.map((each) => each / (seconds.at(-1) ?? 1));
        return { mode: 'BENCHMARKED', slowdown, quantiles: [], fullCacheSeconds: 1 };
      },
    };
    const choose = (...runs: MeasuredCurve[]) =>
      chooseWays(predictOnMachine(first, [simulated, ...runs], 100, GEOMETRY));
    assert.equal(chooseWays(first.predict([simulated])).ways, 15);
    const careful = choose();
    assert.equal(careful.ways, 16);
    assert.match(careful.why, / 2\.5 %\D+5 %/);
    assert.ok(choose(ran(0.1, [1, 16])).ways < 5, 'cheap misses need few ways');
    assert.equal(choose(ran(4, [1, 16])).ways, 16);
  });
});

test('the prediction interval widens with the uncertainty about the cost of a miss', async () => {
  await using model = await NeuralModel.open();
  const holds = (price: number, ...runs: MeasuredCurve[]): boolean => {
    const prediction = model.predict([simulated, ...runs], 100, GEOMETRY);
    const [low = 0, high = 0] = [0.05, 0.95].map((level) => quantileCurve(prediction, level)[3]);
    const truth = 1 + price * (levelAt(4) - 1);
    return low <= truth && truth <= high;
  };
  const prices = [0.05, 0.2, 1, 4, 20];
  assert.deepEqual(
    prices.filter((price) => holds(price)),
    [0.2, 1, 4],
  );
  assert.deepEqual(
    prices.filter((price) => holds(price, ran(4, [1, 16]))),
    [4],
  );

  const timed = ran(4, [1, 4, 16], { inputSize: 200, profiler: 'resctrl', origin: 'benchmark' });
  const { quantiles } = model.predict([simulated, timed], 200, GEOMETRY);
  assert.equal(
    new Set(quantiles.map(({ slowdown }) => slowdown[3])).size,
    1,
    'a timed point has no uncertainty',
  );
});

test('only runs that reach the whole cache spare an input size the wider prediction interval', () => {
  const slowdown = simulated.points.map(({ ways }) => levelAt(ways));
  const quantiles = [0.05, 0.95].map((level) => ({ level, slowdown }));
  const certain = {
    predict: (): Prediction => ({ mode: 'BENCHMARKED', slowdown, quantiles, fullCacheSeconds: 1 }),
  };
  const quantilesAfter = (ways: readonly number[]) =>
    predictOnMachine(certain, [simulated, ran(1, ways, { inputSize: 200 })], 200, GEOMETRY).quantiles;
  assert.deepEqual(quantilesAfter([1, 16]), quantiles);
  assert.notDeepEqual(quantilesAfter([1, 2]), quantiles);
});
