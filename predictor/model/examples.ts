/**
 * Generates training examples from curves. An example reveals some points at one or two input sizes, and asks for the
 * curve at one size. There are few measured functions, so the data is augmented. Smaller caches use a prefix of the
 * measured curve, and larger caches use the simulated points beyond it. Cache-independent work is added or removed.
 * Points are revealed in a benchmark's order or at random, and some get noise. Pure.
 */
import { nextWays } from '../adaptive-ways.ts';
import { normalFrom, pick, randomFrom } from '../random.ts';
import type { CacheGeometry, MeasuredCurve } from '../types.ts';
import { FEATURE_COUNT, featuresOf } from './features.ts';
import { KnownCurve } from './known-curve.ts';
import type { TrainingData } from './network.ts';
import { chooseReferenceCurves } from './reference-curves.ts';
import { THRESHOLDS } from './thresholds.ts';

/** The curves of one function or task at several input sizes, all from one machine and profiler. */
export interface Family {
  readonly name: string;
  readonly geometry: CacheGeometry;
  readonly curves: readonly MeasuredCurve[];
}

/**
 * The inputs of a prediction and the correct result. `truth` is the log slowdown for 1..ways - 1 ways, or NaN where
 * the slowdown is unknown.
 */
export interface Example {
  readonly known: readonly MeasuredCurve[];
  readonly inputSize: number;
  readonly geometry: CacheGeometry;
  readonly truth: readonly number[];
}

const FEWEST_WAYS = 8;
/** An example's cache may have up to this many times the ways of the measured cache, if the curves extend that far. */
const LARGEST = 2;
/** The share of examples that include a run, and thus a memory footprint, at the requested size. */
const RAN_SHARE = 0.6;
/**
 * The share of examples with memory footprints. Real curves lack a footprint if they are imported or use huge pages.
 */
const FOOTPRINT_SHARE = 0.7;
/**
 * The share of simulated (one-pass) curves whose reuse distances an example includes. Profiles from earlier releases
 * have no distances.
 */
const STALLS_SHARE = 0.7;
/** If the log times of two measured points differ by at most this, the curve between the points counts as known. */
const TIGHT = 0.03;

/** Returns up to `count` random examples from the families. */
export function makeExamples(families: readonly Family[], count: number, seed: number): Example[] {
  const random = randomFrom(seed);
  const usable = families.filter(({ curves }) => curves.length > 0);
  const examples: Example[] = [];
  for (let i = 0; i < count && usable.length > 0; i++) {
    const example = makeExample(pick(usable, random), random);
    if (example !== null) examples.push(example);
  }
  return examples;
}

/** Builds the training matrices, with one row for each example and way count whose answer is known. */
export function toTrainingData(examples: readonly Example[]): TrainingData {
  const inputs: Float32Array[] = [];
  const targets: number[][] = [];
  for (const { known, inputSize, geometry, truth } of examples) {
    const references = chooseReferenceCurves(known, inputSize, geometry);
    if (references === null) continue;
    const { values } = featuresOf(references, inputSize, geometry);
    for (const [row, level] of truth.entries()) {
      if (Number.isNaN(level)) continue;
      inputs.push(values.subarray(row * FEATURE_COUNT, (row + 1) * FEATURE_COUNT));
      targets.push(THRESHOLDS.map((threshold) => (level > Math.log(threshold) ? 1 : 0)));
    }
  }
  const x = new Float32Array(inputs.length * FEATURE_COUNT);
  for (const [i, row] of inputs.entries()) x.set(row, i * FEATURE_COUNT);
  const rows = inputs.length;
  return {
    inputs: { rows, columns: FEATURE_COUNT, values: x },
    targets: { rows, columns: THRESHOLDS.length, values: Float32Array.from(targets.flat()) },
  };
}

function makeExample(family: Family, random: () => number): Example | null {
  const geometry = { ...family.geometry, ways: pickWays(family, random) };
  const amplitude = random() < 0.4 ? 1 : Math.exp(Math.log(0.3) + random() * Math.log(2 / 0.3));
  const noise = random() < 0.75 ? 0 : random() < 0.5 ? 0.005 : 0.02;
  const reveal = revealer(random, noise);
  const view = (curve: MeasuredCurve): MeasuredCurve => amplify(curve, geometry, amplitude);
  const asked = pick(family.curves, random);
  const target = view(asked);
  const truth = truthOf(target, geometry);
  if (truth === null) return null;
  const others = shuffle(
    family.curves.filter((curve) => curve.inputSize !== asked.inputSize),
    random,
  );
  const kind = random();
  const shown =
    kind < 0.15 || others.length === 0
      ? [target]
      : kind < 0.55
        ? others.slice(0, 1)
        : kind < 0.95
          ? others.slice(0, 2)
          : [target, ...others.slice(0, 1)];
  const known = shown.map((curve) => reveal(curve === target ? target : view(curve), geometry));
  if (random() < RAN_SHARE) known.push(unprofiledRun(asked, geometry));
  const evidence = random() < FOOTPRINT_SHARE ? known : known.map(({ pages: _, ...curve }) => curve);
  return { known: evidence, inputSize: asked.inputSize, geometry, truth };
}

