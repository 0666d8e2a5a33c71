/** The bundled model: its weights, and the training curves that a cluster's later trainings reuse. */
import { readFile } from 'node:fs/promises';
import { parseCurves } from '../curves/csv.ts';
import type { CurveSet } from '../curves/types.ts';
import type { Family } from './examples.ts';
import { decodeWeights, type ModelWeights } from './weights-file.ts';

/** The files are in `predictor/data` in the source tree, and beside the bundle in a build. */
const FOLDER = new URL(import.meta.url.endsWith('.ts') ? '../data/' : './data/', import.meta.url);
export const WEIGHTS_FILE = new URL('model.weights', FOLDER);
export const FOOTPRINT_FILES = {
  slowdown: new URL('footprint-slowdown.weights', FOLDER),
  traffic: new URL('footprint-traffic.weights', FOLDER),
};
const CURVES = ['curves'];

export async function shippedWeights(): Promise<Uint8Array> {
  return readFile(WEIGHTS_FILE);
}

/** Reads and decodes a weights file. Throws if the file is missing or damaged. */
export async function readWeights(file: URL): Promise<ModelWeights> {
  const decoded = decodeWeights(await readFile(file));
  if (!decoded.ok) throw new Error(`${file.pathname}: ${decoded.error}`);
  return decoded.value;
}

/** Reads the bundled training curves, grouped by function. Throws if the files are missing or damaged. */
export async function shippedFamilies(): Promise<Family[]> {
  const sets = await Promise.all(CURVES.map(readCurves));
  return sets.flatMap(toFamilies);
}

async function readCurves(name: string): Promise<CurveSet> {
  const [table, sidecar] = await Promise.all(
    [`${name}.csv`, `${name}.json`].map((file) => readFile(new URL(file, FOLDER), 'utf8')),
  );
  const parsed = parseCurves(table ?? '', sidecar ?? null);
  if (!parsed.ok) throw new Error(`the shipped curves are damaged: ${parsed.error}`);
  return parsed.value;
}

export function toFamilies({ geometry, curves }: CurveSet): Family[] {
  return [...Map.groupBy(curves, ({ name }) => name)].map(([name, own]) => ({
    name,
    geometry,
    curves: own.map(({ inputSize, points, beyond = [], pages, stalls }) => ({
      inputSize,
      wayBytes: geometry.wayBytes,
      profiler: 'cachegrind',
      points: [...points, ...beyond].map(({ ways, seconds }) => ({ ways, seconds: [seconds] })),
      ...(pages !== undefined && { pages }),
      ...(stalls && { stalls }),
    })),
  }));
}
