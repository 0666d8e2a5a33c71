/**
 * `npm run research -- train`: trains the bundled weights on the data in `predictor/data`, and writes them there.
 * `--prior` first adapts initial.weights to the current features and synthetic functions, which gives prior.weights.
 * `--from-scratch` replaces initial.weights as well. The same data gives an identical file on the same backend and
 * kind of processor.
 */

import { createHash } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import process from 'node:process';
import { parseArgs } from 'node:util';
import { readWeights, toFamilies, WEIGHTS_FILE } from '../../../predictor/model/shipped.ts';
import { openBackend } from '../../../predictor/model/tensor-backend.ts';
import { encodeWeights } from '../../../predictor/model/weights-file.ts';
import { readSplit, trainingSets } from './dataset/corpus.ts';
import { ADAPTATION, PRIOR_FILE, trainModel, trainPrior } from './pretraining.ts';

const SEED = 1;
const INITIAL_FILE = new URL('initial.weights', PRIOR_FILE);

const print = (line: string): void => void process.stderr.write(`${line}\n`);

const { values } = parseArgs({
  options: { prior: { type: 'boolean' }, 'from-scratch': { type: 'boolean' } },
});
const backend = await openBackend();
const onLesson = (number: number, all: number): void =>
  print(`synthetic functions: lesson ${number} of ${all}`);
if (values['from-scratch'])
  await writeFile(INITIAL_FILE, encodeWeights(await trainPrior(SEED, { backend, onLesson })));
if (values.prior || values['from-scratch']) {
  const initial = await readWeights(INITIAL_FILE);
  await writeFile(
    PRIOR_FILE,
    encodeWeights(await trainPrior(SEED + 1, { backend, initial, onLesson }, ADAPTATION)),
  );
}
const executions = await readSplit('training');
const families = trainingSets(executions).flatMap(toFamilies);
print(`training on ${executions.length} executions with ${backend.name} …`);
const prior = await readWeights(PRIOR_FILE);
const weights = encodeWeights(await trainModel(prior, { families, seed: SEED }, { backend }));
await writeFile(WEIGHTS_FILE, weights);
print(`${weights.length} bytes, SHA-256 ${createHash('sha256').update(weights).digest('hex')}`);