/** Simulates an unprofiled run without enforced ways, which gives only a duration and a footprint. */
export const unprofiledRun = (
  { inputSize, wayBytes, pages }: Pick<MeasuredCurve, 'inputSize' | 'wayBytes' | 'pages'>,
  { ways }: CacheGeometry,
): MeasuredCurve => ({
  inputSize,
  wayBytes,
  profiler: 'wallclock',
  origin: 'run',
  points: [{ ways, seconds: [1] }],
  ...(pages !== undefined && { pages }),
});

/** Half of the examples use the measured cache, a quarter use a smaller one and a quarter a larger one. */
function pickWays({ geometry, curves }: Family, random: () => number): number {
  const all = geometry.ways;
  if (random() < 0.5) return all;
  const maxWays = Math.max(all, ...curves.flatMap(({ points }) => points.map(({ ways }) => ways)));
  const [least, most] =
    random() < 0.5 ? [Math.min(FEWEST_WAYS, all), all] : [all, Math.min(LARGEST * all, maxWays)];
  return least + Math.floor(random() * (most - least + 1));
}

/** Returns the log slowdowns for `Example.truth`, or null if the curve does not reach the full cache. */
function truthOf(curve: MeasuredCurve, geometry: CacheGeometry): number[] | null {
  const known = KnownCurve.of(curve, geometry);
  if (known === null || (known.ways.at(-1) ?? 0) < geometry.ways) return null;
  return Array.from({ length: geometry.ways - 1 }, (_, i) => {
    const { low, high, middle } = known.at(i + 1);
    return high - low <= TIGHT ? middle : Number.NaN;
  });
}

/** Truncates a curve to a smaller cache. */
function cut(curve: MeasuredCurve, { ways, wayBytes }: CacheGeometry): MeasuredCurve {
  const points = curve.points.filter((point) => point.ways * curve.wayBytes <= ways * wayBytes);
  return { ...curve, points };
}

/** Scales the slowdowns by `amplitude`, as if cache-independent work were added or removed. */
function amplify(curve: MeasuredCurve, geometry: CacheGeometry, amplitude: number): MeasuredCurve {
  const full = KnownCurve.of(curve, geometry)?.fullSeconds;
  if (amplitude === 1 || full === undefined) return curve;
  const points = curve.points.map(({ ways, seconds }) => ({
    ways,
    seconds: seconds.map((value) => full * Math.max(0.01, 1 + amplitude * (value / full - 1))),
  }));
  return { ...curve, points, stalls: curve.stalls?.map((seconds) => amplitude * seconds) };
}

/** A one-pass benchmark simulates every way count in one execution, including more ways than the cache has. */
const ONE_PASS = 'one pass';

/**
 * Returns a function that selects which points of a curve an example reveals. The method is drawn once per example:
 * all points (one pass), the points of a benchmark with limited executions, or random points.
 */
function revealer(random: () => number, noise: number) {
  const normal = normalFrom(random);
  const budget = pick([...Array<typeof ONE_PASS>(16).fill(ONE_PASS), 2, 3, 4, 5, 6, 99, 99, 0, 0, 0], random);
  const hasStalls = random() < STALLS_SHARE;
  const extras = pick([0, 1, 1, 2, 3, 4, 5], random);
  return (whole: MeasuredCurve, geometry: CacheGeometry): MeasuredCurve => {
    if (budget === ONE_PASS) return hasStalls ? whole : { ...whole, stalls: undefined };
    const curve = cut(whole, geometry);
    const chosen = budget === 0 ? atRandom(curve, extras, random) : asBenchmarked(curve, geometry, budget);
    const points = chosen.map(({ ways, seconds }) => ({
      ways,
      seconds: noise === 0 ? seconds : seconds.map((value) => value * Math.exp(noise * normal())),
    }));
    return { ...curve, points, stalls: undefined };
  };
}

type Points = MeasuredCurve['points'];

/** Reveals the point with the most ways, and `extras` random others. */
function atRandom({ points }: MeasuredCurve, extras: number, random: () => number): Points {
  const sorted = points.toSorted((left, right) => left.ways - right.ways);
  const last = sorted.at(-1);
  if (last === undefined) return [];
  return [...shuffle(sorted.slice(0, -1), random).slice(0, extras), last];
}

function asBenchmarked(curve: MeasuredCurve, { ways }: CacheGeometry, budget: number): Points {
  if (budget >= curve.points.length) return curve.points;
  const shown: Points[number][] = [];
  while (shown.length < budget) {
    const next = nextWays(shown, ways, { deterministic: true, tolerance: 0.001 });
    const point = curve.points.find((each) => each.ways === next);
    if (next === null || point === undefined) break;
    shown.push(point);
  }
  return shown.length > 0 ? shown : curve.points;
}

/** The Fisher-Yates shuffle. */
function shuffle<T>(values: readonly T[], random: () => number): T[] {
  const result = [...values];
  for (let i = result.length - 1; i > 0; i--) {
    const j = Math.floor(random() * (i + 1));
    [result[i], result[j]] = [result[j] as T, result[i] as T];
  }
  return result;
}
