import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { FunctionCurve } from '../../../predictor/curves/types.ts';
import { nearestNeighbour } from '../../bench/research/eval/baselines/nearest-neighbour.ts';
import { bisection, interpolation, scaledKnee } from '../../bench/research/eval/baselines/simple.ts';
import { evaluate, ORACLE } from '../../bench/research/eval/evaluate.ts';
import { ADAPTIVE, BISECTION, type Budget, benchmark, NONE } from '../../bench/research/eval/sampling.ts';
import { casesOf, SCENARIOS, type Scenario } from '../../bench/research/eval/scenarios.ts';
import { scoreAnswer } from '../../bench/research/eval/score.ts';
import { splitsOf } from '../../bench/research/eval/splits.ts';
import { type ScoredAnswer, summarise } from '../../bench/research/eval/summary.ts';
import { type Truth, truthOf } from '../../bench/research/eval/truth.ts';
import { cliff, curve, flat, GEOMETRY, LIGHT, rowOf, SET } from './eval-fixture.ts';

describe('truth', () => {
  const oracleOf = (each: FunctionCurve): number => (truthOf(each, GEOMETRY) as Truth).oracle;

  test('the oracle picks the fewest cache ways for which that count and all larger ones are within 5 %', () => {
    assert.equal(oracleOf(curve('f', 1, flat(3))), 1);
    assert.equal(oracleOf(curve('f', 1, cliff(7, 2))), 7);
    assert.equal(oracleOf(curve('f', 1, cliff(16, 2))), 16);
    assert.equal(oracleOf(curve('f', 1, (ways) => (ways === 9 ? 1.06 : 1))), 10);
    assert.equal(oracleOf(curve('f', 1, (ways) => (ways === 9 ? 1.05 : 1))), 1);
    assert.equal(oracleOf(curve('f', 1, (ways) => ways)), 1, 'rising with cache');
  });

  test('truthOf interpolates missing points, and excludes them from scoring', () => {
    const points = [1, 5, 16].map((ways) => ({ ways, seconds: ways === 1 ? 2 : 1 }));
    const truth = truthOf({ name: 'f', inputSize: 1, points }, GEOMETRY);
    assert.deepEqual(truth?.measured, [1, 5, 16]);
    assert.deepEqual(truth?.slowdown.slice(0, 5), [2, 1.75, 1.5, 1.25, 1]);
    assert.equal(truthOf({ name: 'f', inputSize: 1, points: points.slice(0, 1) }, GEOMETRY), null);
  });
});

describe('scoring an answer', () => {
  const truth = truthOf(curve('f', 1, cliff(5, 2)), GEOMETRY) as Truth;
  const one = new Array(16).fill(1);

  test('scoreAnswer computes the prediction errors, and the extra slowdown over the optimal choice', () => {
    const low = scoreAnswer({ slowdown: one, quantiles: [], ways: 4 }, truth);
    assert.deepEqual([low.within, low.regret, low.oracle], [false, 1, 5]);
    assert.deepEqual(low.errors, [0.5, 0.5, 0.5, 0.5, ...new Array(12).fill(0)]);
    const high = scoreAnswer({ slowdown: null, quantiles: [], ways: 9 }, truth);
    assert.deepEqual([high.within, high.regret, high.errors, high.band], [true, 0, [], null]);
  });

  test('scoreAnswer counts prediction interval coverage, overall and for intervals of non-zero width', () => {
    const quantiles = [
      { level: 0.05, slowdown: one },
      { level: 0.95, slowdown: [3, 3, 1.5, 1.5, ...new Array(12).fill(1)] },
    ];
    const { band } = scoreAnswer({ slowdown: one, quantiles, ways: 4 }, truth);
    assert.deepEqual(band, { all: 16, allCovered: 14, wide: 4, wideCovered: 2 });
  });

  test('scoreAnswer throws for an invalid way count or curve', () => {
    for (const bad of [
      { slowdown: null, quantiles: [], ways: 17 },
      { slowdown: null, quantiles: [], ways: 1.5 },
      { slowdown: [1], quantiles: [], ways: 1 },
      { slowdown: one.with(3, Number.NaN), quantiles: [], ways: 1 },
      { slowdown: one, quantiles: [{ level: 0.5, slowdown: one.with(0, Infinity) }], ways: 1 },
    ]) {
      assert.throws(() => scoreAnswer(bad, truth), /ways were chosen|a curve has/);
    }
  });
});

