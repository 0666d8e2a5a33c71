/** The simulated time of a program on any cache hierarchy, from its reuse distances. Pure. */
import type { Distances, Reuse } from '../../protocols/schema/simulation.ts';
import { sum } from '../../protocols/schema/statistics.ts';
import { CYCLES_PER_SECOND, type CycleEstimate, LINE_BYTES } from '../cachegrind.ts';
import { distanceOf, MAX_DEPTH, simulatedWayCounts } from '../onepass/counts.ts';
import type { CacheGeometry, MeasuredCurve } from '../types.ts';
import { cyclesOf, STREAMED_MISS_CYCLES, scatteredCycles } from './miss-cost.ts';
import { BIN_BYTES, binOf, MissOdds, weighted } from './miss-odds.ts';

export function totalReuse(processes: readonly Reuse[]): Reuse {
  const total = (all: readonly Distances[]): Distances => ({
    hits: Array.from({ length: Math.max(0, ...all.map(({ hits }) => hits.length)) }, (_, bucket) =>
      sum(all.map(({ hits }) => hits[bucket] ?? 0)),
    ),
    first: sum(all.map(({ first }) => first)),
  });
  return {
    instructions: sum(processes.map(({ instructions }) => instructions)),
    streamed: total(processes.map(({ streamed }) => streamed)),
    scattered: total(processes.map(({ scattered }) => scattered)),
  };
}

function binned({ hits }: Distances): Float64Array {
  const bins = new Float64Array(BIN_BYTES.length);
  for (const [bucket, count] of hits.entries()) {
    if (count === 0) continue;
    const bin = Math.round(binOf(distanceOf(bucket) * LINE_BYTES));
    bins[bin] = (bins[bin] ?? 0) + count;
  }
  return bins;
}

export class Simulation {
  readonly #reuse: Reuse;
  readonly #odds: MissOdds;
  readonly #streamed: Float64Array;
  readonly #scattered: Float64Array;
  readonly #l1Misses: number;
  readonly #llcAccesses: number;

  constructor(reuse: Reuse, geometry: CacheGeometry) {
    const { streamed, scattered } = reuse;
    this.#reuse = reuse;
    this.#odds = MissOdds.of(geometry);
    this.#streamed = binned(streamed);
    this.#scattered = binned(scattered);
    this.#l1Misses = sum(streamed.hits) + streamed.first + sum(scattered.hits) + scattered.first;
    this.#llcAccesses = scattered.first + weighted(this.#scattered, this.#odds.l2);
  }

  withWays(ways: number): CycleEstimate {
    return this.#estimate(this.#odds.llc(ways));
  }

  /** Returns the program's estimated time with one fully associative cache of this size. */
  withBytes(bytes: number): CycleEstimate {
    const firstMissing = Math.round(binOf(bytes));
    return this.#estimate(BIN_BYTES.map((_, bin) => Number(bin >= firstMissing)));
  }

  /**
   * Returns the seconds lost per distance bin if its accesses miss (see `MeasuredCurve.stalls`). When a bin misses,
   * all bins with greater distances miss too, so the cost allows for the overlap with their misses.
   */
  stalls(): Float64Array {
    const { instructions, scattered } = this.#reuse;
    const stalls = new Float64Array(BIN_BYTES.length);
    let misses = scattered.first;
    for (let bin = stalls.length - 1; bin >= 0; bin--) {
      const further = scatteredCycles(misses, instructions);
      misses += this.#scattered[bin] ?? 0;
      const streaming = STREAMED_MISS_CYCLES * (this.#streamed[bin] ?? 0);
      stalls[bin] = (scatteredCycles(misses, instructions) - further + streaming) / CYCLES_PER_SECOND;
    }
    return stalls;
  }

  #estimate(odds: Float64Array): CycleEstimate {
    const { instructions, streamed, scattered } = this.#reuse;
    const l1Misses = this.#l1Misses;
    const streamedMisses = streamed.first + weighted(this.#streamed, odds);
    const scatteredMisses = scattered.first + weighted(this.#scattered, odds);
    const cycles = Math.round(
      cyclesOf({ instructions, l1Misses, llcAccesses: this.#llcAccesses, streamedMisses, scatteredMisses }),
    );
    const llMisses = Math.round(streamedMisses + scatteredMisses);
    return {
      seconds: cycles / CYCLES_PER_SECOND,
      counts: { cycles, iRefs: instructions, l1Misses, llMisses },
    };
  }
}

/** Recomputes a curve for another machine. A curve without reuse distances is returned as it is. */
export function projected(curve: MeasuredCurve, geometry: CacheGeometry): MeasuredCurve {
  if (curve.reuse === undefined) return curve;
  const simulation = new Simulation(curve.reuse, geometry);
  const points = simulatedWayCounts(geometry.ways, MAX_DEPTH).map((ways) => ({
    ways,
    seconds: [simulation.withWays(ways).seconds],
  }));
  return { ...curve, wayBytes: geometry.wayBytes, points, stalls: simulation.stalls() };
}
