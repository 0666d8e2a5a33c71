import assert from 'node:assert/strict';
import { test } from 'node:test';
import { chooseWays } from '../../../predictor/choose-ways.ts';
import { postprocess } from '../../../predictor/model/postprocess.ts';
import { THRESHOLDS } from '../../../predictor/model/thresholds.ts';
import { cautiousCurve } from '../../../predictor/observed/cautious-curve.ts';
import { NOTHING_KNOWN } from '../../../predictor/types.ts';

/** The network is sure that one of 16 ways suffices. */
const FLAT = { ...NOTHING_KNOWN, ...postprocess(new Float32Array(15 * THRESHOLDS.length), THRESHOLDS, null) };

test('work with a target gets ways for its footprint, and other work those of the network', () => {
  const needOf = (footprintBytes: number) =>
    chooseWays(cautiousCurve(FLAT, { footprintBytes, wayBytes: 1 })).needed;
  assert.deepEqual([2, 4, 12].map(needOf), [2, 4, 10]);
  assert.equal(chooseWays(FLAT).needed, 1);
});

test('a loss that the network predicts counts also beyond the footprint', () => {
  const exceeds = new Float32Array(15 * THRESHOLDS.length).fill(1, 0, 8 * THRESHOLDS.length);
  const steep = { ...FLAT, ...postprocess(exceeds, THRESHOLDS, null) };
  assert.equal(chooseWays(cautiousCurve(steep, { footprintBytes: 2, wayBytes: 1 })).needed, 9);
});
