import assert from 'node:assert/strict';
import { test } from 'node:test';
import { makeExamples } from '../../../../predictor/model/examples.ts';
import { KnownCurve } from '../../../../predictor/model/known-curve.ts';
import { syntheticFamilies } from '../../../../predictor/model/prior.ts';
import { scoreOf } from '../../../../predictor/model/score.ts';
import { readWeights, shippedFamilies } from '../../../../predictor/model/shipped.ts';
import { PRIOR_FILE } from '../../../bench/research/pretraining.ts';

const FUNCTIONS = 200;

test('synthetic functions are the same for the same seed, and never slower with more cache', () => {
  const families = syntheticFamilies(FUNCTIONS, 1);
  assert.deepEqual(syntheticFamilies(3, 1), families.slice(0, 3));
  assert.notDeepEqual(syntheticFamilies(3, 2), families.slice(0, 3));
  for (const { points, pages = 0 } of families.flatMap(({ curves }) => curves)) {
    const times = points.flatMap(({ seconds }) => seconds);
    assert.ok(pages >= 1 && times.every((time, i) => time >= 1 && time <= (times[i - 1] ?? time) + 1e-9));
  }
});

test('most synthetic functions need more cache for larger inputs, and some do not', () => {
  const growing = syntheticFamilies(FUNCTIONS, 1).filter(({ curves, geometry }) => {
    const needs = curves.map((curve) => KnownCurve.of(curve, geometry)?.waysFor(0.05) ?? 0);
    return (needs.at(-1) ?? 0) > 2 * (needs[0] ?? 0);
  });
  assert.ok(growing.length > 0.5 * FUNCTIONS && growing.length < 0.9 * FUNCTIONS, `${growing.length}`);
});

test('a model trained only on synthetic functions chooses good cache way counts for real functions', async () => {
  const score = scoreOf(await readWeights(PRIOR_FILE), makeExamples(await shippedFamilies(), 500, 1));
  assert.ok(score.within > 0.95 && score.loss < 0.16, JSON.stringify(score));
});
