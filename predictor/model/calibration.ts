/**
 * Calibrates a simulated curve to a real machine. The simulator assumes a fixed cost per miss. Real misses cost almost
 * nothing when they are prefetched, and many times more when each depends on the previous miss. The real time with k
 * ways is still linear in the simulated time, `t(k) = A + c M(k)`. Runs with enforced ways therefore reveal the
 * "price" of a miss: its real cost relative to its simulated cost. Pure.
 */

import { sumOf } from '../../protocols/schema/statistics.ts';
import { quantileCurve } from '../choose-ways.ts';
import { projected } from '../hierarchy/simulation.ts';
import {
  BIAS,
  countOf,
  isConfounded,
  isFragment,
  isTimedOn,
  likelihoodOf,
  normalized,
  type Timings,
  timingsOf,
} from '../timings.ts';
import {
  type CacheGeometry,
  type Calibration,
  isSimulated,
  type MeasuredCurve,
  type Prediction,
  type Predictor,
  type Quantile,
} from '../types.ts';
import { KnownCurve } from './known-curve.ts';

/**
 * The prior standard deviation of the log price, where a miss's price is its real cost divided by its simulated cost.
 * This value lets the price vary by about two orders of magnitude.
 */
const SPREAD = 1.2;
/**
 * The lower limit of the uncertainty (standard deviation) of a miss's log price. More runs cannot go below this limit,
 * because the price of a miss varies along a curve and between input sizes.
 */
const MIN_SPREAD = 0.25;
/**
 * The candidate values for the log of a miss's price: steps of a tenth of `SPREAD`, up to three times `SPREAD` on
 * either side.
 */
const LOG_PRICES = Array.from({ length: 61 }, (_, i) => (SPREAD * (i - 30)) / 10);
/** Without calibration runs, the choice of ways aims at half of the allowed slowdown. */
const UNCALIBRATED: Calibration = { price: 1, aim: 0.5, runs: 0 };
const CAUTION = -Math.log(UNCALIBRATED.aim) / SPREAD;
/** Runs with less weight than this predate a change of behaviour, and are ignored. */
const MIN_WEIGHT = 0.5;
/**
 * After `repriced` has rescaled the cost of misses, a time is at least this fraction of the time with the whole cache.
 */
const MIN_TIME = 0.05;

interface Machine {
  readonly timings: Timings;
  readonly simulated: KnownCurve;
}

/**
 * Estimates the price of a miss (real cost divided by simulated cost) from runs with enforced cache ways. Returns null
 * if the price is irrelevant: no curve was simulated, or the runs show that ways are not enforced.
 */
export function calibrationOf(known: readonly MeasuredCurve[], geometry: CacheGeometry): Calibration | null {
  const simulated = known.filter(isSimulated);
  const held = known.filter((curve) => isEnforced(curve, geometry));
  if (simulated.length === 0 || (held.length === 0 && known.some(isUnenforced))) return null;
  const machines = held.flatMap((times) => machineOf(times, simulated, geometry) ?? []);
  if (machines.length === 0) return UNCALIBRATED;
  const { centre, spread } = likelyPrice(machines);
  const runs = sumOf(machines, ({ timings }) => countOf(timings));
  return { price: Math.exp(centre), aim: Math.exp(-CAUTION * spread), runs };
}

/**
 * Predicts from simulated curves that are rescaled to the target machine's price of a miss. The prediction interval is
 * widened by the uncertainty of that price.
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
  const isTimed = own.some((curve) => isEnforced(curve, geometry) && !isFragment(curve, geometry));
  if (isTimed && !own.some(isSimulated)) return { ...prediction, calibration };
  const spread = Math.hypot(Math.log(aim) / CAUTION, MIN_SPREAD);
  return { ...prediction, quantiles: widened(prediction, spread, BIAS), calibration };
}

/**
 * Drops simulated curves whose cost model differs from that of the simulated curve nearest to `inputSize`. Earlier
 * releases priced misses differently, and mixing both models would look like an effect of the input size.
 */
