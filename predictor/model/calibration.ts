/**
 * What a simulated curve means on a machine. A simulator counts misses and takes one price for all of them; in memory
 * they cost next to nothing where a program reads on, and many times as much where each waits for the one before. The
 * time with k ways is a line in the simulated one all the same, `t(k) = A + c M(k)`, and runs in held ways tell it.
 * Pure.
 */
import { projected } from '../hierarchy/simulation.ts';
import {
  type CacheGeometry,
  type Calibration,
  isSimulated,
  type MeasuredCurve,
  type Prediction,
  type Predictor,
} from '../types.ts';
import { KnownCurve } from './known-curve.ts';
import { widened } from './widen.ts';

/** Of the logarithm of the price, before there are runs: it may be any within two orders of magnitude. */
const SPREAD = 1.2;
/** What no runs take away of it: which misses are cheap differs along a curve, and from size to size. */
const LEAST_SPREAD = 0.25;
/** Prices are tried in steps of a tenth of `SPREAD`, up to three to either side. */
const TRIED = Array.from({ length: 61 }, (_, i) => (SPREAD * (i - 30)) / 10);
/** By how much, as a share of its time, a run differs from the next; and more runs don't average all of it out. */
const NOISE = 0.01;
const BIAS = 0.003;
/** While nothing is known half of the allowance is aimed at. */
const UNTOLD: Calibration = { price: 1, aim: 0.5, runs: 0 };
const CAUTION = -Math.log(UNTOLD.aim) / SPREAD;
/** What counts for less has faded since the task changed its behaviour. */
const LEAST_WEIGHT = 0.5;
/** So much of the time with the whole cache remains, whatever a larger one saves. */
const LEAST_TIME = 0.05;

interface Point {
  /** Simulated, as a multiple of the time with all ways. */
  readonly level: number;
  /** Of the time that runs took, in log. */
  readonly time: number;
  readonly runs: number;
}

/** Null where nothing was simulated, or runs show that nobody holds their ways: then the price plays no part. */
export function calibrationOf(known: readonly MeasuredCurve[], geometry: CacheGeometry): Calibration | null {
  const simulated = known.filter(isSimulated);
  const held = known.filter((curve) => isHeld(curve, geometry));
  if (simulated.length === 0 || (held.length === 0 && known.some(isUnheld))) return null;
  const machines = held
    .map((times) => pointsOf(times, simulated, geometry))
    .filter((points) => points.length > 1);
  if (machines.length === 0) return UNTOLD;
  const { centre, spread } = likelyPrice(machines);
  const runs = machines.flat().reduce((sum, point) => sum + point.runs, 0);
  return { price: Math.exp(centre), aim: Math.exp(-CAUTION * spread), runs };
}

/**
 * By curves as they are to be expected on the machine that is asked about, rather than as they were simulated. The band
 * is as much wider as the price is in doubt.
 */
export function predictOnMachine(
  predictor: Pick<Predictor, 'predict'>,
  evidence: readonly MeasuredCurve[],
  inputSize: number,
  geometry: CacheGeometry,
): Prediction {
  const known = ofOneCostModel(evidence, inputSize).map((curve) => projected(curve, geometry));
  const calibration = calibrationOf(known, geometry);
  if (calibration === null) return predictor.predict(known, inputSize, geometry);
  const { price, aim } = calibration;
  const expected = known.map((curve) => (isSimulated(curve) ? repriced(curve, geometry, price) : curve));
  const prediction = predictor.predict(expected, inputSize, geometry);
  if (prediction.mode === 'INOP') return prediction;
  const own = known.filter((curve) => curve.inputSize === inputSize);
  const isTimed = own.some((curve) => isHeld(curve, geometry)) && !own.some(isSimulated);
  if (isTimed) return { ...prediction, calibration };
  const spread = Math.hypot(Math.log(aim) / CAUTION, LEAST_SPREAD);
  return { ...prediction, quantiles: widened(prediction, spread, BIAS), calibration };
}

