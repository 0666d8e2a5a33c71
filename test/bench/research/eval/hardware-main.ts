/**
 * `npm run research -- hardware FILE.csv`: evaluates the cost model on curves measured on hardware, with
 * leave-one-out cross-validation by program.
 */

import { readFile } from 'node:fs/promises';
import process from 'node:process';
import { estimate } from '../../../../predictor/cachegrind.ts';
import { chooseWays } from '../../../../predictor/choose-ways.ts';
import { NeuralModel } from '../../../../predictor/model/neural-model.ts';
import type { MeasuredCurve } from '../../../../predictor/types.ts';
import { ACCURACY_COLUMNS, accuracyCells } from './accuracy-row.ts';
import { fitCosts, type HardwareCurve, modelledCycles, parseHardware } from './hardware.ts';
import { scoreAnswer } from './score.ts';
import { type ScoredAnswer, summarise } from './summary.ts';
import { type Truth, truthOf } from './truth.ts';

/** The way size is arbitrary, because it does not affect a prediction at the measured size. */
const wayBytes = 2 ** 21;

const curveOf = (profiler: string, times: readonly number[]): MeasuredCurve => ({
  inputSize: 1,
  wayBytes,
  profiler,
  points: times.map((time, i) => ({ ways: i + 1, seconds: [time] })),
});

function ask(
  model: NeuralModel,
  { name, cycles }: HardwareCurve,
  known: readonly MeasuredCurve[],
): ScoredAnswer {
  const geometry = { ways: cycles.length, wayBytes };
  // A time below the time with all cache ways is noise, so raise it to the time with all ways.
  const points = cycles.map((time, i) => ({ ways: i + 1, seconds: Math.max(time, cycles.at(-1) ?? 0) }));
  const truth = truthOf({ name, inputSize: 1, points }, geometry) as Truth;
  const prediction = model.predict(known, 1, geometry);
  const verdict = scoreAnswer({ ...prediction, ways: chooseWays(prediction).ways }, truth);
  return { ...verdict, name, executions: null, microseconds: null };
}

function evidenceFor(
  program: HardwareCurve,
  others: readonly HardwareCurve[],
): Record<string, MeasuredCurve[]> {
  const flat = program.misses.map(
    (llMisses, i) => estimate([{ iRefs: 1, l1Misses: program.accesses[i] ?? 0, llMisses }]).counts.cycles,
  );
  const fitted = curveOf('cachegrind', modelledCycles(program, fitCosts(others)));
  const timed = curveOf('resctrl', program.cycles);
  const twoRuns = {
    ...timed,
    points: timed.points.filter(({ ways }) => ways === 1 || ways === timed.points.length),
  };
  return {
    'Flat, 100 instructions per miss': [curveOf('cachegrind', flat)],
    'Flat, after two calibration runs': [curveOf('cachegrind', flat), twoRuns],
    Fitted: [fitted],
    'Fitted, after two calibration runs': [fitted, twoRuns],
  };
}

async function report(path: string): Promise<string[]> {
  const programs = parseHardware(await readFile(path, 'utf8'));
  if (programs.length < 2) throw new Error('cross-validation needs at least two programs');
  await using model = await NeuralModel.open();
  const answers = programs.flatMap((program, i) =>
    Object.entries(evidenceFor(program, programs.toSpliced(i, 1))).map(([rule, known]) => ({
      rule,
      ...ask(model, program, known),
    })),
  );
  const rows = [...Map.groupBy(answers, ({ rule }) => rule)].map(([rule, asked]) => {
    const slow = asked.filter(({ within }) => !within).map(({ name }) => name);
    return `| ${rule} | ${accuracyCells(summarise(asked, { seed: 1, resamples: 1000 }))} | ${slow.join(', ')} |`;
  });
  const costs = Object.entries(fitCosts(programs)).map(
    ([name, value]) => `${name} ${Number(value.toPrecision(3))}`,
  );
  return [
    `| Cost model | ${ACCURACY_COLUMNS} | Too slow |`,
    '|---|--:|--:|--:|---|',
    ...rows,
    '',
    `Fitted to all ${programs.length} programs: ${costs.join(', ')}`,
  ];
}

const [path, ...extra] = process.argv.slice(2);
try {
  if (path === undefined || path.startsWith('-') || extra.length > 0)
    throw new Error('usage: npm run research -- hardware FILE.csv');
  process.stdout.write(`${(await report(path)).join('\n')}\n`);
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.message : error}\n`);
  process.exitCode = 2;
}
