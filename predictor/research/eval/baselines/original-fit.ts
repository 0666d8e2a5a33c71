/**
 * The original Fsched's predictor, without its bugs. It fits `time = a + b / (1 + sqrt(ways - 1))` to each training
 * function and input size, and matches a benchmarked task to the curve with the smallest squared error. For another
 * input size it uses that function's nearest size, scaled by the ratio of the sizes. It chooses the ways at which the
 * curve's slope flattens to a threshold, which the original calls generosity.
 */
import { mean } from '../../../../protocols/schema/statistics.ts';
import type { CurveSet, FunctionCurve } from '../../../curves/types.ts';
import type { CacheGeometry } from '../../../types.ts';
import { allOf, byDifference, clamped, type Evidence, nearestFirst } from '../evidence.ts';
import type { Answer, Method, Question } from '../method.ts';
import { ADAPTIVE } from '../sampling.ts';

/**
 * The slope, in time per cache way, at which the original Fsched stops adding ways if the cluster has twenty or fewer
 * free ways.
 */
const GENEROSITY = -0.1;

interface Formula {
  readonly a: number;
  readonly b: number;
}

interface Known extends Formula {
  readonly name: string;
  readonly inputSize: number;
}

/**
 * Returns the original Fsched's predictor as an evaluation method.
 * @param unit the unit of time. The original uses `seconds`, so short functions always get one way. `relative` divides
 *   by the time with the most ways, which is probably what the original intended.
 */
export function originalFit(name: string, unit: 'seconds' | 'relative'): Method {
  return {
    name,
    training: 'light',
    fit: async (train) => {
      const fits = new Map<number, Known[]>();
      return {
        sampling: ADAPTIVE,
        predict: async (question) => {
          const { wayBytes } = question.geometry;
          const known = fits.get(wayBytes) ?? fitAll(train, wayBytes, unit);
          fits.set(wayBytes, known);
          return answer(question, known, unit);
        },
        stop: () => {},
      };
    },
  };
}

function answer({ known, inputSize, geometry }: Question, functions: readonly Known[], unit: string): Answer {
  const [nearest] = nearestFirst(known, inputSize, geometry, byDifference);
  if (nearest === undefined) return allOf(geometry);
  const points = unit === 'seconds' ? nearest.points : relative(nearest.points);
  const match = least(functions, (each) => squaredError(each, points));
  if (match === null) return allOf(geometry);
  if (nearest.inputSize === inputSize) return answerOf(match, geometry);
  const sizes = functions.filter(({ name }) => name === match.name);
  const size = least(sizes, (each) => byDifference(each.inputSize, inputSize)) ?? match;
  const scale = unit === 'seconds' ? inputSize / size.inputSize : 1;
  return answerOf({ a: size.a * scale, b: size.b * scale }, geometry);
}

function answerOf(formula: Formula, geometry: CacheGeometry): Answer {
  const full = timeAt(formula, geometry.ways);
  const slowdown = Array.from({ length: geometry.ways }, (_, index) =>
    full > 0 ? Math.max(1, timeAt(formula, index + 1) / full) : 1,
  );
  return { slowdown, quantiles: [], ways: waysAt(formula, geometry) };
}

/** Returns the way count, rounded, at which the fitted curve's slope has flattened to `GENEROSITY`. */
function waysAt({ b }: Formula, geometry: CacheGeometry): number {
  const slope = (ways: number): number => {
    const root = Math.sqrt(ways - 1);
    return -b / (2 * root * (1 + root) ** 2);
  };
  let low = 1;
  let high = geometry.ways;
  for (let halvings = 0; halvings < 40; halvings++) {
    const middle = (low + high) / 2;
    if (slope(middle) < GENEROSITY) low = middle;
    else high = middle;
  }
  return clamped(Math.round(high), geometry);
}

const shape = (ways: number): number => 1 / (1 + Math.sqrt(Math.max(ways, 1) - 1));
const timeAt = ({ a, b }: Formula, ways: number): number => a + b * shape(ways);

function fitAll({ curves, geometry }: CurveSet, wayBytes: number, unit: string): Known[] {
  return curves.flatMap(({ name, inputSize, points }: FunctionCurve) => {
    if (points.length === 0) return [];
    const converted = points.map((point) => ({
      ...point,
      ways: (point.ways * geometry.wayBytes) / wayBytes,
    }));
    return [{ name, inputSize, ...fit(unit === 'seconds' ? converted : relative(converted)) }];
  });
}

/** A least-squares fit, constrained so that more cache never increases the time. */
function fit(points: Evidence['points']): Formula {
  const meanX = mean(points.map(({ ways }) => shape(ways)));
  const meanY = mean(points.map(({ seconds }) => seconds));
  let covariance = 0;
  let variance = 0;
  for (const { ways, seconds } of points) {
    covariance += (shape(ways) - meanX) * (seconds - meanY);
    variance += (shape(ways) - meanX) ** 2;
  }
  const b = variance > 0 ? Math.max(0, covariance / variance) : 0;
  return { a: meanY - b * meanX, b };
}

function relative(points: Evidence['points']): Evidence['points'] {
  const full = points.at(-1)?.seconds ?? 1;
  return points.map(({ ways, seconds }) => ({ ways, seconds: seconds / full }));
}

const squaredError = (formula: Formula, points: Evidence['points']): number =>
  points.reduce((sum, { ways, seconds }) => sum + (timeAt(formula, ways) - seconds) ** 2, 0);

/** Returns the element with the least cost, or null for an empty list. */
function least<T>(from: readonly T[], cost: (each: T) => number): T | null {
  let best: { readonly each: T; readonly cost: number } | null = null;
  for (const each of from) {
    const candidate = { each, cost: cost(each) };
    if (best === null || candidate.cost < best.cost) best = candidate;
  }
  return best?.each ?? null;
}
