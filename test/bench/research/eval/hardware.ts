/** Fits the cost of a miss to curves that were measured with cache allocation. Pure. */
import { type CostModel, cyclesOf } from '../../../../predictor/hierarchy/miss-cost.ts';

/** One program's hardware counters. Each list has the count per instruction with 1, 2, … ways. */
export interface HardwareCurve {
  readonly name: string;
  readonly cycles: readonly number[];
  readonly accesses: readonly number[];
  readonly misses: readonly number[];
}

const COLUMNS = ['BENCH', 'NR_WAYS', 'ipc', 'llcrpki', 'llcmpki'];
/**
 * The share of measured points whose slowdown should be at most twice the simulated slowdown. Before calibration,
 * `chooseWays` applies a safety margin of the same factor of two.
 */
const COVERED = 0.9;
/** Slowdowns below this value do not affect the choice of ways, and are mostly noise. */
const FLOOR = 0.02;
const START: CostModel = { instruction: 0.5, llcAccess: 10, overlapped: 10, isolated: 100, window: 500 };

/** Reads the metrics.csv format of PBBCache. @throws Error that names the missing column or the faulty program */
export function parseHardware(text: string): HardwareCurve[] {
  const [header = [], ...lines] = text
    .trim()
    .split(/\r?\n/)
    .map((line) => line.split(','));
  const missing = COLUMNS.find((column) => !header.includes(column));
  if (missing !== undefined)
    throw new Error(`the column ${missing} is missing; required: ${COLUMNS.join(', ')}`);
  const rows = lines.map((cells) => {
    const [name = '', ...numbers] = COLUMNS.map((column) => cells[header.indexOf(column)] ?? '');
    const [ways = 0, ipc = 0, accesses = 0, misses = 0] = numbers.map((cell) => Number(cell || Number.NaN));
    return { name, ways, ipc, accesses, misses };
  });
  return [...Map.groupBy(rows, ({ name }) => name)].map(([name, own]) => {
    own.sort((a, b) => a.ways - b.ways);
    if (
      own.length < 2 ||
      !own.every((row, i) => row.ways === i + 1 && row.ipc > 0 && row.accesses >= 0 && row.misses >= 0)
    )
      throw new Error(`${name} needs one row of valid counters for each of 1, 2, … ways`);
    return {
      name,
      cycles: own.map(({ ipc }) => 1 / ipc),
      accesses: own.map(({ accesses }) => accesses / 1000),
      misses: own.map(({ misses }) => misses / 1000),
    };
  });
}

/**
 * Returns the modelled cycles per instruction for 1, 2, … ways. The counters do not identify streamed misses, so their
 * share is estimated as the share of misses that remain with the whole cache.
 */
export function modelledCycles(
  { accesses, misses }: Omit<HardwareCurve, 'cycles'>,
  costs: CostModel,
): number[] {
  const [most = 0] = misses;
  const streamed = most === 0 ? 0 : Math.min(1, (misses.at(-1) ?? 0) / most);
  const llcAccesses = (1 - streamed) * (accesses.at(-1) ?? 0);
  return misses.map((count) =>
    cyclesOf(
      {
        instructions: 1,
        l1Misses: 0,
        llcAccesses,
        streamedMisses: streamed * count,
        scatteredMisses: (1 - streamed) * count,
      },
      costs,
    ),
  );
}

/** Quantile loss of the slowdowns, plus the squared log error of the time with all ways. */
function lossOf(curve: HardwareCurve, costs: CostModel): number {
  const modelled = modelledCycles(curve, costs);
  const full = modelled.at(-1) ?? 1;
  const real = curve.cycles.at(-1) ?? 1;
  return curve.cycles.reduce(
    (sum, cycles, i) => {
      const allowed = 2 * Math.max(0, (modelled[i] ?? full) / full - 1);
      const error = Math.log((FLOOR + Math.max(0, cycles / real - 1)) / (FLOOR + allowed));
      return sum + error * (error > 0 ? COVERED : COVERED - 1);
    },
    Math.log(full / real) ** 2,
  );
}

/** Fits the cost model to the curves by coordinate descent on the logarithms of its constants. */
export function fitCosts(curves: readonly HardwareCurve[]): CostModel {
  const scored = (costs: CostModel) => ({
    costs,
    loss: curves.reduce((sum, curve) => sum + lossOf(curve, costs), 0),
  });
  let best = scored(START);
  for (let step = 0.5; step > 0.02;) {
    const before = best;
    for (const key of Object.keys(START) as (keyof CostModel)[]) {
      for (const change of [step, -step]) {
        const tried = scored({ ...best.costs, [key]: best.costs[key] * Math.exp(change) });
        if (tried.loss < best.loss - 1e-4) best = tried;
      }
    }
    if (best === before) step /= 2;
  }
  return best.costs;
}
