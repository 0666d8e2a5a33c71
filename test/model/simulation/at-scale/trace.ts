/**
 * Generates a workload with the published shape of Azure Functions: Shahrad et al., "Serverless in the Wild", USENIX
 * ATC 2020, sections 3.3 and 3.4. These properties come from the paper:
 *
 * - Rates: 45 % of applications run at most once an hour, and 81 % at most once a minute. With a log-normal
 *   distribution through both points, the other 19 % make more than 99.6 % of all runs, as in the paper.
 * - Durations: the mean duration in seconds is log-normal, with a log mean of -0.38 and a sigma of 2.36.
 * - Daily cycle: half of the peak load is constant, and the rest follows the time of day.
 * - Bursts: for 40 % of applications, the standard deviation of the inter-arrival time exceeds its mean.
 *
 * Burst sizes, the spread of single runs around the mean, and the assignment to tenants are assumptions. The cache
 * curves come from the data set in `predictor/data/`.
 */
import type { Prng } from '../prng.ts';

const HOUR_S = 3_600;
const DAY_S = 24 * HOUR_S;
/** The log mean and sigma of a function's runs per hour. */
const RATE = { mean: 0.513, sigma: 4.08 } as const;
/** The log mean and sigma of a function's duration in seconds, with the whole cache. */
const TIME = { mean: -0.38, sigma: 2.36 } as const;
/** Durations are capped, as a time limit would cap them. */
const LONGEST_S = 600;
/** Caps a function's share of all runs. Otherwise one function would dominate the cluster. */
const LARGEST_SHARE = 0.02;
const ROUNDS = 20;
const BURSTY = 0.4;
const BURST_RUNS = 8;
/** The log sigma of single runs around their function's mean duration. */
const SPREAD = 0.3;
const PEAK_HOUR = 15;

export interface TracedFunction {
  readonly id: string;
  readonly tenant: string;
  /** The index of the function's cache curve. */
  readonly curve: number;
  /** The mean duration with the whole cache. */
  readonly seconds: number;
  /** The rate at the daily peak. */
  readonly runsPerSecond: number;
  /** The mean number of runs that arrive together. */
  readonly burst: number;
}

export interface TraceOptions {
  readonly functions: number;
  readonly tenants: number;
  readonly curves: number;
  /** The seconds of work that arrive per second at the peak, weighted by `weightOf`. */
  readonly demand: number;
  /** The share of a node that a run with this curve occupies. */
  readonly weightOf: (curve: number) => number;
}

/** Draws a standard normal value from two uniform ones (Box and Muller, 1958). */
const normal = (random: Prng): number =>
  Math.sqrt(-2 * Math.log(1 - random.next())) * Math.cos(2 * Math.PI * random.next());

const logNormal = (
  random: Prng,
  { mean, sigma }: { readonly mean: number; readonly sigma: number },
): number => Math.exp(mean + sigma * normal(random));

export function traceOf(options: TraceOptions, random: Prng): readonly TracedFunction[] {
  const { functions, tenants, curves, demand, weightOf } = options;
  const drawn = Array.from({ length: functions }, (_, at) => ({
    id: `f${at}`,
    tenant: `t${random.between(1, tenants)}`,
    curve: random.between(0, curves - 1),
    seconds: Math.min(LONGEST_S, logNormal(random, TIME)),
    rate: logNormal(random, RATE),
    burst: random.chance(BURSTY) ? BURST_RUNS : 1,
  }));
  let rates = drawn.map(({ rate }) => rate);
  for (let round = 0; round < ROUNDS; round += 1) {
    const most = Math.max(LARGEST_SHARE, 2 / functions) * sum(rates);
    rates = rates.map((rate) => Math.min(rate, most));
  }
  const asked = sum(drawn.map(({ seconds, curve }, at) => (rates[at] ?? 0) * seconds * weightOf(curve)));
  return drawn.map(({ rate: _, ...rest }, at) => ({
    ...rest,
    runsPerSecond: ((rates[at] ?? 0) * demand) / asked,
  }));
}

const sum = (numbers: readonly number[]): number => numbers.reduce((total, each) => total + each, 0);

/** The load at this second of the day, as a share of the peak. */
const shareOfPeak = (second: number): number =>
  0.75 + 0.25 * Math.cos((2 * Math.PI * (second - PEAK_HOUR * HOUR_S)) / DAY_S);

/** Returns the second of the day at which a window of `hours`, centred on the peak, begins. */
export const beginOf = (hours: number): number => (PEAK_HOUR - Math.min(24, hours) / 2) * HOUR_S;

export interface Arrival {
  /** The seconds since the previous arrival. */
  readonly after: number;
  readonly what: TracedFunction;
  readonly runs: number;
}

/**
 * Yields an endless sequence of arrivals.
 * @param second the start time, in seconds of the day
 */
export function* arrivals(
  functions: readonly TracedFunction[],
  second: number,
  random: Prng,
): Generator<Arrival, never> {
  let total = 0;
  const upTo = functions.map(({ runsPerSecond, burst }) => {
    total += runsPerSecond / burst;
    return total;
  });
  for (let now = second, last = second; ;) {
    // Draws at the peak rate and drops arrivals by the time of day (thinning; Lewis and Shedler, 1979).
    now -= Math.log(1 - random.next()) / total;
    if (!random.chance(shareOfPeak(now))) continue;
    const what = functions[indexIn(upTo, random.next() * total)];
    if (what === undefined) continue;
    const runs = what.burst === 1 ? 1 : Math.ceil(Math.log(1 - random.next()) / Math.log(1 - 1 / what.burst));
    yield { after: now - last, what, runs: Math.max(1, runs) };
    last = now;
  }
}

/** Returns the index of the first element that is greater than `value`. */
function indexIn(ascending: readonly number[], value: number): number {
  let low = 0;
  let high = ascending.length - 1;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((ascending[middle] ?? 0) > value) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** Draws the duration of one run with the whole cache, in ms. */
export const lengthOf = ({ seconds }: TracedFunction, random: Prng): number =>
  Math.max(1, Math.round(1000 * seconds * logNormal(random, { mean: -(SPREAD ** 2) / 2, sigma: SPREAD })));