describe('summary', () => {
  const asked = (
    name: string,
    ways: number,
    oracle: number,
    within: boolean,
    errors: number[] = [],
  ): ScoredAnswer => ({
    name,
    ways,
    oracle,
    within,
    errors,
    regret: within ? 0 : 0.2,
    band: null,
    executions: 3,
    microseconds: ways,
  });
  const given = [
    asked('f', 4, 2, true, [0, 0.1]),
    asked('f', 2, 4, false, [0.2, 0.3]),
    asked('g', 12, 10, true, [0.4, 0.5]),
  ];

  test('summarise computes the expected statistics for a small example', () => {
    const summary = summarise(given, { seed: 1, resamples: 100 });
    const values = [
      summary.within,
      summary.regret,
      summary.errorWays,
      summary.waysRatio,
      summary.meanWaysRatio,
    ];
    const expected = [2 / 3, 0.2 / 3, 2, 18 / 16, (2 + 0.5 + 1.2) / 3];
    for (const [index, { value }] of values.entries())
      assert.ok(Math.abs(value - (expected[index] ?? 0)) < 1e-12);
    assert.ok(Math.abs((summary.error?.value ?? 0) - 0.25) < 1e-12);
    assert.ok(Math.abs((summary.errorP95 ?? 0) - 0.475) < 1e-12);
    assert.deepEqual(
      [summary.questions, summary.functions, summary.executions, summary.microseconds, summary.coverage],
      [3, 2, 3, 4, null],
    );
  });

  test('summarise resamples whole functions for its confidence intervals, and is deterministic for a seed', () => {
    const summary = summarise(given, { seed: 7, resamples: 200 });
    assert.deepEqual(summary, summarise(given, { seed: 7, resamples: 200 }));
    assert.deepEqual(
      [summary.within.low, summary.within.high],
      [0.5, 1],
      'the bounds are the values of f and of g',
    );
    const many = Array.from({ length: 30 }, (_, index) =>
      asked(`f${index}`, 1 + (index % 7), 3, index % 3 === 0),
    );
    const [first, second] = [7, 8].map((seed) => summarise(many, { seed, resamples: 50 }));
    assert.notDeepEqual(first, second);
  });
});

describe('replayed benchmarks', () => {
  const waysOf = async (each: FunctionCurve, sampling = ADAPTIVE, budget: Budget = 5) =>
    (await benchmark(each, GEOMETRY, sampling, budget)).points.map(({ ways }) => ways);

  test('adaptive sampling reveals only the points that it requests, within its budget', async () => {
    assert.deepEqual(await waysOf(curve('f', 1, cliff(6, 2)), ADAPTIVE, 2), [1, 16]);
    assert.deepEqual(await waysOf(curve('f', 1, cliff(6, 2))), [1, 4, 7, 10, 16]);
    assert.deepEqual(await waysOf(curve('f', 1, flat(1))), [1, 16], 'nothing is left to learn');
    assert.equal((await waysOf(curve('f', 1, flat(1)), ADAPTIVE, 'all')).length, 16);
    assert.deepEqual(await waysOf(curve('f', 1, cliff(6, 2)), NONE, 'all'), []);
  });

  test('the bisection baseline finds the needed number of cache ways within five executions', async () => {
    for (let knee = 1; knee <= 16; knee++) {
      const ways = await waysOf(curve('f', 1, cliff(knee, 2)), BISECTION);
      assert.ok(ways.length <= 5 && ways.includes(knee), `${knee}: ${ways}`);
    }
  });

  test('a replayed benchmark measures the nearest available point if the requested point is missing', async () => {
    const points = [2, 3, 9, 12].map((ways) => ({ ways, seconds: 20 - ways }));
    for (const sampling of [ADAPTIVE, BISECTION]) {
      const ways = await waysOf({ name: 'f', inputSize: 1, points }, sampling, 3);
      assert.ok(ways.length >= 1 && ways.length <= 3 && ways.includes(12), `${ways}`);
    }
    assert.deepEqual(await waysOf({ name: 'f', inputSize: 1, points }, ADAPTIVE, 9), [2, 3, 9, 12]);
  });
});