/** Profiles of earlier releases price misses differently. Mixing both kinds would look like a change with input size. */
function ofOneCostModel(known: readonly MeasuredCurve[], inputSize: number): readonly MeasuredCurve[] {
  const distance = (curve: MeasuredCurve): number =>
    Math.abs(Math.log1p(curve.inputSize) - Math.log1p(inputSize));
  const [nearest] = known.filter(isSimulated).toSorted((a, b) => distance(a) - distance(b));
  return known.filter((curve) => !isSimulated(curve) || !curve.hierarchy === !nearest?.hierarchy);
}

/** So many times as much lost by the lack of cache, or won by more of it. */
function repriced(curve: MeasuredCurve, geometry: CacheGeometry, price: number): MeasuredCurve {
  const full = KnownCurve.of(curve, geometry)?.fullSeconds;
  if (price === 1 || full === undefined) return curve;
  const points = curve.points.map(({ ways, seconds }) => ({
    ways,
    seconds: seconds.map((value) => full * priced(value / full, price)),
  }));
  return { ...curve, points, stalls: curve.stalls?.map((seconds) => price * seconds) };
}

const priced = (level: number, price: number): number => Math.max(LEAST_TIME, 1 + price * (level - 1));

/** On a machine like the one that is asked about. */
const isHeld = ({ profiler, wayBytes, weight = 1 }: MeasuredCurve, geometry: CacheGeometry): boolean =>
  (profiler === 'run' || profiler === 'resctrl') && wayBytes === geometry.wayBytes && weight >= LEAST_WEIGHT;

const isUnheld = ({ profiler, origin }: MeasuredCurve): boolean =>
  origin === 'run' && profiler === 'wallclock';

/** None where that input size was not simulated. */
function pointsOf(
  held: MeasuredCurve,
  simulated: readonly MeasuredCurve[],
  geometry: CacheGeometry,
): readonly Point[] {
  const same = simulated.find(({ inputSize }) => inputSize === held.inputSize);
  const curve = same && KnownCurve.of(same, geometry);
  if (!curve) return [];
  return held.points.flatMap(({ ways, seconds }) => {
    const logs = seconds.filter((value) => value > 0).map(Math.log);
    if (logs.length === 0) return [];
    const time = logs.reduce((sum, value) => sum + value, 0) / logs.length;
    return [{ level: Math.exp(curve.middleAt(ways)), time, runs: logs.length }];
  });
}

/** Mean and spread of its logarithm, by Bayes; what the whole cache gives is free for each machine and input size. */
function likelyPrice(machines: readonly (readonly Point[])[]): {
  readonly centre: number;
  readonly spread: number;
} {
  const odds = TRIED.map((log) => {
    const misfit = machines.reduce((sum, points) => sum + misfitOf(points, Math.exp(log)), 0);
    return -(misfit + (log / SPREAD) ** 2) / 2;
  });
  const most = Math.max(...odds);
  const weights = odds.map((each) => Math.exp(each - most));
  const all = weights.reduce((sum, weight) => sum + weight, 0);
  const expected = (of: (log: number) => number): number =>
    TRIED.reduce((sum, log, i) => sum + of(log) * (weights[i] ?? 0), 0) / all;
  const centre = expected((log) => log);
  return { centre, spread: Math.sqrt(expected((log) => (log - centre) ** 2)) };
}

/** Squares of what the price leaves unexplained, by what chance does. */
function misfitOf(points: readonly Point[], price: number): number {
  const rest = points.map(({ level, time, runs }) => ({
    value: time - Math.log(priced(level, price)),
    weight: 1 / (NOISE ** 2 / runs + BIAS ** 2),
  }));
  const all = rest.reduce((sum, { weight }) => sum + weight, 0);
  const centre = rest.reduce((sum, { value, weight }) => sum + weight * value, 0) / all;
  return rest.reduce((sum, { value, weight }) => sum + weight * (value - centre) ** 2, 0);
}
