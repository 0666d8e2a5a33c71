/**
 * The sidecar is the JSON file beside a curve CSV. It records the cache and tools used to measure the curves. Pure.
 */
import type { CacheGeometry } from '../types.ts';

/** The cache that is assumed for a table without a sidecar. */
export const DEFAULT_GEOMETRY: CacheGeometry = { ways: 16, wayBytes: 128 * 1024 };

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