describe('questions', () => {
  test('casesOf pairs each target input size with the benchmarked sizes that the scenario mode specifies', () => {
    assert.equal(casesOf('benchmarked', SET, 1).length, 9);
    assert.equal(casesOf('assisted-1', SET, 1).length, 18);
    const fromMiddle = casesOf('assisted-middle', SET, 1);
    assert.deepEqual(
      fromMiddle.map(({ asked, known }) => [asked.inputSize, known[0]?.inputSize]),
      [
        ...[2, 8].map((size) => [size, 4]),
        ...[10, 30].map((size) => [size, 20]),
        ...[1, 3].map((size) => [size, 2]),
      ],
    );
    const pairs = casesOf('assisted-2', SET, 1);
    assert.equal(pairs.length, 9, 'three sizes have one pair of others');
    for (const { asked, known } of pairs) {
      assert.equal(new Set([asked, ...known].map(({ inputSize }) => inputSize)).size, 3);
    }
    const sizes = { ...SET, curves: [1, 2, 4, 8, 16, 32].map((size) => curve('f', size, flat(1))) };
    const cases = casesOf('assisted-2', sizes, 1);
    assert.equal(cases.length, 12);
    const around = cases.filter(
      ({ asked, known }) =>
        known.some(({ inputSize }) => inputSize < asked.inputSize) &&
        known.some(({ inputSize }) => inputSize > asked.inputSize),
    );
    assert.equal(around.length, 4, 'one for each size but the outermost');
    assert.deepEqual(casesOf('assisted-2', sizes, 5), casesOf('assisted-2', sizes, 5));
  });

  test('casesOf can add a benchmark at half the input size, and can filter cases by input size ratio', () => {
    const sizes = { ...SET, curves: [1, 2, 4, 8, 16, 32].map((size) => curve('f', size, flat(1))) };
    const sizesOf = (mode: Scenario['mode']): (readonly number[])[] =>
      casesOf(mode, sizes, 1).map(({ asked, known }) => [asked, ...known].map(({ inputSize }) => inputSize));
    const fromMiddle = [1, 2, 16, 32].map((size) => [size, 8, 4]);
    assert.deepEqual(sizesOf('assisted-middle-half'), fromMiddle, 'the half size is evidence, not a target');
    assert.equal(sizesOf('assisted-1-half').length, 6 * 5 - 5 - 5, 'the smallest has no half');
    const near = ['assisted-x2', 'assisted-x4', 'assisted-x8', 'assisted-far'] as const;
    assert.deepEqual(
      near.map((mode) => sizesOf(mode).length),
      [10, 18, 24, 6],
    );
  });

  test('a cross-validation split never trains on the curves that it tests', () => {
    for (const leftOut of ['functions', 'sizes'] as const) {
      for (const folds of [2, 10, 'all'] as const) {
        const splits = splitsOf(SET, leftOut, folds, 3);
        assert.equal(splits.flatMap(({ asked }) => [...asked]).length, SET.curves.length);
        for (const { train, asked } of splits) {
          assert.ok(train.curves.every((each) => !asked.has(each)));
          const names = new Set([...asked].map(({ name }) => name));
          if (leftOut === 'functions') assert.ok(train.curves.every(({ name }) => !names.has(name)));
          assert.equal(train.curves.length + asked.size, SET.curves.length);
        }
      }
    }
    assert.equal(splitsOf(SET, 'functions', 10, 3).length, 3);
  });
});

describe('methods', () => {
  const report = evaluate({ train: null, test: SET, methods: LIGHT, resamples: 50 });

  test('the oracle always meets the slowdown target with the fewest possible cache ways', async () => {
    const { rows } = await report;
    for (const { method, within, regret, waysRatio, meanWaysRatio, errorWays, error } of rows) {
      if (method !== ORACLE) continue;
      assert.deepEqual(
        [within, regret, waysRatio, meanWaysRatio, errorWays, error].map((each) => each?.value),
        [1, 0, 1, 1, 0, 0],
      );
    }
    assert.equal(rows.filter(({ method }) => method === ORACLE).length, 2 * SCENARIOS.length);
  });

  test('the full-cache baseline meets the slowdown target, and the equal-share baseline picks 4 ways', async () => {
    const full = rowOf(await report, 'always full', 'assisted-1', 3);
    const spent = SET.curves.reduce((sum, each) => sum + (truthOf(each, GEOMETRY) as Truth).oracle, 0);
    assert.deepEqual([full.within.value, full.regret.value, full.executions], [1, 0, 0]);
    assert.ok(Math.abs(full.waysRatio.value - (16 * 9) / spent) < 1e-12);
    const share = rowOf(await report, 'equal share', 'benchmarked', 'all');
    assert.equal(share.within.value, 5 / 9, 'flats, and cliffs at two and four ways');
  });

  test('baselines that measure every way count make the optimal choice', async () => {
    for (const method of [interpolation.name, nearestNeighbour.name, bisection.name, scaledKnee.name]) {
      const row = rowOf(await report, method, 'benchmarked', 'all');
      assert.deepEqual([row.within.value, row.waysRatio.value, row.regret.value], [1, 1, 0], method);
    }
    assert.equal(rowOf(await report, bisection.name, 'benchmarked', 'all').executions, 5);
    const atOnce = rowOf(await report, interpolation.name, 'benchmarked', 'one pass');
    assert.deepEqual([atOnce.within.value, atOnce.error?.value, atOnce.executions], [1, 0, 1]);
  });

  test('for a linearly growing working set, the scaled-knee baseline is right and interpolation is not', async () => {
    const cliffs = { ...SET, curves: SET.curves.filter(({ name }) => name === 'cliff') };
    const methods = [interpolation, scaledKnee];
    const scenarios: Scenario[] = [{ mode: 'assisted-1', points: 'all' }];
    const { rows } = await evaluate({ train: null, test: cliffs, methods, scenarios, resamples: 10 });
    const [unchanged, scaled] = rows;
    assert.deepEqual([unchanged?.within.value, unchanged?.waysRatio.value], [0.5, 1]);
    assert.deepEqual([scaled?.within.value, scaled?.waysRatio.value, scaled?.errorWays.value], [1, 1, 0]);
  });

  test('baselines convert way counts between caches with different way sizes', async () => {
    const half = await benchmark(curve('f', 5, cliff(8, 2)), GEOMETRY, ADAPTIVE, 'all');
    const fitted = await interpolation.fit(SET, {
      seed: 1,
      signal: new AbortController().signal,
      shipped: false,
    });
    const geometry = { ways: 8, wayBytes: 256 * 1024 };
    assert.equal((await fitted.predict({ known: [half], inputSize: 5, geometry })).ways, 4);
  });
});
