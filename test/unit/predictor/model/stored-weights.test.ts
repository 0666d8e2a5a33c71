/**
 * Checks weights files that earlier commits wrote, one per feature version, against the slowdowns that those commits
 * predicted (see compat/record-weights.ts).
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { FEATURE_VERSION } from '../../../../predictor/model/features.ts';
import { ModelPredictor } from '../../../../predictor/model/model-predictor.ts';
import { decodeWeights } from '../../../../predictor/model/weights-file.ts';

const SLOWDOWNS: Readonly<Record<number, string>> = {
  2: '1.2658 1.2638 1.2613 1.0000',
  3: '1.2658 1.2638 1.2613 1.0000',
  4: '1.2726 1.2707 1.2701 1.0000',
  5: '1.2724 1.2705 1.2699 1.0000',
};

function load(version: number): ModelPredictor {
  const weights = decodeWeights(
    readFileSync(`${import.meta.dirname}/../../../release/compat/fixtures/features-${version}.weights`),
  );
  assert.ok(weights.ok);
  return new ModelPredictor(weights.value);
}

test('weights for feature version 1 are refused with an error that says to train them again', () => {
  assert.throws(() => load(1), /version 1.*train them again/);
});

for (let version = 2; version <= FEATURE_VERSION; version += 1) {
  test(`stored weights for feature version ${version} give the same predictions as when they were written`, () => {
    const wayBytes = 2 ** 20;
    const points = [2, 1.4, 1.1, 1].map((time, at) => ({ ways: at + 1, seconds: [time] }));
    const curve = { inputSize: 100, profiler: 'resctrl', wayBytes, points };
    const { slowdown } = load(version).predict([curve], 200, { ways: 4, wayBytes });
    assert.equal(slowdown.map((value) => value.toFixed(4)).join(' '), SLOWDOWNS[version]);
  });
}
