/**
 * Generates synthetic functions: random reuse distance histograms that resemble those of real programs, at several
 * input sizes. The network would memorize a mere hundred measured functions, but synthetic functions can be generated
 * in any number, for caches of any size (prior-fitted networks: Müller et al., ICLR 2022). The reuse distances of each
 * memory region grow with their own power of the input size (Ding and Zhong, PLDI 2003). Pure.
 */
import { BIN_BYTES, BINS_PER_DOUBLING, binOf, weighted } from '../hierarchy/miss-odds.ts';
import { normalFrom, pick, randomFrom } from '../random.ts';
import type { CacheGeometry, MeasuredCurve } from '../types.ts';
import type { Family } from './examples.ts';
import { PAGE_BYTES } from './footprints.ts';
import { drawCache } from './prior-caches.ts';

const KIB = 1024;
const SMALLEST_WAY_BYTES = 128 * KIB;
const SIZES = 6;

/** A region of memory that is accessed repeatedly. */
interface Part {
  readonly fixedBytes: number;
  /**
   * The bytes added to `fixedBytes` when the function's data exactly fills the cache. They scale with the data size to
   * the power `growth`.
   */
  readonly bytes: number;
  readonly growth: number;
  /**
   * The skew of the accesses. A fraction x of the region receives x ** `shape` of the accesses, so 1 is uniform and a
   * smaller value is skewed.
   */
  readonly shape: number;
  /** The time lost if all accesses to the region miss, relative to the cache-independent work. */
  readonly cost: number;
  /** The exponent with which `cost` grows with the function's data size. */
  readonly drift: number;
}

/** The `Part.shape` at which nearly all accesses have the same reuse distance, as in a repeated scan. */
const SWEEP = 60;

interface Program {
  /** The program's data size is `unitBytes` times the input size to this power. */
  readonly power: number;
  readonly unitBytes: number;
  readonly parts: readonly Part[];
  /** An interpreter's start-up. `work` is relative to the function's work when its data fills the cache. */
  readonly start: { readonly work: number; readonly part: Part };
  /** The exponent with which the function's work grows with its data size. */
  readonly effort: number;
  /** The bytes that the program touches for each byte of its data. */
  readonly touched: number;
  /**
   * The standard deviation of log-normal noise around the power laws. It models hash table resizing and garbage
   * collection.
   */
  readonly noise: number;
}

/** Generates the curves of `count` synthetic functions. The same seed gives the same functions. */
export function syntheticFamilies(count: number, seed: number): Family[] {
  const random = randomFrom(seed);
  return Array.from({ length: count }, (_, i) => {
    const { geometry, isByAddress, missOdds } = drawCache(random);
    const program = drawProgram(geometry.ways * geometry.wayBytes, random);
    const sizes = drawSizes(program, geometry, random);
    const curves = sizes.map((size): MeasuredCurve => {
      const { costs, pages } = execute(program, size, geometry, random);
      const points = missOdds.map(({ ways, odds }) => ({ ways, seconds: [1 + weighted(costs, odds)] }));
      const curve = { inputSize: size, wayBytes: geometry.wayBytes, profiler: 'cachegrind', points, pages };
      return isByAddress ? curve : { ...curve, stalls: costs };
    });
    return { name: `synthetic ${i}`, geometry, curves };
  });
}

/**
 * Draws input sizes whose data is near the cache's capacity, where the choice of ways matters. Some functions get
 * smaller inputs, because users do not enlarge their inputs for a large cache.
 */
function drawSizes(
  { unitBytes, power }: Program,
  { ways, wayBytes }: CacheGeometry,
  random: () => number,
): number[] {
  const around = ways * (random() < 0.7 ? wayBytes : between(SMALLEST_WAY_BYTES, wayBytes, random));
  const least = between(1 / 32, 1 / 5, random);
  const most = between(1.2, 8, random);
  const sizes = Array.from({ length: SIZES }, (_, step) => {
    const bytes = around * least * (most / least) ** ((step + random() - 0.5) / (SIZES - 1));
    return Math.ceil((bytes / unitBytes) ** (1 / power));
  });
  return [...new Set(sizes)];
}

