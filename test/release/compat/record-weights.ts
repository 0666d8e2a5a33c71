/**
 * Records a tiny, untrained weights file with the encoder and feature count of an earlier commit:
 *
 *     node test/release/compat/record-weights.ts COMMIT
 */
import assert from 'node:assert/strict';
import { mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { checkOut } from './checkout.ts';

const commit = process.argv[2];
assert.ok(commit, 'name the commit to record');
await using scratch = await mkdtempDisposable(join(tmpdir(), 'fsched-record-'));
const model = join(checkOut(commit, scratch.path), 'predictor/model');
const { FEATURE_COUNT, FEATURE_VERSION } = await import(join(model, 'features.ts'));
const { THRESHOLDS } = await import(join(model, 'thresholds.ts'));
const { encodeWeights } = await import(join(model, 'weights-file.ts'));

const layer = (inputs: number, outputs: number) => ({
  inputs,
  outputs,
  weights: Float32Array.from({ length: inputs * outputs }, (_, at) => Math.sin(at) / 8),
  bias: Float32Array.from({ length: outputs }, (_, at) => 3 - at / 2),
});
const bytes = encodeWeights({
  featureVersion: FEATURE_VERSION,
  thresholds: THRESHOLDS,
  mean: new Float32Array(FEATURE_COUNT),
  deviation: new Float32Array(FEATURE_COUNT).fill(1),
  ensemble: [[layer(FEATURE_COUNT, 2), layer(2, THRESHOLDS.length)]],
});
await writeFile(join(import.meta.dirname, `fixtures/features-${FEATURE_VERSION}.weights`), bytes);
