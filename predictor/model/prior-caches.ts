/** The caches on which synthetic functions run. Pure. */
import { BIN_BYTES, MissOdds, privateBytes } from '../hierarchy/miss-odds.ts';
import { MAX_DEPTH, simulatedWayCounts } from '../onepass/counts.ts';
import { pick } from '../random.ts';
import type { CacheGeometry } from '../types.ts';

const MIB = 2 ** 20;
const SMALL_SHARE = 0.45;
const BY_ADDRESS_SHARE = 0.35;
/** The sizes of one cache way on servers, from 1 to 32 MiB. They give caches of 11 to 640 MiB. */
const SERVER_WAY_BYTES = Array.from({ length: 16 }, (_, step) => Math.round(MIB * 2 ** (step / 3)));

export interface SyntheticCache {
  readonly geometry: CacheGeometry;
  /** Whether sets are chosen by virtual address, as in cachegrind, rather than at random. */
  readonly isByAddress: boolean;
  readonly missOdds: readonly { readonly ways: number; readonly odds: Float64Array }[];
}

export function drawCache(random: () => number): SyntheticCache {
  const geometry: CacheGeometry =
    random() < SMALL_SHARE
      ? { ways: 16, wayBytes: pick([1 / 8, 1 / 8, 1 / 4, 1 / 2], random) * MIB }
      : {
          ways: pick([11, 12, 15, 16, 16, 20], random),
          wayBytes: pick(SERVER_WAY_BYTES, random),
          l2Bytes: pick([0, 0.5, 1, 2], random) * MIB,
          inclusive: false,
        };
  const isByAddress = random() < BY_ADDRESS_SHARE;
  const scatter = pick([0, 0, 0.2, 0.5], random);
  const table = MissOdds.of(geometry);
  const missOdds = simulatedWayCounts(geometry.ways, isByAddress ? geometry.ways : MAX_DEPTH).map((ways) => ({
    ways,
    odds: isByAddress ? cliff({ ...geometry, ways }, scatter) : table.llc(ways),
  }));
  return { geometry, isByAddress, missOdds };
}

/**
 * Returns the miss probability per distance bin when sets are selected by address. Contiguous memory fills all sets
 * evenly, so one cache way fewer can turn all hits into misses. A scattered heap spreads that transition over more
 * ways.
 */
function cliff(geometry: CacheGeometry, scatter: number): Float64Array {
  const { ways, wayBytes } = geometry;
  const middle = ways + 0.5 + privateBytes(geometry) / wayBytes;
  const width = 1 + 3 * scatter * Math.sqrt(ways);
  const odds = new Float64Array(BIN_BYTES.length);
  for (let bin = 0; bin < odds.length; bin++)
    odds[bin] = Math.min(1, Math.max(0, 0.5 + ((BIN_BYTES[bin] ?? 0) / wayBytes - middle) / width));
  return odds;
}