function drawProgram(cache: number, random: () => number): Program {
  const isInterpreted = random() < 0.4;
  // The input size is an element count, or the side of a square or of a cube.
  const kind = random();
  const power = kind < 0.75 ? 1 : kind < 0.98 ? 2 : 3;
  const shape = (): number =>
    random() < (isInterpreted ? 0.3 : 0.5) ? between(8, SWEEP, random) : between(0.15, 3, random);
  const mainCost = isInterpreted ? between(0.02, 0.8, random) : between(0.04, 6, random);
  const part = (own: Pick<Part, 'fixedBytes' | 'bytes' | 'growth' | 'cost'>): Part => ({
    ...own,
    shape: shape(),
    drift: random() < 0.6 ? 0 : 0.25 * normalFrom(random)(),
  });
  // On a large cache some programs have large fixed parts, such as a model or a dictionary.
  const fixedUnit = KIB * (random() < 0.6 ? 1 : (cache / (2048 * KIB)) ** Math.sqrt(random()));
  const fixedBytes = fixedUnit * (isInterpreted ? between(10, 300, random) : between(1, 30, random));
  const parts: Part[] = [];
  if (random() < 0.93) parts.push(part({ fixedBytes, bytes: cache, growth: 1, cost: mainCost }));
  while (random() < 0.5) {
    const bytes = cache * between(0.03, 3, random);
    const cost = mainCost * between(0.05, 1.5, random);
    parts.push(part({ fixedBytes, bytes, cost, growth: pick([0, 0, 0.5, 1, 1, 1, 1, 1], random) }));
  }
  if (isInterpreted) {
    const loop = { fixedBytes: fixedUnit * between(50, 300, random), cost: between(0.05, 2, random) };
    parts.push(part({ ...loop, bytes: 0, growth: 0 }));
  }
  const startBytes = isInterpreted
    ? pick([2, 2, 9], random) * fixedUnit * between(600, 1600, random)
    : between(30 * KIB, 600 * KIB, random);
  return {
    power,
    // On a large cache, one unit of input size sometimes stands for proportionally more bytes.
    unitBytes:
      (random() < 0.7 ? 1 : fixedUnit / KIB) *
      (power === 1 ? between(isInterpreted ? 50 : 3, 2000, random) : between(1, 40, random)),
    parts,
    start: {
      // The profile of a handler excludes start-up.
      work: isInterpreted && random() < 0.7 ? between(0.1, 3, random) : 0,
      part: {
        fixedBytes: startBytes,
        bytes: 0,
        growth: 0,
        drift: 0,
        shape: between(0.04, 0.2, random),
        cost: between(0.4, 1.3, random),
      },
    },
    effort: pick([0, 0.5, 1, 1], random),
    touched: random() < 0.6 ? 1 : between(1, 4, random),
    noise: isInterpreted ? between(0.02, 0.15, random) : between(0.005, 0.08, random),
  };
}

/**
 * Simulates a synthetic program at one input size. Returns its footprint in pages and, for each of `BIN_BYTES`, the
 * time lost if the bin's accesses miss, relative to the cache-independent work.
 */
function execute(
  { power, unitBytes, parts, start, effort, touched, noise }: Program,
  inputSize: number,
  { ways, wayBytes }: CacheGeometry,
  random: () => number,
): { readonly costs: Float64Array; readonly pages: number } {
  const normal = normalFrom(random);
  const about = (value: number): number => value * Math.exp(noise * normal());
  const data = about(unitBytes * inputSize ** power);
  const filled = data / (ways * wayBytes);
  const bytesOf = (part: Part): number => part.fixedBytes + part.bytes * filled ** part.growth;
  const costs = new Float64Array(BIN_BYTES.length);
  const add = (part: Part, share: number): void => {
    const nearer = 2 ** (-part.shape / BINS_PER_DOUBLING);
    let cost = about(share * part.cost * filled ** part.drift);
    for (let bin = Math.round(binOf(bytesOf(part))); bin >= 0 && cost > 1e-6; bin--) {
      costs[bin] = (costs[bin] ?? 0) + cost * (1 - nearer);
      cost *= nearer;
    }
  };
  const starting = start.work / (start.work + filled ** effort);
  add(start.part, starting);
  for (const part of parts) add(part, 1 - starting);
  const bytes = start.part.fixedBytes + Math.max(touched * data, ...parts.map(bytesOf));
  return { costs, pages: Math.ceil(about(bytes) / PAGE_BYTES) };
}

/** Draws from a log-uniform distribution. */
const between = (least: number, most: number, random: () => number): number =>
  least * (most / least) ** random();