function ofOneCostModel(known: readonly MeasuredCurve[], inputSize: number): readonly MeasuredCurve[] {
  const distance = (curve: MeasuredCurve): number =>
    Math.abs(Math.log1p(curve.inputSize) - Math.log1p(inputSize));
  const [nearest] = known.filter(isSimulated).toSorted((a, b) => distance(a) - distance(b));
  return known.filter((curve) => !isSimulated(curve) || !curve.hierarchy === !nearest?.hierarchy);
}

/** Returns the curve with every time's difference from the full-cache time multiplied by `price`. */
function repriced(curve: MeasuredCurve, geometry: CacheGeometry, price: number): MeasuredCurve {
  const full = KnownCurve.of(curve, geometry)?.fullSeconds;
  if (price === 1 || full === undefined) return curve;
  const points = curve.points.map(({ ways, seconds }) => ({
    ways,
    seconds: seconds.map((value) => full * priced(value / full, price)),
  }));
  return { ...curve, points, stalls: curve.stalls?.map((seconds) => price * seconds) };
}

const priced = (level: number, price: number): number => Math.max(MIN_TIME, 1 + price * (level - 1));

const isEnforced = (curve: MeasuredCurve, geometry: CacheGeometry): boolean =>
  isTimedOn(curve, geometry) && (curve.weight ?? 1) >= MIN_WEIGHT;

const isUnenforced = ({ profiler, origin }: MeasuredCurve): boolean =>
  origin === 'run' && profiler === 'wallclock';

/** Returns null unless `held` has several comparable widths, and its input size was simulated. */
function machineOf(
  held: MeasuredCurve,
  curves: readonly MeasuredCurve[],
  geometry: CacheGeometry,
): Machine | null {
  const same = curves.find(({ inputSize }) => inputSize === held.inputSize);
  const simulated = same && KnownCurve.of(same, geometry);
  const timings = timingsOf(held);
  return simulated && timings.length > 1 && !isConfounded(timings) ? { timings, simulated } : null;
}

/** The posterior mean and standard deviation of the log price. */
function likelyPrice(machines: readonly Machine[]): { readonly centre: number; readonly spread: number } {
  const fits = machines.map(({ timings, simulated }) => {
    const likelihood = likelihoodOf(timings);
    return (price: number): number => likelihood((ways) => priced(Math.exp(simulated.middleAt(ways)), price));
  });
  const weights = normalized(
    LOG_PRICES.map((log) => sumOf(fits, (fit) => fit(Math.exp(log))) - (log / SPREAD) ** 2 / 2),
  );
  const expected = (of: (log: number) => number): number =>
    LOG_PRICES.reduce((sum, log, i) => sum + of(log) * (weights[i] ?? 0), 0);
  const centre = expected((log) => log);
  return { centre, spread: Math.sqrt(expected((log) => (log - centre) ** 2)) };
}

/**
 * Widens a prediction interval to allow for the uncertain cost of a cache miss. The curves of the quantiles
 * stay non-increasing. The lost time is the simulated loss times the price of a miss. The log errors of these
 * two factors are independent, so their contributions to a quantile's distance from the median add in quadrature.
 * @param spread the standard deviation of the log price
 * @param error the standard deviation of the slowdown that misses do not explain
 */
function widened(
  prediction: Pick<Prediction, 'slowdown' | 'quantiles'>,
  spread: number,
  error: number,
): Quantile[] {
  const medians = quantileCurve(prediction, 0.5);
  return prediction.quantiles.map(({ level, slowdown }) => {
    const byPrice = spread * normalQuantile(level);
    const widen = (value: number, at: number): number => {
      const median = (medians[at] ?? value) - 1;
      if (value <= 1 || median <= 0) return value;
      const distance = Math.hypot(Math.log((value - 1) / median), byPrice);
      return 1 + median * Math.exp(Math.sign(byPrice) * distance);
    };
    const withError = (value: number, at: number): number =>
      at === slowdown.length - 1 ? value : Math.max(1, value + error * normalQuantile(level));
    return { level, slowdown: slowdown.map(widen).map(withError) };
  });
}

/** Approximates the normal quantile with Tukey's lambda distribution, within 0.01 for levels from 1 to 99 %. */
const normalQuantile = (level: number): number => 4.91 * (level ** 0.14 - (1 - level) ** 0.14);
