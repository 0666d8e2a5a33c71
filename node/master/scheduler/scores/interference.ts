/**
 * Keeps cache-sensitive work and streaming work on different LLC domains. Each demand has a sensitivity and a
 * pressure. A domain's cost is the harm that its current runs would do to the demand, plus the harm that the demand
 * would do to them.
 */
import { STREAMING_BYTES_PER_SECOND } from '../../../../predictor/interference.ts';
import type { CacheGeometry } from '../../../../predictor/types.ts';
import { type DomainOffer, keyOf } from '../capacity/offers.ts';
import { Tally } from '../capacity/tally.ts';
import { type Demand, isBestEffort } from '../demand.ts';
import type { ClusterView, Score } from '../types.ts';
import { neededBandwidth } from './bandwidth.ts';

/** Both traits are in whole thousandths, so that sums return to exactly zero. */
interface Traits {
  /** The extra time that the demand takes if it has only one cache way. */
  readonly sensitivity: number;
  /** How fast the demand evicts other runs' cache lines, relative to a core that only streams. */
  readonly pressure: number;
}

/** A run with a slowdown target weighs as much as this many best-effort runs. */
const GUARANTEE_WEIGHT = 4;

export const interference: Score = {
  kind: 'sampled',
  code: 'interference',
  text: 'had more cache interference',
  create: (cluster) => {
    const { profiles, isObserved, node: statusOf } = cluster;
    if (profiles === undefined || statusOf === undefined) return null;
    const isKnown = ({ taskId }: Demand): boolean => isObserved?.(taskId) || profiles(taskId).length > 0;
    const sensitivities = new Tally<string>();
    const pressures = new Tally<string>();
    const cacheOf = ({ node, domain }: Pick<DomainOffer, 'node' | 'domain'>): CacheGeometry | undefined =>
      statusOf(node)?.domains?.find(({ id }) => id === domain);
    return {
      prepare: (demand) => {
        if ((sensitivities.isEmpty && pressures.isEmpty) || !isKnown(demand)) return null;
        const bySize = new Map<number, Traits>();
        return (domain) => {
          const bytes = Math.max(1, domain.ways * domain.wayBytes);
          const own = bySize.get(bytes) ?? traitsOf(demand, cacheOf(domain) ?? domain, cluster);
          bySize.set(bytes, own);
          const key = keyOf(domain);
          return (own.sensitivity * pressures.of(key) + own.pressure * sensitivities.of(key)) / bytes;
        };
      },
      reserver: {
        reserve: (demand, placement) => {
          const cache = isKnown(demand) ? cacheOf(placement) : undefined;
          if (cache === undefined) return;
          const { sensitivity, pressure } = traitsOf(demand, cache, cluster);
          sensitivities.hold(demand.id, keyOf(placement), sensitivity);
          pressures.hold(demand.id, keyOf(placement), pressure);
        },
        unreserve: (id) => {
          sensitivities.release(id);
          pressures.release(id);
        },
      },
    };
  },
};

/**
 * Estimates a demand's traits. Without a measured bandwidth, the pressure is the share of time spent waiting for
 * memory.
 */
function traitsOf(demand: Demand, cache: CacheGeometry, { expected, profiles }: ClusterView): Traits {
  const known = expected?.(demand, cache);
  const slowdown = Math.max(1, known?.predictedCurve.slowdown[0] ?? 1);
  const measured =
    known?.traffic?.[0] ?? neededBandwidth(profiles?.(demand.taskId) ?? [], demand, cache.wayBytes);
  const pressure =
    measured === null
      ? ((known?.waiting ?? 0) + slowdown - 1) / slowdown
      : measured / STREAMING_BYTES_PER_SECOND;
  return {
    sensitivity: Math.round(1000 * (slowdown - 1) * (isBestEffort(demand) ? 1 : GUARANTEE_WEIGHT)),
    pressure: Math.round(1000 * Math.min(1, Math.max(0, pressure))),
  };
}
