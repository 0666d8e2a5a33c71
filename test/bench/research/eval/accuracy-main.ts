/**
 * `npm run research -- accuracy`: reports, for each cache, the accuracy of predictions for unmeasured input sizes of
 * programs that were not in the training set.
 */
import process from 'node:process';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { DEFAULT_RISK } from '../../../../predictor/choose-ways.ts';
import { DEFAULT_GEOMETRY } from '../../../../predictor/curves/sidecar.ts';
import type { CurveSet } from '../../../../predictor/curves/types.ts';
import {
  readWeights,
  shippedFamilies,
  toFamilies,
  WEIGHTS_FILE,
} from '../../../../predictor/model/shipped.ts';
import { openBackend } from '../../../../predictor/model/tensor-backend.ts';
import { retrain } from '../../../../predictor/model/trainer.ts';
import { decodeWeights, type ModelWeights } from '../../../../predictor/model/weights-file.ts';
import { onReferenceCache, readSplit, trainingSets } from '../dataset/corpus.ts';
import type { CountedExecution } from '../dataset/counts-file.ts';
import { bytesOf, onServer, SERVERS, scaledTo } from '../dataset/servers.ts';
import { PRIOR_FILE, trainModel } from '../pretraining.ts';
import { ACCURACY_COLUMNS, accuracyCells } from './accuracy-row.ts';
import { placedByAddress } from './by-address.ts';
import { evaluate } from './evaluate.ts';
import { learnedAt } from './learned.ts';
import type { FitOptions } from './method.ts';
import { functionsOf } from './splits.ts';

const USAGE = `npm run research -- accuracy [--held-out [--retrain]] [--weights FILE]
  (default)   three-fold cross-validation by program on the training split
  --held-out  judge the shipped weights on the held-out split; never tune on it
  --retrain   first retrain them on the other folds' programs, as a cluster with the reference cache would
  --weights   judge this weights file without training`;

const print = (line: string): void => void process.stdout.write(`${line}\n`);

function* suites(executions: readonly CountedExecution[]): Generator<readonly [string, CurveSet]> {
  yield ['2 MiB reference', onReferenceCache(executions)];
  yield ['2 MiB, sharp cliffs', placedByAddress(executions, DEFAULT_GEOMETRY)];
  for (const cache of SERVERS.slice(0, 2))
    yield [`${bytesOf(cache) / 2 ** 20} MiB`, onServer(executions, cache)];
  for (const cache of SERVERS)
    yield [`${bytesOf(cache) / 2 ** 20} MiB, scaled`, onServer(scaledTo(executions, cache), cache)];
}

async function retrained(given: ModelWeights, known: CurveSet, seed: number): Promise<ModelWeights> {
  const tasks = toFamilies(known).map(({ name, curves }) => ({ taskId: name, curves }));
  const dependencies = { backend: await openBackend(), shipped: await shippedFamilies() };
  const { weights, before, after } = await retrain(given, { tasks, seed }, dependencies);
  const decoded = decodeWeights(weights);
  if (!decoded.ok) throw new Error(decoded.error);
  return after.loss < before.loss ? decoded.value : given;
}

async function report(isHeldOut: boolean, file: URL | null, retrains: boolean): Promise<void> {
  const executions = await readSplit(isHeldOut ? 'held-out' : 'training');
  const train = async (known: CurveSet, { seed }: FitOptions): Promise<ModelWeights> => {
    if (file !== null) return retrains ? retrained(await readWeights(file), known, seed) : readWeights(file);
    const names = functionsOf(known);
    const families = trainingSets(executions.filter(({ name }) => names.has(name))).flatMap(toFamilies);
    return trainModel(await readWeights(PRIOR_FILE), { families, seed }, { backend: await openBackend() });
  };
  // All suites use the same cross-validation folds, so one model per fold serves every suite.
  const methods = learnedAt([DEFAULT_RISK], train);
  const scenarios = (['assisted-1', 'assisted-2'] as const).map((mode) => ({
    mode,
    points: 'one pass' as const,
  }));
  print(
    `| Cache | One size: ${ACCURACY_COLUMNS} | Two sizes: ${ACCURACY_COLUMNS} |\n|---|${'--:|'.repeat(6)}`,
  );
  for (const [title, test] of suites(executions)) {
    const { rows } = await evaluate({
      train: null,
      test,
      methods,
      scenarios,
      leaveOut: ['functions'],
      folds: 3,
    });
    const own = rows.filter(({ method }) => method === methods[0]?.name);
    print(`| ${title} | ${own.map(accuracyCells).join(' | ')} |`);
  }
}

try {
  const { values } = parseArgs({
    options: {
      'held-out': { type: 'boolean', default: false },
      retrain: { type: 'boolean', default: false },
      weights: { type: 'string' },
      help: { type: 'boolean' },
    },
  });
  if (values.retrain && !values['held-out']) throw new Error('--retrain needs --held-out');
  const shipped = values['held-out'] ? WEIGHTS_FILE : null;
  if (values.help) print(USAGE);
  else
    await report(
      values['held-out'],
      values.weights === undefined ? shipped : pathToFileURL(values.weights),
      values.retrain,
    );
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.message : error}\n`);
  process.exitCode = 2;
}
