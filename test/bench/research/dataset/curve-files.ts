/** Writes the data set's CSV file and its sidecar. Pure. */
import { byNameAndSize, COLUMNS } from '../../../../predictor/curves/csv.ts';
import type { CurveSet } from '../../../../predictor/curves/types.ts';

/**
 * The value of `--I1` and `--D1`: a typical L1 cache. It is the same on every machine, so that curves are comparable.
 */
export const L1_CACHE = '32768,8,64';

const FORMULA =
  'exec_time = (I refs + 10 * L1 misses + 100 * LL misses) / 1e9; misses are those of instructions, reads and writes';

/**
 * Formats curves as CSV, with the rows sorted by name, input size and ways. Seconds have nine decimals, which is exact
 * for cycles at 1 GHz. A curve without points produces no rows.
 */
export function formatCurves({ curves }: CurveSet): string {
  const rows = [...curves]
    .sort(byNameAndSize)
    .flatMap(({ name, inputSize, points, beyond = [] }) =>
      [...points, ...beyond]
        .sort((left, right) => left.ways - right.ways)
        .map(({ ways, seconds }) => `${quote(name)},${inputSize},${ways},${seconds.toFixed(9)}`),
    );
  return `${[COLUMNS.join(','), ...rows].join('\n')}\n`;
}

const quote = (cell: string): string => (/[",\n]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell);

/** The tool versions that must match for the counts to be reproducible. */
export interface Tools {
  readonly valgrind: string;
  /** SHA-256 of the source of `onepass`. */
  readonly onepass: string;
  readonly gcc: string;
  readonly python: string;
  readonly node: string;
  readonly libc: string;
  /** The vector extension of the CPU that valgrind emulates. glibc selects its implementations by this extension. */
  readonly cpu: string;
}

export interface SidecarFacts {
  readonly tools: Tools;
  /** How the programs are built and run. */
  readonly recipe: Readonly<Record<string, unknown>>;
  /** SHA-256 of everything a curve depends on, by function. */
  readonly sources: Readonly<Record<string, string>>;
}

/** Formats the sidecar's JSON. It has no date or host name, so the same programs and tools give the same bytes. */
export function formatSidecar(
  { geometry, curves }: CurveSet,
  { tools, recipe, sources }: SidecarFacts,
): string {
  const mostWays = Math.max(
    geometry.ways,
    ...curves.flatMap(({ beyond = [] }) => beyond.map(({ ways }) => ways)),
  );
  const sidecar = {
    geometry,
    mostWays,
    lineBytes: 64,
    l1: { instructions: L1_CACHE, data: L1_CACHE },
    formula: FORMULA,
    tools,
    recipe,
    functions: new Set(curves.map(({ name }) => name)).size,
    curves: curves.length,
    points: curves.reduce((sum, { points, beyond = [] }) => sum + points.length + beyond.length, 0),
    sources,
    pages: footprintsOf(curves),
  };
  return `${JSON.stringify(sidecar, null, 2)}\n`;
}

function footprintsOf(curves: CurveSet['curves']) {
  const known = curves.filter(({ pages }) => pages !== undefined);
  return Object.fromEntries(
    [...Map.groupBy(known, ({ name }) => name)].map(([name, own]) => [
      name,
      Object.fromEntries(own.map(({ inputSize, pages = 0 }) => [inputSize, pages])),
    ]),
  );
}
