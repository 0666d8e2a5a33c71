import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { CurveSet } from '../../../../predictor/curves/types.ts';
import { ModelPredictor } from '../../../../predictor/model/model-predictor.ts';
import { shippedWeights } from '../../../../predictor/model/shipped.ts';
import { decodeWeights } from '../../../../predictor/model/weights-file.ts';
import { loadCurves } from '../../../bench/research/eval/load.ts';
import { benchmarkPolicies } from '../../../bench/research/sharing/benchmark.ts';
import type { Row } from '../../../bench/research/sharing/compare.ts';
import { parseOptions } from '../../../bench/research/sharing/options.ts';
import { KPART } from '../../../bench/research/sharing/policies/kpart.ts';
import { lookAhead } from '../../../bench/research/sharing/policies/look-ahead.ts';
import { asAsked, EQUAL } from '../../../bench/research/sharing/policies/simple.ts';
import { policiesSvg } from '../../../bench/research/sharing/policies-svg.ts';
import type { Tenant } from '../../../bench/research/sharing/policy.ts';
import { formatRows } from '../../../bench/research/sharing/table.ts';
import { truthfully } from '../../../bench/research/sharing/tenants.ts';
import { fromSlowdown } from '../../../bench/research/sharing/workload.ts';

const TABLE = new URL('../../../../predictor/data/curves.csv', import.meta.url).pathname;
const WAYS = 16;
const CACHE = { ways: WAYS, classes: 16 };

function tenant(slowdownWith: (ways: number) => number, streaming = 0, asked = 1): Tenant {
  const slowdown = Array.from({ length: WAYS }, (_, i) => slowdownWith(i + 1));
  const told = truthfully(fromSlowdown(slowdown, streaming));
  return { ...told, maxSlowdown: 1.05, asked: new Map([['CASY', asked]]) };
}
const gains = tenant((ways) => 3 - (2 * ways) / WAYS);
const streams = tenant(() => 1, 0.8);
const computes = tenant(() => 1);

describe('the baseline policies', () => {
  test("the UCP policy's lookahead finds a sharp drop that follows a flat part of a cost curve", () => {
    const cliff = [9, 9, 9, 9, 1, 1, 1, 1];
    const slope = [9, 8, 7, 6.5, 6, 5.5, 5, 4.5];
    assert.deepEqual(lookAhead([cliff, slope], 8), [5, 3]);
    assert.deepEqual(lookAhead([cliff, slope], 5), [1, 4], 'the cliff is out of reach');
  });

  test('the KPart policy makes no more groups of functions than there are classes of service', () => {
    const division = KPART.divide([gains, streams, computes, gains], { ways: WAYS, classes: 1 });
    assert.equal(division.length, 1);
  });

  test('the asAsked policy grants the requested cache ways, and overlaps them if the cache is too small', () => {
    const policy = asAsked('CASY');
    const few = tenant(() => 1, 0, 3);
    const many = tenant(() => 1, 0, 14);
    assert.deepEqual(
      policy.divide([few, few], CACHE).map(({ ways }) => ways),
      [3, 3],
    );
    assert.deepEqual(policy.divide([few, many], CACHE), [{ members: [0, 1], ways: WAYS, most: [3, 14] }]);
    assert.deepEqual(
      EQUAL.divide([few, few, few], CACHE).map(({ ways }) => ways),
      [6, 5, 5],
    );
  });
});

describe('the benchmark of policies', () => {
  const learn = async (): Promise<ModelPredictor> => {
    const decoded = decodeWeights(await shippedWeights());
    if (!decoded.ok) throw new Error(decoded.error);
    return new ModelPredictor(decoded.value);
  };
  const scenarios = [
    { functions: 2, caches: 1, classes: 16 },
    { functions: 5, caches: 1, classes: 16 },
    { functions: 5, caches: 1, classes: 2 },
    { functions: 6, caches: 2, classes: 16 },
  ];
  const run = async (seed: number, counts = []): Promise<Row[]> => {
    const { curves, geometry }: CurveSet = await loadCurves(TABLE);
    const some = { geometry, curves: curves.filter((_, i) => i % 8 === 0) };
    const options = { curves: some, counts, train: null, folds: 2, seed, mixes: 2, scenarios };
    return benchmarkPolicies(options, { progress: () => {}, learn });
  };

  test('the policy benchmark gives the same results for the same seed, and no policy beats the oracle', async () => {
    const rows = await run(1);
    assert.deepEqual(await run(1), rows);
    assert.notDeepEqual(await run(2), rows);
    for (const own of Map.groupBy(rows, ({ scenario }) => scenario).values()) {
      const best = own.find(({ policy }) => policy === 'oracle')?.stp ?? 0;
      for (const { policy, stp, antt, unfairness, broken } of own) {
        assert.ok(stp > 0 && stp <= best + 1e-5, `${policy}: ${stp}, the oracle: ${best}`);
        assert.ok(antt >= 1 && unfairness >= 1 && broken >= 0 && broken <= 1);
      }
    }
    const lines = formatRows(rows).split('\n');
    assert.ok(lines.every((line) => line.length <= 80));
    assert.match(policiesSvg(rows), /^<svg.*fsched, predicted.*<\/svg>\n$/s);
  });

  test('the policy benchmark has a default for each option, and names an invalid option in its error', () => {
    assert.throws(() => parseOptions(['--mixes', '0']), /--mixes 0\D+1\b/);
    assert.throws(() => parseOptions(['--seed', 'x']), /--seed x/);
    assert.equal(parseOptions(['--help']), 'help');
    assert.deepEqual(parseOptions(['--data', 'a.csv', '--json']), {
      data: 'a.csv',
      svg: null,
      json: true,
      seed: 1,
      mixes: 40,
      folds: 3,
    });
  });
});
