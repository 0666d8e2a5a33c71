/** Synthetic curves and methods for the evaluation tests. */

import assert from 'node:assert/strict';
import type { CurveSet, FunctionCurve } from '../../../predictor/curves/types.ts';
import { interpolation } from '../../bench/research/eval/baselines/simple.ts';
import type { Report, ReportRow } from '../../bench/research/eval/evaluate.ts';
import { type Answer, type Method, untrained } from '../../bench/research/eval/method.ts';
import { METHODS } from '../../bench/research/eval/methods.ts';
import { ADAPTIVE } from '../../bench/research/eval/sampling.ts';
import type { Scenario } from '../../bench/research/eval/scenarios.ts';

export const GEOMETRY = { ways: 16, wayBytes: 128 * 1024 };
/** The other methods take a minute per training. */
export const UNTRAINED = METHODS.filter(({ training }) => training !== 'heavy');
/** With a method that counts as trained, both splits are evaluated. */
export const LIGHT: Method[] = [...UNTRAINED, { ...interpolation, name: 'trained', training: 'light' }];
export const BENCHMARKED_ALL: Scenario = { mode: 'benchmarked', points: 'all' };

export function curve(
  name: string,
  inputSize: number,
  secondsAt: (ways: number) => number,
  ways = 16,
): FunctionCurve {
  const points = Array.from({ length: ways }, (_, index) => ({
    ways: index + 1,
    seconds: secondsAt(index + 1),
  }));
  return { name, inputSize, points };
}
export const flat = (seconds: number) => () => seconds;
export const cliff =
  (at: number, height: number, seconds = 1) =>
  (ways: number) =>
    ways < at ? seconds * height : seconds;

/** Three functions whose curves have a cliff (at 2, 4 or 8 ways, equal to the input size), a slope, or are flat. */
export const SET: CurveSet = {
  geometry: GEOMETRY,
  curves: [
    ...[2, 4, 8].map((size) => curve('cliff', size, cliff(size, 2))),
    ...[10, 20, 30].map((size) => curve('flat', size, flat(size))),
    ...[1, 2, 3].map((size) => curve('slope', size, (ways) => 1 + (size * (16 - ways)) / 15)),
  ],
};

export const rowOf = (
  report: Report,
  method: string,
  mode: Scenario['mode'],
  points: Scenario['points'],
): ReportRow => {
  const row = report.rows.find(
    ({ scenario, ...each }) => each.method === method && scenario.mode === mode && scenario.points === points,
  );
  assert.ok(row, `${method}, ${mode}, ${points}`);
  return row;
};

export const answering = (answer: (ways: number) => Partial<Answer>, name = 'fixed'): Method =>
  untrained(name, ADAPTIVE, ({ geometry }) => ({
    slowdown: null,
    quantiles: [],
    ways: 1,
    ...answer(geometry.ways),
  }));
