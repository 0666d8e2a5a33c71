/**
 * `npm run research -- observed`: the accuracy of predictions from footprints alone, beside the rule that rounds the
 * footprint up to ways. It cross-validates by program on the training split.
 * `--held-out` judges the bundled weights on the held-out programs instead; never tune on it.
 * `--train` writes the bundled weights.
 */
import { writeFile } from 'node:fs/promises';
import process from 'node:process';
import { parseArgs } from 'node:util';
import { chooseWays } from '../../../../predictor/choose-ways.ts';
import { DEFAULT_GEOMETRY } from '../../../../predictor/curves/sidecar.ts';
import { FOOTPRINT_FILES } from '../../../../predictor/model/shipped.ts';
import { openBackend } from '../../../../predictor/model/tensor-backend.ts';
import { encodeWeights } from '../../../../predictor/model/weights-file.ts';
import { cautiousCurve } from '../../../../predictor/observed/cautious-curve.ts';
import { FootprintModel } from '../../../../predictor/observed/footprint-model.ts';
import { hash } from '../../../../predictor/random.ts';
import { mean, sumOf } from '../../../../protocols/schema/statistics.ts';
import { bytesOf, doublingsToFill, SERVERS } from '../dataset/servers.ts';
import { scoreAnswer, type Verdict } from '../eval/score.ts';
import { isWithin } from '../eval/truth.ts';
import { type Case, caseOf, type ObservedExecution, readObserved } from './cases.ts';
import { trainFootprints } from './training.ts';

const SEED = 1;
const FOLDS = 3;
const SUITES = [
  ...[DEFAULT_GEOMETRY, ...SERVERS.slice(0, 2)].map((cache) => ({ cache, isScaled: false })),
  ...SERVERS.map((cache) => ({ cache, isScaled: true })),
];

const print = (line: string): void => void process.stdout.write(`${line}\n`);
const percent = (share: number): string => `${(100 * share).toFixed(1)} %`;
const foldOf = (name: string): number => hash(SEED, name) % FOLDS;

function judge({ footprint, geometry, slowdown }: Case, model: FootprintModel) {
  const oracle = slowdown.findLastIndex((each) => !isWithin(each)) + 2;
  const truth = { slowdown, oracle, measured: slowdown.map((_, at) => at + 1) };
  const { curve } = model.predict(footprint, geometry);
  const withWays = (ways: number): Verdict => scoreAnswer({ ...curve, ways }, truth);
  const sizes = { footprintBytes: footprint.peakBytes, wayBytes: geometry.wayBytes };
  const doubted = cautiousCurve(curve, sizes);
  const { needed, risk } = chooseWays(doubted);
  const usual = chooseWays(curve, { doubted });
  return {
    target: withWays(needed),
    risk,
    model: withWays(usual.needed),
    modelRisk: usual.risk,
    rule: withWays(Math.min(geometry.ways, Math.ceil(footprint.peakBytes / geometry.wayBytes))),
    all: withWays(geometry.ways),
  };
}

function cell(verdicts: readonly Verdict[]): string {
  const ratio = sumOf(verdicts, ({ ways }) => ways) / sumOf(verdicts, ({ oracle }) => oracle);
  return `${percent(mean(verdicts.map(({ within }) => Number(within))))} at ${ratio.toFixed(2)}`;
}

function report(executions: readonly ObservedExecution[], modelFor: (name: string) => FootprintModel): void {
  print(
    '| Cache | Model | Its stated risk | Band | With a target | Its stated risk | Footprint rule | All ways |\n|---|--:|--:|--:|--:|--:|--:|--:|',
  );
  for (const { cache, isScaled } of SUITES) {
    const judged = [...Map.groupBy(executions, ({ name }) => name)].flatMap(([name, own]) =>
      own.map((each) =>
        judge(caseOf(each, cache, isScaled ? doublingsToFill(own, cache) : 0), modelFor(name)),
      ),
    );
    const bands = judged.flatMap(({ model }) => model.band ?? []);
    const cells = [
      `${bytesOf(cache) / 2 ** 20} MiB${isScaled ? ', scaled' : ''}`,
      cell(judged.map(({ model }) => model)),
      percent(mean(judged.map(({ modelRisk }) => modelRisk))),
      percent(sumOf(bands, ({ wideCovered }) => wideCovered) / sumOf(bands, ({ wide }) => wide)),
      cell(judged.map(({ target }) => target)),
      percent(mean(judged.map(({ risk }) => risk))),
      cell(judged.map(({ rule }) => rule)),
      cell(judged.map(({ all }) => all)),
    ];
    print(`| ${cells.join(' | ')} |`);
  }
}

const { values } = parseArgs({ options: { 'held-out': { type: 'boolean' }, train: { type: 'boolean' } } });
const training = [...(await readObserved('training')), ...(await readObserved('patterns'))];
if (values.train) {
  const { slowdown, traffic } = await trainFootprints(training, SEED, await openBackend());
  await writeFile(FOOTPRINT_FILES.slowdown, encodeWeights(slowdown));
  await writeFile(FOOTPRINT_FILES.traffic, encodeWeights(traffic));
}
if (values['held-out']) {
  const model = await FootprintModel.open();
  report(await readObserved('held-out'), () => model);
} else if (!values.train) {
  const backend = await openBackend();
  const models: FootprintModel[] = [];
  while (models.length < FOLDS) {
    const others = training.filter(({ name }) => foldOf(name) !== models.length);
    models.push(new FootprintModel(await trainFootprints(others, SEED, backend)));
  }
  report(training, (name) => models[foldOf(name)] as FootprintModel);
}
