import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pagesAt } from '../../../../predictor/model/footprints.ts';
import { curveOf } from './fixtures.ts';

const ran = (inputSize: number, pages?: number) => ({
  ...curveOf(inputSize, () => 1),
  ...(pages !== undefined && { pages }),
});

test('pagesAt returns the measured memory footprint, or interpolates between the nearest input sizes', () => {
  const known = [ran(1000, 400), ran(100, 200), ran(4000, 800), ran(50)];
  assert.equal(pagesAt(known, 1000), 400);
  assert.equal(Math.round(pagesAt(known, 2000) ?? 0), 566);
  assert.equal(Math.round(pagesAt(known, 316) ?? 0), 283);
  assert.equal(Math.round(pagesAt(known, 8000) ?? 0), 1131, 'extrapolated beyond the largest size');
  assert.equal(pagesAt(known, 8001), null, 'extrapolation ends at twice the largest size');
  assert.equal(pagesAt(known, 49), null);
  assert.equal(pagesAt([ran(100, 200)], 110), null, 'one size is too few to extrapolate');
  assert.equal(pagesAt([ran(100), ran(200)], 100), null);
});
