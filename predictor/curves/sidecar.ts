/**
 * The sidecar is the JSON file beside a curve CSV. It records the cache and tools used to measure the curves. Pure.
 */
import { FORMULA, L1_CACHE } from '../cachegrind.ts';
import type { CacheGeometry } from '../types.ts';
import type { CurveSet } from './types.ts';

/** The cache that is assumed for a table without a sidecar. */
export const DEFAULT_GEOMETRY: CacheGeometry = { ways: 16, wayBytes: 128 * 1024 };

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

/** Page counts by function and input size. */
type Footprints = Readonly<Record<string, Readonly<Record<string, number>>>>;

function footprintsOf(curves: CurveSet['curves']): Footprints {
  const known = curves.filter(({ pages }) => pages !== undefined);
  return Object.fromEntries(
    [...Map.groupBy(known, ({ name }) => name)].map(([name, own]) => [
      name,
      Object.fromEntries(own.map(({ inputSize, pages = 0 }) => [inputSize, pages])),
    ]),
  );
}

interface CurveFacts {
  readonly geometry: CacheGeometry;
  readonly mostWays: number;
  readonly pagesOf: (name: string, inputSize: number) => number | undefined;
}

type FactsOutcome =
  { readonly ok: true; readonly value: CurveFacts } | { readonly ok: false; readonly error: string };

/** Reads the parts of a sidecar that curves need: the cache geometry and any footprints. */
export function parseFacts(sidecar: string | null): FactsOutcome {
  if (sidecar === null) {
    const { ways: mostWays } = DEFAULT_GEOMETRY;
    return { ok: true, value: { geometry: DEFAULT_GEOMETRY, mostWays, pagesOf: () => undefined } };
  }
  let parsed: unknown;
  try {
    parsed = JSON.parse(sidecar);
  } catch (error) {
    return {
      ok: false,
      error: `the sidecar is not valid JSON: ${error instanceof Error ? error.message : error}`,
    };
  }
  const geometry = fieldOf(parsed, 'geometry');
  const ways = fieldOf(geometry, 'ways');
  const wayBytes = fieldOf(geometry, 'wayBytes');
  if (!isCount(ways) || !isCount(wayBytes)) {
    const wanted = `"geometry": {"ways": 16, "wayBytes": 131072}, whole numbers above zero`;
    return { ok: false, error: `the sidecar does not describe the cache: it needs ${wanted}` };
  }
  const mostWays = fieldOf(parsed, 'mostWays');
  const footprints = fieldOf(parsed, 'pages');
  return {
    ok: true,
    value: {
      geometry: { ways, wayBytes },
      mostWays: isCount(mostWays) ? Math.max(ways, mostWays) : ways,
      pagesOf: (name, inputSize) => {
        const pages = fieldOf(fieldOf(footprints, name), String(inputSize));
        return isCount(pages) ? pages : undefined;
      },
    },
  };
}

function fieldOf(value: unknown, name: string): unknown {
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>)[name] : undefined;
}

const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) > 0;
