/** Predicts a program's slowdown curve and memory traffic from its footprint, with one network for each. */

import type { Counted, Footprint } from '../../protocols/schema/observation.ts';
import { quantileCurve } from '../choose-ways.ts';
import { PlainNetworks } from '../model/plain-network.ts';
import { postprocess } from '../model/postprocess.ts';
import { FOOTPRINT_FILES, readWeights } from '../model/shipped.ts';
import type { ModelWeights } from '../model/weights-file.ts';
import type { CacheGeometry, ObservedPrediction } from '../types.ts';
import { footprintFeatures } from './features.ts';
import { bytesOf } from './summary.ts';

/** The unit of the thresholds of the network for traffic, in bytes per second. */
export const TRAFFIC_UNIT = 1e6;

/** An interpreter that only computes touches about 1 MiB. Freed memory and counted traffic reveal further data. */
const SMALL = { bytes: 2 * 2 ** 20, bytesPerSecond: 2e8 };

const isSmall = (footprint: Footprint): boolean =>
  bytesOf(footprint) <= SMALL.bytes &&
  Math.max(footprint.freedBytesPerSecond, footprint.counted?.bytesPerSecond ?? 0) < SMALL.bytesPerSecond;

/**
 * The ways beyond which a program gains nothing. Data that fills half of them has few conflict misses. The network
 * cannot rule out a need from few samples, because larger programs have phases.
 */
const ampleWays = (footprint: Footprint, { ways, wayBytes }: CacheGeometry): number =>
  isSmall(footprint) && !footprint.hasUnseen
    ? Math.ceil((2 * Math.max(SMALL.bytes, footprint.peakBytes)) / wayBytes)
    : ways;

export type FootprintWeights = Readonly<Record<keyof typeof FOOTPRINT_FILES, ModelWeights>>;

export class FootprintModel {
  readonly #weights: FootprintWeights;
  readonly #slowdown: PlainNetworks;
  readonly #traffic: PlainNetworks;

  /** @throws if the bundled weights are missing or damaged */
  static async open(): Promise<FootprintModel> {
    return new FootprintModel({
      slowdown: await readWeights(FOOTPRINT_FILES.slowdown),
      traffic: await readWeights(FOOTPRINT_FILES.traffic),
    });
  }

  constructor(weights: FootprintWeights) {
    this.#weights = weights;
    this.#slowdown = new PlainNetworks(weights.slowdown);
    this.#traffic = new PlainNetworks(weights.traffic);
  }

  /** @param geometry must have at least one way */
  predict(footprint: Footprint, geometry: CacheGeometry): ObservedPrediction {
    const features = footprintFeatures(footprint, geometry);
    const exceeds = this.#slowdown.probabilities({ ...features, rows: geometry.ways - 1 });
    const { thresholds } = this.#weights.slowdown;
    exceeds.fill(0, (ampleWays(footprint, geometry) - 1) * thresholds.length);
    const curve = postprocess(exceeds, thresholds, null);
    // Traffic falls with more ways as a slowdown does, so the same rules apply.
    const traffic = postprocess(
      this.#traffic.probabilities(features),
      this.#weights.traffic.thresholds,
      null,
    );
    const trafficAt = (level: number): number[] =>
      quantileCurve(traffic, level)
        .slice(0, geometry.ways)
        .map((units, at) => agreeing(TRAFFIC_UNIT * (units - 1), at + 1, footprint.counted, geometry));
    return {
      curve: { mode: 'ASSISTED', ...curve, fullCacheSeconds: null },
      isSmall: isSmall(footprint),
      traffic: { low: trafficAt(0.05), median: trafficAt(0.5), high: trafficAt(0.75) },
    };
  }
}

/**
 * Traffic is at least what resctrl counted with less cache than the program had, and at most that with all of it. The
 * occupancy covers only the lines that were loaded during the sample, so the program may have had more.
 */
function agreeing(
  predicted: number,
  ways: number,
  counted: Counted | undefined,
  cache: CacheGeometry,
): number {
  if (counted === undefined) return Math.round(predicted);
  const hadWays = Math.max(1, Math.round(counted.occupancyBytes / cache.wayBytes));
  const least = ways <= hadWays ? counted.bytesPerSecond : 0;
  const most = ways === cache.ways ? counted.bytesPerSecond : Number.POSITIVE_INFINITY;
  return Math.round(Math.min(most, Math.max(least, predicted)));
}
